#pragma once
// The --metrics port, for Prometheus and readiness probes, which have no credentials. It serves
// /metrics and /readyz, and limits the number of connections and the work that they cause.

#include <functional>
#include <list>
#include <string>

#include <raftkit/base/instant.hpp>
#include <raftkit/io/socket.hpp>

#include <serving/http/http_reader.hpp>
#include <serving/http/lingering_sockets.hpp>
#include <serving/loop_handle.hpp>

#include "status_endpoints.hpp"

namespace serving {

class metrics_port {
public:
    raftkit::result<void> open(const loop_handle& loop, const std::string& address,
                               std::function<std::string()> metrics,
                               std::function<readiness_report()> ready);
    void after_iteration(raftkit::instant now);

private:
    static constexpr std::size_t connections_max = 16;
    // The time for reading a response and sending the next request. It is longer than Prometheus's
    // default scrape interval of one minute.
    static constexpr raftkit::duration connection_timeout = raftkit::seconds(75);

    struct connection : callback_watcher {
        enum class stage { receiving, waiting, sending };
        stage current = stage::receiving;
        raftkit::tcp_socket socket;
        raftkit::instant since;
        http::reader input{http::make_builtin_parser()};
        std::string out;
        bool keep_alive = false;
    };

    void accept();
    void receive(connection& client);
    void read_request(connection& client);
    void respond_to_next_client();
    http::response response_for(const http::message_head& request) const;
    void send(connection& client);
    void disconnect(connection& client);

    const loop_handle* loop_ = nullptr;
    std::function<std::string()> metrics_;
    std::function<readiness_report()> ready_;
    raftkit::tcp_socket listener_;
    callback_watcher accept_watcher_;
    raftkit::instant accept_again_at_ = raftkit::never;
    std::list<connection> connections_;  // The least recently accepted or served is first.
    // The limit is low because this port may use the descriptors that `client_limit` reserves.
    lingering_sockets lingering_{4};
};

}  // namespace serving
