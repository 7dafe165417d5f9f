#pragma once
// What a node reports: its status, exact on the thread that polls, and the events that sum up a
// turn. Included by driver.hpp alone.

#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
void driver<Parts>::describe(node_status& into) const noexcept {
    if (parts_.core) static_cast<core::status&>(into) = parts_.core->status();
    into.self = parts_.self.self ? parts_.self.self : parts_.options.who.self;
    into.cluster = parts_.self.cluster;
    into.incarnation = parts_.self.incarnation;
    into.phase = parts_.phase;
    into.closing = parts_.closing;
    if (is_witness()) into.serving_reads = false;
    into.log_bytes = parts_.log_bytes;
    into.operations = parts_.operations;
    into.recovery = recovery_;
    if (fatal_) into.stop_cause = fatal_;
    if (into.stopped) {  // whatever the core last was: a stopped node leads nobody
        into.role = role_kind::follower;
        into.serving_reads = false;
        if (into.leader == into.self) into.leader = {};
    }
    if (snapshots_) {
        const coordinator& saves = snapshots_->saves();
        into.snapshots_kept = saves.kept().size();
        into.snapshots_saved = saves.counts().saved;
        into.snapshots_installed = saves.counts().installed;
        into.snapshots_failed = saves.counts().failed;
        into.saving = saves.phase() != save_phase::idle;
        into.installing = snapshots_->installing();
        into.snapshot_work = snapshots_->activity();
    }
    background_.states.describe(into);
    describe_snapshots(into);
    into.speaks = program_.speaks_max;
    if (into.leader) into.leader_speaks = speaks(into.leader);
    for (u32 at = 0; at < into.peer_count; ++at) into.peers[at].speaks = speaks(into.peers[at].id);
    level_.describe(into);
    into.holds_overwritten_raise = overwritten_.held();
    steward_.describe(into);
    into.differs = others_.peer;
    into.members_there = others_.theirs;
    into.members_here = others_.mine;
    into.cluster_there = others_.of_cluster;
    describe_readiness(into);
    if (!parts_.core || into.joined) return;
    for (node_id each : parts_.core->waits_for()) {
        if (into.waits_for_count < peers_max) into.waits_for[into.waits_for_count++] = each;
    }
}

template <class Parts>
void driver<Parts>::describe_readiness(node_status& into) const noexcept {
    using node_readiness::state;
    const bool stops = into.closing || into.stopped || into.phase == node_phase::failed ||
                       into.phase == node_phase::stopped;
    if (!parts_.core) {
        into.readiness = stops ? state::stopped : state::starting;
        return;
    }
    const auto& raft = *parts_.core;
    detail::readiness_facts facts;
    if (into.phase == node_phase::serving) facts.by_phase = state::ready;
    if (into.fenced) facts.by_phase = state::repairing;
    if (into.needs_install) facts.by_phase = state::no_state;
    if (stops) facts.by_phase = state::stopped;
    facts.place =
        detail::standing_of(into.self, raft.members(), raft.members_at(into.commit), into.joined);
    if (raft.leads()) leader_heard_at_ = parts_.now;
    // One timeout to notice a leader's failure, and one to elect its successor.
    facts.had_leader_recently =
        leader_heard_at_ != never &&
        parts_.now - leader_heard_at_ <= parts_.options.election_timeout_max * 2;
    facts.has_leader = into.leader && facts.had_leader_recently;
    facts.leader_commit = std::max(raft.leaders_commit(), into.commit);
    facts.applied = raft.applied();
    facts.applied_in_term = raft.term_at(facts.applied) == into.term;
    into.readiness = readiness_.update(parts_.now, facts);
}

// Always snapshot <= applied <= commit, and first <= snapshot + 1 unless a durable machine has what
// is before the log. Of an install the snapshot is shown when the machine has it, until then the
// one before. That which is on its way into the machine at open counts as applied: what is below it
// will not be applied any more.
template <class Parts>
void driver<Parts>::describe_snapshots(node_status& into) const noexcept {
    if (restoring_to_) into.applied = std::max(into.applied, into.snapshot);
    into.commit = std::max(into.commit, into.applied);
    const auto show = [&into](const snapshot_meta& meta) {  // newest first
        if (into.newest_snapshot.at.index || meta.id.at.index > into.applied) return;
        into.newest_snapshot = meta.id;
        into.snapshot_bytes = meta.bytes;
    };
    if (listing_) {  // handed on in the first poll
        for (const snapshot_manifest& each : *listing_) show(each.meta);
    } else if (snapshots_) {
        for (const auto& each : snapshots_->saves().kept().entries()) show(each.manifest.meta);
    }
    if (into.snapshot <= into.applied) return;
    into.snapshot = into.newest_snapshot.at.index;
    into.snapshot_term = into.newest_snapshot.at.term;
}

template <class Parts>
void driver<Parts>::publish() noexcept {
    node_status now;
    describe(now);
    published_.publish(now);
    published_at_ = parts_.now;
    const node_id old = now.needs_upgrade;
    if (std::exchange(upgrade_reported_, old) != old && old) {
        parts_.notify(
            rejected{old, {errc::incompatible, 0, "level: a member must be upgraded", old.value}});
    }
    if (now.rejected > rejected_reported_) {
        const u64 more = now.rejected - std::exchange(rejected_reported_, now.rejected);
        parts_.notify(rejected{{}, {errc::unauthentic, 0, "core: messages dropped"}, more});
    }
    if constexpr (requires { parts_.storage.prepare_failures(); }) {
        const u64 failures = parts_.storage.prepare_failures();
        if (failures <= prepare_failures_reported_) return;
        if (snapshots_) snapshots_->disk_is_full();
        parts_.notify(
            prepare_failed{failures - std::exchange(prepare_failures_reported_, failures)});
    }
}

// At the end of the turn that moved it.
template <class Parts>
void driver<Parts>::report_commit() noexcept {
    if (!parts_.core || parts_.core->commit() <= committed_reported_) return;
    committed_reported_ = parts_.core->commit();
    parts_.notify(committed{committed_reported_});
}

// The end of a phase that went well is all of its progress, however little there was.
template <class Parts>
void driver<Parts>::report_phase(node_phase before) noexcept {
    const instant at = parts_.clocks.monotonic != nullptr ? parts_.clocks.monotonic() : parts_.now;
    const node_phase next = parts_.phase;
    const bool restored = before == node_phase::restoring && next == node_phase::replaying;
    const bool replayed = before == node_phase::replaying && next == node_phase::serving;
    if (next == node_phase::replaying) {
        replays_from_ = parts_.core->status().applied;
        recovery_.entries = 0;
        recovery_.entries_total = serve_at_.value - std::min(serve_at_, replays_from_).value;
    }
    if (restored) recovery_.bytes = recovery_.bytes_total;
    if (replayed) recovery_.entries = recovery_.entries_total;
    if (restored || replayed) parts_.notify(recovery_);
    parts_.notify(phase_changed{before, next, at - std::exchange(phase_since_, at)});
}

template <class Parts>
void driver<Parts>::note_recovery() noexcept {
    if (parts_.phase == node_phase::restoring) {
        const snapshot_activity now = snapshots_->activity();
        if (now.phase == snapshot_phase::restoring) {
            recovery_.bytes = now.bytes;
            recovery_.bytes_total = now.bytes_total;
        }
    } else if (parts_.phase == node_phase::replaying) {
        const u64 done = parts_.core->status().applied.value - replays_from_.value;
        recovery_.entries = std::min(done, recovery_.entries_total);
    } else {
        return;
    }
    if (parts_.now < recovery_report_at_) return;
    recovery_report_at_ = parts_.now + parts_.options.progress_interval;
    parts_.notify(recovery_);
}

// Records may be damaged on their way under a frame, a datagram or a link whose own sum is right.
// The core drops them; the connection that brought them is no good any more (scenario H112).
template <class Parts>
void driver<Parts>::judge(const envelope& dropped) noexcept {
    const auto* request = std::get_if<append_request>(&dropped.body);
    if (request == nullptr || request->entries.empty()) return;
    const run_view& sent = request->entries;
    if (check_run(sent.span(), sent.first, sent.term, sent.count).sound) return;
    if constexpr (requires { parts_.transport.distrust(dropped.peer); }) {
        parts_.transport.distrust(dropped.peer);  // which tells it
    } else {
        parts_.notify(
            rejected{dropped.peer, {errc::corrupt, 0, "node: a peer's entries are damaged"}});
    }
}

// On the thread that polls it is exact; elsewhere at most publish_every old while the node is busy.
template <class Parts>
node_status driver<Parts>::status() const noexcept {
    if (polls_on_.load(std::memory_order_relaxed) != detail::this_thread())
        return published_.read();
    node_status now;
    describe(now);
    return now;
}

RAFTKIT_NAMESPACE_END
