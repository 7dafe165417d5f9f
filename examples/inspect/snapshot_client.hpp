#pragma once
// The client of a data directory's socket node.sock. It requests a snapshot that contains
// everything that the server has acknowledged so far.

#include <functional>
#include <string>

#include <raftkit/io/socket.hpp>

namespace inspect {

struct snapshot_response {
    enum class outcome { saved, no_server, rejected };
    outcome status = outcome::no_server;
    /// The snapshot's name in DIR/snap if it was made, or else an error message.
    std::string text;
    std::string warning;  ///< A warning that the snapshot could lack recent writes. Usually empty.
    raftkit::tcp_socket pin;  ///< The snapshot stays readable until this socket is closed.
};

/// Requests a snapshot and blocks until it is saved, or until the server has been silent for 30 s.
/// Calls `on_progress(bytes, total)` periodically with the progress.
snapshot_response request_snapshot(
    const std::string& directory,
    const std::function<void(raftkit::u64 bytes, raftkit::u64 total)>& on_progress);

}  // namespace inspect
