#pragma once
// This node's replica of one Raft group, as sessions and commands see it. A server has one group,
// or those of --groups. The two cases have different node types, which this interface hides, so
// that the sessions are compiled only once. Use it only on the event loop.

#include <string>
#include <utility>
#include <vector>

#include <raftkit/node/status.hpp>
#include <raftkit/port/operation.hpp>
#include <raftkit/remote/monitoring/cluster_view.hpp>
#include <raftkit/remote/monitoring/snapshot_sends.hpp>
#include <raftkit/server_tools.hpp>

#include "keyspace.hpp"
#include "slot_map.hpp"

namespace kvd {

namespace monitoring = raftkit::remote::monitoring;

class raft_group {
public:
    raft_group(raft_group&&) = delete;
    virtual ~raft_group() = default;

    // These functions call their counterparts in raftkit::node.
    virtual raftkit::node_status status() const = 0;
    virtual const raftkit::configuration* membership() const = 0;  ///< Null until one is known.
    virtual void propose(raftkit::byte_span entry, raftkit::operation& done) = 0;
    virtual void propose_once(raftkit::any_member::write& done) = 0;
    virtual void read(raftkit::operation& done) = 0;
    virtual void read_anywhere(raftkit::any_member::read& done) = 0;
    virtual void snapshot(raftkit::snapshot_ticket& done) = 0;
    virtual void transfer(raftkit::leadership_transfer& done) = 0;
    virtual void raise_level(raftkit::operation& done) = 0;
    virtual void change_members(raftkit::membership_change& done) = 0;
    virtual void replace_member(raftkit::member_care::replacement& done) = 0;

    /// Returns the replicated clock.
    virtual raftkit::instant clock() const = 0;
    /// Returns the latest expiry that a new ONCE session may have.
    virtual raftkit::instant latest_until() const = 0;
    virtual raftkit::u64 once_sessions() const = 0;
    virtual raftkit::u64 once_bytes() const = 0;
    virtual const monitoring::snapshot_sends& snapshot_sends() const = 0;

    const keyspace& data() const { return *data_; }
    /// Executes a command that changes nothing on this replica, at the replicated time.
    void run_read(const command_row& row, words args, reply_writer& reply) const {
        data_->run(row, args, reply, clock());
    }
    /// Returns true if the group has agreed on the command version of this software.
    bool has_agreed() const;
    /// Returns true if the group has enabled ONCE and all commands of this software.
    bool has_all_features() const {
        const raftkit::node_status now = status();
        return now.keyed && now.commands >= keyspace::commands;
    }

    /// Returns the id of each member, with "voter" or "learner".
    std::vector<std::pair<raftkit::node_id, std::string>> members() const;
    /// Returns the members' ids in the form "1,2,3".
    std::string member_ids() const;
    std::size_t voters() const;
    bool is_silent(raftkit::node_id member) const {
        return view_->is_unresponsive(member, status());
    }
    /// Returns the last log index that `member` is known to have.
    raftkit::u64 match_of(raftkit::node_id member) const;
    /// Returns the time since the current leader became known, or since the last one was lost.
    raftkit::duration since_leader_changed() const { return view_->since_leader_changed(); }
    /// Returns the words that administer this group: "RAFT", or "RAFT 3" with --groups.
    std::string raft_command() const {
        return number == 0 ? "RAFT" : "RAFT " + std::to_string(number);
    }

    /// Copies the fields below from the status, which is too large to fetch for each request.
    void update(const raftkit::node_status& now);

    raftkit::u64 number = 0;  ///< The group's number, or 0 without --groups.
    slot_range slots;
    raftkit::u64 cluster_id = 0;
    raftkit::node_id leader;       ///< 0 if no leader is known.
    raftkit::node_id last_leader;  ///< The most recent leader that this process has known, or 0.
    bool serving = false, leading = false;
    /// False while a stale read could return older data than before the last restart.
    bool caught_up_after_start = false;
    /// When the current election or leadership transfer began, or `never` if there is none.
    raftkit::instant unsettled_since = raftkit::never;
    /// Whether this node was removed from the group. The server sets it, and update() does not.
    bool removed = false;

protected:
    raft_group(const keyspace& data, const monitoring::cluster_view& view)
        : data_(&data), view_(&view) {}

private:
    const keyspace* data_;
    const monitoring::cluster_view* view_;
    mutable bool has_agreed_ = false;  // An agreement is permanent, so has_agreed() caches it.
};

/// The raft_group of a `Node`, whose observer is a tee with a cluster_view and a snapshot_sends.
template <class Node>
class group_on_node final : public raft_group {
public:
    explicit group_on_node(Node& node)
        : raft_group(node.machine(),
                     std::get<monitoring::cluster_view>(node.policies().observer.observers)),
          node_(&node) {}

    raftkit::node_status status() const override {
        node_->publish_status();
        return node_->status();
    }
    const raftkit::configuration* membership() const override { return node_->members(); }
    void propose(raftkit::byte_span entry, raftkit::operation& done) override {
        node_->propose(entry, done);
    }
    void propose_once(raftkit::any_member::write& done) override { node_->propose_once(done); }
    void read(raftkit::operation& done) override { node_->read(done); }
    void read_anywhere(raftkit::any_member::read& done) override { node_->read_anywhere(done); }
    void snapshot(raftkit::snapshot_ticket& done) override { node_->snapshot_now(done); }
    void transfer(raftkit::leadership_transfer& done) override {
        raftkit::server_tools::transfer_and_confirm(*node_, done);
    }
    void raise_level(raftkit::operation& done) override { node_->raise_level(done); }
    void change_members(raftkit::membership_change& done) override { node_->change_members(done); }
    void replace_member(raftkit::member_care::replacement& done) override {
        node_->replace_member(done);
    }

    raftkit::instant clock() const override { return node_->machine().timer_state().now; }
    raftkit::instant latest_until() const override { return node_->machine().latest_until(); }
    raftkit::u64 once_sessions() const override { return node_->machine().requests().sessions(); }
    raftkit::u64 once_bytes() const override { return node_->machine().requests().bytes(); }
    const monitoring::snapshot_sends& snapshot_sends() const override {
        return std::get<monitoring::snapshot_sends>(node_->policies().observer.observers);
    }

private:
    Node* node_;
};

}  // namespace kvd
