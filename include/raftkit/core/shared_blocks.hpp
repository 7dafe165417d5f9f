#pragma once
// The memory for the log entries of all Raft groups in one host. A block is much larger than what
// most groups append at a time, so each leader borrows a slice of one common block for its batch.
//
//   block:  | group 7 | group 3 (unused rest) | group 9 |  free ...
//                                                       ^ used_

#include <raftkit/base/block_pool.hpp>
#include <raftkit/base/flat_map.hpp>
#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

/// Limits on the blocks that the groups of a host keep in memory.
struct shared_block_limits {
    /// Above this size, leaders no longer keep applied entries in memory for slow followers.
    u64 resident_bytes = u64{256} << 20;
    /// Above this size, a group that has unapplied entries accepts no more entries.
    u64 bytes_max = u64{512} << 20;
};

/// Hands out space for new entries, and counts the blocks that the groups' logs keep alive. Only
/// the host's event loop may use it, and it must outlive the groups.
class shared_blocks {
public:
    /// The bytes from `begin` up to `end` of `owner`, which is null if memory has run out.
    struct slice {
        block* owner = nullptr;
        u32 begin = 0, end = 0;
    };

    /// The bytes of the entries that leaders replicate.
    struct traffic {
        u64 uncommitted = 0;
        u64 large = 0;      ///< The part of `uncommitted` that is in one large message per group.
        u64 committed = 0;  ///< A running total.
        /// When the oldest unacknowledged entry was sent, if at least a heartbeat interval ago.
        instant overdue_since = never;
    };

    explicit shared_blocks(shared_block_limits limits = {}) noexcept : limits_(limits) {}
    shared_blocks(shared_blocks&&) = delete;
    ~shared_blocks() {
        if (open_ != nullptr) release_block(open_);
    }

    /// Returns the size of the blocks that hold entries of any group. A block counts once.
    u64 bytes() const noexcept { return bytes_; }
    bool is_above_resident_limit() const noexcept { return bytes_ > limits_.resident_bytes; }
    bool is_full() const noexcept { return bytes_ > limits_.bytes_max; }

    /// Returns at least `needed` bytes, and up to `wanted` bytes if the open block has them. The
    /// caller receives one reference to the block.
    slice borrow(u32 needed, u64 wanted) noexcept {
        if (needed > block_bytes) return {allocate_block(needed), 0, needed};
        if (open_ == nullptr || open_->capacity - used_ < needed) {
            block* fresh = pool_.acquire();
            if (fresh == nullptr) return {};
            if (open_ != nullptr) release_block(open_);
            open_ = fresh;
            used_ = 0;
        }
        const u32 begin = used_;
        used_ += static_cast<u32>(std::clamp<u64>(wanted, needed, open_->capacity - begin));
        keep_block(open_);
        return {open_, begin, used_};
    }
    /// Takes back the unwritten end of a slice, and the reference that borrow() gave out. The space
    /// is used again only if no later slice was borrowed.
    void give_back(slice unused) noexcept {
        if (unused.owner == open_ && unused.end == used_) used_ = unused.begin;
        release_block(unused.owner);
    }

    /// Records that a group's log has begun to keep `held` alive.
    void count(const block& held) noexcept {
        if (!may_be_shared(held) || ++holders_[&held] == 1) bytes_ += held.capacity;
    }
    /// Undoes one call of count().
    void uncount(const block& held) noexcept {
        if (may_be_shared(held)) {
            if (--holders_.at(&held) != 0) return;
            holders_.erase(&held);
        }
        RAFTKIT_ASSERT(bytes_ >= held.capacity);
        bytes_ -= held.capacity;
    }

    /// Returns the traffic of all groups except the one whose part is `own`. The groups share
    /// connections, so that traffic can delay the group's heartbeats.
    traffic traffic_without(const traffic& own) const noexcept {
        return {total_.uncommitted - own.uncommitted, total_.large - own.large,
                total_.committed - own.committed};
    }
    /// Changes one group's part of the traffic.
    void recount(const traffic& before, const traffic& now) noexcept {
        const traffic others = traffic_without(before);
        total_ = {others.uncommitted + now.uncommitted, others.large + now.large,
                  others.committed + now.committed};
        if (before.overdue_since == now.overdue_since) return;
        if (before.overdue_since != never && --overdue_.at(before.overdue_since) == 0)
            overdue_.erase(before.overdue_since);
        if (now.overdue_since != never) ++overdue_[now.overdue_since];
    }
    /// Returns the earliest `overdue_since` of all groups.
    instant overdue_since() const noexcept {
        return overdue_.empty() ? never : overdue_.begin()->first;
    }

private:
    // A smaller block was allocated for one command or message. Leaving those out of `holders_`
    // bounds its size to a few thousand entries.
    static bool may_be_shared(const block& held) noexcept { return held.capacity >= block_bytes; }

    shared_block_limits limits_;
    block_pool pool_;
    block* open_ = nullptr;
    u32 used_ = 0;
    flat_map<const block*, u32>
        holders_;  // Never iterated, because its order depends on addresses.
    u64 bytes_ = 0;
    traffic total_;
    flat_map<instant, u32> overdue_;  // The number of groups with each `overdue_since`.
};

}  // namespace core

RAFTKIT_NAMESPACE_END
