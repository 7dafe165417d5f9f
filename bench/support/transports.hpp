#pragma once
// The transports that benchmarks compare: plain TCP, and TLS if OpenSSL was found. The parameter
// `home` of make() is a node's data directory. The certificates are in the directory `certificates`
// next to it.

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string>

#include <raftkit/transport/tcp_transport.hpp>
#if defined(BENCH_HAS_TLS)
#include <raftkit/adapters/tls_stream.hpp>
#include <raftkit/node/typed.hpp>
#endif

namespace bench {

struct tcp_factory {
    using transport = raftkit::tcp_transport;
    static transport make(raftkit::tcp_options options, const std::string&, unsigned) {
        return transport(std::move(options));
    }
};

#if defined(BENCH_HAS_TLS)

struct tls_factory {
    using transport = raftkit::tls::transport;
    static transport make(raftkit::tcp_options options, const std::string& home, unsigned id) {
        return transport(std::move(options), peers(home, id));
    }
    static raftkit::tls::peers peers(const std::string& home, unsigned id) {
        const std::string directory = std::filesystem::path(home).replace_filename("certificates/");
        const std::string stem = directory + "node-" + std::to_string(id);
        raftkit::tls::credentials keys({.cert_file = stem + ".pem",
                                        .key_file = stem + ".key",
                                        .ca_file = directory + "ca.pem"});
        if (const std::string why = keys.load(); !why.empty()) {
            std::fprintf(stderr, "tls %u: %s\n", id, why.c_str());
            std::_Exit(1);
        }
        return {keys, "node-{id}.bench"};
    }
};

/// Returns why the TLS benchmark cannot run, or null if it can.
inline const char* tls_unavailable_reason() {
    const bool found = std::system("command -v openssl >/dev/null") == 0;
    return found ? nullptr : "its certificates are made by openssl; apt install openssl";
}

inline void make_certificates(const std::string& parent, unsigned nodes) {
    std::string command = "'" BENCH_CERTIFICATES "' '" + parent +
                          "/certificates' --name bench --hosts 127.0.0.1 --nodes 1";
    for (unsigned id = 2; id <= nodes; ++id) command += ',' + std::to_string(id);
    if (std::system((command + " >/dev/null").c_str()) == 0) return;
    std::fprintf(stderr, "tls: no certificates; mend what is said above, or leave out --tls\n");
    std::exit(1);
}

#else

inline const char* tls_unavailable_reason() {
    return "this is the build of a smoke run, or OpenSSL 3 was not found at configure time; apt "
           "install libssl-dev";
}
inline void make_certificates(const std::string&, unsigned) {}

#endif

}  // namespace bench
