#pragma once
// serve_status() serves the metrics, the readiness and the status page of a node or a host over
// HTTP. See docs/reference/status-server.md.

#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/remote.hpp>
#include <raftkit/node/detail/handle/host_access.hpp>
#include <raftkit/remote/detail/connection_set.hpp>
#include <raftkit/remote/detail/service_thread.hpp>
#include <raftkit/remote/detail/status/service.hpp>
#include <raftkit/remote/detail/status/sources.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote {

struct status_options {
    /// The "host:port" to listen on. Port 0 selects a free port, and "" serves nothing.
    std::string listen = "127.0.0.1:0";
    /// Allows `listen` to be other than a loopback address. The port has no TLS and no login.
    bool allow_remote = false;
    /// The public DNS names that a browser may use. A leading dot allows a whole domain.
    std::vector<std::string> allowed_hosts{};
    /// The application's name in the title of the page.
    std::string name = "raftkit";
};

/// A running status server. Destroying it closes its port and its connections.
class status_server {
public:
    /// Returns the "host:port" on which the server listens. Thread-safe.
    const std::string& listening_at() const noexcept { return address_; }

    /// For internal use by serve_status().
    static result<status_server> start(status_options& options, const auto& make_source) {
        status_server server;
        if (options.listen.empty()) return server;
        if (!detail::may_be_address(options.listen))
            return detail::about({errc::invalid_option, 0, detail::io_errors.bad_address},
                                 options.listen);
        if (!options.allow_remote && !detail::is_loopback_address(options.listen))
            return detail::about({errc::invalid_option, 0, detail::remote_errors.status_exposed},
                                 options.listen);
        for (std::string& name : options.allowed_hosts) {
            if (http::normalize_host_name(name).empty())
                return detail::about({errc::invalid_option, 0, detail::remote_errors.allowed_host},
                                     name);
            name = http::normalize_host_name(name);
        }
        result<tcp_socket> listening = detail::listen_at(options.listen);
        if (!listening) return listening.why();
        const result<socket_address> bound = local_address(*listening);
        if (!bound) return bound.why();
        auto service = std::make_unique<detail::status_service>(make_source(), options.name,
                                                                options.allowed_hosts);
        if (const error why = service->open(std::move(*listening)).why()) return why;
        result<owner> started = owner::start(std::move(service));
        if (!started) return started.why();
        server.thread_.emplace(std::move(*started));
        server.address_ = text_of(*bound);
        return server;
    }

private:
    using owner = detail::service_thread<detail::status_service>;

    std::optional<owner> thread_;
    std::string address_;
};

/// Serves /metrics, /readyz, /overview and /overview.json for a node that open() started, on a new
/// thread. The server keeps answering after the node has been moved, stopped or destroyed.
///
/// Thread-safe, and does not wait for the node. Fails with `invalid_option` for a bad option, or
/// with the system's error if the port cannot be opened.
template <class Machine>
result<status_server> serve_status(const replicated<Machine>& node, status_options options = {}) {
    return status_server::start(options,
                                [&] { return detail::node_status_source(detail::ref_of(node)); });
}
/// Serves the status of a host and of all its present and future groups, as it does for a node.
template <std::same_as<group_host> Host>
result<status_server> serve_status(const Host& host, status_options options = {}) {
    return status_server::start(
        options, [&] { return detail::host_status_source(detail::host_access::loop_of(host)); });
}
/// Serves the status of a node or a host on the loopback address `listen`, such as
/// "127.0.0.1:9100".
template <class NodeOrHost, std::convertible_to<std::string_view> Address>
result<status_server> serve_status(const NodeOrHost& observed, const Address& listen) {
    return remote::serve_status(observed, status_options{.listen = std::string(listen)});
}

}  // namespace remote
RAFTKIT_NAMESPACE_END
