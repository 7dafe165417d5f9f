#pragma once
// The options of remote::serve_commands() and remote::connect().

#include <string>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/remote/tls_option.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote {

struct command_options {
    /// The "host:port" to listen on. If it is empty, nothing is served.
    std::string listen{};
    tls_option tls{};
    /// Permits an address other than loopback without TLS. Anyone who reaches it can run commands.
    bool allow_plaintext = false;
    /// The "host:port" that the other members give to clients. The default is `listen`, with a
    /// wildcard host replaced by the host of this member's peer address.
    std::string advertise{};
    /// The DNS names of the certificates that may connect. If the list is empty, every certificate
    /// of a trusted CA may connect. Requires `tls`.
    std::vector<std::string> clients{};
    /// Clients also never get the last quarter of the process's file descriptors.
    u32 connections_max = 1024;
    /// The size of the largest encoded command or query, at most 64 MiB.
    u32 request_bytes_max = 4U << 20;
    /// The memory that all clients share: half for replies, a quarter for requests in progress,
    /// and a quarter for waiting queries.
    u64 buffered_bytes_max = 256U << 20;
};

struct client_options {
    tls_option tls{};
    /// The client disconnects from a server that sends nothing for this long, at least one second.
    duration silence_timeout = seconds(2);
    /// While this many calls are in progress, further calls fail with `busy`.
    u32 calls_max = 65'536;
    /// Lets the client move to a new history of a group with the same cluster id, as it did in 0.4.
    /// That history may be a restore, but also an unrelated cluster at a reused address.
    bool follows_new_history = false;
};

}  // namespace remote
RAFTKIT_NAMESPACE_END
