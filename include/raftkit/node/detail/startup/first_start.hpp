#pragma once
// A node that starts for the first time waits: a founding member for all other members, and a
// joining node for a leader to add it. Its log and the errors of its calls say what it waits for.

#include <string>

#include <raftkit/node/status.hpp>
#include <raftkit/policy/observe/log_lines.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// How an application's users make a node join a cluster. The defaults name the library's calls.
struct join_steps {
    std::string option = "who.cluster = 0x";  // followed by the cluster id in hex
    std::string add = "add it as a learner with change_members() on the leader";
    std::string found = "call reconfigure() with founds_cluster = true on";  // and "one node"
};

// Says what the node waits for; empty if it does not wait.
std::string first_start_text(const node_status& now, const join_steps& how = {});
// Names the peer `now.differs`, and says what to do about it. Requires: there is such a peer.
std::string other_cluster_text(const node_status& now, const join_steps& how);
// Returns `why`, the error of a call. If the node waits, `where` says what it waits for.
error explain_first_start(error why, const node_status& now) noexcept;

// Logs that a node starts for the first time, and one line whenever what it waits for changes.
// Nodes that are started together wait for a moment, which is not logged.
class first_start_log {
public:
    presets::log_lines* to = nullptr;
    join_steps how;

    // For a node that was just opened. Returns whether to call look() after each poll.
    bool begin(const node_status& now, const std::string& directory);
    // Returns whether the node still waits.
    bool look(const node_status& now);

private:
    instant quiet_until_{};
    std::string told_;
    bool joins_ = false;  // `told_` is about being added
};

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/node/impl/first_start.hpp>
#endif
