#include <raftkit/transport/detail/tcp/acceptor.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("handshake steps get a tenth of the time") {
    detail::acceptor listener;
    int steps = 0;
    for (instant now{}; now < instant{} + seconds(1); now = now + milliseconds(1)) {
        if (!listener.may_run_step(now)) continue;
        listener.on_step(now, milliseconds(1));
        ++steps;
    }
    CHECK(steps == 101);  // The initial burst allows one more.
}

TEST_CASE("handshakes that use up the budget still let one new connection in") {
    detail::acceptor listener;
    instant now{};
    for (u64 step = 1; step <= detail::acceptor::steps_per_accept_max; ++step) {
        now = listener.budget_available_at();
        listener.on_step(now, milliseconds(1));
        REQUIRE(listener.may_begin_handshake(now) ==
                (step == detail::acceptor::steps_per_accept_max));
    }
    listener.on_handshake_begun(now, milliseconds(1));
    CHECK_FALSE(listener.may_begin_handshake(now));
}

TEST_CASE("a paused acceptor resumes once") {
    detail::acceptor listener;
    listener.pause_until({100});
    CHECK_FALSE(listener.resume_if_due({99}));
    CHECK(listener.resume_if_due({100}));
    CHECK_FALSE(listener.resume_if_due({101}));
}
