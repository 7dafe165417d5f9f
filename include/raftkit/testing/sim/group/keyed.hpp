#pragma once
// Part of testing/sim/group.hpp, which includes it: clients that send idempotent requests, each
// of which must be executed at most once (I-18 in testing/README.md). The clients send to any
// member, retry regardless of the reply, abandon or cancel requests, and send duplicates that
// arrive late.

#include <raftkit/testing/sim/group.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Starts an idempotent request. The request id is chosen in one of three ways: the node assigns it,
// it continues the client session of the previous request, or it starts a new session.
template <class Seat>
void sim_group<Seat>::start_idempotent_request(prng& dice) {
    Seat& at = seat(all_[dice.below(all_.size())]);
    if (!at.up() || at.speaks_1()) return;
    if (dice.below(2) == 0) {
        for (u64 burst = dice.below(4) == 0 ? dice.below(20) : 1; burst > 0; --burst)
            write(at, dice, true);
        return;
    }
    const keyed_request* before =
        keyed_.empty() || dice.below(3) == 0 ? nullptr : keyed_.back().get();
    keyed_.push_back(std::make_unique<keyed_request>(
        keyed_request{before != nullptr ? before->session : std::to_string(keyed_.size()),
                      {},
                      next_command(dice),
                      world_.clients.begin(),
                      prng(dice.next())}));
    keyed_request& made = *keyed_.back();
    const u64 number = before != nullptr ? before->key.number + 1 : 1;
    made.key = {made.session, number, number - dice.below(number + 1),
                at.node().machine().latest_until(), dice.below(2) == 0};
    send_idempotent_attempt(made, false);
}

template <class Seat>
void sim_group<Seat>::send_idempotent_attempt(keyed_request& what, bool settles) {
    Seat& at = seat(all_[what.dice.below(all_.size())]);
    if (quiet_) return;
    if (what.dice.below(2) == 0) {
        const duration later = one_of(what.dice, {milliseconds(5), milliseconds(300), seconds(4)});
        world_.time.after(drawn(what.dice, {}, later), 0, [this, &what] {
            send_idempotent_attempt(what, what.dice.below(4) == 0);
        });
    }
    if (!at.up() || at.speaks_1()) return;
    auto mine = request<asked_keyed>(at);
    mine->of = &what;
    mine->key = what.key;
    mine->key.settles = settles;
    if (!settles) mine->command = byte_span(what.bytes);
    mine->deadline = at.clock() + drawn(what.dice, milliseconds(50), seconds(3));
    ++what.tries;
    at.node().propose_once(static_cast<any_member::write&>(*mine));
    tries_.push_back(std::move(mine));
    at.nudge();
}

template <class Seat>
void sim_group<Seat>::ended(asked_keyed& mine, error why, byte_span reply) {
    if (seat(mine.at).disk().crashed()) return;
    keyed_request& what = *mine.of;
    const outcome how = outcome_of(why.code);
    if (how == outcome::done && std::exchange(what.done, true)) RAFTKIT_MARK(sim_asked_again);
    if (why.code == errc::stale_session) RAFTKIT_MARK(sim_never_executed);
    if (how == outcome::unknown && why.detail == u64(errc::stale_session))
        RAFTKIT_MARK(sim_request_forgotten);
    if (std::string_view(why.where).ends_with("is full")) RAFTKIT_MARK(sim_table_full);
    what.never |= why.code == errc::stale_session;
    what.refused += how == outcome::not_done;
    if (how == outcome::done && !world_.check.executed(what.bytes))
        return world_.fail(mine.at, "I-18 a request is reported as done but was not executed");
    if (why) return;
    world_.exercised.add(coverage::feature::idempotent_requests);
    acknowledged(mine.at, what.began, what.bytes, reply);
    if (seat(mine.at).node().machine()->state().at.index.value < load_le<u64>(reply.data()))
        world_.fail(mine.at, "I-18 answers a write that a read on this node would not see");
}

template <class Seat>
void sim_group<Seat>::check_idempotent_requests() {
    for (const auto& each : keyed_) {
        if ((each->never || each->refused == each->tries) && world_.check.executed(each->bytes))
            world_.fail({},
                        "I-18 a request was executed although the client was told that it was not");
    }
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
