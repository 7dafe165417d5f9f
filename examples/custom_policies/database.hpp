#pragma once
// A substitute for an application's existing database. It has one header row, records by index, and
// atomic, durable transactions. It lives in memory, counts its work and can simulate a failure.

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/concepts/storage.hpp>

namespace custom {

struct database {
    using record = std::vector<std::byte>;
    struct header {
        raftkit::identity owner;
        raftkit::hard_state hard;
        raftkit::fence_mark fence;
        raftkit::peer_book peers;
        raftkit::log_base base;
    };
    struct transaction {
        header head;
        // Records outside the range [keep_begin, keep_end) are erased before `added` is inserted.
        raftkit::u64 keep_begin = 0, keep_end = ~raftkit::u64{0};
        std::map<raftkit::u64, record> added{};
    };

    raftkit::error commit(transaction change) {
        if (commits_left == 0u) return {raftkit::errc::io, 0, "database: the disk refuses writes"};
        if (commits_left) --*commits_left;
        head = std::move(change.head);
        erase(0, change.keep_begin);
        erase(change.keep_end, ~raftkit::u64{0});
        for (const auto& [index, each] : change.added) {
            bytes += each.size();
            bytes_moved += each.size();
        }
        records.merge(change.added);
        ++syncs;
        return {};
    }
    const record* read(raftkit::u64 index) {
        const auto found = records.find(index);
        if (found == records.end()) return nullptr;
        bytes_moved += found->second.size();
        return &found->second;
    }

    header head;
    std::map<raftkit::u64, record> records;
    raftkit::u64 bytes = 0, bytes_moved = 0, syncs = 0;
    /// If set, the number of commits that will still succeed before the simulated disk fails.
    std::optional<raftkit::u32> commits_left;

private:
    void erase(raftkit::u64 begin, raftkit::u64 end) {
        for (auto at = records.lower_bound(begin); at != records.end() && at->first < end;) {
            bytes -= at->second.size();
            at = records.erase(at);
        }
    }
};

}  // namespace custom
