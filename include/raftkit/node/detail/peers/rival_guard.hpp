#pragma once
// Keeps a node from serving while a rival has the better claim to its place (rules M8 and H5 in
// node/README.md). core/detail/rivals.hpp makes the decisions, and this object stores their inputs
// and carries them out.
//
// Invariant: only a proof keeps a node from serving once its rival is silent. The node stops only
// after that proof is durable. Event loop only, and only after the core has started.

#include <algorithm>
#include <utility>

#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/node/detail/peers/foreign_peers.hpp>
#include <raftkit/node/detail/peers/own_history.hpp>
#include <raftkit/node/group_resources.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Returns an error if 0.3 or 0.4 has marked this directory as the founder of a second cluster.
inline error check_superseded(const peer_book& recorded, node_id self) noexcept {
    const u64 reported_by = recorded.find(self);
    if (reported_by == 0 || recorded.find(successor_key) != 0) return {};
    return {errc::foreign, 0, storage_errors.superseded, reported_by};
}

template <class Notify, class State = node_state>
class rival_guard {
public:
    rival_guard(State& state, own_history<State>& own, Notify notify) noexcept
        : state_(state), own_(own), notify_(notify) {}

    void start() noexcept {
        rank_ = annotation_in(book(), lineage_key);
        if (book().find(successor_key) == 0) {
            own_.evidence.lineage_rank = rank_;
            rival_ = {annotation_in(book(), disputed_by_key)};
            state_.has_rival = bool(rival_);
            return;
        }
        rival_ = {book().find(state_.self.self)};
        successor_ = cluster_in(book(), successor_key, state_.self.cluster);
        refuse_until_ = never;
        state_.has_rival = true;
    }

    /// Handles the transport's reports. `may_have_replaced(peer)` returns whether this node's
    /// configuration allows that it is a wiped founder of the cluster of `peer`.
    void advance(const auto& may_have_replaced) noexcept {
        if (state_.founded_here && founded_at_ == never && own_.id() != 0) record_founding();
        if (hosting::group_resources* const host = state_.options.resources)
            store_deployment(host->deployment);
        if (own_.evidence.reports.empty() && !state_.has_rival) return;
        // A founder that was refusing when it stopped gives the voter time to dial it again.
        if (state_.has_rival && refuse_until_ == core::long_ago)
            refuse_until_ = state_.now + refusal_time;
        for (const rival_report& each : std::exchange(own_.evidence.reports, {})) {
            if (state_.closing) break;
            if (each.what != rival_report::kind::claim) {
                on_other_lineage(each);
            } else if (may_have_replaced(each.from)) {
                on_claim(each);
            }
        }
        state_.has_rival = state_.now < refuse_until_;
        if (!state_.has_rival && book().find(disputed_by_key) != 0) store(disputed_by_key, 0);
        state_.core->set_suspended(state_.has_rival);
        if (!state_.has_rival || state_.now < report_at_) return;
        report_at_ = state_.now + minutes(1);
        notify_(rejected{rival_, cause()});
    }
    instant deadline() const noexcept { return state_.has_rival ? refuse_until_ : never; }

    /// Handles a rejection by a replica of `cluster` that has answered at the address of `peer`.
    /// Its incarnation is a proof that needs no deployment id, and that 0.4 supplies too.
    void on_other_cluster(node_id peer, u64 incarnation, u64 cluster) noexcept {
        // A new learner may still be replaying the configurations of an earlier history.
        if (!is_outdated() && !state_.core->status().joined) return;
        if (!was_recovered_as(own_.directory_of(peer), incarnation)) return;
        if (!is_outdated()) mark_outdated(peer, cluster);
        must_stop_ = true;
    }
    /// Returns the reason why the node must stop now, if there is one.
    error stop_cause() const noexcept {
        return must_stop_ && state_.core->peer_book_is_durable() ? cause() : error{};
    }

    void describe(node_status& into) const noexcept {
        if (rival_) into.foreign_peer = rival_;  // The alert outlasts the refusal.
        if (!state_.has_rival) return;
        into.rival = rival_;
        into.rival_cluster = successor_;
    }

private:
    const peer_book& book() const noexcept { return state_.core->peers(); }
    void store(node_id key, u64 value) noexcept {
        state_.core->annotate(key, to_annotation(value));
    }
    bool is_outdated() const noexcept { return refuse_until_ == never; }
    duration unix_time() const noexcept {
        return {state_.clocks.unix_ns != nullptr ? std::max<i64>(state_.clocks.unix_ns(), 0) : 0};
    }
    error cause() const noexcept {
        if (successor_ != 0) return group_recovered_error(rival_, successor_);
        return {errc::foreign, 0, storage_errors.claimed, rival_.value};
    }
    void refuse(node_id rival, u64 successor, instant until) noexcept {
        if (until < refuse_until_) return;
        rival_ = rival;
        successor_ = successor;
        refuse_until_ = until;
        state_.has_rival = true;
    }

    // ---- rule M8

    void record_founding() noexcept {
        if (state_.self.incarnation != 0 && !book().newcomer && book().find(founded_at_key) == 0)
            store(founded_at_key, static_cast<u64>(unix_time().ns / milliseconds(1).ns));
        founded_at_ = state_.now - stored_age();
    }
    duration stored_age() const noexcept {
        return unix_time() - milliseconds(static_cast<i64>(annotation_in(book(), founded_at_key)));
    }

    void on_claim(const rival_report& claim) noexcept {
        // A directory that an older release has founded is established.
        if (!book().joined || book().find(founded_at_key) == 0) return;
        const duration age = founded_at_ != never ? state_.now - founded_at_ : stored_age();
        const auto silence = milliseconds(static_cast<i64>(std::min(claim.value, u64{1} << 42)));
        // A voter that restarts forgets its last contact, so an accepted claim stays valid.
        if (to_annotation(claim.id) != book().find(claimant_key) &&
            !may_be_successor(age, silence, state_.options.election_timeout_max))
            return;
        if (!state_.has_rival) {
            store(claimant_key, claim.id);
            store(disputed_by_key, claim.from.value);
        }
        refuse(claim.from, 0, state_.now + refusal_time);
    }

    // ---- rules H5 and H6

    void store_deployment(deployment& host) noexcept {
        if (host.stored_in != 0 || state_.closing) return;
        if (host.id == 0 && state_.leads()) host.id = deployment::new_id(unix_time().ns, own_.id());
        if (host.id == 0 || !own_.is_settled()) return;
        store(deployment_key, host.id);
        host.stored_in = state_.self.group;
    }

    void on_other_lineage(const rival_report& report) noexcept {
        if (!same_cluster_name(report.id, state_.self.cluster)) return;
        if (report.what == rival_report::kind::leader) {
            // A group that 0.4 has recovered, or that was recovered with a large host, has no rank.
            const bool heals = state_.options.first_start == start_rule::returns;
            const bool had_list = !book().newcomer || book().find(first_cluster_key) != 0;
            if (heals && had_list && rank_ == 0) join({0, report.id});
            return;
        }
        const lineage own{rank_, state_.self.cluster, annotation_in(book(), origin_key)};
        const lineage theirs{report.value, report.id, report.origin};
        switch (compare_lineages(own, own_.id(), theirs, report.host)) {
            case lineage_step::ignore: return;
            case lineage_step::store_rank: return store_rank(theirs);
            case lineage_step::join: return join(theirs);
            case lineage_step::refuse:
                return refuse(report.from, theirs.cluster, state_.now + refusal_time);
            case lineage_step::mark_outdated: return mark_outdated(report.from, theirs.cluster);
        }
    }

    void store_rank(lineage joined) noexcept {
        if (is_outdated()) return;
        own_.evidence.lineage_rank = rank_ = joined.rank;
        store(lineage_key, joined.rank);
        store(origin_key, joined.origin);
    }

    // The scheduler passes the new cluster id to the log and the router after this poll. The first
    // id must be durable by then, because the snapshot store keeps using it. The rank is stored
    // only after the next report, so that a crash cannot leave it with the old cluster id.
    void join(lineage next) noexcept {
        const bool was_chosen_by_operator = book().find(lineage_key) == to_annotation(0);
        if (own_.id() != 0 || state_.core->status().last || was_chosen_by_operator) return;
        if (book().find(first_cluster_key) == 0) {
            // Wiped founders would otherwise found an empty copy under the new cluster id.
            if (!state_.core->forget_first_list()) return;
            store(first_cluster_key, state_.self.cluster);
        }
        if (!state_.core->peer_book_is_durable()) return;
        state_.self.cluster = next.cluster;
        if (next.rank != 0) rank_ = next.rank - 1;
    }

    void mark_outdated(node_id host, u64 cluster) noexcept {
        own_.evidence.lineage_rank = 0;
        store(successor_key, cluster);
        state_.core->mark_superseded(host);
        refuse(host, cluster, never);
    }

    State& state_;
    own_history<State>& own_;
    Notify notify_;
    u64 rank_ = 0;
    instant founded_at_ = never;  // Unknown unless the cluster was new when this process started.
    node_id rival_;
    u64 successor_ = 0;  // The cluster id of the rival's lineage, or 0 after a claim.
    instant refuse_until_ = core::long_ago, report_at_ = core::long_ago;
    bool must_stop_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
