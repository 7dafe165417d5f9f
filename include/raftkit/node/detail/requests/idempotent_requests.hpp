#pragma once
// Requests with a key, on the side of the member that was given them: it asks whoever leads, itself
// included, and again if that one is silent or replaced. Raft context only.
//
//   begin ─▶ waits for a leader ─▶ asked ─▶ told ─▶ its index is applied here ─▶ ends
//                   ▲                │
//                   └────────────────┘ silence, another leader, a refusal that will pass
//
// A try that has left may be executed whatever is said of it later: only what the machine's table
// says of the key ends it as done, or as never to be. Anything else is then `outcome_unknown`.

#include <algorithm>
#include <utility>

#include <raftkit/base/ring.hpp>
#include <raftkit/core/note.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/node/pending.hpp>
#include <raftkit/port/detail/reply_codec.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The table's word on a key, which holds for every try of it.
constexpr bool is_final(errc code) noexcept {
    return code == errc::ok || code == errc::reply_lost || code == errc::stale_session;
}

// `Node` has pass_on(to, number, frame, command, deadline), keys_may_come(), begin_plain().
template <class Parts, class Node>
class keyed_requests {
public:
    keyed_requests(Parts& parts, Node& node) noexcept : parts_(parts), node_(node) {}
    keyed_requests(keyed_requests&&) = delete;

    // Drawn at each start: an answer to an earlier life, and its requests, must not pass for ours.
    void draw(prng& dice) noexcept {
        asked_.restart(dice.next() >> 1);
        store_le(session_, dice.next());
    }
    // `request` is a propose_once or a propose_keyed that the node does not refuse.
    void begin(proposal& request);
    void advance();
    // `by`: who was asked. `in_apply`: the apply context is this one, and has reached that entry.
    void told(node_id by, u64 number, error how, index_t at, byte_span reply, bool in_apply);
    void applied() {
        if (awaited_ != index_max && awaited_ <= parts_.core->applied()) look();
    }
    void cancel_asked() noexcept { due_ = earliest(due_, parts_.now); }
    void end_all(errc why);
    instant deadline() const noexcept { return asked_.empty() ? never : due_; }

private:
    static constexpr u64 passed_under_way_max = 4u << 20;

    struct asked {
        proposal* who = nullptr;  // null: it has ended
        u64 own_number = 0;       // in our own session; of a client's request: the next one there
        instant until = never;    // of our own; `never`: not tried yet
        index_t until_from;       // to be applied first: an older log time gives an expired `until`
        instant again_at{};
        duration patience{};  // with a silent leader
        u32 passed_bytes = 0;
        bool passed = false;  // some try has left this node, or ended unknown
        u32 own_tries = 0;    // that stand in our log, undecided
        error last;
        index_t decided_at;  // then `last` and `reply` are its end
        buffer reply;
    };

    static bool is_own(const asked& one) noexcept {
        return one.who->what == operation::kind::propose_once;
    }
    static byte_span command_of(const proposal& request) noexcept {
        return request.large.valid() ? request.large.bytes() : request.command;
    }
    any_member::request_key key_of(asked& one) noexcept;
    void look();
    void move_on(u64 number, asked& one);
    void without_keys(asked& one);
    void ask(u64 number, asked& one);
    error explain_lost_reply(node_id by, error how);
    void give_up(asked& one, error why);
    proposal& release(asked& one) noexcept;
    void pop_ended() noexcept {
        while (!asked_.empty() && asked_.front().who == nullptr) asked_.pop_front();
    }

    Parts& parts_;
    Node& node_;
    ring<asked> asked_;       // by the number that answers name
    std::byte session_[8]{};  // drawn from a 64-bit seed, so more would add nothing
    u64 own_next_ = 1, under_way_ = 0;
    node_id leader_;
    term_t term_;
    instant due_ = never, unagreed_since_ = never;
    index_t awaited_ = index_max;
    bool held_back_ = false;  // one waits for its first try, and later ones must not overtake it
    bool reported_pointer_ = false;
};

template <class Parts, class Node>
void keyed_requests<Parts, Node>::begin(proposal& request) {
    const bool own = request.what == operation::kind::propose_once;
    if (!own && !is_sound(static_cast<any_member::write&>(request).key))
        return parts_.end(request, {errc::invalid_option, 0, "once: no such key"});
    advance();
    if (!leader_) return parts_.end(request, {errc::not_leader, 0, "core.propose"});
    const u64 number = asked_.end();
    asked& one = asked_.emplace_back();
    one.who = &request;
    one.own_number = own ? own_next_++ : own_next_;
    if (own) one.until_from = parts_.core->leaders_commit();
    move_on(number, one);
    pop_ended();
}

template <class Parts, class Node>
void keyed_requests<Parts, Node>::advance() {
    const bool another = leader_ != parts_.core->leader() || term_ != parts_.core->term();
    if (another) {
        leader_ = parts_.core->leader();
        term_ = parts_.core->term();
        unagreed_since_ = never;
        for (u64 number = asked_.first(); number != asked_.end(); ++number) {
            asked& each = asked_[number];
            under_way_ -= std::exchange(each.passed_bytes, 0);
            each.again_at = {};
            each.patience = {};
        }
    }
    if (another || parts_.now >= due_) look();
}

template <class Parts, class Node>
void keyed_requests<Parts, Node>::look() {
    due_ = never;
    awaited_ = index_max;
    held_back_ = false;
    for (u64 number = asked_.first(); number != asked_.end(); ++number) {
        if (asked_.contains(number) && asked_[number].who != nullptr)
            move_on(number, asked_[number]);
    }
    pop_ended();
}

template <class Parts, class Node>
void keyed_requests<Parts, Node>::move_on(u64 number, asked& one) {
    const configuration& members = parts_.core->members();
    // No more entries come here, and nobody takes its requests.
    const bool removed = leader_ != parts_.self.self && !members.members.empty() &&
                         members.find(parts_.self.self) == nullptr;
    if (one.decided_at && one.decided_at <= parts_.core->applied())
        return parts_.end(release(one), one.last, std::move(one.reply));
    if (one.who->cancel_asked.load(std::memory_order_relaxed))
        return give_up(one, {errc::busy, 0, "propose: cancelled", u64(errc::cancelled)});
    if (one.who->deadline <= parts_.now) {
        const error late = leader_ ? error{errc::busy, 0, "propose: too late", u64(errc::timed_out)}
                                   : error{errc::not_leader, 0, "request"};
        return give_up(one, one.last && !one.passed && one.own_tries == 0 ? one.last : late);
    }
    if (removed) return give_up(one, {errc::not_member, 0, "node: removed from the cluster"});
    const bool agreed = (members.traits & core::trait_keyed) != 0;
    if (one.decided_at) {
        awaited_ = std::min(awaited_, one.decided_at);
    } else if (agreed && one.until_from > parts_.core->applied()) {
        awaited_ = std::min(awaited_, one.until_from);
        held_back_ = true;
    } else if (one.again_at <= parts_.now) {
        const bool ready = leader_ && parts_.phase == node_phase::serving && !held_back_;
        if (!agreed) without_keys(one);
        if (agreed && ready) ask(number, one);
        if (one.who == nullptr) return;
        if (one.again_at <= parts_.now) {
            held_back_ = true;
            due_ = earliest(due_, parts_.now + parts_.options.heartbeat_interval / 10);
        }
    }
    due_ = earliest(due_, one.who->deadline);
    if (!one.decided_at && one.again_at > parts_.now) due_ = earliest(due_, one.again_at);
}

// A cluster that was just founded agrees within a moment. In any other one a command of our own
// goes on as it did before the machine had a table: tried once, and at the leader alone.
template <class Parts, class Node>
void keyed_requests<Parts, Node>::without_keys(asked& one) {
    if (leader_) unagreed_since_ = earliest(unagreed_since_, parts_.now);
    const bool patient =
        !leader_ || parts_.now - unagreed_since_ < parts_.options.election_timeout_max;
    if (node_.keys_may_come() && patient) return;
    const error why{errc::busy, 0, "once: the cluster has not agreed"};
    // The list under which it was tried is overwritten here, but may live on elsewhere.
    if (!is_own(one) || one.until != never) return give_up(one, why);
    node_.begin_plain(release(one));
}

template <class Parts, class Node>
any_member::request_key keyed_requests<Parts, Node>::key_of(asked& one) noexcept {
    if (!is_own(one)) return static_cast<const any_member::write*>(one.who)->key;
    if (one.until == never) one.until = parts_.machine.latest_until();
    return {as_text(session_), one.own_number, asked_.front().own_number, one.until, true, false};
}

template <class Parts, class Node>
void keyed_requests<Parts, Node>::ask(u64 number, asked& one) {
    const byte_span command = command_of(*one.who);
    if (command.size() > parts_.options.command_bytes_max)
        return give_up(one,
                       {errc::too_large, 0, "core.propose: command_bytes_max", command.size()});
    pop_ended();  // for `answered`
    const command_frame frame(key_of(one));
    if (leader_ == parts_.self.self) {
        ++one.own_tries;
        one.again_at = never;
        return node_.pass_on(leader_, number, frame.bytes(), command, one.who->deadline);
    }
    const u64 bytes = frame.bytes().size() + command.size();
    if (bytes > core::passed_bytes_max)
        return give_up(one, {errc::not_leader, 0, "once: too large to pass on", leader_.value});
    under_way_ -= std::exchange(one.passed_bytes, 0);
    if (under_way_ + bytes > passed_under_way_max) return;
    under_way_ += one.passed_bytes = static_cast<u32>(bytes);
    one.passed = true;
    one.patience = std::clamp(one.patience * 2, parts_.options.heartbeat_interval * 2,
                              parts_.options.election_timeout_max);
    one.again_at = parts_.now + one.patience;
    node_.pass_on(leader_, number, frame.bytes(), command, one.who->deadline);
}

template <class Parts, class Node>
void keyed_requests<Parts, Node>::told(node_id by, u64 number, error how, index_t at,
                                       byte_span reply, bool in_apply) {
    if (!asked_.contains(number) || asked_[number].who == nullptr) return;
    asked& one = asked_[number];
    one.own_tries -= by == parts_.self.self;
    if (one.decided_at) return;
    if (held_back_ && one.passed_bytes != 0) due_ = earliest(due_, parts_.now);
    under_way_ -= std::exchange(one.passed_bytes, 0);
    const bool forgotten =
        how.code == errc::outcome_unknown && how.detail == u64(errc::stale_session);
    if (at && (is_final(how.code) || forgotten)) {
        if (how.code == errc::reply_lost) how = explain_lost_reply(by, how);
        if (in_apply) {
            proposal& who = release(one);
            pop_ended();
            --parts_.operations;
            return who.finish(who, how, reply);
        }
        one.reply = reply.empty() ? buffer() : buffer::copy_of(reply);
        if (one.reply.size() != reply.size()) how = {errc::reply_lost, 0, "once: no memory for it"};
        one.last = how;
        one.decided_at = at;
        move_on(number, one);
        return pop_ended();
    }
    // An install hid what became of it, or the lead was lost: the table still knows.
    one.passed |= outcome_of(how.code) != outcome::not_done;
    one.last = outcome_of(how.code) == outcome::not_done ? how : error{};
    if (by != leader_) return;  // its successor is asked
    const bool lasts = how.code == errc::too_large || how.code == errc::not_member ||
                       how.code == errc::invalid_option || (how.code == errc::busy && !is_own(one));
    if (lasts) {
        give_up(one, how);
        return pop_ended();
    }
    one.again_at = parts_.now + parts_.options.heartbeat_interval / 2;
    due_ = earliest(due_, one.again_at);
}

// Neither the session table nor the leader's answer records why a reply was lost, but the reply
// type tells. The cause is a mistake in the application, so it is logged once.
template <class Parts, class Node>
error keyed_requests<Parts, Node>::explain_lost_reply(node_id by, error how) {
    const reply_codec* codec = reply_codec_of(parts_.machine);
    if (codec == nullptr || !codec->drops_replies) return how;
    if (!std::exchange(reported_pointer_, true)) parts_.notify(rejected{by, reply_has_pointer});
    return reply_has_pointer;
}

template <class Parts, class Node>
void keyed_requests<Parts, Node>::give_up(asked& one, error why) {
    if (one.passed || one.own_tries != 0 || one.decided_at) {
        const bool has_cause = why.code == errc::busy && (why.detail == u64(errc::timed_out) ||
                                                          why.detail == u64(errc::cancelled));
        const bool late = one.who->deadline <= parts_.now;
        why = unknown_outcome(has_cause ? errc(why.detail)
                              : late    ? errc::timed_out
                                        : why.code,
                              "propose");
    }
    one.reply.reset();
    parts_.end(release(one), why);
}

template <class Parts, class Node>
proposal& keyed_requests<Parts, Node>::release(asked& one) noexcept {
    under_way_ -= std::exchange(one.passed_bytes, 0);
    return *std::exchange(one.who, nullptr);
}

template <class Parts, class Node>
void keyed_requests<Parts, Node>::end_all(errc why) {
    for (; !asked_.empty(); asked_.pop_front()) {
        if (asked_.front().who != nullptr) give_up(asked_.front(), {why, 0, "request"});
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
