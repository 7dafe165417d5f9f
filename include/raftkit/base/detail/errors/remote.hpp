#pragma once
// The errors of the remote layer's connections, its command server and its client.

#include <raftkit/base/detail/errors/definition.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// clang-format off
inline constexpr struct remote_error_group : error_group {
    // ---- connections ----
    message credentials{"remote: credentials", "the TLS files cannot be used[: @]"};
    message needs_certificates{"remote: needs certificates",
        "mutual TLS needs a certificate on both sides, and does not accept the members' secret",
        "Set cert_file, key_file and ca_file, and leave secret_file and auth_clients unset"};
    message plaintext{"remote: plaintext beyond loopback",
        "[@|the address] is not a loopback address, so anyone on the network could use the port",
        "Set the option tls, listen on 127.0.0.1, or set allow_plaintext on a trusted network"};
    message tls_failed{"remote: TLS", "TLS failed[ with @]"};
    message disconnected{"remote: disconnected",
        "the connection [to @ ]failed or was closed",
        "Check that the server is running, and that both sides or neither use TLS"};
    message silent{"remote: silent",
        "[@|the peer] did not respond in time", "Check the network and the load on that host"};
    message over_limit{"remote: over a limit",
        "the connection was closed to stay within the limits on connections and buffered bytes",
        "Use fewer connections or smaller messages, or raise the limits"};
} remote_errors;
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
