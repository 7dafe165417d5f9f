#pragma once
// Chooses the kind of log entry for a client's request. The entry kinds of 0.3 are used only once
// the cluster has agreed on sqlited's command version 1, which happens when the feature level is
// raised. Until then, a request becomes an entry that 0.2 executes in the same way.

#include "server.hpp"

namespace sqlited {

/// Returns the current time, a new random seed, and the step limit of one request.
surroundings current_surroundings();

/// Proposes `statements`, an admitted JSON list, and passes the JSON reply to `then`. Before the
/// cluster has agreed, a request with `flags` is not executed, and its reply is a JSON error that
/// explains how to raise the feature level. Call it on the event loop.
void propose_statements(server& host, std::string statements, request_flags flags,
                        server::answered then);

}  // namespace sqlited
