// Links of the simulated network that have limited bandwidth and a latency.

#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

#include <raftkit/testing/sim/network.hpp>

using namespace raftkit;
using namespace raftkit::testing;

namespace {

// A link from node 1 to node 2 that carries 100,000 bytes per second with a latency of 50 ms.
struct thin_link {
    struct arrival {
        u64 term;
        i64 ms;
    };

    thin_link() {
        mail_slot slot{this, [](void* self, parcel&& mail) {
                           const term_t term =
                               mail.letter() != nullptr
                                   ? std::get<snapshot_offer>(mail.letter()->body).term
                                   : std::get<snapshot_piece>(mail.bulk()->body).term;
                           auto* link = static_cast<thin_link*>(self);
                           link->arrivals.push_back({term.value, link->time.now().ns / 1'000'000});
                       }};
        slot.deliver_progress = [](void* self, node_id, u64 bytes) {
            static_cast<thin_link*>(self)->progress += bytes;
        };
        net.attach({2}, slot);
        net.faults.delay_min = net.faults.delay_max = {};
        net.limit({1}, {2}, {100'000, milliseconds(50), 250'000});
    }
    void send_control(u64 term, u32 bytes) {
        const std::vector<std::byte> data(bytes);
        net.send({1}, envelope{{2}, 0, snapshot_offer{{term}, {}, {}, bytes_view::of(data)}});
    }
    void send_bulk(u64 term, u32 bytes) {
        const std::vector<std::byte> data(bytes);
        net.send({1},
                 bulk_envelope{{2}, 0, snapshot_piece{{term}, {}, 0, 0, bytes_view::of(data)}});
    }
    void run_until(i64 ms) { time.run_until(instant{} + milliseconds(ms)); }

    scheduler time{1};
    network net{time, 2};
    std::vector<arrival> arrivals;
    u64 progress = 0;
};

}  // namespace

TEST_CASE("a small frame waits for the large frame ahead of it, whose progress is reported") {
    thin_link link;
    link.send_control(1, 100'000);
    link.send_control(2, 0);
    link.run_until(550);
    CHECK(link.arrivals.empty());
    CHECK(link.progress > 48'000);
    CHECK(link.progress <= 50'000);
    link.run_until(2000);
    REQUIRE(link.arrivals.size() == 2);
    CHECK(link.arrivals[0].term == 1);
    CHECK(link.arrivals[0].ms == 1050);
    CHECK(link.arrivals[1].ms == 1051);
}

TEST_CASE("the control lane and the bulk lane of a limited link share its bandwidth") {
    thin_link link;
    link.send_bulk(1, 200'000);
    link.send_control(2, 50'000);
    link.run_until(5000);
    REQUIRE(link.arrivals.size() == 2);
    CHECK(link.arrivals[0].term == 2);
    CHECK(link.arrivals[0].ms == doctest::Approx(1050).epsilon(0.03));
    CHECK(link.arrivals[1].ms == 2551);
    CHECK(link.progress < 50'100);
}

TEST_CASE("a limited link drops a frame that does not fit into its send queue") {
    thin_link link;
    for (u64 term = 1; term <= 3; ++term) link.send_control(term, 100'000);
    link.send_control(4, 0);
    link.run_until(5000);
    REQUIRE(link.arrivals.size() == 3);
    CHECK(link.arrivals[2].term == 4);
    CHECK(link.net.overflowed == 1);
}

TEST_CASE("a limited link keeps frames in order despite jitter") {
    thin_link link;
    link.net.faults.delay_max = milliseconds(20);
    for (u64 term = 1; term <= 100; ++term) link.send_control(term, 0);
    link.run_until(1000);
    REQUIRE(link.arrivals.size() == 100);
    CHECK(std::is_sorted(link.arrivals.begin(), link.arrivals.end(),
                         [](const auto& a, const auto& b) { return a.term < b.term; }));
}

TEST_CASE("the send queue of a limited link is lost with its sender") {
    thin_link link;
    link.send_control(1, 100'000);
    link.run_until(500);
    link.net.detach({1});
    link.run_until(5000);
    CHECK(link.arrivals.empty());
    CHECK(link.net.link({1}, {2})->transmitted_bytes() < 52'000);
}
