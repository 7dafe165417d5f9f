// Applies the log of many short-lived clients to exactly_once, in log time.

#include <doctest/doctest.h>

#include <string>

#include <raftkit/base/prng.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/typed_commands.hpp>

namespace client_churn_test {

using namespace raftkit;

struct counter {
    using serializer = typed::binary;
    u64 count = 0;
    u64 apply(std::string_view /*command*/) { return ++count; }
    u64 snapshot() const { return count; }
    void restore(u64&& saved) { count = saved; }
};

struct churning_clients {
    explicit churning_clients(u32 traits) {
        configuration members;
        members.traits = traits;
        machine.on_membership({{++last_index}, {1}}, members);
    }
    error apply(const any_member::request_key& key) {
        const raftkit::detail::command_frame frame(key);
        reply_sink replies;
        const error why =
            machine.apply(command{{{++last_index}, {1}}, frame.bytes(), now.ns}, replies).why();
        return why ? why : replies.refusal_of({last_index});
    }
    // Runs 500 one-command clients per second, and returns the first failure. One client in a
    // hundred is killed, and does not release its session.
    error run(duration time) {
        for (const instant end = now + time; now < end; now = now + milliseconds(2)) {
            std::byte session[16];
            store_le(session, random.next());
            store_le(session + 8, random.next());
            if (const error why = apply({as_text(session), 1, 1, machine.latest_until(), true}))
                return why;
            if (machine->count % 100 != 0) apply(raftkit::detail::release_key(as_text(session)));
        }
        return {};
    }

    exactly_once<counter> machine;
    prng random{1};
    instant now{1};
    u64 last_index = 0;
};

TEST_CASE("500 one-command clients per second succeed for 30 minutes with the default bounds") {
    churning_clients clients(core::traits_of_exactly_once);
    const once::table& table = clients.machine.requests();
    REQUIRE(clients.run(minutes(21)).code == errc::ok);
    const u64 bytes = table.bytes();
    REQUIRE(clients.run(minutes(9)).code == errc::ok);
    CHECK(clients.machine->count == 900'000);
    CHECK(table.bytes() < bytes + bytes / 100);
    // Beyond half of its size, the table would store fewer replies for the other sessions.
    CHECK(table.bytes() < once::bounds().table_bytes / 2);
    // The killed clients of the last 20 minutes remain.
    CHECK((table.sessions() >= 6000 && table.sessions() < 6100));
}

TEST_CASE("short-lived clients fill the table until the cluster has enabled session release") {
    churning_clients clients(core::trait_keyed);
    CHECK(raftkit::detail::is_caused_by(clients.run(minutes(3)),
                                        raftkit::detail::request_errors.table_full));
}

}  // namespace client_churn_test
