#pragma once
// The fixture for unit tests of the driver's objects: a node_state with a real core, but with no
// components and no cluster. Writes are durable at once, and the test plays the other nodes.

#include <doctest/doctest.h>

#include <utility>
#include <vector>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>
#include <raftkit/snapshot/coordinator.hpp>

#include <support/lone_core.hpp>

namespace lone_tests {

// Node 1 of `voters` voters, which starts as a follower.
struct lone_node : detail::node_state {
    explicit lone_node(u64 voters = 3) {
        self = {7, 1, {1}};
        phase = node_phase::serving;
        storage_open = transport_open = true;
        queue_completion = [](node_state& state, operation& request, error status,
                              buffer&&) noexcept {
            static_cast<lone_node&>(state).completed.emplace_back(&request, status);
        };
        core.emplace(self, options.for_core(), joined(voters), 1);
    }

    // Wins an election with the vote of node 2, and commits the first entry of the term.
    void become_leader() {
        core->advance(now);
        pass(core->deadline() - now);
        for (int round = 0; round < 2; ++round) {  // PreVote, then RequestVote.
            vote_reply granted;
            granted.term = last_vote_request.term;
            granted.round = last_vote_request.round;
            granted.pre = last_vote_request.pre;
            granted.granted = true;
            receive(2, granted);
        }
        REQUIRE(leads());
        acknowledge_all();
    }
    // Lets nodes 2 and 3 acknowledge the whole log and the latest heartbeat.
    void acknowledge_all() {
        run_effects();
        append_reply reply;
        reply.term = core->term();
        reply.match = core->status().last;
        for (const u64 peer : {2U, 3U}) receive(peer, reply);
    }
    void pass(duration time) {
        now = now + time;
        core->advance(now);
        run_effects();
    }
    void receive(u64 from, const auto& body) {
        core->receive({{from}, 0, body});
        run_effects();
    }
    void run_effects() {
        while (core->has_effects()) {
            effects& todo = core->take_effects();
            if (todo.has & effects::sending) {
                for (const envelope& message : todo.send) {
                    if (const auto* request = std::get_if<vote_request>(&message.body))
                        last_vote_request = *request;
                }
            }
            if (todo.has & effects::persisting) core->persisted(todo.persist.id);
        }
    }
    // Sets the kind of `request` and counts it as in progress, as the request router would.
    template <class Operation>
    Operation& begin(Operation& request, operation::kind what) {
        request.what = what;
        ++operations;
        return request;
    }

    std::vector<std::pair<operation*, error>> completed;
    vote_request last_vote_request;
};

// A storage with a settable amount of free space, which counts how often it is asked.
struct sized_storage {
    bool ready_for(u64 bytes) noexcept { return ++queries, bytes <= free_bytes; }
    u64 free_bytes = 1'000'000;
    u32 queries = 0;
};

// A fake with only those functions of the snapshot manager that the tested objects call.
struct fake_snapshots {
    bool replacing() const noexcept { return false; }
    save_phase phase() const noexcept { return saving; }
    static bool lacks_space() noexcept { return false; }
    static bool has_nothing_new() noexcept { return false; }
    static index_t newest() noexcept { return {}; }
    const fake_snapshots& saves() const noexcept { return *this; }
    bool idle() const noexcept { return !busy; }
    bool installing() const noexcept { return busy; }
    void cancel_all() noexcept { ++cancellations; }

    save_phase saving = save_phase::idle;
    bool busy = false;
    u32 cancellations = 0;
};

}  // namespace lone_tests
