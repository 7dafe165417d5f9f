// Sender and receiver against each other, over a network that loses, repeats and reorders what it
// carries.
#include <doctest/doctest.h>

#include <deque>

#include <raftkit/base/prng.hpp>

#include "support/receiver_part.hpp"
#include "support/sender_part.hpp"

using namespace raftkit;
using namespace snapshot_jobs;
using receiver_part::install_phase;

namespace {

struct mail {
    bulk_message body;
    std::string bytes;
};

// Leader 1 ships to follower 2. Offers and bulk pass through `lose`; jobs run one step at a time,
// in random turns.
struct pair_of_nodes {
    sender_part::leader from;
    std::unique_ptr<receiver_part::follower> to;
    prng random;
    u32 loss_percent, repeat_percent;
    std::deque<mail> to_leader, to_follower;
    u64 pieces_sent = 0;
    index_t log_first;  // of the leader

    pair_of_nodes(u64 seed, u32 lost, u32 repeated, u32 credit, u32 window)
        : from(credit),
          to(std::make_unique<receiver_part::follower>(window, credit)),
          random(seed),
          loss_percent(lost),
          repeat_percent(repeated) {
        to->now = from.now;
    }
    bool chance(u32 percent) { return random.below(100) < percent; }
    void carry(std::deque<mail>& lane, mail what) {
        if (chance(loss_percent)) return;
        if (chance(repeat_percent)) lane.push_back(what);
        const std::size_t place = lane.empty() ? 0 : random.below(lane.size() + 1);
        lane.insert(lane.begin() + static_cast<std::ptrdiff_t>(place), std::move(what));
    }
    void post() {
        for (const outgoing_offer& each : from.out.offers) {
            if (chance(loss_percent)) continue;
            const auto& offer = std::get<snapshot_offer>(each.mail.body);
            accept_snapshot effect{{1},
                                   offer.term,
                                   *decode_snapshot_meta(offer.meta.bytes()),
                                   offer.manifest.keep(),
                                   log_first,
                                   offer.credit};
            if (to->it.phase() < install_phase::deciding) {
                to->it.handle_offer(effect, to->commit, to->kept, to->now, to->out);
            }
        }
        from.out.offers.clear();
        to->obey();
        for (const outgoing_bulk& each : from.out.bulk) {
            const auto& piece = std::get<snapshot_piece>(each.mail.body);
            ++pieces_sent;
            carry(to_follower, {each.mail.body, std::string(as_text(piece.bytes.bytes()))});
        }
        from.out.bulk.clear();
        for (const outgoing_bulk& each : to->out.bulk) carry(to_leader, {each.mail.body, ""});
        to->out.bulk.clear();
    }
    void deliver() {
        if (!to_leader.empty()) {
            const auto want = std::get<snapshot_want>(to_leader.front().body);
            to_leader.pop_front();
            from.it.handle_request({2}, want, from.kept, from.now, from.out);
        }
        if (!to_follower.empty()) {
            mail arrived = std::move(to_follower.front());
            to_follower.pop_front();
            auto piece = std::get<snapshot_piece>(arrived.body);
            const buffer held = buffer::copy_of(as_bytes(arrived.bytes));
            piece.bytes = bytes_view::of(held);
            to->it.handle_chunk({1}, piece, to->now, to->out);
        }
    }
    void turn() {
        if (chance(60)) from.work_off(1);
        if (chance(60)) to->work_off(1);
        CHECK(to->it.outstanding() <= to->options.snapshot_window_chunks);
        deliver();
        from.advance(milliseconds(10));
        to->advance(milliseconds(10));
        post();
    }
    bool arrived() const { return to->it.phase() == install_phase::restoring; }
};

}  // namespace

TEST_CASE("a snapshot arrives whole over a network that loses, repeats and reorders") {
    // scenario D56: pushed, and without credit pulled
    for (u64 seed = 1; seed <= 60; ++seed) {
        CAPTURE(seed);
        prng shape(seed * 977);
        const u32 credit = static_cast<u32>(shape.below(6));
        const u32 window = 1 + static_cast<u32>(shape.below(6));
        u32 repeated = static_cast<u32>(shape.below(30));
        u32 lost = static_cast<u32>(shape.below(30));
        // A window of one, and every fourth message lost: a loss is no sign of a slow link.
        if (seed == 10) std::swap(repeated, lost);
        pair_of_nodes net(seed, lost, repeated, credit, window);
        const std::string text = text_of(shape.below(64 * 30));
        const snapshot_manifest stored = net.from.stores(20, text);
        net.from.ship(2);
        for (u32 turns = 0; turns < 6000 && !net.arrived(); ++turns) net.turn();
        REQUIRE(net.arrived());
        CHECK(stored_text(net.to->store, stored.meta.id) == std::vector<std::string>{text});
        for (const install_status each : net.to->failures())
            CHECK(each == install_status::installing);  // the answer to a reminder
        net.from.it.cancel({2}, net.from.out);
        net.from.work_off();
        CHECK(net.from.store.todo->readers == 0);
    }
}

TEST_CASE("a follower that restarts in the middle is offered again and fetches to the end") {
    // known bug 60
    for (u64 seed = 1; seed <= 20; ++seed) {
        CAPTURE(seed);
        pair_of_nodes net(seed, 10, 10, 4, 4);
        const std::string text = text_of(64 * 25);
        net.from.stores(20, text);
        net.from.ship(2);
        for (u32 turns = 0; turns < 3000 && net.to->it.counts().pieces < 10; ++turns) net.turn();
        REQUIRE(net.to->it.counts().pieces >= 10);

        const instant now = net.to->now;
        while (!net.to->asked.empty()) net.to->work_off(1);
        net.to = std::make_unique<receiver_part::follower>(4, 4);
        net.to->now = now;
        net.to_leader.clear();
        for (u32 turns = 0; turns < 6000 && !net.arrived(); ++turns) net.turn();
        REQUIRE(net.arrived());
        CHECK(stored_text(net.to->store, id_of(20)) == std::vector<std::string>{text});
    }
}

TEST_CASE("a transfer that still helps is finished though the leader offers a newer snapshot") {
    // scenario D62
    for (u64 seed = 1; seed <= 20; ++seed) {
        CAPTURE(seed);
        pair_of_nodes net(seed, 0, 0, 4, 4);
        const std::string text = text_of(64 * 40);
        net.from.stores(20, text);
        net.from.ship(2);
        for (u32 turns = 0; turns < 3000 && net.to->it.counts().pieces < 20; ++turns) net.turn();
        REQUIRE(net.to->it.counts().pieces >= 20);
        // The transfer ends at the leader, and a newer snapshot is there when it begins anew.
        net.from.it.cancel({2}, net.from.out);
        net.to->leader = net.from.store.inner;
        net.from.stores(30, text_of(64 * 40, 'b'));
        net.log_first = {21};
        net.from.ship(2, 20);
        for (u32 turns = 0; turns < 6000 && !net.arrived(); ++turns) net.turn();
        REQUIRE(net.arrived());
        CHECK(stored_text(net.to->store, id_of(20)) == std::vector<std::string>{text});
        CHECK(net.to->it.counts().pieces == 40);
        CHECK(net.pieces_sent <= 40 + 4 + 2 * 4);  // the new offer's credit; a window twice
    }
}

TEST_CASE("without loss every chunk crosses the wire once") {
    pair_of_nodes net(7, 0, 0, 8, 8);
    net.from.stores(20, text_of(64 * 50));
    net.from.ship(2);
    for (u32 turns = 0; turns < 6000 && !net.arrived(); ++turns) net.turn();
    REQUIRE(net.arrived());
    CHECK(net.pieces_sent == 50);
    CHECK(net.to->it.counts().asked_again == 0);
}

TEST_CASE("twenty cut connections cost less than 2 % of a transfer") {
    // a network that fails is tried again
    // at most a window again each time
    constexpr u64 chunks = 4500, cuts_max = 20;
    pair_of_nodes net(3, 0, 0, 4, 4);
    net.from.stores(20, text_of(64 * chunks));
    net.from.ship(2);
    u64 cuts = 0;
    for (u32 turns = 0; turns < 60'000 && !net.arrived(); ++turns) {
        net.turn();
        if (cuts == cuts_max || net.to->it.counts().pieces < (cuts + 1) * chunks / (cuts_max + 1))
            continue;
        ++cuts;
        net.to_leader.clear();
        net.to_follower.clear();
        for (const bool reachable : {false, true}) {
            net.from.it.peer_changed({2}, reachable, net.from.now, net.from.out);
            net.to->it.peer_changed({1}, reachable, net.to->now, net.to->out);
        }
    }
    REQUIRE(net.arrived());
    CHECK(cuts == cuts_max);
    CHECK(net.pieces_sent <= chunks * 102 / 100);
}

TEST_CASE("over a long link a window carries many times what one chunk at a time would") {
    // 50 ms there and back
    const auto takes = [](u32 window) {
        receiver_part::follower of(window);
        of.leader_has(20, {text_of(64 * 80)});
        of.offer();
        const instant began = of.now;
        std::deque<std::pair<instant, receiver_part::wanted>> on_way;
        while (of.it.phase() != install_phase::restoring) {
            REQUIRE(of.now - began < seconds(60));
            of.work_off();
            for (const auto& each : of.wants())
                on_way.emplace_back(of.now + milliseconds(50), each);
            of.advance(milliseconds(1));
            for (; !on_way.empty() && on_way.front().first <= of.now; on_way.pop_front())
                of.answer(on_way.front().second);
        }
        return (of.now - began).ns;
    };
    CHECK(takes(1) > takes(8) * 5);
}
