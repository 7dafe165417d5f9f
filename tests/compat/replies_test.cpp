// Tests session tables that release 0.2 wrote, which have padding and pointers in their replies.
// Also tests a cluster that mixes 0.2 with the current version while its table is nearly full.

#include <doctest/doctest.h>

#include <fstream>
#include <iterator>

#include <raftkit/node/detail/handle/calls.hpp>

#include "replies/member.hpp"
#include "unpacked_data.hpp"

using namespace raftkit;

namespace {

using ticket_replica = compat::replica<compat::ticket_dispenser>;
using reply = result<compat::ticket>;

std::string contents_of(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    REQUIRE(file.is_open());
    return {std::istreambuf_iterator<char>(file), {}};
}

// Restores a snapshot that release 0.2 wrote. `process` is "1" or "2", and selects one of the two
// recorded runs.
template <class Machine>
void restore_from_0_2(compat::replica<Machine>& into, const std::string& process) {
    const compat::unpacked_data data("0.2-replies");
    conform::image_bytes sections;
    for (const char* name : {"/once", "/state"}) {
        const std::string bytes = contents_of(data / (process + name));
        sections.emplace_back(as_bytes(bytes).begin(), as_bytes(bytes).end());
    }
    into.restore(sections, core::trait_keyed);
}

reply decoded(const result<std::string>& bytes) {
    return detail::decode_reply<reply>({}, as_bytes(bytes.value())).value();
}

// A state machine whose reply contains views. The reply has the same size as that of
// ticket_dispenser, so both state machines can read the same snapshots.
struct dispenser_with_views : compat::ticket_dispenser {
    struct texts {
        std::string_view first, second;
    };
    texts apply(std::string_view) { return ++last, texts{"a", "b"}; }
};

}  // namespace

TEST_CASE("beside a 0.2 member, a table fills up at the same requests as that member's") {
    const std::string expected = contents_of(compat::unpacked_data("0.2-replies") / "1/outcomes");
    REQUIRE(expected.find("busy busy") != std::string::npos);
    REQUIRE(expected.find("ok reply_lost") != std::string::npos);

    ticket_replica mixed;
    mixed.agree_on(core::trait_keyed);
    CHECK(mixed.fill_table() == expected);

    // The portable form of a reply (without padding or pointers) can differ in size from the form
    // that 0.2 stores. All members must therefore agree before the table uses it.
    ticket_replica upgraded;
    upgraded.agree_on(core::traits_of_exactly_once);
    CHECK(upgraded.fill_table() != expected);
    CHECK(upgraded.machine.requests().bytes() <= compat::small_table.table_bytes);
}

TEST_CASE("a table of 0.2 answers retries, before and after the agreement") {
    ticket_replica one;
    restore_from_0_2(one, "1");
    const u64 executed = one.machine->last;
    for (const u32 traits : {core::trait_keyed, core::traits_of_exactly_once}) {
        one.agree_on(traits);
        CHECK(decoded(one.request(3, 1)).value().token == 3);
        const error why = decoded(one.request(3, 2)).why();
        CHECK(why.code == errc::busy);
        CHECK(std::string_view(why.where).empty());
    }
    CHECK(one.machine->last == executed);
}

TEST_CASE("tables of 0.2 that differ in padding and pointers become equal at the agreement") {
    ticket_replica one, two;
    restore_from_0_2(one, "1");
    restore_from_0_2(two, "2");
    REQUIRE(one.machine.digest() != two.machine.digest());
    const u64 bytes = one.machine.requests().bytes();
    one.agree_on(core::traits_of_exactly_once);
    two.agree_on(core::traits_of_exactly_once);
    CHECK(one.machine.digest() == two.machine.digest());
    CHECK(one.machine.requests().bytes() <= bytes);
}

TEST_CASE("a member that restores a snapshot uses the encoding of the snapshot's configuration") {
    for (const u32 traits : {core::trait_keyed, core::traits_of_exactly_once}) {
        const bool agreed = traits != core::trait_keyed;
        ticket_replica one, restored;
        one.agree_on(traits);
        restored.agree_on(core::traits_of_exactly_once ^
                          (agreed ? core::trait_portable_replies : 0));
        restored.restore(one.save(), traits);
        for (ticket_replica* each : {&one, &restored}) {
            CHECK(std::string_view(decoded(each->request(1, 2)).why().where) ==
                  "the office is closed");
            CHECK(std::string_view(decoded(each->request(1, 2)).why().where) ==
                  (agreed ? "the office is closed" : ""));
        }
        CHECK(one.machine.requests().bytes() == restored.machine.requests().bytes());
    }
}

TEST_CASE(
    "replies with views in a table of 0.2 are never returned, and are dropped at the agreement") {
    compat::replica<dispenser_with_views> one;
    restore_from_0_2(one, "1");
    CHECK(one.request(3, 1).why().code == errc::reply_lost);
    one.agree_on(core::traits_of_exactly_once);
    CHECK(one.request(3, 1).why().code == errc::reply_lost);
    CHECK(one.request(3, 4).has_value());
    CHECK(one.request(3, 4).why().code == errc::reply_lost);
    // The stored replies have been dropped, so the table counts only the fixed size of each
    // session.
    const once::table& table = one.machine.requests();
    CHECK(table.bytes() == table.sessions() * detail::session_record().bytes());
}
