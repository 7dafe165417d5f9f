#pragma once
// A substitute for an application's existing database. It has one header row, records by index, and
// atomic, durable transactions. It lives in memory, counts its work and can simulate a failure.

#include <map>
#include <optional>
#include <string>

#include <raftkit/storage/byte_rows.hpp>

namespace custom {

struct database {
    raftkit::error commit(const raftkit::byte_log::header& new_head,
                          const raftkit::byte_log::transaction& change) {
        if (commits_left == 0u) return {raftkit::errc::io, 0, "database: the disk refuses writes"};
        if (commits_left) --*commits_left;
        head = new_head;
        for (raftkit::u64 key = change.erase_begin; key < change.erase_end; ++key) {
            bytes -= records[key].size();
            records.erase(key);
        }
        for (const auto& [key, value] : change.puts) {
            bytes += value.size();
            bytes_moved += value.size();
            records[key] = value;
        }
        ++syncs;
        return {};
    }
    raftkit::result<std::string> get(raftkit::u64 index) {
        const auto found = records.find(index);
        if (found == records.end()) return raftkit::error{raftkit::errc::not_found};
        bytes_moved += found->second.size();
        return found->second;
    }

    /// A database on a disk would store the result of byte_log::encode_header().
    raftkit::byte_log::header head;
    std::map<raftkit::u64, std::string> records;
    raftkit::u64 bytes = 0, bytes_moved = 0, syncs = 0;
    /// If set, the number of commits that will still succeed before the simulated disk fails.
    std::optional<raftkit::u32> commits_left;
};

}  // namespace custom
