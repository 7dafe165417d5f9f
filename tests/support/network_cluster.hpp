#pragma once
// Three simulated nodes with default options, for tests that script the network's bandwidth and
// latency. The safety checker watches every step.

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <vector>

#include <raftkit/testing/sim/cluster.hpp>

namespace network_tests {

using namespace raftkit;
using namespace raftkit::testing;

inline constexpr link_limits ten_megabits{1'250'000, milliseconds(10)};
inline constexpr link_limits one_megabit{125'000, milliseconds(10)};

// A write or a read, with its result.
struct request : proposal {
    bool succeeded() const { return done && !result; }

    const scheduler* time = nullptr;
    std::vector<std::byte> bytes;
    bool done = false;
    error result;
    instant began, ended;
};

class network_cluster {
public:
    static swarm plan() {
        swarm made;
        made.seed = 1;
        made.disk_max = microseconds(500);
        return made;
    }

    // Starts the nodes on a fast network, and waits for a leader.
    explicit network_cluster(void (*adjust)(node_options&) = nullptr)
        : network_cluster(plan(), 1U << 20, adjust) {}
    network_cluster(const swarm& features, u64 segment_bytes,
                    void (*adjust)(node_options&) = nullptr)
        : world_(features, voters_upto(3), false) {
        for (const node_id id : all) {
            seat_plan node;
            node.numbers.segment_bytes = segment_bytes;
            node.options.bootstrap = voters_upto(3);
            node.options.snapshot_free_min = 0;
            if (adjust != nullptr) adjust(node.options);
            seats_.push_back(std::make_unique<sim_seat>(world_, id, node));
            seats_.back()->start();
        }
        REQUIRE(run_until([&] { return bool(leader()); }));
        run(milliseconds(200));
    }

    const std::vector<node_id> all{{1}, {2}, {3}};

    network& net() { return world_.net; }
    instant now() const { return world_.time.now(); }
    sim_seat& seat(node_id id) { return *seats_[id.value - 1]; }
    node_status status(node_id id) { return seat(id).node().status(); }
    // Returns the leader with the highest term that serves reads, or 0.
    node_id leader() {
        node_id found;
        for (const node_id id : all) {
            if (!seat(id).leads() || !status(id).serving_reads) continue;
            if (!found || status(id).term > status(found).term) found = id;
        }
        return found;
    }
    // Returns one of the two nodes other than `id`; `which` is 0 or 1.
    static node_id other_than(node_id id, u64 which) { return {(id.value + which) % 3 + 1}; }
    // Returns how often the running nodes have campaigned, including PreVote rounds.
    u64 campaigns() {
        u64 count = 0;
        for (const node_id id : all) count += seat(id).up() ? status(id).elections : 0;
        return count;
    }

    request& write(node_id at, u32 bytes, duration timeout = seconds(5)) {
        request& made = new_write(at, bytes, timeout);
        seat(at).node().propose(made);
        return made;
    }
    request& write_once(node_id at, u32 bytes, duration timeout = seconds(5)) {
        request& made = new_write(at, bytes, timeout);
        seat(at).node().propose_once(made);
        return made;
    }
    request& read(node_id at, duration timeout = seconds(5)) {
        request& made = new_request(at, timeout);
        seat(at).node().read(made);
        return made;
    }
    // Enables request ids, which followers need in order to forward requests.
    void enable_forwarding() { REQUIRE(succeeds(write_once(leader(), 100))); }

    // Returns false if `done` is still false after `most`.
    template <class Done>
    bool run_until(Done done, duration most = seconds(10)) {
        for (const instant end = now() + most; !done(); run(milliseconds(1))) {
            if (now() >= end) return false;
        }
        return true;
    }
    void run(duration time) {
        world_.time.run_until(now() + time);
        if (!world_.ok()) FAIL(world_.what());
    }
    bool succeeds(const request& awaited) {
        return run_until([&] { return awaited.done; }, seconds(60)) && awaited.succeeded();
    }
    bool was_executed(const request& write) const { return world_.check.executed(write.bytes); }
    const std::deque<request>& requests() const { return requests_; }

private:
    request& new_request(node_id at, duration timeout) {
        request& made = requests_.emplace_back();
        made.time = &world_.time;
        made.began = now();
        made.deadline = seat(at).clock() + timeout;
        made.finish = [](operation& self, error why, byte_span) noexcept {
            auto& finished = static_cast<request&>(self);
            finished.done = true;
            finished.result = why;
            finished.ended = finished.time->now();
        };
        seat(at).nudge();
        return made;
    }
    request& new_write(node_id at, u32 bytes, duration timeout) {
        constexpr u32 header_bytes = 13;
        request& made = new_request(at, timeout);
        made.bytes = register_command(register_op::set, 1, requests_.size(), bytes - header_bytes);
        made.command = byte_span(made.bytes);
        return made;
    }

    world world_;
    std::deque<request> requests_;
    std::vector<std::unique_ptr<sim_seat>> seats_;  // Destroyed before the requests that they hold.
};

}  // namespace network_tests
