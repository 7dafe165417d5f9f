// Tests the status of a node that has stopped.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

using namespace node_tests;

TEST_CASE("a stopped leader reports that there is no leader") {
    for (const bool fails : {true, false}) {
        CAPTURE(fails);
        cluster c(1);
        c.start_all();
        c.elect();
        REQUIRE(c.status(1).leader == node_id{1});
        if (fails) {
            c.at(1).disk.broken = {errc::io, 5, "plain_storage"};
            set_command last(1, 1);
            c.node(1).propose(last);
            REQUIRE(c.run_until([&] { return last.done(); }));
        } else {
            c.node(1).close(c.now + seconds(5));
        }
        REQUIRE(c.run_until([&] { return c.node(1).closed(); }));
        CHECK(c.status(1).leader == node_id{});
        CHECK(c.status(1).role == role_kind::follower);
        CHECK_FALSE(c.status(1).serving_reads);
    }
}
