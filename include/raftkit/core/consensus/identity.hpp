#pragma once
// Member identity: when this node may vote or found (bootstrap) a cluster, whose messages it
// accepts, and how it answers an introduction. To Raft, a server is an id together with one data
// directory; a wiped node is a new server. The rules M1 to M8 are stated in node/README.md, and M1
// to M7 are model-checked in tests/models/identity_test.cpp.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/core/consensus.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// The value of `voted_for` for a term in which this node has not voted, but must not vote. An
// earlier data directory with the same node id may already have voted in that term.
inline constexpr node_id vote_blocked{~u64{0}};

// Returns whether `members` binds `id` to another data directory than the one that `incarnation`
// identifies.
inline bool names_other_directory(const configuration& members, node_id id,
                                  u64 incarnation) noexcept {
    const member* listed = members.find(id);
    return listed != nullptr && listed->incarnation != 0 &&
           !same_directory(listed->incarnation, incarnation);
}

// ---- voting and founding ----

template <class Unused>
inline bool basic_consensus<Unused>::has_entries() const noexcept {
    if (log_.last_index() > log_.base().index || members_.latest().index) return true;
    // A newcomer whose backup was corrupt has nothing left but the backup's log position.
    if (book_.newcomer && flow_.machine_lost && !newest_) return false;
    const bool imported = newest_ && newest_->origin == snapshot_origin::imported;
    return log_.base().index && !imported && !waits_to_bootstrap();
}

template <class Unused>
inline bool basic_consensus<Unused>::named_in(const configuration& members) const noexcept {
    const member* self = members.find(who_.self);
    return self != nullptr && self->incarnation != 0 &&
           same_directory(self->incarnation, who_.incarnation);
}

// Returns whether this node may vote: it is a founder of the cluster, or the configuration names
// its data directory (rule M1 in node/README.md). The `joined` flag alone does not prove that the
// node is a founder, because version 0.2 also set it on wiped nodes that were replaying old
// configurations.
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

// Returns whether this node is a would-be founder: it has a bootstrap configuration, but has not
// completed the cluster's first start (rule M2 in node/README.md). A node that started without a
// bootstrap configuration is never one. If a configuration in its log lists its id, that
// configuration refers to an earlier data directory.
template <class Unused>
inline bool basic_consensus<Unused>::waits_to_bootstrap() const noexcept {
    const configuration& now = members_.latest();
    return !book_.newcomer && !may_vote() && now.votes(who_.self) &&
           now.find(who_.self)->incarnation == 0 && !is_superseded();
}

// Returns whether this node may acknowledge log entries. A node that is still waiting to bootstrap
// the cluster may in fact be a wiped voter, whose acknowledgements must not count.
template <class Unused>
inline bool basic_consensus<Unused>::may_acknowledge() const noexcept {
    return !waits_to_bootstrap();
}

template <class Unused>
inline std::vector<node_id> basic_consensus<Unused>::waits_for() const {
    std::vector<node_id> missing;
    if (!waits_to_bootstrap()) return missing;
    for (const member& each : members_.latest().members) {
        if (each.id == who_.self || !members_.latest().votes(each.id)) continue;
        const auto answered = [&](const auto& answer) { return answer.first == each.id; };
        if (!detail::some_of(introduced_, answered)) missing.push_back(each.id);
    }
    return missing;
}

// Makes this node a founder of the cluster once all other voters have durably recorded its data
// directory (rule M2 in node/README.md). Waiting for only a majority would allow two leaders in one
// term.
template <class Unused>
inline void basic_consensus<Unused>::try_join() noexcept {
    if (!waits_to_bootstrap() || !(options_.founds_cluster || founding_seen_)) return;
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
    campaign_now_if_only_voter();
}

// Records that the node `by` is campaigning or leading. A voter campaigns only if it was told to
// bootstrap the cluster, or has seen another voter campaign. The campaign therefore proves that the
// cluster is being bootstrapped, and allows this node to become a founder too.
template <class Unused>
inline void basic_consensus<Unused>::record_campaign(node_id by) noexcept {
    if (options_.founds_cluster || !members_.latest().votes(by)) return;
    founding_seen_ = true;
    try_join();
}

// Gives up bootstrapping the cluster, so that this node waits to be added by a leader. Returns
// false, and changes nothing, if the node cannot give up, for example because it may already vote.
//
// A log that holds entries, or begins with a backup, is a prefix of the cluster's log and is kept.
// An empty log loses its bootstrap configuration. That change is persisted before the `newcomer`
// flag, so that version 0.2 cannot use the configuration after a downgrade.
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

// Durably marks this data directory as superseded: the real cluster knows this node's id by another
// directory (rule M8 in node/README.md). The mark is stored in the peer book, the table of the
// peers' directories, as an entry for the node's own id. The book has no such entry otherwise.
template <class Unused>
inline void basic_consensus<Unused>::mark_superseded(node_id reported_by) noexcept {
    if (!running() || is_superseded()) return;
    if (book_.incarnations.size() >= book_entries_max && !evict_oldest_non_member()) return;
    register_directory(who_.self, reported_by.value);
    superseded_ = true;
    become_follower(hard_.term, {});
}

// ---- whose messages count ----

// Returns whether this node's configuration is known to be current (rule M4 in node/README.md).
// That holds for a leader that is in contact with a quorum, and for a follower that has caught up
// with a live leader.
template <class Unused>
inline bool basic_consensus<Unused>::membership_is_current() const noexcept {
    const instant since = now_ - options_.election_timeout_min;
    if (const leader_state* leader_data = leading()) {
        const auto heard = [&](u8 at) -> u64 {
            return leader_data->peers[at].heard_at > since ? 1 : 0;
        };
        return commit_ >= leader_data->barrier && leader_data->voters.agreed(1, heard) != 0;
    }
    return leader() && heard_ && heard_at_ > since && commit_ >= leaders_commit_ &&
           log_.term_at(commit_) == hard_.term && may_vote();
}

// Returns whether to accept a message, given the sender's data directory (rule M3 in
// node/README.md). A node id is bound to the directory that the configuration names, or else to the
// first one that this node saw. `book_` stores these bindings, and forget_removed() keeps them
// consistent with the configuration.
template <class Unused>
inline bool basic_consensus<Unused>::accepts_sender(const envelope& mail) noexcept {
    // Incarnation 0 means that data directories are not identified, so there is nothing to check.
    if (mail.incarnation == 0) return true;
    return book_.find(mail.peer) == mail.incarnation || accepts_new_incarnation(mail);
}

template <class Unused>
[[gnu::noinline]] inline bool basic_consensus<Unused>::accepts_new_incarnation(
    const envelope& mail) noexcept {
    const u64 known = book_.find(mail.peer);
    if (mail.peer == detail::history_key || detail::is_annotation(mail.incarnation)) return false;
    const bool other = known != 0
                           ? !same_directory(known, mail.incarnation)
                           : names_other_directory(members_.latest(), mail.peer, mail.incarnation);
    if (other) return accepts_other_directory(mail);
    // The low bits of an incarnation increase when the peer's data directory is repaired, or when
    // it asks to rejoin after a wipe. A lower incarnation of the same directory is therefore stale.
    if (mail.incarnation < known) return false;
    const bool full = known == 0 && book_.incarnations.size() >= book_entries_max;
    if (full && !evict_oldest_non_member()) return false;
    register_directory(mail.peer, mail.incarnation);
    // Forget the peer's replication progress, because its new incarnation may lack entries that the
    // earlier one acknowledged.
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

// Returns whether the sender's data directory may have replaced a member's directory (rule M4 in
// node/README.md). A directory that bootstrapped a cluster is never a replacement: its log belongs
// to another history, whose indexes and terms may coincide with this node's. A node without the
// right to vote cannot tell the difference and has nothing to lose, so it treats every sender as a
// possible replacement.
template <class Unused>
inline bool basic_consensus<Unused>::may_be_replacement(const envelope& mail) const noexcept {
    const auto declared = [&](const auto& each) {
        return each.first == mail.peer && same_directory(each.second, mail.incarnation);
    };
    return !may_vote() || members_.latest().find(mail.peer) == nullptr ||
           asks_to_return(mail.incarnation) || detail::some_of(replacements_, declared);
}

// Returns whether to accept a message from another data directory than the one that the sender's id
// is bound to (rules M3 and M4 in node/README.md). Votes and acknowledgements from such a directory
// never count. But this node may have missed the replacement of a member, so it can accept a
// candidate or leader whose log is ahead of its own.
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
        // The sender is not a member, but its id can still be bound to an old directory, because a
        // late message of a removed member restores that binding. Answer its introduction by saying
        // that the cluster already exists (rule M5 in node/README.md).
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

// Returns whether to accept an AppendEntries from the leader `from` (rule M4 in node/README.md). A
// leader that is not a member either joined while this node was offline, or leads another cluster
// with the same cluster id. A rejected leader is sent an `introduce` message, so that it can answer
// if it knows this node's id by another data directory.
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

// Sends the `introduce` messages that are due, once per heartbeat interval. A node that is waiting
// to bootstrap the cluster asks the other voters to record its data directory, and asks its leader
// whether the cluster already exists. A fenced node, which may have lost acknowledged entries in a
// repair, announces itself to its leader. A node that has lost the contents of its state machine
// requests a snapshot.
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
    const bool asks_leader =
        recovers || (waits_to_bootstrap() && !detail::is_among(leader(), missing));
    if (asks_leader && leader() && !leads()) {
        // Keep requesting the snapshot while it is being fetched. Otherwise the leader would stop
        // sending it once this node's log had caught up.
        if (flow_.machine_lost && flow_.step <= install_step::fetching)
            asked.lacks = std::max(log_.base().index, index_t{1});
        send_held(leader(), now_stamp(), asked);
    }
    if (recovers || !may_vote()) touch();
    if (shared_ == nullptr || recovers || !waits_to_bootstrap()) return;
    // Thousands of hosted groups may be waiting for a host that is down, so they back off until
    // peer_changed() reports a new connection.
    founding_pause_ =
        std::clamp(founding_pause_ * 2, options_.heartbeat_interval, options_.election_timeout_min);
    introduce_at_ = now_ + founding_pause_;
}

// Handles an `introduce` message: a peer's request to record its data directory, or the answer to
// this node's request.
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
    // Ignore an answer that this node does not need. A peer of protocol version 1 sends such an
    // answer because it mistakes this node's version announcement for an introduction. Also, the
    // term in the answer of a removed node must not depose a leader.
    if (!waits_to_bootstrap() && !fence_.up() && !flow_.machine_lost) return;
    if (!outcome) return reject();
    if (who.term > hard_.term) become_follower(who.term, {});
    if (who.last && from == leader() && who.term == hard_.term) {
        fence_.introduced(hard_.term, who.last);
        if (fence_.up()) lift_fence();
    }
    if (!waits_to_bootstrap()) return;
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

// Answers a peer's request to record its data directory (rule M5 in node/README.md). The answer
// `registered` helps the peer to bootstrap a cluster, so only a voter receives it. This node
// answers only if it may vote, or is itself waiting to bootstrap the cluster.
template <class Unused>
inline void basic_consensus<Unused>::answer_introduction_of(node_id from,
                                                            const introduce& question) noexcept {
    if (progress* each = peer(from)) {
        each->present = true;
        // `lacks` is the index at which the sender's log begins. That index is committed, so a
        // valid value cannot exceed this node's last index.
        if (question.lacks && question.lacks <= log_.last_index()) each->lack(question.lacks);
    }
    touch();
    if (!may_vote() && !waits_to_bootstrap()) return;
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
    // The leader also sends `already_founded` to a voter whose data directory the configuration
    // names. That voter may still be waiting for the answer of a founder that is gone.
    const bool named = listed != nullptr && listed->incarnation != 0;
    if (now.index && (!now.votes(from) || (named && leads()))) answer(verdict::already_founded);
}

// ---- the peer book ----

template <class Unused>
inline void basic_consensus<Unused>::annotate(node_id key, u64 value) noexcept {
    value |= detail::annotation_mark;
    if (!running() || book_.find(key) == value) return;
    detail::drop_few(book_.incarnations,
                     [&](const auto& each) { return each.first == key || each.second == value; });
    if (book_.incarnations.size() < book_entries_max || evict_oldest_non_member())
        register_directory(key, value);
}

// Removes the oldest non-member from the peer book, the table of the peers' data directories.
// Returns false if there is none. The book is bounded because any sender that knows the cluster id
// can claim any node id. Members, leaving members, the leader and the recipient of this node's vote
// are never removed.
template <class Unused>
inline bool basic_consensus<Unused>::evict_oldest_non_member() noexcept {
    const configuration& now = members_.latest();
    const configuration& before = members_.at(commit_);
    book_order_.erase_if([&](node_id id) { return book_.find(id) == 0; });
    for (const node_id id : book_order_) {
        const bool bound = now.find(id) != nullptr || before.find(id) != nullptr ||
                           id == leader() || id == hard_.voted_for;
        if (bound || detail::is_annotation(book_.find(id))) continue;
        detail::drop_few(book_.incarnations, [id](const auto& known) { return known.first == id; });
        book_order_.erase_if([&](node_id each) { return each == id; });
        return true;
    }
    return false;
}

// Updates the peer book, the table of the peers' data directories, to match the configuration. An
// id whose removal is committed loses its entry, because it may return with another directory.
//
// An entry is also dropped if the newest configuration names another directory, even before that
// configuration is committed. Truncating the log cannot bring the old directory back, because an id
// is added again only after its removal is committed.
template <class Unused>
inline void basic_consensus<Unused>::forget_removed() noexcept {
    const configuration& now = members_.latest();
    if (now.members.empty() || is_superseded()) return;
    // A founder that stops being a voter can become one again only like any added member (rules M4
    // and M8 in node/README.md).
    if (now.index && !now.votes(who_.self) && !std::exchange(book_.newcomer, true)) book_changed();
    const bool agreed = !now.joint && now.index <= commit_;
    const std::size_t gone = detail::drop_few(book_.incarnations, [&](const auto& known) {
        if (detail::is_annotation(known.second)) {
            return known.first != detail::history_key &&
                   !detail::some_of(now.members, [&](const member& each) {
                       return same_directory(each.incarnation, known.second);
                   });
        }
        const member* named = now.find(known.first);
        if (named == nullptr) return agreed && known.first != leader();
        return named->incarnation != 0 && !same_directory(named->incarnation, known.second);
    });
    if (gone != 0) book_changed();
}

// Forgets the recorded data directory of each added learner for which the configuration names none
// yet. Call it when the configuration comes from the disk or from a snapshot. `book_` may then
// still hold the directory of an earlier member with the same id, because it is written after the
// entry that adds the learner, and because a snapshot can skip a removal. A leader would put that
// old directory into the configuration, and then reject the learner forever.
template <class Unused>
inline void basic_consensus<Unused>::forget_unnamed_learners() noexcept {
    const configuration& now = members_.latest();
    const std::size_t gone = detail::drop_few(book_.incarnations, [&](const auto& known) {
        const member* listed = now.find(known.first);
        return now.index && listed != nullptr && listed->incarnation == 0 &&
               !now.votes(known.first) && known.first != who_.self;
    });
    if (gone != 0) book_changed();
}

}  // namespace core

RAFTKIT_NAMESPACE_END
