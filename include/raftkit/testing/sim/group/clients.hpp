#pragma once
// Part of testing/sim/group.hpp, which includes it: the clients of a group, and their writes.

#include <raftkit/testing/sim/group.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// Calls `act` repeatedly. Each call has its own random generator, so that a fault that hits one
// request does not change the next request.
template <class Seat>
template <class Act>
void sim_group<Seat>::client(u64 number, duration mean, Act act) {
    if (mean.ns == 0) return;
    prng dice(world_.plan.seed * 0x9e3779b97f4a7c15ULL ^ number);
    const duration wait{static_cast<i64>(1 + dice.below(static_cast<u64>(mean.ns) * 2))};
    const i64 scale = world_.faults ? i64{world_.plan.time_scale} : rest_between_;
    world_.time.after(wait * scale, 0, [this, number, mean, act, dice]() mutable {
        if (!quiet_ && !clients_pause_) act(dice);
        client(number + 2, mean, act);
    });
}

template <class Seat>
Seat* sim_group<Seat>::somebody(prng& dice) {
    std::vector<Seat*> up, leaders;
    for (auto& each : seats_) {
        if (!each->up()) continue;
        up.push_back(each.get());
        if (each->leads()) leaders.push_back(each.get());
    }
    if (up.empty()) return nullptr;
    if (!leaders.empty() && dice.below(4) != 0) return leaders[dice.below(leaders.size())];
    return up[dice.below(up.size())];
}

template <class Seat>
template <class Asked>
std::unique_ptr<Asked> sim_group<Seat>::request(Seat& at) {
    auto made = std::make_unique<Asked>();
    made->home = this;
    made->at = at.id();
    made->life = at.life();
    made->finish = [](operation& self, error why, byte_span reply) noexcept {
        auto& mine = static_cast<Asked&>(self);
        if (std::exchange(mine.over, true))
            return mine.home->world_.fail(mine.at, "a request completed twice");
        mine.home->ended(mine, why, reply);
    };
    return made;
}

template <class Seat>
std::vector<std::byte> sim_group<Seat>::next_command(prng& dice) {
    const u64 padding =
        world_.plan.value_bytes_max == 0 ? 0 : dice.below(world_.plan.value_bytes_max);
    return make_command(dice, padding, false);
}

template <class Seat>
std::vector<std::byte> sim_group<Seat>::make_command(prng& dice, u64 padding, bool always_valid) {
    if (world_.plan.machine.typed)
        return detail::typed_registers::generate(dice, ++next_value_, padding, always_valid);
    return register_command(register_op::add, static_cast<u32>(dice.below(5)), ++next_value_,
                            static_cast<u32>(padding));
}

template <class Seat>
void sim_group<Seat>::write(Seat& at, prng& dice, bool once) {
    auto mine = request<asked_write>(at);
    mine->began = world_.clients.begin();
    mine->bytes = next_command(dice);
    mine->command = byte_span(mine->bytes);
    if (dice.below(2) == 0) mine->deadline = instant{never.ns - 1};
    if (once) {
        mine->deadline = at.clock() + drawn(dice, milliseconds(50), seconds(3));
        at.node().propose_once(static_cast<proposal&>(*mine));
    } else {
        at.node().propose(static_cast<proposal&>(*mine));
    }
    writes_.push_back(std::move(mine));
    at.nudge();
}

template <class Seat>
void sim_group<Seat>::acknowledged(node_id at, index_t began, byte_span command, byte_span reply) {
    if (reply.size() != 8) return world_.fail(at, "a write succeeded without the expected reply");
    world_.check.acknowledged_command(at, {load_le<u64>(reply.data())}, command);
    world_.clients.write_ended(began, {load_le<u64>(reply.data())});
    record_completed_index();
}

template <class Seat>
void sim_group<Seat>::ended(asked_write& mine, error why, byte_span reply) {
    if (seat(mine.at).disk().crashed()) return;  // A dead process cannot reply.
    switch (outcome_of(why.code)) {
        case outcome::done:
            if (why.code == errc::reply_lost) {
                RAFTKIT_MARK(sim_reply_lost);
                return;
            }
            mine.succeeded = true;
            return acknowledged(mine.at, mine.began, mine.bytes, reply);
        case outcome::not_done:
            RAFTKIT_MARK(sim_write_refused);
            mine.refused = true;
            return;
        case outcome::unknown: RAFTKIT_MARK(sim_write_unknown); return;
    }
}

template <class Seat>
template <class Request, class Prepare>
void sim_group<Seat>::ask(void (node_type::*how)(Request&) noexcept, Seat& at, Prepare prepare) {
    auto mine = request<asked<Request>>(at);
    prepare(*mine);
    (at.node().*how)(*mine);
    at.nudge();
    if constexpr (std::is_same_v<Request, membership_change>)
        changes_.push_back(std::move(mine));
    else if constexpr (std::is_same_v<Request, leadership_transfer>)
        transfers_.push_back(std::move(mine));
    else
        tickets_.push_back(std::move(mine));
}

template <class Seat>
void sim_group<Seat>::raise_level() {
    Seat* at = seat_of({0, true});
    if (at == nullptr || at->speaks_1()) return;
    raises_.push_back(request<asked<operation>>(*at));
    at->node().raise_level(*raises_.back());
    at->nudge();
}

template <class Seat>
void sim_group<Seat>::clients() {
    client(0, world_.plan.write_every, [this](prng& dice) {
        Seat* at = somebody(dice);
        if (at == nullptr) return;
        for (u64 burst = dice.below(8) == 0 ? dice.below(20) : 1; burst > 0; --burst) {
            write(*at, dice);
        }
    });
    client(1, world_.plan.read_every, [this](prng& dice) { read(dice); });
    client(u64{1} << 32, world_.plan.raise_every, [this](prng&) { raise_level(); });
    client(u64{2} << 32, world_.plan.keyed_every,
           [this](prng& dice) { start_idempotent_request(dice); });
    if (world_.plan.heals)
        client(u64{3} << 32, world_.plan.change_every,
               [this](prng& dice) { replace_member(dice); });
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
