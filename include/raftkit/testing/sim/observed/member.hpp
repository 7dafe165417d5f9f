#pragma once
// One member of a simulated group across its restarts, as the checkers see it. The derived class
// creates the node and polls it, either as a process (sim/seat.hpp) or as a replica on a host
// (sim/hosts/replica.hpp).

#include <memory>

#include <raftkit/node/detail/node_access.hpp>
#include <raftkit/node/node.hpp>
#include <raftkit/testing/check/detail/core_invariants.hpp>
#include <raftkit/testing/sim/cluster/foreign_state.hpp>
#include <raftkit/testing/sim/detail/typed_registers.hpp>
#include <raftkit/testing/sim/observed.hpp>
#include <raftkit/testing/sim/observed/keyed_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

template <class Node>
class observed_member {
public:
    using node_type = Node;

    node_id id() const noexcept { return id_; }
    bool up() const noexcept { return node_ != nullptr; }
    bool leads() const noexcept { return up() && role_ == role_kind::leader; }
    Node& node() noexcept { return *node_; }
    u64 incarnation() const noexcept { return witness_ ? witness_->incarnation : 0; }
    u64 installs() const noexcept { return installs_; }
    bool speaks_1() const noexcept { return witness_ && witness_->speaks_1; }
    u64 life() const noexcept { return life_; }
    /// Whether the node stays down because its data is corrupt or gone.
    bool lost() const noexcept { return lost_; }
    /// Whether the node is lost or is recovering from corruption, and so counts as a failure.
    bool weak() const noexcept {
        return lost_ || (damaged_ && (!up() || node_->status().phase != node_phase::serving));
    }
    /// Whether this is the directory that the bootstrap list stands for.
    bool is_founder() const noexcept { return directory_.founder; }
    bool has_joined() const noexcept { return directory_.joined; }
    start_rule rule() const noexcept { return directory_.rule; }
    bool corrupted() const noexcept { return damaged_; }
    u32 wipes() const noexcept { return wipes_; }
    /// The node's newest configuration when it last ran.
    const configuration& newest_members() const noexcept { return directory_.members; }
    term_t term() const noexcept { return node_->status().term; }
    bool has_reported_a_peer() const noexcept {
        return witness_->rejected_a_directory || node_->status().rejected != 0;
    }
    /// Whether the node has bound the id of `peer` to a directory other than `incarnation`.
    bool expects_other_directory(node_id peer, u64 incarnation) const noexcept {
        const u64* known = witness_->known.find(peer);
        return known != nullptr && *known != 0 && !same_directory(*known, incarnation);
    }
    /// Whether the node has sent a message to `peer` since the faults ended.
    bool has_contacted(node_id peer) const noexcept {
        return (witness_->contacted >> peer.value & 1) != 0;
    }
    bool renewed() const noexcept { return directory_.renewed; }

protected:
    struct directory_state {
        bool founder = false, renewed = false, remounted = false, has_list = false, joined = false;
        start_rule rule = start_rule::all;
        configuration members{};
    };

    observed_member(world& in, node_id id) noexcept : in_(&in), id_(id) {}

    /// Runs the checks on the node's state. Call it after each poll, before check_sent().
    void check_state();
    /// Checks a message that the node sent during its last poll, and adds it to the trace.
    void check_sent(const parcel& mail);
    void trace_sent(const core::note_envelope& mail);
    void look();
    void check_level(const node_status& now);
    void check_change(const node_status& now);
    void check_vote(const message& sent);
    void count_transfer();
    void record_answer_of_wiped_founder(node_id asker);
    void check_joining(const node_status& now);
    machine_watch watch() noexcept;
    entry_watch frame_watch() noexcept;

    world* in_;
    node_id id_;
    u64 life_ = 0;  // The number of times that the node has started.
    u64 installs_ = 0;
    u32 wipes_ = 0;
    bool opened_ = false, damaged_ = false, lost_ = false, ever_joined_ = false;
    directory_state directory_;
    node_options options_;   // The options of the current start.
    u64 snapshots_max_ = 0;  // The number of snapshots that the node may keep.
    bool settled_ = false;   // The core has no pending effect that the checker has not seen.
    // The values at the last call of look().
    u32 level_ = 1;
    index_t list_at_, digest_at_;
    node_phase phase_{};
    role_kind role_{};

    detail::core_invariants invariants_;
    witness_handle witness_;
    std::unique_ptr<Node> node_;
};

template <class Node>
void observed_member<Node>::look() {
    if (!node_ || !opened_) return;
    const node_status now = node_->status();
    const configuration* list = node_->members();
    if (list != nullptr && *list != directory_.members) directory_.members = *list;
    check_joining(now);
    const auto& seen = in_->check.of(id_).seen;
    if (seen) mark_change(*seen, now);
    in_->check.observe(id_, now);
    if (now.digest_at && std::exchange(digest_at_, now.digest_at) != now.digest_at)
        RAFTKIT_MARK(sim_digest_taken);
    if (now.divergences != 0) in_->fail(id_, "its state digest differs from the leader's");
    if (now.removed && in_->check.members_now().votes(id_) &&
        same_directory(in_->check.members_now().find(id_)->incarnation, now.incarnation))
        in_->fail(id_, "reports that it was removed, although it is a voter");
    if (now.snapshots_kept > snapshots_max_)
        in_->fail(id_, "I-12 exceeds its retention limit with " +
                           std::to_string(now.snapshots_kept) + " snapshots");
    if (in_->plan.raise_every.ns != 0) check_level(now);
    check_change(now);
    phase_ = now.phase;
    role_ = now.role;
}

template <class Node>
void observed_member<Node>::check_state() {
    if (opened_) look();
    if (opened_ && settled_) {
        const core::consensus* own = raftkit::detail::node_access::impl(*node_).consensus();
        if (const char* broken = invariants_.check(own, life_))
            in_->fail(id_, std::string("the core violates its invariant: ") + broken);
        // The core of a node that has stopped may hold entries that never reached the log.
        const bool logs = !witness_->disk->crashed() && !witness_->failed && !node_->closed();
        if (logs) in_->check.check_commit(id_);
        // A failed read of the log stops the core before the node has closed.
        const bool has_stopped = own != nullptr && own->status().stopped;
        if (logs && !has_stopped && node_->members() != nullptr)
            in_->check.check_in_force(id_, *node_->members());
        // A starting node counts its snapshot as applied before the state machine has restored it,
        // and may stop during the restore.
        const bool runs = phase_ == node_phase::replaying || phase_ == node_phase::serving;
        if (runs) in_->check.check_applied(id_);
    }
}

template <class Node>
void observed_member<Node>::check_sent(const parcel& mail) {
    in_->log.note(id_.value << 56 ^ static_cast<u64>(in_->time.now().ns));
    in_->log.note(mail.peer().value << 32 | mail.checksum());
    if (const envelope* letter = mail.letter()) {
        if (in_->log.in_words())
            in_->say(id_, "-> " + words(letter->peer) + " " + words(letter->body));
        in_->check.sending(id_, *letter);
        mark_sent(letter->body);
        if (renewed()) check_vote(letter->body);
        const auto* introduction = std::get_if<introduce>(&letter->body);
        if (introduction != nullptr && introduction->answer)
            record_answer_of_wiped_founder(letter->peer);
        if (!in_->faults && std::holds_alternative<timeout_now>(letter->body)) count_transfer();
    } else {
        mark_sent(mail.bulk()->body);
    }
    if (!in_->faults) witness_->contacted |= u64{1} << mail.peer().value;
}

template <class Node>
void observed_member<Node>::trace_sent(const core::note_envelope& mail) {
    in_->log.note(id_.value << 56 ^ mail.peer.value << 48 ^ mail.body.index());
    if (in_->log.in_words()) in_->say(id_, "-> " + words(mail.peer) + " " + note_words(mail.body));
}

template <class Node>
machine_watch observed_member<Node>::watch() noexcept {
    return {
        this,
        [](void* who, const command& done, const register_state& now) {
            auto* self = static_cast<observed_member*>(who);
            if (done.at.index > self->in_->check.committed()) self->look();
            if (self->in_->plan.machine.typed &&
                detail::typed_registers::check(done.body, self->in_->check.members_now().commands))
                self->in_->fail(self->id_,
                                "I-17 applies a command that the cluster has not agreed on");
            if (self->node_->machine().takes_keys_now()) {
                self->in_->check.executes(self->id_, done.at.index, done.body);
            } else {
                self->in_->check.applied_command(self->id_,
                                                 {done.at, entry_kind::command, done.body});
            }
            self->in_->check.digest(self->id_, done.at.index, register_hash::checksum_of(now));
            self->in_->log.note(now.chain);
        },
        [](void* who, const snapshot_meta& from, const register_state& now) {
            auto* self = static_cast<observed_member*>(who);
            const bool replaced = from.through_log;
            // A state that was replaced through the log learns its log position only later.
            // This callback is then called again, and checks the state at that time.
            if (replaced && now.at != from.id.at) return;
            self->look();
            if (replaced)
                return self->in_->check.replaced(self->id_, now.at, now.chain,
                                                 register_hash::checksum_of(now));
            ++self->installs_;
            if (self->in_->log.in_words())
                self->in_->say(self->id_, "restored " + words(from.id.at));
            self->in_->check.restored(self->id_, from.id.at);
            self->in_->check.digest(self->id_, now.at.index, register_hash::checksum_of(now));
        }};
}

template <class Node>
entry_watch observed_member<Node>::frame_watch() noexcept {
    return {
        this,
        [](void* who, const command& entry) {
            auto* self = static_cast<observed_member*>(who);
            if (entry.at.index > self->in_->check.committed()) self->look();
            self->in_->check.applied_framed(self->id_, {entry.at, entry_kind::command, entry.body});
        },
        [](void* who, index_t at, u64 table) {
            auto* self = static_cast<observed_member*>(who);
            self->in_->check.remembers(self->id_, at, table);
        }};
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/sim/observed/member_checks.hpp>
