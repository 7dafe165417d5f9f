#pragma once
// Stores a deduplication table as the records of a transactional state machine. A request changes a
// few small records, however many sessions and replies the table holds. Integers in values are
// little-endian, and a run is encoded as in table_bytes.hpp.
//
//   key                                      value
//   'h'                                      u32 version | u32 sessions | i64 log time | i64 stamp
//   's' | u8 size | session                  u64 answered | i64 expires | u32 runs | its last page
//   's' | u8 size | session | u64 page (BE)  the runs of an earlier page, if it has any
//
// A tombstone is a session's record with 0 in `answered` and `runs`.
//
// Invariant: equal tables have equal records, regardless of how the entries were batched.

#include <algorithm>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/port/transactional.hpp>
#include <raftkit/session/table.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class table_records {
    using table = any_member::once::table;

public:
    /// Returns an empty table that tracks its changes.
    static table empty(const any_member::once::bounds& limits) {
        table made(limits);
        made.changes_ = std::make_unique<table_changes>();
        return made;
    }

    /// Rebuilds the table from `stored`. If the cluster has not enabled request ids, any records
    /// come from another cluster's backup. The table is then empty, and the next batch erases them.
    static result<table> load(const transactional::record_sink& stored,
                              const any_member::once::bounds& limits, bool is_enabled) {
        const std::vector<transactional::record> sorted = sort_table_records(stored);
        const std::string bytes = to_table_bytes(sorted);
        if (bytes == any_member::once::table_magic && !is_enabled) return empty(limits);
        result<table> loaded = table::decode(as_bytes(bytes), limits);
        if (loaded.why().code == errc::corrupt || (loaded && !matches_records(*loaded, sorted)))
            return error{errc::corrupt, 0, service_errors.records_incomplete};
        if (!loaded) return loaded;
        table cleared = empty(limits);
        if (is_enabled) {
            loaded->changes_ = std::move(cleared.changes_);
            loaded->last_ = nullptr;
            return loaded;
        }
        for (const auto& [expires, name] : loaded->expiries_)
            cleared.changes_->erase(name, *loaded->find(name));
        for (const released_session& each : loaded->released_)
            cleared.changes_->set_tombstone(each.name(), never);
        return cleared;
    }

    static bool has_changed_sessions(const table& of) noexcept {
        return !of.changes_->sessions.empty();
    }

    /// Adds the header and the records that have changed since the previous call to `batch`.
    static void take_changes(table& from, transactional::batch& batch) {
        table_records writer(batch);
        const auto count = static_cast<u32>(from.sessions() + from.released_.size());
        writer.put(any_member::once::table_version, count, from.clock_.now.ns,
                   from.clock_.last_stamp);
        batch.add(header_key, writer.value_);
        for (auto& [name, changes] : from.changes_->sessions) writer.write_session(name, changes);
        from.changes_->sessions.clear();
        from.last_ = nullptr;  // The next change to the cached session must be tracked again.
    }

private:
    static constexpr std::string_view header_key = "h", session_prefix = "s";
    static constexpr std::size_t session_header_bytes = 20;

    explicit table_records(transactional::batch& batch) noexcept : batch_(batch) {}

    static std::vector<transactional::record> sort_table_records(
        const transactional::record_sink& stored) {
        std::vector<transactional::record> sorted;
        for (const transactional::record each : stored) {
            if (each.key == header_key || each.key.starts_with(session_prefix))
                sorted.push_back(each);
        }
        std::sort(sorted.begin(), sorted.end(), [](auto& a, auto& b) { return a.key < b.key; });
        return sorted;
    }

    // Returns whether writing the sessions of `loaded` gives exactly the records `sorted`. No later
    // batch would replace or erase a run that is stored under the wrong key.
    static bool matches_records(const table& loaded,
                                std::span<const transactional::record> sorted) {
        std::ptrdiff_t count = 1;  // The header is the only record that belongs to no session.
        const auto is_stored = [&](std::string_view name, table_changes::session_changes& all) {
            transactional::batch expected({});
            table_records(expected).write_session(name, all);
            for (const transactional::record each : expected) {
                const auto found =
                    std::partition_point(sorted.begin(), sorted.end(),
                                         [&](auto& other) { return other.key < each.key; });
                if (found == sorted.end() || found->key != each.key || found->value != each.value)
                    return false;
                ++count;
            }
            return true;
        };
        for (const auto& [expires, name] : loaded.expiries_) {
            const session_record& session = *loaded.find(name);
            table_changes all;
            all.touch(name, session);
            all.change_all_runs(session);
            if (!is_stored(name, all.sessions.begin()->second)) return false;
        }
        for (const released_session& each : loaded.released_) {
            table_changes::session_changes all{0, {}, nullptr, each.expires};
            if (!is_stored(each.name(), all)) return false;
        }
        return count == std::count_if(sorted.begin(), sorted.end(),
                                      [](auto& each) { return !each.erased(); });
    }

    // Arranges the records in the format of table_bytes.hpp, whose decoder validates them. The
    // counts of sessions and runs reveal a record that is missing or was not erased.
    static std::string to_table_bytes(std::span<const transactional::record> sorted) {
        if (!sorted.empty() && sorted.front().key != header_key) return {};
        std::string bytes(any_member::once::table_magic);
        std::string_view last_page;
        for (const auto& [key, value] : sorted) {
            const bool is_session = key.size() >= 2 && key.size() - 2 == static_cast<u8>(key[1]);
            if (!is_session) {
                bytes.append(value);
                continue;
            }
            const std::string_view header = value.substr(0, session_header_bytes);
            bytes.append(last_page).append(key.substr(1)).append(header);
            last_page = value.substr(header.size());
        }
        bytes.append(last_page);
        return bytes;
    }

    void write_session(std::string_view name, table_changes::session_changes& changes) {
        const session_record* const session = changes.record;
        const u64 last_page = session != nullptr ? last_page_of(*session) : 0;
        key_.assign(session_prefix).append(1, static_cast<char>(name.size())).append(name);
        value_.clear();
        if (session != nullptr) {
            put(session->answered(), session->expires.ns, static_cast<u32>(session->runs().size()));
            put_page(session->runs(), last_page);
        } else if (changes.tombstone_expires != never) {
            put(u64{0}, changes.tombstone_expires.ns, u32{0});
        }
        batch_.add(key_, value_);

        const auto write_page = [&](u64 page) {
            value_.clear();
            if (session != nullptr && page != last_page) put_page(session->runs(), page);
            if (value_.empty() && page >= changes.stored_last_page) return;  // It has no record.
            key_.resize(2 + name.size());
            for (int shift = 56; shift >= 0; shift -= 8)
                key_.push_back(static_cast<char>(page >> shift));
            batch_.add(key_, value_);
        };
        write_page(changes.stored_last_page);
        std::vector<u64>& pages = changes.pages;
        std::sort(pages.begin(), pages.end());
        std::for_each(pages.begin(), std::unique(pages.begin(), pages.end()), write_page);
    }

    void put_page(std::span<const request_run> runs, u64 page) {
        auto run = std::partition_point(runs.begin(), runs.end(), [page](const request_run& each) {
            return each.last / requests_per_page < page;
        });
        for (; run != runs.end() && run->last / requests_per_page == page; ++run) {
            put(run->first, run->last, static_cast<u8>(run->end),
                static_cast<u32>(run->reply.size()));
            value_.append(run->reply.text());
        }
    }

    template <class... Integers>
    void put(Integers... values) {
        std::byte bytes[(sizeof(Integers) + ...)];
        byte_writer out(bytes);
        (out.put(values), ...);
        value_.append(as_text(bytes));
    }

    transactional::batch& batch_;
    std::string key_, value_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
