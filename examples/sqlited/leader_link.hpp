#pragma once
// One connection from a follower to the leader's client port. It carries one request at a
// time, for one user, and always knows whether a request may have been sent.
//
//   resolving ─▶ connecting ─▶ handshaking ─▶ probing ─▶ requesting ◀─▶ idle    any stage ─▶ closed
//   └───────────────── nothing was sent ────────────┘
//
// In TLS 1.3, the client's handshake completes before the server has verified the client's
// certificate. The link therefore sends GET /readyz first, so that a leader that rejects this node
// cannot leave the outcome of a write unknown.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/remote/http/reader.hpp>

#include <serving/http/beast_parser.hpp>
#include <serving/security/certificates.hpp>
#include <serving/security/users.hpp>

namespace sqlited {

namespace http = raftkit::remote::http;

struct forwarded_response {
    enum class delivery { not_sent, unanswered, answered };
    delivery outcome = delivery::not_sent;
    std::string why{};  ///< Why there is no answer.
    int status = 0;
    std::string headers{}, body{};  ///< `headers` has only the header lines that the client needs.
};

struct forwarded_request {
    std::string address;  ///< HOST:PORT. The leader's certificate must name this host.
    serving::secret authorization;
    serving::secret text;  ///< The complete HTTP request.
    raftkit::duration connect_timeout{}, response_timeout{};
    std::function<void(const forwarded_response&)> on_response;
    bool use_tls = true;
};

class leader_link : serving::callback_watcher {
public:
    /// The maximum size of the leader's response. The response to a write can exceed it only
    /// with --api rqlite.
    static constexpr std::size_t response_bytes_max = 5u << 20;
    static constexpr raftkit::duration idle_timeout = raftkit::seconds(10);

    struct context {
        const serving::loop_handle* loop;
        const serving::certificates* keys;
        int descriptor_max;  ///< Higher descriptors are reserved for the node's files.
    };
    leader_link(const context& dependencies, forwarded_request first);
    leader_link(leader_link&&) = delete;
    ~leader_link();

    /// Returns whether the link is waiting for `address` to be resolved.
    bool is_resolving(const std::string& address) const;
    void connect(std::vector<raftkit::socket_address> addresses);
    /// Returns whether the link is idle and has the same leader address and credentials as `next`.
    /// Closes the link if it has become unusable.
    bool can_send(const forwarded_request& next);
    /// Sends the request. Requires `can_send(next)`.
    void send_request(forwarded_request next);
    void check_timeout(raftkit::instant now);
    void close(const std::string& why);

    bool is_idle() const { return stage_ == stage::idle; }
    bool is_closed() const { return stage_ == stage::closed; }

private:
    enum class stage { resolving, connecting, handshaking, probing, requesting, idle, closed };

    void connect_next(std::string last_error);
    void on_ready();
    void continue_handshake();
    void start_probe();
    void start_exchange(stage next, serving::secret text);
    void send();
    void receive();
    void read_response();
    void take_head(const http::message_head& head);
    void on_response_complete();
    void close_socket();
    std::string describe_error(const raftkit::error& why) const;

    context context_;
    forwarded_request request_;
    stage stage_ = stage::resolving;
    raftkit::instant deadline_;
    std::vector<raftkit::socket_address> addresses_;  // addresses that have not been tried yet
    // `socket_` and `handshake_` move into `channel_` after the handshake.
    raftkit::tcp_socket socket_;
    std::unique_ptr<serving::client_tls> handshake_;
    std::optional<serving::channel> channel_;
    const serving::client_tls* tls_ = nullptr;  // owned by `handshake_` or by `channel_`

    serving::secret out_;
    std::size_t sent_ = 0;
    std::optional<http::reader<serving::beast_parser>> input_;  // Set while a response is expected.
    forwarded_response response_;
};

}  // namespace sqlited
