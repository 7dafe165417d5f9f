#include <raftkit/session/detail/stream.hpp>

#include <doctest/doctest.h>

namespace session_stream_test {

using namespace raftkit;

instant at_second(i64 second) { return instant{} + seconds(second); }

// Four commands are in flight, with the numbers 1 to 4.
struct four_commands : detail::session_stream {
    four_commands() {
        for (const i64 deadline : {1, 9, 5, 2}) add(at_second(deadline));
    }
    void fail_all(bool may_have_executed) {
        for (u64 number = 1; number <= 4; ++number) on_attempt_failed(number, may_have_executed);
    }
    bool resend(u64 number) {
        if (!may_send(number)) return false;
        on_resent(number);
        return true;
    }
};

TEST_CASE_FIXTURE(four_commands, "a session promises not to retry only a prefix of its commands") {
    on_executed(2);
    CHECK(answered() == 1);
    on_executed(1);
    CHECK(answered() == 3);
    CHECK(may_send(0));
    CHECK(add(never) == 5);
}

TEST_CASE_FIXTURE(four_commands, "rejected commands get new numbers once all attempts have ended") {
    abandon(2);
    on_attempt_failed(3, false);
    on_attempt_failed(4, false);
    CHECK_FALSE(may_send(3));
    CHECK_FALSE(may_send(0));
    on_executed(1);
    CHECK_FALSE(holds(3));
    CHECK(may_send(3));
    CHECK((answered() == 5 && add(never) == 5));
}

TEST_CASE_FIXTURE(four_commands, "commands in doubt are resent in order, before any new command") {
    fail_all(true);
    CHECK_FALSE(resend(2));
    for (u64 number = 1; number <= 4; ++number) CHECK(resend(number));
    for (u64 number = 1; number <= 4; ++number) {
        CHECK_FALSE(may_send(0));
        on_executed(number);
    }
    CHECK(may_send(0));
}

TEST_CASE_FIXTURE(four_commands, "a command after a gap waits until the gap is answered") {
    fail_all(true);
    abandon(2);
    CHECK(resend(1));
    CHECK_FALSE(resend(3));
    on_executed(1);
    CHECK(answered() == 3);
    CHECK(resend(3));
}

TEST_CASE_FIXTURE(four_commands, "a command is needed until the latest deadline of a successor") {
    CHECK(needed_until(1) == at_second(9));
    CHECK(needed_until(2) == at_second(5));
    CHECK(needed_until(4) == instant{});
    on_executed(2);  // The table executes in order, so the first command needs no retry.
    CHECK(needed_until(1) == instant{});
}

TEST_CASE_FIXTURE(four_commands, "a rejection halves the attempts in flight once") {
    for (u64 number = 1; number <= 4; ++number) {
        slow_down();
        on_attempt_failed(number, true);
    }
    CHECK((resend(1) && resend(2)));
    CHECK_FALSE(resend(3));
    SUBCASE("each result allows one more attempt") { on_executed(1); }
    SUBCASE("a new leader allows all attempts") { on_new_leader(); }
    CHECK((resend(3) && resend(4)));
}

}  // namespace session_stream_test
