#pragma once
// One install, one phase: how far the snapshot of a leader is on its way into this node. The
// receiver leads it as far as the store, the node through the machine; the coordinator and
// status() only read it. The core has gates of its own (core/snapshot_flow) and does not
// believe this one.
//
//   none -> asking -> creating -> comparing -> fetching -> publishing -> deciding -> restoring
//              |         ^                                                  ^         |     |
//              +-> probing: stored here already ----------------------------+         |     v
//                                                                                     |   gated
//        none <-- committed <-- filled <----------------------------------------------+     |
//                                  ^                                                        v
//                                  +---------------------------------------------- overwriting
//
// From `gated` on there is no way back to the state before. A machine that swaps in commit() comes
// to that point when it is `filled`; one that is restored in place must pass the core's gate before
// its first byte is overwritten. Every phase but `committed` may end early.
//
// To fill the machine is a part of an install, and of a start: that has a phase of its own, because
// a restore that nobody wants any more may outlive its install.
//
//   none -> asked -> writing -> committing -> ending -> none
//             |         |                        ^
//             |         +------ cancelled -------+
//             +-> unwanted -> none

#include <optional>

#include <raftkit/base/assert.hpp>
#include <raftkit/core/snapshot_flow.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

enum class install_phase : u8 {
    none,
    asking,  // the conflict policy, within the same turn
    probing,
    creating,
    comparing,
    fetching,
    publishing,
    deciding,
    restoring,
    gated,
    overwriting,
    filled,
    committed
};

constexpr bool may_follow(install_phase next, install_phase now) noexcept {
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

class install {
public:
    install_phase phase() const noexcept { return phase_; }
    void enter(install_phase next) noexcept {
        RAFTKIT_ASSERT(may_follow(next, phase_));
        phase_ = next;
    }

    bool runs() const noexcept { return phase_ != install_phase::none; }
    bool transferring() const noexcept {
        return phase_ >= install_phase::creating && phase_ <= install_phase::fetching;
    }
    // The snapshot is in the store.
    bool stored() const noexcept { return phase_ >= install_phase::deciding; }
    // The machine is to be filled, or is being filled.
    bool restoring() const noexcept {
        return phase_ == install_phase::restoring || phase_ == install_phase::overwriting;
    }
    bool past_return() const noexcept { return phase_ >= install_phase::gated; }

private:
    install_phase phase_ = install_phase::none;
};

enum class restore_phase : u8 {
    none,
    asked,       // the machine is to give a writer
    unwanted,    // it still is, and its writer goes at once
    writing,     // by the job, until that is filled
    committing,  // the writer's state takes the place of the machine's
    ending       // the job's last step: what it held dies
};

constexpr bool may_follow(restore_phase next, restore_phase now) noexcept {
    using phase = restore_phase;
    switch (next) {
        case phase::none: return now != phase::none && now != phase::committing;
        case phase::asked: return now == phase::none;
        case phase::unwanted:
        case phase::writing: return now == phase::asked;
        case phase::committing: return now == phase::writing;
        case phase::ending: return now == phase::writing || now == phase::committing;
    }
    return false;
}

// One at a time.
class machine_restore {
public:
    restore_phase phase() const noexcept { return phase_; }
    bool runs() const noexcept { return phase_ != restore_phase::none; }
    void enter(restore_phase next) noexcept {
        RAFTKIT_ASSERT(may_follow(next, phase_));
        phase_ = next;
    }

    snapshot_meta of;
    std::optional<accepted_install> accepted;  // the core's, for the commit
    instant began{};

private:
    restore_phase phase_ = restore_phase::none;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
