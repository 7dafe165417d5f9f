#pragma once
// Member identity: when this node may vote or found (bootstrap) a cluster, whose messages it
// accepts, and how it answers an introduction. To Raft, a server is an id together with one data
// directory; a wiped node is a new server. The rules M1 to M8 are stated in node/README.md, and M1
// to M7 are model-checked in tests/models/identity_test.cpp.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// Marks a term in which this node must not vote although it has not voted: an earlier directory of
// its id may have.
inline constexpr node_id vote_blocked{~u64{0}};

// Whether `members` binds the id to a directory other than `incarnation`.
inline bool names_other_directory(const configuration& members, node_id id,
                                  u64 incarnation) noexcept {
    const member* listed = members.find(id);
    return listed != nullptr && listed->incarnation != 0 &&
           !same_directory(listed->incarnation, incarnation);
}

// ---- voting and founding ----

template <class Unused>
inline bool basic_consensus<Unused>::named_in(const configuration& members) const noexcept {
    const member* self = members.find(who_.self);
    return self != nullptr && self->incarnation != 0 &&
           same_directory(self->incarnation, who_.incarnation);
}

// M1. Version 0.2 set `joined` on wiped nodes that were replaying old configurations, so the flag
// alone does not prove that this directory is a founder.
template <class Unused>
inline bool basic_consensus<Unused>::may_vote() const noexcept {
    const configuration& now = members_.latest();
    const bool founder = book_.joined && !asks_to_return(who_.incarnation) &&
                         !names_other_directory(now, who_.self, who_.incarnation);
    if (is_superseded()) return false;
    if (founder || named_in(now)) return true;
    const configuration* before = outgoing_members();
    return before != nullptr && named_in(*before);
}

// M2. Returns whether this node is a would-be founder. A node that started without a bootstrap
// configuration never is: a configuration in its log that lists its id predates its directory.
template <class Unused>
inline bool basic_consensus<Unused>::waits_to_found() const noexcept {
    const configuration& now = members_.latest();
    return !book_.newcomer && !may_vote() && now.votes(who_.self) &&
           now.find(who_.self)->incarnation == 0 && !is_superseded();
}

// A founder that has not joined may be a wiped voter, whose acknowledgements must not count.
template <class Unused>
inline bool basic_consensus<Unused>::may_acknowledge() const noexcept {
    return !waits_to_found();
}

template <class Unused>
inline std::vector<node_id> basic_consensus<Unused>::waits_for() const {
    std::vector<node_id> missing;
    if (!waits_to_found()) return missing;
    for (const member& each : members_.latest().members) {
        if (each.id == who_.self || !members_.latest().votes(each.id)) continue;
        const auto answered = [&](const auto& answer) { return answer.first == each.id; };
        if (!detail::some_of(introduced_, answered)) missing.push_back(each.id);
    }
    return missing;
}

// M2. Makes this node a founder once all other voters have registered it. Waiting for only a
// majority would allow two leaders in one term.
template <class Unused>
inline void basic_consensus<Unused>::try_join() noexcept {
    if (!waits_to_found() || !(options_.founds_cluster || founding_seen_)) return;
    if (!options_.first_start_trusted && !waits_for().empty()) return;
    term_t largest = hard_.term;
    for (const auto& [id, term] : introduced_) largest = std::max(largest, term);
    if (largest > hard_.term) become_follower(largest, {});
    if (hard_.term && !hard_.voted_for) {
        hard_.voted_for = vote_blocked;
        hard_changed();
    }
    book_.joined = true;
    book_changed();
    if (started_ && is_only_voter(members_.latest(), who_.self)) timer_.run_out(now_);
}

// Records that `by` is campaigning or leading. A voter does that only if it was told to found the
// cluster or has seen another voter do so, which allows this node to join as a founder too.
template <class Unused>
inline void basic_consensus<Unused>::note_campaign(node_id by) noexcept {
    if (options_.founds_cluster || !members_.latest().votes(by)) return;
    founding_seen_ = true;
    try_join();
}

// Gives up founding the cluster and makes this node a newcomer. A log that holds entries, or begins
// with a backup, is a prefix of the cluster's log and is kept. An empty log loses its bootstrap
// configuration, in an earlier batch than the peer book, so that 0.2 cannot use it after a
// downgrade.
template <class Unused>
inline bool basic_consensus<Unused>::forget_first_list() noexcept {
    if (!running() || may_vote() || fence_.up() || is_superseded()) return false;
    if (!log_.last_index() && !members_.latest().members.empty()) {
        reset_log_to({});
        announce_members(members_.latest());
    }
    introduced_.clear();
    book_.newcomer = true;
    book_changed();
    return true;
}

// M8. Durably marks this directory as superseded. The mark is an entry for the node's own id in the
// peer book, which otherwise has no such entry.
template <class Unused>
inline void basic_consensus<Unused>::mark_superseded(node_id reported_by) noexcept {
    if (!running() || is_superseded()) return;
    if (book_.incarnations.size() >= book_entries_max && !forget_stranger()) return;
    register_directory(who_.self, reported_by.value);
    superseded_ = true;
    become_follower(hard_.term, {});
}

// ---- whose messages count ----

// M4. Returns whether this node's configuration is known to be current. That holds for a leader
// that is in contact with a quorum, and for a follower that has caught up with a live leader.
template <class Unused>
inline bool basic_consensus<Unused>::membership_is_current() const noexcept {
    const instant since = now_ - options_.election_timeout_min;
    if (const leader_state* office = leading()) {
        const auto heard = [&](u8 at) -> u64 { return office->peers[at].heard_at > since ? 1 : 0; };
        return commit_ >= office->barrier && office->voters.agreed(1, heard) != 0;
    }
    return leader() && heard_ && heard_at_ > since && commit_ >= leaders_commit_ &&
           log_.term_at(commit_) == hard_.term && may_vote();
}

// M3. An id is bound to the directory that the configuration names, or else to the first one that
// was seen. forget_removed() keeps the peer book in line with the configuration.
template <class Unused>
inline bool basic_consensus<Unused>::accepts_sender(const envelope& mail) noexcept {
    if (mail.incarnation == 0) return true;  // The host has no incarnations.
    return book_.find(mail.peer) == mail.incarnation || accepts_new_incarnation(mail);
}

template <class Unused>
[[gnu::noinline]] inline bool basic_consensus<Unused>::accepts_new_incarnation(
    const envelope& mail) noexcept {
    const u64 known = book_.find(mail.peer);
    const bool other = known != 0
                           ? !same_directory(known, mail.incarnation)
                           : names_other_directory(members_.latest(), mail.peer, mail.incarnation);
    if (other) return accepts_other_directory(mail);
    // A higher count in the same directory means that the peer was repaired or asks to return.
    if (mail.incarnation < known) return false;
    const bool full = known == 0 && book_.incarnations.size() >= book_entries_max;
    if (full && !forget_stranger()) return false;
    register_directory(mail.peer, mail.incarnation);
    // The acknowledgements of an earlier incarnation do not hold for this one.
    progress* each = peer(mail.peer);
    if (each != nullptr && (known != 0 || each->match())) reset_progress(*each);
    return true;
}

template <class Unused>
inline void basic_consensus<Unused>::register_directory(node_id id, u64 incarnation) noexcept {
    auto& known = book_.incarnations;
    const auto place =
        detail::first_where(known, [id](const auto& each) { return each.first >= id; });
    if (place != known.end() && place->first == id) {
        place->second = incarnation;
    } else {
        known.emplace(place, id, incarnation);
        book_order_.push_back(id);
    }
    book_changed();
}

// M4. Returns whether the sender's directory may have replaced a member's. A directory that founded
// a cluster is never a replacement: its log belongs to another history, whose indexes and terms may
// coincide with ours. A node that may not vote cannot tell and has nothing to lose, so it accepts
// any sender as a possible replacement.
template <class Unused>
inline bool basic_consensus<Unused>::may_be_replacement(const envelope& mail) const noexcept {
    const auto declared = [&](const auto& each) {
        return each.first == mail.peer && same_directory(each.second, mail.incarnation);
    };
    return !may_vote() || members_.latest().find(mail.peer) == nullptr ||
           asks_to_return(mail.incarnation) || detail::some_of(replacements_, declared);
}

// M3 and M4. Votes and acknowledgements of another directory never count. But this node may have
// missed a replacement, so it listens to a candidate or leader whose log is ahead of its own.
template <class Unused>
inline bool basic_consensus<Unused>::accepts_other_directory(const envelope& mail) noexcept {
    if (mail.peer == leader() && same_directory(mail.incarnation, unlisted_leader_)) return true;
    if (!membership_is_current() && may_be_replacement(mail) && sender_is_ahead(mail.body)) {
        // A leader of an earlier term is not followed, but must learn this node's term.
        const bool from_leader = !std::holds_alternative<vote_request>(mail.body);
        if (from_leader && detail::term_of(mail.body) >= hard_.term)
            unlisted_leader_ = mail.incarnation;
        return true;
    }
    const configuration& now = members_.latest();
    if (!may_vote()) return false;
    const auto* introduction = std::get_if<introduce>(&mail.body);
    if (now.find(mail.peer) == nullptr) {
        // M5. A late message of a removed member can put its old directory back into the peer book.
        if (!now.index || introduction == nullptr || introduction->answer) return false;
        send_now<introduce>(mail.peer,
                            answer_introduction(mail.incarnation, verdict::already_founded, {}));
        touch();
    } else if (introduction == nullptr || !introduction->answer) {
        const verdict outcome =
            now.votes(who_.self) ? verdict::other_directory : verdict::unexpected_directory;
        send_now<introduce>(mail.peer, answer_introduction(mail.incarnation, outcome, {}));
        touch();
    } else if (verdict_of(*introduction, who_.incarnation) == verdict::sender_was_added) {
        replacements_.erase_if([&](const auto& each) {
            return each.first == mail.peer || now.find(each.first) == nullptr;
        });
        replacements_.emplace_back(mail.peer, mail.incarnation);
    }
    return false;
}

// M4. A leader that is not a member either joined while this node was away, or leads another
// cluster with the same id. The introduction lets it report that this directory is superseded.
template <class Unused>
[[gnu::noinline]] inline bool basic_consensus<Unused>::accepts_leader(
    node_id from, const append_request& request) noexcept {
    const configuration& now = members_.latest();
    if (now.members.empty() || now.find(from) != nullptr) return true;
    if (!membership_is_current() && request.last >= commit_) return true;
    send_now<introduce>(from, introduce{});
    touch();
    return false;
}

// ---- introductions ----

// Sends the introductions that are due, once per heartbeat interval. A would-be founder asks the
// other voters to register it, and asks its leader whether the cluster already exists. A fenced
// node makes itself known to its leader, and a node that has lost its state requests a snapshot.
template <class Unused>
inline void basic_consensus<Unused>::introduce_self() noexcept {
    if (now_ < introduce_at_) return;
    introduce_at_ = now_ + options_.heartbeat_interval;
    introduce asked;
    asked.term = hard_.term;
    // A voter that this node was waiting for may have been removed. No answer would then call
    // try_join(), so it is called here.
    if (members_.latest().index <= commit_) try_join();
    const std::vector<node_id> missing = waits_for();
    for (const node_id each : missing) send_held(each, now_stamp(), asked);
    const bool recovers = fence_.up() || flow_.machine_lost;
    const bool asks_leader = recovers || (waits_to_found() && !detail::is_among(leader(), missing));
    if (asks_leader && leader() && !leads()) {
        // Keep requesting the snapshot while it is being fetched. Otherwise the leader would stop
        // sending it once this node's log had caught up.
        if (flow_.machine_lost && flow_.step <= install_step::fetching)
            asked.lacks = std::max(log_.base().index, index_t{1});
        send_held(leader(), now_stamp(), asked);
    }
    if (recovers || !may_vote()) touch();
}

// Handles an introduction or its answer.
template <class Unused>
inline void basic_consensus<Unused>::handle_introduction(node_id from,
                                                         const introduce& who) noexcept {
    if (!who.answer) return answer_introduction_of(from, who);
    const std::optional<verdict> outcome = verdict_of(who, who_.incarnation);
    const bool unexpected =
        outcome == verdict::other_directory || outcome == verdict::unexpected_directory;
    if (unexpected && book_.newcomer && may_vote()) {
        send_now<introduce>(from,
                            answer_introduction(book_.find(from), verdict::sender_was_added, {}));
        touch();
    }
    // Ignore an answer that this node does not need. Peers of protocol version 1 send one in reply
    // to the version marker, and the term in a removed node's answer must not depose a leader.
    if (!waits_to_found() && !fence_.up() && !flow_.machine_lost) return;
    if (!outcome) return reject();
    if (who.term > hard_.term) become_follower(who.term, {});
    if (who.last && from == leader() && who.term == hard_.term) {
        fence_.introduced(hard_.term, who.last);
        if (fence_.up()) lift_fence();
    }
    if (!waits_to_found()) return;
    if (*outcome != verdict::registered) return void(forget_first_list());
    if (!members_.latest().votes(from)) return;
    for (auto& [id, term] : introduced_) {
        if (id != from) continue;
        term = std::max(term, who.term);
        return;
    }
    introduced_.emplace_back(from, who.term);
    try_join();
}

// M5. A registration helps the asker to found a cluster, so only a voter gets one, and only from a
// node that is a founder or a named member itself.
template <class Unused>
inline void basic_consensus<Unused>::answer_introduction_of(node_id from,
                                                            const introduce& question) noexcept {
    if (progress* each = peer(from)) {
        each->present = true;
        // `lacks` is where the asker's log begins, which is committed, so it cannot exceed ours.
        if (question.lacks && question.lacks <= log_.last_index()) each->lack(question.lacks);
    }
    touch();
    if (!may_vote() && !waits_to_found()) return;
    const configuration& now = members_.latest();
    const member* listed = now.find(from);
    const u64 asker = book_.find(from);
    const auto answer = [&](verdict outcome) {
        introduce reply = answer_introduction(asker, outcome, hard_.term);
        // Only a current leader reports its last index. A node that led this term before a restart
        // may have lost entries that it committed.
        if (leads()) reply.last = log_.last_index();
        send_held(from, now_stamp(), reply);
    };
    const bool repaired = leads() && listed != nullptr && (asker & repair_count_mask) != 0;
    if (repaired && !now.votes(from)) answer(verdict::repaired_learner);
    if (now.votes(from)) answer(verdict::registered);
    // The leader also releases a named founder, which may be waiting for a founder that is gone.
    const bool named = listed != nullptr && listed->incarnation != 0;
    if (now.index && (!now.votes(from) || (named && leads()))) answer(verdict::already_founded);
}

// ---- the peer book ----

// Evicts the oldest non-member from the peer book, and returns false if there is none. The book is
// bounded because any sender that knows the cluster id can claim any node id. Members, leaving
// members, the leader and the recipient of this node's vote are never evicted.
template <class Unused>
inline bool basic_consensus<Unused>::forget_stranger() noexcept {
    const configuration& now = members_.latest();
    const configuration& before = members_.at(commit_);
    book_order_.erase_if([&](node_id id) { return book_.find(id) == 0; });
    for (const node_id id : book_order_) {
        const bool bound = now.find(id) != nullptr || before.find(id) != nullptr ||
                           id == leader() || id == hard_.voted_for;
        if (bound) continue;
        detail::drop_few(book_.incarnations, [id](const auto& known) { return known.first == id; });
        book_order_.erase_if([&](node_id each) { return each == id; });
        return true;
    }
    return false;
}

// An id that has left a committed configuration may return with another directory. A directory that
// the newest configuration names wins over the book even before it is committed: truncation cannot
// bring the old one back, because an id is added again only after its removal is committed.
template <class Unused>
inline void basic_consensus<Unused>::forget_removed() noexcept {
    const configuration& now = members_.latest();
    if (now.members.empty() || is_superseded()) return;
    // A founder that loses its vote can regain it only as an added member (M4, M8).
    if (now.index && !now.votes(who_.self) && !std::exchange(book_.newcomer, true)) book_changed();
    const bool agreed = !now.joint && now.index <= commit_;
    const std::size_t gone = detail::drop_few(book_.incarnations, [&](const auto& known) {
        const member* named = now.find(known.first);
        if (named == nullptr) return agreed && known.first != leader();
        return named->incarnation != 0 && !same_directory(named->incarnation, known.second);
    });
    if (gone != 0) book_changed();
}

}  // namespace core

RAFTKIT_NAMESPACE_END
