#pragma once
// What the nodes of one simulation share.

#include <utility>

#include <raftkit/testing/sim/network.hpp>
#include <raftkit/testing/simulation/history.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

// Refers to a function object that outlives it. With it a program compiles the nodes once, however
// many workloads and machines it simulates.
template <class Result, class... Arguments>
class callback {
public:
    template <class Function>
    explicit callback(Function* function) noexcept
        : function_(function), call_([](void* self, Arguments... given) -> Result {
              return (*static_cast<Function*>(self))(given...);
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
          past(log, same_reply) {}

    simulation_options options;
    prng dice;
    scheduler time;
    network net;
    journal log;
    history past;
    bool sends_retries = false;  ///< The state machine is wrapped in exactly_once.
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
