#pragma once
// Keeps the messages of unrelated clusters away from the core (rules H2 to H4 in node/README.md).
// A member whose data directory is known passes at once. Any other sender is first asked for its
// history, and Raft repeats the messages that are dropped meanwhile.
//
// Invariant: the core never records the directory of another history for a member, and stores no
// entry of that history. Event loop only, and only after the core has started.

#include <optional>

#include <raftkit/base/detail/errors/transport.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/node/detail/peers/expected_directories.hpp>
#include <raftkit/node/detail/peers/foreign_peers.hpp>
#include <raftkit/node/detail/peers/history_contacts.hpp>
#include <raftkit/node/detail/peers/older_learners.hpp>
#include <raftkit/node/detail/peers/own_history.hpp>
#include <raftkit/node/status.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Transport, class Notify>
class history_guard {
public:
    history_guard(node_state& state, Transport& transport,
                  expected_directories<Transport>& expected, Notify notify) noexcept
        : state_(state), transport_(transport), expected_(expected), notify_(notify), own_(state) {}

    /// Lends the evidence to the transport. Call it when the core has started.
    void start() noexcept {
        has_restarted_ = !state_.core->peers().incarnations.empty();
        if constexpr (collects_evidence<Transport>) transport_.use_evidence(own_.evidence);
        if (state_.self.incarnation != 0) (void)own_.advance();
    }

    /// Returns whether the sender is known to share this node's history, or cannot be checked.
    bool trusts(node_id peer, u64 incarnation) noexcept {
        if (needs_no_check(peer, incarnation)) return true;
        const contact* sender = contacts_.find(peer, incarnation);
        if (sender == nullptr) return false;
        return sender->is == relation::trusted ||
               (sender->is == relation::older && !is_new_learner(peer));
    }

    /// Returns whether the node may act on an announcement. A peer does not repeat it, so the
    /// announcement of a sender that seems foreign is held for release_announcements().
    bool admits_announcement(node_id peer, u64 incarnation, const core::about& announced) noexcept {
        discard_announcement(peer);
        contact* sender = contacts_.find(peer, incarnation);
        if (sender == nullptr || !is_foreign(*sender)) return true;
        sender->announcement = make_owned<core::about>(announced);
        holds_announcements_ = true;
        return false;
    }
    void discard_announcement(node_id peer) noexcept {
        for (contact& each : contacts_) {
            if (each.peer == peer) each.announcement.reset();
        }
    }
    /// Calls `deliver(peer, announcement)` for each sender that has turned out not to be foreign.
    void release_announcements(const auto& deliver) noexcept {
        if (!std::exchange(holds_announcements_, false)) return;
        for (contact& each : contacts_) {
            if (each.announcement && !is_foreign(each))
                deliver(each.peer, *std::exchange(each.announcement, {}));
            if (each.announcement) holds_announcements_ = true;
        }
    }

    /// Returns whether the core may receive `mail`. Claims and their answers are handled here.
    bool admits(const envelope& mail) noexcept {
        const bool is_vote = std::holds_alternative<vote_request>(mail.body) ||
                             std::holds_alternative<vote_reply>(mail.body);
        return (!is_vote && own_.is_settled() && trusts_message(mail)) || examine(mail);
    }

    /// Does the work that is due, and calls `deliver(envelope)` for each message that was held
    /// until its sender had been checked.
    void advance(const auto& deliver) noexcept {
        if (state_.self.incarnation == 0) return;
        if (std::exchange(has_news_, false)) release_held(deliver);
        if (own_.advance()) release_held(deliver);
        if (joining_ && state_.core->peer_book_is_durable()) {
            send_claim(std::exchange(joining_, {}), true);
            for (contact& each : contacts_) {
                if (each.is == relation::joined) each.is = relation::trusted;
            }
        }
        if (confirmed_term_ != state_.core->term()) ask_leader();
    }

    /// Handles a rejected connection with `peer`, whose history id is `theirs`. Returns the error
    /// to report if that is another history.
    error on_rejection(node_id peer, u64 theirs) noexcept {
        if (theirs == 0 || own_.id() == 0 || theirs == own_.id()) return {};
        foreign_.record(peer, state_.now);
        return other_history_error(peer, theirs, own_.id());
    }

    own_history<>& own() noexcept { return own_; }

    void describe(node_status& into) const noexcept {
        into.rejected += rejected_;
        into.history = own_.evidence.history;
        foreign_.describe(into, state_.now);
    }

private:
    using contact = history_contacts::contact;
    using relation = history_contacts::relation;

    bool needs_no_check(node_id peer, u64 incarnation) const noexcept {
        if (incarnation == 0 || state_.self.incarnation == 0) return true;
        const u64 known = own_.directory_of(peer);
        return known != 0 && same_directory(known, incarnation);
    }

    // A rightful candidate or leader holds this node's committed entries, and therefore its id. A
    // sender that is only presumed to be a late founder may reply, but may not campaign or lead.
    bool trusts_message(const envelope& mail) noexcept {
        if (needs_no_check(mail.peer, mail.incarnation)) return true;
        if (!trusts(mail.peer, mail.incarnation)) return false;
        if (!is_from_leader(mail.body) && !std::holds_alternative<vote_request>(mail.body))
            return true;
        const contact& sender = contacts_.sender_of(mail);
        const bool are_comparable = (sender.history & own_.id() & final_history_bit) != 0;
        return !sender.is_presumed || !own_.is_settled() || !are_comparable ||
               sender.history == own_.id();
    }

    // A later configuration may have named the directory of a sender that seemed foreign.
    bool is_foreign(const contact& sender) noexcept {
        return sender.is == relation::foreign && !trusts(sender.peer, sender.incarnation);
    }

    [[gnu::noinline]] bool examine(const envelope& mail) noexcept {
        if (!mail.peer || mail.peer == state_.self.self) return true;  // The core counts these.
        if (state_.failure || mail.incarnation == 0 || state_.self.incarnation == 0)
            return !denies_claim(mail.body);
        if (const std::optional<history_claim> theirs = claim_in(mail.body)) {
            if (!joining_) on_claim(contacts_.sender_of(mail), *theirs);
            return false;
        }
        if (denies_claim(mail.body)) {
            contact& older = contacts_.sender_of(mail);
            older.history = own_.id();  // An older leader has no id to adopt.
            accept(older, older.is == relation::trusted ? older.is : relation::older);
            if (state_.leads() && !trusts(mail.peer, mail.incarnation))
                probe_learner_log(mail.peer, state_, transport_);
            return false;
        }
        if (trusts_message(mail) && !needs_leaders_id(mail)) {
            if (!state_.core->has_entries() && is_from_leader(mail.body)) on_first_entries(mail);
            return true;
        }
        if (joining_) return false;
        const bool introduces = std::holds_alternative<introduce>(mail.body);
        if (introduces && admits_introduction(mail.peer, mail.incarnation)) return true;

        contact& sender = contacts_.sender_of(mail);
        if (sender.is == relation::older && state_.leads()) {
            const learner_log log = examine_learner_log(mail, state_, transport_);
            if (log == learner_log::has_entries) report_unproven(sender);
            if (log == learner_log::empty) {
                sender.is = relation::trusted;
                return true;
            }
        }
        // An older learner that knows this node's id by another directory answers no claim.
        if (introduces && state_.leads() && is_new_learner(mail.peer) &&
            core::verdict_of(*std::get_if<introduce>(&mail.body), state_.self.incarnation) ==
                core::verdict::unexpected_directory)
            report_unproven(sender);
        sender.leads = is_from_leader(mail.body);
        // After a transfer of leadership, a vote can be the first contact of two trusted founders.
        const auto* vote = std::get_if<vote_reply>(&mail.body);
        const bool elects = vote != nullptr && vote->granted && !vote->pre;
        if (introduces || elects || std::holds_alternative<vote_request>(mail.body)) {
            sender.incarnation = mail.incarnation;
            sender.held = make_owned<message>(mail.body);
        }
        // An older release would take the question for the instruction to found the cluster.
        const bool may_ask = !introduces || !state_.core->status().awaits_founding;
        if (may_ask && state_.now >= sender.ask_at) {
            sender.ask_at = state_.now + duration{state_.options.heartbeat_interval.ns / 2};
            send_claim(mail.peer, false);
        }
        return false;
    }

    // Returns whether this node must adopt the sender's history id before it stores the sender's
    // entries (rule H3). Founders derive equal ids only if each has met all the others.
    bool needs_leaders_id(const envelope& mail) noexcept {
        if (own_.is_settled() || !is_from_leader(mail.body) ||
            term_of(mail.body) < state_.core->term())
            return false;
        if (joining_) return true;
        const contact* leader = contacts_.find(mail.peer, mail.incarnation);
        if (leader != nullptr && leader->is == relation::older) return false;
        if (leader != nullptr && leader->history != 0) return leader->history != own_.id();
        if (own_.id() == 0 || starts_trusted()) return true;
        // Another founder may have started with start_rule::trusted. A restart loses its claim.
        return begins_log(mail) && (has_restarted_ || contacts_.has_other_history(own_.id()));
    }
    bool begins_log(const envelope& mail) const noexcept {
        const auto* append = std::get_if<append_request>(&mail.body);
        return !state_.core->has_entries() ||
               (append != nullptr && append->previous.index < state_.core->status().first);
    }
    bool starts_trusted() const noexcept {
        return state_.options.first_start_trusted ||
               state_.options.first_start == start_rule::trusted;
    }

    void on_first_entries(const envelope& mail) noexcept {
        // A node that has just become a founder fixes its id before the entries change the voters.
        has_news_ |= own_.advance();
        // An older leader cannot give the founders a common id.
        const contact* leader = contacts_.find(mail.peer, mail.incarnation);
        if (leader != nullptr && leader->is == relation::older && own_.id() != 0 &&
            own_.has_unmet_voter())
            own_.adopt(as_provisional(own_.id()));
    }

    bool is_new_learner(node_id peer) const noexcept {
        return state_.core->members().find(peer) != nullptr &&
               !state_.core->members().votes(peer) && own_.directory_of(peer) == 0 &&
               (state_.leads() || state_.core->membership_is_current());
    }

    // An introduction makes the core record the sender's directory.
    bool admits_introduction(node_id peer, u64 incarnation) noexcept {
        const contact* sender = contacts_.find(peer, incarnation);
        const relation is = sender != nullptr ? sender->is : relation::unknown;
        const bool is_voter = state_.core->members().votes(peer);
        const bool is_bound = own_.directory_of(peer) != 0;
        // A rejection would make a wiped founder give up while others still need its answer (M7).
        if (is_bound && !state_.core->has_entries()) return false;
        if (own_.id() != 0) {
            // An empty directory may still join another history, so it must not become a learner.
            return is == relation::empty &&
                   (is_voter || is_bound || state_.core->members().find(peer) == nullptr);
        }
        return !collects_evidence<Transport> || !is_voter || is == relation::cofounder ||
               (state_.core->status().awaits_founding && own_.evidence.location_of(incarnation));
    }

    void on_claim(contact& sender, const history_claim& theirs) noexcept {
        const history_claim own = contacts_.claim_for(sender.peer, state_, own_);
        const u64 previous = std::exchange(sender.history, theirs.empty ? 0 : theirs.history);
        sender.is_presumed =
            !proves_same_history(own, state_.self.incarnation, theirs, sender.incarnation);
        has_news_ = true;
        rejected_ += own.listing == peer_listing::known && !own.names(sender.incarnation);
        // A wiped founder may already follow the sender, whose directory it has registered.
        const bool leads = sender.leads || is_leader(sender);
        const bool replaces_id =
            !own_.is_settled() && !state_.leads() && theirs.history != own.history &&
            (trusts(sender.peer, sender.incarnation) || is_history_of_cofounder(theirs.history));
        if ((own.empty || replaces_id || missed_founding(own, theirs)) && leads &&
            may_adopt_history(theirs, state_.self.incarnation)) {
            // A would-be founder must not help another one to found this history a second time.
            if (own.empty && rules_out_founding(theirs)) (void)state_.core->forget_first_list();
            adopt_id(theirs);
            sender.is = relation::joined;
            sender.leads = false;
            joining_ = sender.peer;
            return;
        }
        if (!theirs.answer) send_claim(sender.peer, true);
        if (own.empty) {
            const bool reached = bool(own_.evidence.location_of(sender.incarnation));
            if (may_found_with(own, state_.self.incarnation, theirs, reached))
                sender.is = relation::cofounder;
        } else if (theirs.empty) {
            if (sender.is != relation::trusted) sender.is = relation::empty;
        } else if (is_related(own, theirs, sender.incarnation)) {
            if (is_leader(sender) && theirs.history != own.history) {
                // The leader may have sent this claim before it adopted the common id.
                if (own.settled && !theirs.settled) return;
                adopt_id(theirs);
            }
            // A founder drops this leader's entries until it has compared the ids.
            const bool has_dropped =
                theirs.answer ? previous != own.history : starts_trusted() && !theirs.settled;
            if (state_.leads() && has_dropped && own.names(sender.incarnation))
                state_.core->peer_changed(sender.peer, true);
            accept(sender, relation::trusted);
            if (is_leader(sender) && theirs.settled) id_may_be_outdated_ = false;
            if (id_may_be_outdated_) confirmed_term_ = {};
        } else {
            sender.is = relation::foreign;
            if (leads && theirs.answer) ask_cofounders();
            expected_.on_foreign(sender.peer);
            report_foreign(sender, other_history_error(sender.peer, theirs.history, own.history));
        }
    }

    // A new member that has a final id but no entries makes no allowance for trusted founders,
    // because it would give up that id for theirs.
    bool is_related(const history_claim& own, const history_claim& theirs,
                    u64 sender) const noexcept {
        if (own.is_final() && !state_.core->status().joined && !state_.core->has_entries())
            return proves_same_history(own, state_.self.incarnation, theirs, sender);
        return share_history(own, state_.self.incarnation, theirs, sender);
    }

    // The claim may have been delayed, so this node asks again until a leader reports a commit.
    void adopt_id(const history_claim& leader) noexcept {
        own_.adopt(leader.history, leader.is_final());
        confirmed_term_ = {};
        id_may_be_outdated_ = !leader.settled;
    }

    // Returns true if start_rule::trusted made this node a founder, but the cluster listed it as a
    // learner before they ever met. Without entries, the directory is as good as empty.
    bool missed_founding(const history_claim& own, const history_claim& theirs) const noexcept {
        return theirs.listing == peer_listing::new_learner && own.listing != peer_listing::known &&
               own.history != theirs.history && !state_.core->has_entries() &&
               state_.core->status().joined && own_.has_unmet_voter();
    }

    // A founder without entries may have missed that the others adopted a trusted founder's id. It
    // asks them before it keeps rejecting a leader that joined later.
    void ask_cofounders() noexcept {
        if (state_.core->has_entries()) return;
        for (const member& each : state_.core->members().members) {
            if (each.id != state_.self.self && own_.directory_of(each.id) != 0)
                send_claim(each.id, false);
        }
    }
    bool is_history_of_cofounder(u64 history) noexcept {
        // A cofounder's directory may have been reused for another cluster, and any entry may be
        // committed. Only the first entry is safe to keep, because it is a no-op in every history.
        if (state_.core->has_entries() && state_.core->status().last > index_t{1}) return false;
        const auto directory_of = [this](node_id each) { return own_.directory_of(each); };
        if (derives_from(history, state_.self.cluster, state_.core->members(), directory_of))
            return true;
        if (state_.core->has_entries()) return false;
        for (const contact& each : contacts_) {
            if (vouches_for(history, each.history, each.incarnation, own_.directory_of(each.peer)))
                return true;
        }
        return false;
    }

    bool is_leader(const contact& sender) const noexcept { return sender.peer == state_.leader(); }

    void accept(contact& sender, relation as) noexcept {
        // The peer has dropped this leader's first probe, which need not wait for a heartbeat.
        if (state_.leads() && !trusts(sender.peer, sender.incarnation) &&
            own_.directory_of(sender.peer) == 0)
            state_.core->peer_changed(sender.peer, true);
        sender.is = as;
        has_news_ = true;
        if (is_leader(sender)) confirmed_term_ = state_.core->term();
    }

    void release_held(const auto& deliver) noexcept {
        for (contact& each : contacts_) {
            if (!each.held) continue;
            const bool introduces = std::holds_alternative<introduce>(*each.held);
            const envelope mail{each.peer, each.incarnation, *each.held};
            if (!trusts_message(mail) &&
                !(introduces && admits_introduction(each.peer, each.incarnation)))
                continue;
            each.held.reset();
            deliver(mail);
        }
    }

    // Compares the history id with the leader's once in each term.
    void ask_leader() noexcept {
        const node_id leader = state_.leader();
        if (!leader || state_.leads() || state_.now < ask_leader_at_ || joining_) return;
        ask_leader_at_ = state_.now + state_.options.election_timeout_min;
        if (state_.core->peers().find(leader) != 0) send_claim(leader, false);
    }

    void send_claim(node_id to, bool answer) noexcept {
        if (!state_.transport_open || state_.failure) return;
        history_claim claim = contacts_.claim_for(to, state_, own_);
        claim.answer = answer;
        transport_.send(envelope{to, state_.self.incarnation, as_message(claim)});
    }

    void report_foreign(contact& sender, error why) noexcept {
        if (state_.now < sender.report_at) return;
        sender.report_at = sender.ask_at = state_.now + state_.options.election_timeout_min;
        foreign_.record(sender.peer, state_.now);
        notify_(rejected{sender.peer, why});
    }
    void report_unproven(contact& learner) noexcept {
        report_foreign(learner,
                       {errc::foreign, 0, transport_errors.unproven_history, learner.peer.value});
    }

    node_state& state_;
    Transport& transport_;
    expected_directories<Transport>& expected_;
    Notify notify_;
    own_history<> own_;
    history_contacts contacts_;
    node_id joining_;  // The leader whose history id is being written to the disk, or 0.
    last_foreign_peer foreign_;
    u64 rejected_ = 0;  // The number of claims from unexpected directories.
    term_t confirmed_term_;
    instant ask_leader_at_ = core::long_ago;
    bool has_restarted_ = false;  // An earlier process may have received claims.
    bool id_may_be_outdated_ = false;
    bool holds_announcements_ = false;
    bool has_news_ = false;  // A held message may have become acceptable.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
