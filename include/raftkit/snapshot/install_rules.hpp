#pragma once
// The rules of an install on a follower: its phases, and how a new offer affects a running install.
//
//   none -> asking -> creating -> comparing -> fetching -> publishing -> deciding -> restoring
//              |         ^                                                  ^         |     |
//              +-> probing: the snapshot is already in the store -----------+         |     v
//                                                                                     |   gated
//        none <-- committed <-- filled <----------------------------------------------+     |
//                                  ^                                                        v
//                                  +---------------------------------------------- overwriting
//
// The receiver advances the phase until the snapshot is in the store, and the node advances it
// during the restore. An install can be aborted in every phase except `committed`. The core does
// not rely on these phases; it makes its own checks in core/snapshot_flow.hpp.
//
// decide_install() applies the first row of this table that matches the offer:
//
//      The offer                                   Verdict       Reason
//   1  has an older term than the running install  stale         its leader has been deposed
//   2  is at or below the commit index             already_have  it contains nothing new
//   3  arrives while no install is running         start
//   4  has the id of the running install           resume        the staged data is still valid
//   5  is older, in the same term                  stale
//   6  arrives during the restore                  busy          a restore is not undone
//   7  is from a newer term                        replace       its leader may lack the old one
//   8  is newer, but the leader's log continues    finish        the running install is enough
//      from the running install
//   9  is newer                                    replace

#include <raftkit/base/assert.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The phase of an install, reduced to the cases that decide_install() distinguishes.
enum class install_stage : u8 { none, fetching, restoring };

/// The install that is in progress, if any.
struct running_install {
    install_stage stage = install_stage::none;
    snapshot_id id;
    term_t term;  ///< The term in which the snapshot was last offered.
};

/// A new offer from a leader.
struct offered_install {
    snapshot_id id;
    term_t term;
    index_t leader_first;  ///< The first index of the leader's log, or 0 if it is unknown.
};

enum class install_verdict : u8 { start, resume, finish, replace, stale, busy, already_have };

struct install_decision {
    install_verdict verdict{};
    /// The matching row of the decision table at the top of this file, for tests and traces.
    u8 row = 0;
};

/// Decides how a follower whose commit index is `commit` responds to an offer.
constexpr install_decision decide_install(const running_install& running,
                                          const offered_install& offered, index_t commit) noexcept {
    const bool runs = running.stage != install_stage::none;
    if (runs && offered.term < running.term) return {install_verdict::stale, 1};
    if (offered.id.at.index <= commit) return {install_verdict::already_have, 2};
    if (!runs) return {install_verdict::start, 3};
    if (offered.id == running.id) return {install_verdict::resume, 4};
    if (offered.term == running.term && older(offered.id, running.id))
        return {install_verdict::stale, 5};
    if (running.stage == install_stage::restoring) return {install_verdict::busy, 6};
    if (offered.term != running.term) return {install_verdict::replace, 7};
    const bool reaches_back =
        bool(offered.leader_first) && offered.leader_first <= running.id.at.index.next();
    if (reaches_back) return {install_verdict::finish, 8};
    return {install_verdict::replace, 9};
}

namespace detail {

enum class install_phase : u8 {
    none,
    // The quota and the policy for conflicts with a save decide whether the install may start. This
    // takes one event-loop iteration.
    asking,
    probing,  // The job checks a stored snapshot that has the offered id.
    // The job creates the store's writer, and verifies any data that an interrupted install left.
    creating,
    comparing,    // The job copies data that local snapshots already contain.
    fetching,     // The remaining chunks are requested and written.
    publishing,   // The job verifies and publishes the snapshot.
    deciding,     // The core decides whether it still needs the snapshot.
    restoring,    // The restore job fills a restore writer.
    gated,        // An in-place restore waits for the core's permission to overwrite the state.
    overwriting,  // The restore job overwrites the state in place.
    filled,       // The restore writer has the whole snapshot and waits for its commit().
    // The state is replaced. The install waits until the log is durable up to the snapshot's index.
    committed
};

constexpr bool is_valid_transition(install_phase next, install_phase now) noexcept {
    using phase = install_phase;
    switch (next) {
        case phase::none: return now != phase::none;
        case phase::asking: return now == phase::none;
        case phase::probing: return now == phase::asking;
        case phase::creating: return now == phase::asking || now == phase::probing;
        case phase::comparing: return now == phase::creating;
        case phase::fetching: return now == phase::comparing;
        case phase::publishing: return now == phase::fetching;
        case phase::deciding: return now == phase::probing || now == phase::publishing;
        case phase::restoring: return now == phase::deciding;
        case phase::gated: return now == phase::restoring;
        case phase::overwriting: return now == phase::gated;
        case phase::filled: return now == phase::restoring || now == phase::overwriting;
        case phase::committed: return now == phase::filled;
    }
    return false;
}

/// The phase of the current install. The receiver, the coordinator and the node share one instance.
class install {
public:
    install_phase phase() const noexcept { return phase_; }
    void enter(install_phase next) noexcept {
        RAFTKIT_ASSERT(is_valid_transition(next, phase_));
        phase_ = next;
    }

    bool runs() const noexcept { return phase_ != install_phase::none; }
    bool transferring() const noexcept {
        return phase_ >= install_phase::creating && phase_ <= install_phase::fetching;
    }
    /// Whether the snapshot is published in the store.
    bool stored() const noexcept { return phase_ >= install_phase::deciding; }
    /// Whether the restore job should be running.
    bool restoring() const noexcept {
        return phase_ == install_phase::restoring || phase_ == install_phase::overwriting;
    }
    /// Whether the install is past the point of no return. From then on, the old state is about to
    /// be replaced and must not be saved in a snapshot.
    bool is_irreversible() const noexcept { return phase_ >= install_phase::gated; }

private:
    install_phase phase_ = install_phase::none;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
