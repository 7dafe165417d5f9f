#include <serving/clients/client_memory.hpp>

#include <doctest/doctest.h>

TEST_CASE("a shortage of client memory is timed from its start, and anew after it has ended") {
    using raftkit::seconds;
    const raftkit::instant start{};
    serving::client_memory memory(1000);
    raftkit::u64 client = 0;

    memory.update(client, 1000);
    CHECK_FALSE(memory.over_limit_for(start, seconds(0)));

    memory.update(client, 1001);
    CHECK_FALSE(memory.over_limit_for(start + seconds(1), seconds(5)));
    CHECK(memory.over_limit_for(start + seconds(6), seconds(5)));
    CHECK_FALSE(memory.over_limit_for(start + seconds(6), seconds(15)));
    CHECK(memory.over_limit_for(start + seconds(16), seconds(15)));

    memory.update(client, 0);
    CHECK_FALSE(memory.over_limit_for(start + seconds(17), seconds(5)));
    memory.update(client, 2000);
    CHECK_FALSE(memory.over_limit_for(start + seconds(18), seconds(5)));
    CHECK(memory.over_limit_for(start + seconds(23), seconds(5)));
}
