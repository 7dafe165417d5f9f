#pragma once
// The reasons why a running node's work makes no progress. docs/reference/status.md has the rules.

#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace node_health {

/// Whether a node's pending work makes progress, or else what holds it up.
enum class state : u8 {
    ok,            ///< The node has no pending work, or the work makes progress.
    slow_log,      ///< A write to the log does not complete.
    slow_apply,    ///< The state machine does not finish applying committed entries.
    slow_network,  ///< The replies to this leader's heartbeats arrive late.
    no_space,      ///< The log rejects entries for lack of space.
    no_quorum,     ///< This leader's followers reply, but too few of them store its entries.
    blocked        ///< The node's event loop does not run. Only another thread can observe this.
};

/// Returns the name of the enumerator, for machine-readable output.
constexpr const char* name_of(state now) noexcept {
    switch (now) {
        case state::ok: return "ok";
        case state::slow_log: return "slow_log";
        case state::slow_apply: return "slow_apply";
        case state::slow_network: return "slow_network";
        case state::no_space: return "no_space";
        case state::no_quorum: return "no_quorum";
        case state::blocked: return "blocked";
    }
    return "?";
}

}  // namespace node_health

RAFTKIT_NAMESPACE_END
