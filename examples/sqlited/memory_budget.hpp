#pragma once
// Limits the memory that SQLite allocates for one request. A program that links this file gives
// SQLite an allocator that counts the requested sizes, which do not depend on the heap's state.

#include "connection.hpp"

namespace sqlited {

/// The limit of a query, and of an entry with the rules of 0.4. Stored entries depend on it.
inline constexpr u64 request_memory_max = 256u << 20;
inline constexpr const char* memory_refusal =
    "the result or a value is too large: the request needs more than 256 MiB of memory, so process "
    "less data at a time";

/// Counts SQLite's allocations on the calling thread while it lives, and fails those that exceed
/// the limit. It suspends the budget that was active before.
class memory_budget {
public:
    struct options {
        u64 bytes_max = ~u64{0};
        /// Whether to count the growth of the page caches and small blocks that existed before the
        /// budget. That growth depends on the earlier requests and on the length of the WAL.
        bool counts_earlier_state = true;
    };

    explicit memory_budget(options limits) noexcept;
    ~memory_budget();
    memory_budget(memory_budget&&) = delete;

    /// Returns the size of the counted blocks that are still allocated.
    u64 bytes() const noexcept { return bytes_; }
    /// Returns the highest value that bytes() has had.
    u64 peak_bytes() const noexcept { return peak_bytes_; }
    /// Returns whether the limit has made an allocation fail.
    bool was_exceeded() const noexcept { return exceeded_; }

private:
    friend struct counting_allocator;

    options limits_;
    memory_budget* suspended_;
    u64 id_, bytes_ = 0, peak_bytes_ = 0;
    bool exceeded_ = false;
};

}  // namespace sqlited
