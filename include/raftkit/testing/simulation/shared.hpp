#pragma once
// State shared by all nodes of one simulation.

#include <map>
#include <optional>
#include <utility>

#include <raftkit/testing/sim/network.hpp>
#include <raftkit/testing/simulation/clock_checker.hpp>
#include <raftkit/testing/simulation/history.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

// A non-owning reference to a function object, which must outlive it. This type erasure lets a test
// program compile the node once, however many workloads and state machines it simulates.
template <class Result, class... Arguments>
class callback {
public:
    template <class Function>
    explicit callback(Function* function) noexcept
        : function_(function), call_([](void* self, Arguments... given) -> Result {
              return static_cast<Result>((*static_cast<Function*>(self))(given...));
          }) {}
    Result operator()(Arguments... given) const { return call_(function_, given...); }

private:
    void* function_;
    Result (*call_)(void*, Arguments...);
};

struct shared {
    shared(u64 seed, simulation_options given, history::same_reply_fn same_reply)
        : options(std::move(given)),
          dice(seed),
          time(dice.next()),
          net(time, dice.next()),
          log(seed, time),
          past(log, same_reply),
          clock(log, options.node) {}

    simulation_options options;
    prng dice;
    scheduler time;
    network net;
    journal log;
    history past;
    clock_checker clock;
    bool has_timers = false;
    /// Whether clients send and retry idempotent requests. This requires exactly_once.
    bool sends_retries = false;
    /// The options of the same names, with their defaults resolved.
    bool changes_membership = false, jumps_wall_clocks = false;
    /// Whether the components allow a node to return with an empty disk.
    bool may_wipe = false;
    /// The function that was passed to use::wipe, if any.
    std::optional<callback<void, node_id>> erase_custom_data;
    /// The digest of a transactional state machine's records after each batch.
    std::map<index_t, digest128> record_digests;
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
