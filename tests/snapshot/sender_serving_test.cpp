// What a sender tells beside bytes, and what it does where nobody leads.
#include <doctest/doctest.h>

#include "support/sender_part.hpp"

using namespace sender_part;

TEST_CASE("digests of chunks are told instead of their bytes") {
    leader of;
    const std::string text = text_of(64 * 9 + 5);
    of.stores(20, text);
    of.ship(2);
    of.work_off();
    const auto digests = [&](u64 offset, u64 bytes) {
        of.it.handle_request({2}, {{3}, id_of(20), 0, offset, bytes, true}, of.kept, of.now,
                             of.out);
        of.work_off();
        return of.pieces();
    };
    std::string told;
    for (const std::size_t at : {8u, 9u}) {
        const digest128 one = digest_of(as_bytes(text.substr(at * 64, 64)));
        std::array<std::byte, 16> bytes;
        store_digest(bytes.data(), one);
        told += as_text(bytes);
    }
    CHECK(digests(8 * 64, 2 * 64) == std::vector<seen_piece>{{2, 8 * 64, told, errc::ok}});
    CHECK(digests(8 * 64, 3 * 64).empty());  // beyond the end
    CHECK(digests(8 * 64, 63).empty());
    CHECK(digests(8 * 64 + 1, 64).empty());
    CHECK(digests(0, ~u64{0}).empty());
    of.store.todo->fail_at = "digests";  // no reason to end the transfer
    CHECK(digests(0, 64) == std::vector<seen_piece>{{2, 0, "", errc::ok}});
    CHECK(of.ended().empty());
}

TEST_CASE("a peer that does not lead serves what it holds, and offers nothing") {
    leader of;
    const std::string text = text_of(100);
    of.stores(20, text);
    const auto serve = [&](u64 index, u64 term) {
        of.it.handle_request_as_follower({2}, {{term}, id_of(index), 0, 64, 36}, of.kept, of.now,
                                         of.out);
        of.work_off();
        return of.pieces();
    };
    CHECK(serve(20, 3) == std::vector<seen_piece>{{2, 64, text.substr(64), errc::ok}});
    CHECK(serve(20, 3).size() == 1);
    CHECK(of.store.todo->readers == 1);
    CHECK(serve(20, 4).size() == 1);  // the same for the next leader
    CHECK(of.store.todo->readers == 1);
    CHECK(serve(30, 4) == std::vector<seen_piece>{{2, 64, "", errc::not_found}});
    CHECK(serve(20, 4).size() == 1);
    of.advance(seconds(20));
    of.it.peer_changed({2}, false, of.now, of.out);
    of.it.peer_changed({2}, true, of.now, of.out);
    CHECK(of.offers().empty());
    of.advance(seconds(10));
    of.work_off();
    CHECK(of.ended().empty());  // nobody asked for it, nobody is told
    CHECK(of.it.idle());
    CHECK(of.store.todo->readers == 0);
}

TEST_CASE("an offer names the peers that installed the same snapshot") {
    leader of;
    of.stores(20, text_of(100));
    of.it.note_installed({3}, id_of(20));
    of.it.note_installed({4}, id_of(19));
    of.it.note_installed({2}, id_of(20));
    of.ship(2);
    of.work_off();
    REQUIRE(of.out.offers.size() == 1);
    const auto said =
        decode_offer(std::get<snapshot_offer>(of.out.offers[0].mail.body).manifest.bytes());
    REQUIRE(said);
    CHECK(said->holders == std::vector<node_id>{{3}});
    CHECK(said->manifest.meta.id == id_of(20));
}

TEST_CASE("only the first offer says that chunks follow it: who missed it asks for them at once") {
    leader of(8);
    of.stores(20, text_of(64 * 3));
    of.ship(2);
    of.work_off();
    of.advance(heartbeat);
    REQUIRE(of.out.offers.size() == 2);
    CHECK(std::get<snapshot_offer>(of.out.offers[0].mail.body).credit == 3);
    CHECK(std::get<snapshot_offer>(of.out.offers[1].mail.body).credit == 0);
    CHECK(of.pieces().size() == 3);
}
