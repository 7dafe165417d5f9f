#pragma once
// Implements `--tls DIR` for the example services. DIR holds the files of certificates.sh.

#include <string>

#include <raftkit/remote/tls_option.hpp>
#ifdef EXAMPLES_TLS
#include <raftkit/adapters/tls_remote.hpp>
#include <raftkit/adapters/tls_stream.hpp>
#endif

#include "flags.hpp"

namespace examples {

struct tls_directory {
    raftkit::remote::tls_option remote;  ///< Secures a client, a command port or an admin port.

#ifdef EXAMPLES_TLS
    raftkit::tls::peers peers;

    /// Loads the certificate `name` of `cluster`, or exits. An empty `path` selects plain TCP.
    tls_directory(const std::string& path, const std::string& cluster, const std::string& name) {
        if (path.empty()) return;
        const std::string stem = path + '/' + name;
        raftkit::tls::credentials keys({stem + ".pem", stem + ".key", path + "/ca.pem"});
        if (const std::string problem = keys.load(); !problem.empty()) fail(problem);
        remote = raftkit::remote::mutual_tls(keys);
        peers = {keys, "node-{id}." + cluster};
    }
    /// Returns `options` with the transport for the connections between nodes.
    auto secure(auto options) const { return options.with(peers); }
#else
    tls_directory(const std::string& path, const std::string&, const std::string&) {
        if (!path.empty()) fail("--tls needs OpenSSL 3: install it, and build this program again");
    }
    auto secure(auto options) const { return options; }
#endif
};

}  // namespace examples
