#pragma once
// An object client with planted bugs, and a fixture with all the fault hooks of the suites.

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include <raftkit/concepts/object_client.hpp>

#include <support/conform_checks.hpp>

namespace conform_support {

enum class object_bug {
    none,
    put_does_not_sync,
    put_writes_in_halves,
    put_erases_first,
    put_erases_midway,
    erase_does_not_sync,
    put_ignores_errors,
    erase_ignores_errors,
    unreadable_is_missing,
    unreadable_is_empty,
    unreadable_ends_listing,
    erase_skips_unreadable,
    put_leaks,
    erase_leaks,
};

struct object_database {
    // Stores an object or, without `bytes`, erases it.
    raftkit::error write(const std::string& name, std::optional<std::string_view> bytes,
                         bool sync) {
        if (writes_left == 0U) return {raftkit::errc::io};
        if (writes_left) --*writes_left;
        for (auto* objects : {&cached, sync ? &synced : &cached}) {
            objects->erase(name);
            if (bytes) objects->emplace(name, *bytes);
        }
        return {};
    }

    std::map<std::string, std::string> cached, synced;
    std::optional<raftkit::u32> writes_left;
    bool reads_fail = false;
    raftkit::u64 leaked_bytes = 0;
    std::shared_ptr<std::mutex> guard = std::make_shared<std::mutex>();
};

struct buggy_objects {
    using enum object_bug;

    raftkit::result<void> put(const std::string& name, raftkit::byte_span bytes) const {
        const std::lock_guard hold(*database->guard);
        const std::string_view text = raftkit::as_text(bytes);
        if (bug == put_leaks) leak(name);
        if (bug == put_erases_first) (void)database->write(name, {}, true);
        for (int call = 0; bug == put_erases_midway && call < 200; ++call)
            (void)database->write(call == 100 ? name : "journal", {}, true);
        if (bug == put_writes_in_halves)
            (void)database->write(name, text.substr(text.size() / 2), true);
        const raftkit::error why = database->write(name, text, bug != put_does_not_sync);
        return bug == put_ignores_errors ? raftkit::error{} : why;
    }
    raftkit::result<raftkit::u64> get(const std::string& name, raftkit::u64 offset,
                                      raftkit::mutable_byte_span into) const {
        const std::lock_guard hold(*database->guard);
        if (database->reads_fail && bug == unreadable_is_empty) return raftkit::u64{0};
        if (database->reads_fail && bug != unreadable_is_missing)
            return raftkit::error{raftkit::errc::io};
        const auto found = database->cached.find(name);
        if (database->reads_fail || found == database->cached.end())
            return raftkit::error{raftkit::errc::not_found};
        const std::string& bytes = found->second;
        if (offset >= bytes.size()) return raftkit::u64{0};
        return raftkit::u64{bytes.copy(reinterpret_cast<char*>(into.data()), into.size(), offset)};
    }
    raftkit::result<std::vector<std::string>> list(const std::string& prefix,
                                                   const std::string& after) const {
        const std::lock_guard hold(*database->guard);
        std::vector<std::string> found;
        if (database->reads_fail && bug == unreadable_ends_listing) return found;
        if (database->reads_fail) return raftkit::error{raftkit::errc::io};
        for (const auto& [name, bytes] : database->cached) {
            if (name.starts_with(prefix) && name > after) found.push_back(name);
        }
        return found;
    }
    raftkit::result<void> erase(const std::string& name) const {
        const std::lock_guard hold(*database->guard);
        if (database->reads_fail && bug == erase_skips_unreadable) return {};
        if (bug == erase_leaks) leak(name);
        const raftkit::error why = database->write(name, {}, bug != erase_does_not_sync);
        return bug == erase_ignores_errors ? raftkit::error{} : why;
    }
    void leak(const std::string& name) const {
        if (database->cached.contains(name))
            database->leaked_bytes += database->cached[name].size();
    }

    object_database* database;
    object_bug bug;
};

struct object_fixture {
    buggy_objects fresh() {
        database = {};
        return again();
    }
    buggy_objects again() {
        if (database.writes_left) database.cached = database.synced;
        mend();
        return {&database, bug};
    }
    void crash(raftkit::u32 call) { database.writes_left = call == 0 ? 0 : call - 1; }
    void fail() { database.writes_left = 0; }
    void fail_reads() { database.reads_fail = true; }
    void mend() {
        database.writes_left.reset();
        database.reads_fail = false;
    }
    raftkit::u64 bytes_used() const {
        raftkit::u64 sum = database.leaked_bytes;
        for (const auto& [name, bytes] : database.cached) sum += bytes.size();
        return sum;
    }

    object_bug bug{};
    object_database database{};
};

}  // namespace conform_support
