#pragma once
// Linearizable reads without log entries: ReadIndex (Raft §8; thesis §6.4). A read records the
// commit index when it arrives, and is released once two conditions hold:
//
// 1. A quorum has replied, in this term, to a heartbeat round that began after the read arrived
//    (core/reads.hpp). No later leader can therefore have committed anything before the read.
// 2. The barrier, the first entry of this term, is committed. Until then, the commit index may be
//    below entries that an earlier leader committed. The barrier follows all of those entries.
//
// The node serves the read when it has applied both the recorded index and the barrier. A lease
// replaces the first condition (detail/lease.hpp).

#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

template <class Unused>
inline result<void> basic_consensus<Unused>::read(request_id id, bool lease_allowed) noexcept {
    if (!running()) return error{errc::stopped, 0, "core.read"};
    leader_state* office = leading();
    if (office == nullptr) return error{errc::not_leader, 0, "core.read", leader().value};
    touch();
    had_request_ = true;
    if (lease_allowed && commit_ >= office->barrier && holds_lease(*office)) {
        out().reads.push_back({id, commit_, {}});
        out().has |= effects::reading;
        return {};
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

// Releases the reads that meet both conditions. The leader counts itself for the newest round, and
// each voter for the newest round to which that voter has replied.
template <class Unused>
[[gnu::noinline]] inline void basic_consensus<Unused>::confirm_reads() noexcept {
    leader_state* office = leading();
    const u64 round = office->voters.agreed(office->reads.round(),
                                            [&](u8 at) { return office->peers[at].read_round; });
    office->reads.confirm(round);
    renew_lease(*office);
    if (commit_ < office->barrier) return;
    read_queue::waiting ready;
    while (office->reads.take_confirmed(ready)) {
        out().reads.push_back({ready.id, std::max(ready.at, office->barrier), {}});
        out().has |= effects::reading;
        touch();
    }
}

// Fails every pending read when the leader steps down or stops.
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
