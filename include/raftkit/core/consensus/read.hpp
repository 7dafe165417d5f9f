#pragma once
// Linearizable reads: ReadIndex, and leases where they are allowed (Raft §8; thesis §6.4).

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// Always ends by a read_ready with this id, unless it returns an error now.
template <class Unused>
inline result<void> basic_consensus<Unused>::read(request_id id, bool lease_allowed) noexcept {
    if (!running()) return error{errc::stopped, 0, "core.read"};
    leader_state* office = leading();
    if (office == nullptr) return error{errc::not_leader, 0, "core.read", leader().value};
    touch();
    had_request_ = true;
    if (lease_allowed && options_.lease_reads && !office->lease_revoked && !office->transfer &&
        commit_ >= office->barrier && office->reads.leased()) {
        if (now_ < contact_.lease_end(office->reads.lease_from(), options_)) {
            out().reads.push_back({id, commit_, {}});
            out().has |= effects::reading;
            return {};
        }
    }
    office->reads.add(id, commit_);
    return {};
}

template <class Unused>
inline void basic_consensus<Unused>::tell_commit(node_id id) noexcept {
    progress* each = peer(id);
    if (each == nullptr || each->told_commit >= commit_) return;
    each->awaits_commit = true;
    touch();
}

// The others' promises, on which leases stand, ran out meanwhile.
template <class Unused>
inline void basic_consensus<Unused>::slept() noexcept {
    if (leader_state* office = leading()) office->reads.void_leases();
}

// A round counts for us at once, for a peer when it answered it. Reads wait for the barrier too:
// before it is committed this leader does not know what is (known bug 93).
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::confirm_reads() noexcept {
    leader_state* office = leading();
    const u64 round = office->voters.agreed(office->reads.round(),
                                            [&](u8 at) { return office->peers[at].read_round; });
    office->reads.confirm(round);
    if (commit_ < office->barrier) return;
    read_queue::waiting ready;
    while (office->reads.take_confirmed(ready)) {
        out().reads.push_back({ready.id, std::max(ready.at, office->barrier), {}});
        out().has |= effects::reading;
        touch();
    }
}

// A leader that stops being one serves no read that was not confirmed before.
template <class Unused>
inline void basic_consensus<Unused>::fail_reads(leader_state& office) noexcept {
    read_queue::waiting each;
    while (office.reads.take_any(each)) {
        out().reads.push_back({each.id, {}, {errc::not_leader, 0, "core.read", 0}});
        out().has |= effects::reading;
    }
}

}  // namespace core

RAFTKIT_NAMESPACE_END
