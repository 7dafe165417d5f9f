#pragma once
// Chooses the kind of log entry for a client's request. The rules of a release apply only once the
// cluster has agreed on its command version, which happens when the feature level is raised. Until
// then, a request becomes an entry that the older members execute in the same way.

#include "server.hpp"

namespace sqlited {

/// Returns the current time, a new random seed, and the step limit of one request.
surroundings current_surroundings();

/// Proposes the entry that `encode` returns for the rules of 0.4, or those of 0.3 if the cluster
/// has not agreed on 0.4. `then` receives `incompatible` if the cluster has agreed on neither.
void propose_with_newest_rules(server& host, std::function<std::string(surroundings)> encode,
                               raftkit::duration timeout, server::answered then);

/// Proposes `statements`, an admitted JSON list, and passes the JSON reply to `then`. Before the
/// cluster has agreed, a request with `flags` is not executed, and its reply is a JSON error that
/// explains how to raise the feature level. Call it on the event loop.
void propose_statements(server& host, std::string statements, request_flags flags,
                        raftkit::duration timeout, server::answered then);

}  // namespace sqlited
