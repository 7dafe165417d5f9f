#pragma once
// Limits the total size of the replies that the proposed writes will produce. A small write, such
// as SET with GET, can return a large value, and a committed write cannot wait for memory.

#include <set>

#include <raftkit/base/ordinal.hpp>

namespace kvd {

/// Not thread-safe.
class reply_window {
public:
    struct write {
        raftkit::u64 entry_bytes, reply_bytes;
    };

    /// Returns true if further writes that return values should wait.
    bool is_full() const { return reply_bytes_ > reply_bytes_max; }
    /// Returns an upper bound on the size of a value that a proposed write is about to store.
    raftkit::u64 largest_entry_bytes() const {
        return large_entries_.empty() ? small_entry_bytes_max : *large_entries_.rbegin();
    }

    /// Counts a write that is being proposed.
    void add(write proposed) {
        reply_bytes_ += proposed.reply_bytes;
        if (proposed.entry_bytes > small_entry_bytes_max)
            large_entries_.insert(proposed.entry_bytes);
    }
    /// Reverses add() for a write that has completed, with any result.
    void remove(write completed) {
        reply_bytes_ -= completed.reply_bytes;
        large_entries_.extract(completed.entry_bytes);
    }

private:
    static constexpr raftkit::u64 reply_bytes_max = 16u << 20, small_entry_bytes_max = 2048;

    raftkit::u64 reply_bytes_ = 0;
    std::multiset<raftkit::u64> large_entries_;
};

}  // namespace kvd
