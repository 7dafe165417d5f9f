#pragma once
// Linearizable reads. Every index comes from the leader's core, also those that other members ask
// for; a leader asks itself as they do. Included by driver.hpp alone.
//
//   read() ──────────────────────────────────────▶ core.read ─▶ read_ready ─▶ the machine's queue
//   read_anywhere() ─▶ question ─▶ (read_ask) ─▶ core.read ─▶ (read_tell) ─▶ the machine's queue

#include <raftkit/node/driver.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Parts>
void driver<Parts>::read_stale(operation& request) noexcept {
    request.next = nullptr;
    serve_reads(request, {});
}

template <class Parts>
void driver<Parts>::serve_reads(operation& chain, index_t at) noexcept {
    for (operation* one = &chain; one != nullptr; one = one->next) --parts_.operations;
    parts_.queue.read(chain, at);
}

template <class Parts>
void driver<Parts>::end_reads(operation& chain, error why) noexcept {
    if (why.code == errc::not_leader && why.detail == 0) why.detail = leader().value;
    detail::take_each(chain, [&](operation& one) { parts_.end(one, why); });
}

// Whether leases and bounds may be judged now. The instant of a turn says nothing of what was asked
// for later, and without a clock there is no other.
template <class Parts>
bool driver<Parts>::knows_time(bool turn_begins) noexcept {
    if (!turn_begins && parts_.clocks.monotonic == nullptr) return false;
    if (parts_.clocks.slept != nullptr && sleeps_.slept(parts_.clocks.slept)) {
        parts_.core->slept();
        questions_.forget_freshness();
    }
    return true;
}

// Leases that are switched on later wait for a restart: the followers have this process's word.
template <class Parts>
bool driver<Parts>::may_use_lease(bool turn_begins) noexcept {
    refresh_time();
    return parts_.options.lease_reads && !program_.takes_no_lease && knows_time(turn_begins);
}

// All reads of one poll share one round.
template <class Parts>
void driver<Parts>::flush_reads(bool turn_begins) noexcept {
    if (!questions_.idle()) ask_leader(turn_begins);
    if (!asked_.empty()) confirm_asked(turn_begins);
    if (!requests_.has_collected()) return;
    const result<void> begun =
        parts_.core->read(requests_.next_round(), may_use_lease(turn_begins));
    operation* chain = requests_.take_collected();
    if (begun) return requests_.asked(chain);
    end_reads(*chain, begun.why());
}

template <class Parts>
void driver<Parts>::on(const read_ready& ready) noexcept {
    if ((ready.id.value & asked_bit) != 0) return answer_asked(ready);
    operation* chain = requests_.confirmed(ready.id);
    if (chain == nullptr) return;
    if (ready.status) return end_reads(*chain, ready.status);
    serve_reads(*chain, ready.at);
}

// ---- who asks ----

template <class Parts>
[[gnu::noinline]] void driver<Parts>::ask_leader(bool turn_begins) noexcept {
    if (questions_.has_bounded()) {
        const auto clock = parts_.clocks.monotonic;
        const instant read_at = clock != nullptr ? std::max(parts_.now, clock()) : parts_.now;
        questions_.judge_bounded(knows_time(turn_begins) ? read_at : never, parts_.core->applied(),
                                 [this](operation& chain, index_t at) { serve_reads(chain, at); });
    }
    const node_id to = parts_.core->leader();
    const bool own = to == parts_.self.self;
    if (!to) return questions_.close_all([this](operation& chain) { wait_for_leader(chain); });
    if (!own && !takes_questions(to)) {
        const error why{errc::not_leader, 0,
                        has_notes ? "read: the leader speaks wire 1" : "core.read", to.value};
        return questions_.close_all([&](operation& chain) { end_reads(chain, why); });
    }
    // Members may refuse a removed node's connection, so `not_member` may never come from them.
    if (!own && questions_.has_lost(parts_.now) && knows_it_is_removed()) {
        const error why{errc::not_member, 0, "node: removed from the cluster"};
        return questions_.close_all([&](operation& chain) { end_reads(chain, why); });
    }
    const auto number = questions_.next(to, parts_.now, parts_.options.heartbeat_interval * 2);
    if (!number) return;
    const core::read_ask question{*number, parts_.options.lease_reads};
    if (own) return on_read_ask(to, question);
    send_note(to, question);
    flush_wire();
}

template <class Parts>
bool driver<Parts>::knows_it_is_removed() const noexcept {
    const configuration& now = parts_.core->members();
    return !now.members.empty() && now.find(parts_.self.self) == nullptr &&
           now.index <= parts_.core->applied();
}

// A leader says what it speaks right after its hello. If that never comes, something between the
// two drops notes.
template <class Parts>
bool driver<Parts>::takes_questions(node_id leader) noexcept {
    if (const u8 known = speaks(leader)) return known >= 2;
    if (std::exchange(unheard_, leader) != leader) unheard_since_ = parts_.now;
    return parts_.now - unheard_since_ < parts_.options.election_timeout_min;
}

template <class Parts>
void driver<Parts>::wait_for_leader(operation& chain) noexcept {
    detail::take_each(chain, [this](operation& one) {
        if (holds(one)) return requests_.hold(one);
        parts_.end(one, {errc::not_leader, 0, "core.read"});
    });
}

// The index never moves our commit index: our log may be another one there.
template <class Parts>
void driver<Parts>::on_read_tell(node_id by, const core::read_tell& answer) noexcept {
    if (!questions_.is_open(answer.number, by)) return;
    const bool leads_no_more = answer.status == errc::not_leader;
    if (std::exchange(denied_by_, leads_no_more ? by : node_id{}) != by) denied_since_ = parts_.now;
    if (answer.status == errc::ok && answer.index) {
        return questions_.close(answer.number, answer.index,
                                [&](operation& chain) { serve_reads(chain, answer.index); });
    }
    // One that is busy is asked again, and a successor is about to be heard: reads have deadlines.
    const bool lasts =
        leads_no_more && parts_.now - denied_since_ >= parts_.options.election_timeout_max;
    if (!lasts && answer.status != errc::not_member) return;
    denied_by_ = {};
    const error why = lasts ? error{errc::not_leader, 0, "core.read", answer.leader.value}
                            : error{errc::not_member, 0, "read: not among the leader's members"};
    questions_.close(answer.number, {}, [&](operation& chain) {
        detail::take_each(chain, [&](operation& one) { parts_.end(one, why); });
    });
}

// ---- who is asked ----

// Who is no member gets no entries, and would wait for its index for ever.
template <class Parts>
void driver<Parts>::on_read_ask(node_id by, const core::read_ask& question) noexcept {
    const auto refuse = [&](errc why) { tell(by, {question.number, {}, leader(), why}); };
    if (!parts_.core || !parts_.core->leads()) return refuse(errc::not_leader);
    if (by != parts_.self.self && parts_.core->members().find(by) == nullptr)
        return refuse(errc::not_member);
    u32 waiting = 0;
    for (const asked_question& each : asked_) waiting += each.by == by;
    if (waiting >= asked_by_one_max) return refuse(errc::busy);
    asked_.push_back({by, question, {}});
}

template <class Parts>
[[gnu::noinline]] void driver<Parts>::confirm_asked(bool turn_begins) noexcept {
    if (asked_.back().round) return;
    const bool leases = may_use_lease(turn_begins);
    asked_.erase_if([&](asked_question& each) {
        if (each.round) return false;
        each.round = {asked_bit | ++asked_count_};
        if (parts_.core->read(each.round, leases && each.question.lease_allowed)) return false;
        tell(each.by, {each.question.number, {}, leader(), errc::not_leader});
        return true;
    });
}

template <class Parts>
void driver<Parts>::answer_asked(const read_ready& ready) noexcept {
    const asked_question* found = detail::first_where(
        asked_, [&](const asked_question& each) { return each.round == ready.id; });
    RAFTKIT_ASSERT(found != asked_.end());
    const asked_question one = *found;
    asked_.erase(found);
    const node_id other = ready.status && !parts_.core->leads() ? leader() : node_id{};
    tell(one.by, {one.question.number, ready.at, other, ready.status.code});
    if (!ready.status) parts_.core->tell_commit(one.by);
}

template <class Parts>
void driver<Parts>::tell(node_id to, const core::read_tell& answer) noexcept {
    if (to == parts_.self.self) return on_read_tell(to, answer);
    send_note(to, answer);
}

RAFTKIT_NAMESPACE_END
