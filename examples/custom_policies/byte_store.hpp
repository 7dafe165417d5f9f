#pragma once
// The shortest way to a custom Storage: a store of bytes, which byte_log::adapter completes. A map
// stands in for the application's database. The map outlives the nodes that use it.

#include <map>
#include <string>

#include <raftkit/storage/byte_log.hpp>

namespace custom {

struct byte_store {
    std::map<raftkit::u64, std::string>* rows;

    raftkit::result<std::string> get(raftkit::u64 key) const {
        const auto found = rows->find(key);
        if (found == rows->end()) return raftkit::error{raftkit::errc::not_found};
        return found->second;
    }
    // A real database does this in one transaction, and syncs before it returns.
    raftkit::result<void> commit(const raftkit::byte_log::transaction& change) const {
        for (raftkit::u64 key = change.erase_begin; key < change.erase_end; ++key) rows->erase(key);
        for (const auto& [key, value] : change.puts) (*rows)[key] = value;
        return {};
    }
};
// The simulation needs `adapter`. On a real disk, use byte_log::threaded, which does not block.
using byte_storage = raftkit::byte_log::adapter<byte_store>;

}  // namespace custom
