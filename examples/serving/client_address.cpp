#include "client_address.hpp"

#include <cstring>

namespace serving {

namespace {

bool is_wildcard(const raftkit::socket_address& of) {
    if (of.storage.ss_family == AF_INET) {
        sockaddr_in v4{};
        std::memcpy(&v4, &of.storage, sizeof v4);
        return v4.sin_addr.s_addr == htonl(INADDR_ANY);
    }
    sockaddr_in6 v6{};
    std::memcpy(&v6, &of.storage, sizeof v6);
    return IN6_IS_ADDR_UNSPECIFIED(&v6.sin6_addr);
}

// An address such as "[fd00::1]:6101", split at its last colon. `port` includes the colon.
struct parts {
    std::string host, port;
};
parts parts_of(const std::string& text) {
    const std::size_t colon = text.rfind(':');
    return {text.substr(0, colon), text.substr(colon)};
}

// Converts an IPv4-mapped address such as [::ffff:10.0.0.1] to 10.0.0.1. A dual-stack socket
// reports IPv4 addresses in the mapped form, which an IPv4 client cannot use.
std::string without_mapping(const std::string& host) {
    const std::string mapped = "[::ffff:";
    if (!host.starts_with(mapped) || host.find('.') == std::string::npos) return host;
    return host.substr(mapped.size(), host.size() - mapped.size() - 1);
}

}  // namespace

std::string address_for(const raftkit::tcp_socket& client, const std::string& listed) {
    const auto at = raftkit::parse_address(listed);
    if (!at) return listed;  // a host name is never a wildcard address
    const bool any_host = is_wildcard(*at), any_port = listed.ends_with(":0");
    const auto found = raftkit::local_address(client);
    if ((!any_host && !any_port) || !found) return listed;
    const parts given = parts_of(listed), used = parts_of(raftkit::text_of(*found));
    return (any_host ? without_mapping(used.host) : given.host) +
           (any_port ? used.port : given.port);
}

std::string tls_listen_address(const options& told) {
    return parts_of(told.client).host + ":" + std::to_string(told.protection.tls_port);
}

// If this node serves only TLS clients, the other members are assumed to do so as well, each on its
// own client port.
std::string tls_address_of(const options& told, raftkit::node_id member) {
    const auto given = told.protection.client_peers.find(member);
    if (given != told.protection.client_peers.end()) return given->second;
    const auto plain = told.client_peers.find(member);
    if (plain == told.client_peers.end()) return member == told.id ? tls_listen_address(told) : "";
    if (is_tls_only(told)) return plain->second;
    return parts_of(plain->second).host + ":" + std::to_string(told.protection.tls_port);
}

std::string host_in(const std::string& address) {
    const std::string host = address.substr(0, address.rfind(':'));
    return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

}  // namespace serving
