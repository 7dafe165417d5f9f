// The copy of a node's status that other threads read.

#include <doctest/doctest.h>

#include <raftkit/node/status.hpp>

#include <atomic>
#include <memory>
#include <thread>

using namespace raftkit;

TEST_CASE("a reader never sees half of a status") {
    const auto shared = std::make_unique<published_status>();
    std::atomic<bool> over{false};
    std::atomic<u64> seen{0};
    u64 torn = 0, fell = 0;
    std::thread reader([&] {
        u64 before = 0;
        while (!over) {
            const node_status now = shared->read();
            torn += now.commit.value != now.applied.value ||
                    now.commit.value != now.waits_for[31].value;
            torn += now.peer_count != 0 && now.peers[peers_max - 1].match != now.commit;
            fell += now.commit.value < before;
            before = now.commit.value;
            ++seen;
        }
    });
    node_status now;
    u64 last = 0;
    while (last < 20'000 || seen < 100) {  // on a busy machine the reader's thread begins late
        now.commit = now.applied = {++last};
        now.waits_for[31] = {last};
        now.peer_count = last < 10'000 ? 0 : peers_max;
        now.peers[peers_max - 1].match = {last};
        shared->publish(now);
    }
    over = true;
    reader.join();
    CHECK(torn == 0);
    CHECK(fell == 0);
    CHECK(shared->read().commit == index_t{last});
}

TEST_CASE("a published status shows exactly the peers of its latest copy") {
    const auto shared = std::make_unique<published_status>();
    for (const u32 count : {u32{2}, u32{4}, u32{5}, u32{peers_max}, u32{1}, u32{0}}) {
        node_status status;
        status.peer_count = count;
        for (u32 at = 0; at < count; ++at) status.peers[at].id = {100 * count + at};
        shared->publish(status);
        const node_status seen = shared->read();
        CHECK(seen.peer_count == count);
        for (u32 at = 0; at < peers_max; ++at) CHECK(seen.peers[at].id == status.peers[at].id);
    }
}
