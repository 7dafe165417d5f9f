#pragma once
// Operations: what a caller asks of a node. The caller owns the memory from submission to `finish`;
// queueing is intrusive, so that it never allocates. `finish` is called exactly once, in the apply
// context, never inside the submitting call; it may submit the same operation again.

#include <atomic>

#include <raftkit/base/buffer.hpp>
#include <raftkit/base/error.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/port/request_key.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct operation {
    using finish_fn = void (*)(operation&, error, byte_span reply) noexcept;
    enum class kind : u8 {
        job,
        propose,
        read,
        read_stale,
        change,
        transfer,
        snapshot,
        open_snapshot,
        wait_applied,
        serving,
        read_anywhere,
        raise_level,
        propose_once,
        propose_keyed,
        replace_member,
        listen,
        exclusive_job,    // A job that does not overlap with the state machine or a callback.
        scrub_snapshots,  // Starts a scrub of the stored snapshots, and does not wait for it.
        grant_allowance   // The operation is a detail::reserve_grant.
    };

    finish_fn finish = nullptr;
    instant deadline = never;
    operation* next = nullptr;  // owned by whoever queues it
    kind what = kind::job;      // set by the node
    std::atomic<bool> cancel_asked{false};
    // While no leader is known the node holds it, until `deadline`, instead of refusing it. Not for
    // propose(span, operation), which can't keep its command.
    bool waits_for_leader = false;
    /// If true, `deadline` counts from the time at which the node takes this operation from its
    /// mailbox. The node then converts `deadline` and clears this flag.
    bool has_relative_deadline = false;

    operation() noexcept = default;
    explicit operation(finish_fn done) noexcept : finish(done) {}
    operation(const operation&) = delete;
    operation& operator=(const operation&) = delete;
};

struct proposal : operation {
    using operation::operation;
    byte_span command;  // stays valid until it finishes
    buffer large;       // instead of `command`: a command above 16 KiB that is not copied
};
struct membership_change
    : operation {  // ends when the configuration that leaves the joint one is applied
    using operation::operation;
    configuration next;  // what node.members() said, changed: its `index` tells if it is outdated
    // Also if the voters that answer are no majority of `next`: the cluster then stands still until
    // enough of the others are back.
    bool force = false;
};
struct leadership_transfer : operation {
    using operation::operation;
    node_id to;  // 0: the best follower
};
struct applied_wait : operation {
    using operation::operation;
    index_t at;
};
struct snapshot_ticket : operation {
    using operation::operation;
    static constexpr u64 by_policy = ~u64{0};
    // How many entries the log keeps, once, when the snapshot is there; more if they are needed.
    // Of several requests that share a save who wants to keep most is heard.
    u64 trailing = by_policy;
    snapshot_id id;            // result: the durable snapshot
    bool nothing_new = false;  // result: no entry was applied since that snapshot
};

namespace detail {
/// Lets any commands use `bytes` of the space that a full node keeps for its next snapshot.
struct reserve_grant : operation {
    using operation::operation;
    u64 bytes = 0;
};
}  // namespace detail

namespace any_member {
struct read : operation {  // for node::read_anywhere()
    using operation::operation;
    // It sees all that ended so long before it began, and needs no message if the leader was asked
    // since. 0: linearizable.
    duration staleness_max{};
    duration staleness{};  // result: the same, as it turned out
};
struct write : proposal {  // for node::propose_once(), of a client that asks again by itself
    using proposal::proposal;
    request_key key;  // its session stays valid until it finishes
};
}  // namespace any_member

namespace member_care {
struct replacement : operation {  // for node::replace_member()
    using operation::operation;
    node_id gone, fresh;
    std::string address;  // of `fresh`; not needed if that is a learner already
};
}  // namespace member_care

RAFTKIT_NAMESPACE_END
