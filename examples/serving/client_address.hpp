#pragma once
// The address that a client is told. Nodes often listen on every address of their machine, and
// no client can connect to 0.0.0.0: but the one that asks has found an address that works.

#include <string>

#include <raftkit/io/socket.hpp>

#include "options.hpp"

namespace serving {

// `listed` as an option has it. If its host stands for all of a machine, or its port for any, they
// are those to which `client` is connected.
std::string address_for(const raftkit::tcp_socket& client, const std::string& listed);

// As the options have it, for a client with TLS; empty: they don't say.
std::string tls_address_of(const options& told, raftkit::node_id member);
// Where this node listens for those.
std::string tls_listen_address(const options& told);
std::string host_in(const std::string& address);  // without brackets

}  // namespace serving
