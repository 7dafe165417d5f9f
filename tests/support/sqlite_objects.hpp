#pragma once
// An ObjectClient for object_snapshots, in the SQLite database snapshots.sqlite.

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "sqlite_database.hpp"

namespace testing_support {

/// Copies share one connection, and may be used on different threads.
class sqlite_objects {
public:
    using u64 = raftkit::u64;

    /// Opens or creates the database in an existing directory.
    static raftkit::result<sqlite_objects> open(const std::string& directory) {
        auto db = sqlite_database::open(
            directory, "snapshots.sqlite",
            "create table if not exists objects(name text primary key, bytes blob)");
        if (!db) return db.why();
        return sqlite_objects(std::move(*db));
    }

    raftkit::result<void> put(const std::string& name, raftkit::byte_span bytes) {
        const std::lock_guard hold(shared_->guard);
        return shared_->db.execute("replace into objects values(?, ?)", name, bytes);
    }
    raftkit::result<u64> get(const std::string& name, u64 offset, raftkit::mutable_byte_span into) {
        const std::lock_guard hold(shared_->guard);
        const auto all = shared_->db.value("select bytes from objects where name = ?", name);
        if (!all) return all.why();
        if (offset >= all->size()) return u64{0};
        return u64{all->copy(reinterpret_cast<char*>(into.data()), into.size(), offset)};
    }
    raftkit::result<std::vector<std::string>> list(const std::string& prefix,
                                                   const std::string& after) {
        const std::lock_guard hold(shared_->guard);
        std::vector<std::string> names;
        const raftkit::error why = shared_->db.query(
            "select name from objects where instr(name, ?) = 1 and name > ? order by name",
            [&](std::string_view name) { names.emplace_back(name); }, prefix, after);
        if (why) return why;
        return names;
    }
    raftkit::result<void> erase(const std::string& name) {
        const std::lock_guard hold(shared_->guard);
        return shared_->db.execute("delete from objects where name = ?", name);
    }
    raftkit::result<u64> free_bytes() {
        const std::lock_guard hold(shared_->guard);
        return shared_->db.free_bytes(0);
    }

private:
    struct connection {
        explicit connection(sqlite_database opened) : db(std::move(opened)) {}
        std::mutex guard;
        sqlite_database db;
    };

    explicit sqlite_objects(sqlite_database db)
        : shared_(std::make_shared<connection>(std::move(db))) {}

    std::shared_ptr<connection> shared_;
};

}  // namespace testing_support
