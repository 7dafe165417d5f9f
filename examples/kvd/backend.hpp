#pragma once
// The part of kvd that owns the event loop and the Raft nodes. single_backend.cpp runs one node,
// and sharded_backend.cpp runs the groups of --groups. Use it only on the event loop.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/remote/monitoring/overview.hpp>
#include <raftkit/remote/monitoring/readiness.hpp>
#include <serving/security/channel.hpp>

#include "options.hpp"
#include "raft_group.hpp"

namespace serving {
template <class Server, class Session>
class frontend;
}  // namespace serving

namespace kvd {

namespace monitoring = raftkit::remote::monitoring;

class server;
class session;

class backend {
public:
    backend() = default;
    backend(backend&&) = delete;
    virtual ~backend() = default;

    /// Opens the data directory and the ports. Returns 0, or else prints the reason and returns the
    /// exit code.
    virtual int open() = 0;
    /// Runs the event loop until the server stops, and returns the exit code.
    virtual int run() = 0;

    virtual serving::frontend<server, session>& clients() = 0;
    /// Returns the groups in the order of their numbers. Call it after open() has succeeded.
    virtual std::vector<raft_group*> groups() = 0;

    virtual std::string metrics() = 0;
    virtual monitoring::readiness_report readiness() = 0;
    virtual monitoring::overview overview(const serving::channel& asks) = 0;
    /// Returns the security status as pairs of name and value.
    virtual std::vector<std::pair<std::string, std::string>> protection() = 0;
    /// Returns the address at which the client `asks` can reach `member`, or "" if it is unknown.
    virtual std::string client_address(raftkit::node_id member, const serving::channel& asks) = 0;
    /// Returns true if the node `id` is disconnected or does not respond.
    virtual bool is_silent(raftkit::node_id id) = 0;
    virtual void announce_client_addresses() = 0;
    /// Implements RAFT FOUND. Returns why this node cannot bootstrap its cluster, or "".
    virtual std::string found_cluster() = 0;
};

std::unique_ptr<backend> make_single_backend(server& owner);
std::unique_ptr<backend> make_sharded_backend(server& owner);

/// Returns an empty state machine. All members use the same hash seed, so that a SCAN can continue
/// after a change of leader.
keyspace make_keyspace(const options& opts);

}  // namespace kvd
