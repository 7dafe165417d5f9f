#pragma once
// One HTTPS connection from a follower to the leader's client port. It carries one request at a
// time, for one user, and always knows whether a request may have been sent.
//
//   waiting ─▶ connecting ─▶ securing ─▶ probing ─▶ asking ◀─▶ idle        any stage ─▶ over
//   └─────────────── nothing was sent ───────────┘
//
// In TLS 1.3, the client's handshake completes before the server has verified the client's
// certificate. The link therefore sends GET /readyz first, so that a leader that rejects this node
// cannot leave the outcome of a write unknown.

#include <http_parser.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <serving/certificates.hpp>
#include <serving/users.hpp>

namespace sqlited {

struct forwarded_answer {
    enum class fate { not_sent, unanswered, answered };
    fate was = fate::not_sent;
    std::string why{};  ///< Why there is no answer.
    int status = 0;
    std::string headers{}, body{};  ///< `headers` has only the header lines that the client needs.
};

struct forwarded_request {
    std::string address;  ///< HOST:PORT. The leader's certificate must name this host.
    serving::secret authorization;
    serving::secret text;  ///< The complete HTTP request.
    raftkit::duration connect_timeout{}, response_timeout{};
    std::function<void(const forwarded_answer&)> then;
};

class leader_link : serving::calling_watcher {
public:
    /// The maximum size of the leader's response. It is large enough for the response to any write.
    static constexpr std::size_t answer_bytes_max = 5u << 20;
    static constexpr raftkit::duration idle_max = raftkit::seconds(10);

    struct means {
        const serving::loop_calls* loop;
        const serving::certificates* keys;
        int descriptor_max;  ///< Higher descriptors are reserved for the node's files.
    };
    leader_link(const means& with, forwarded_request first);
    leader_link(leader_link&&) = delete;
    ~leader_link();

    /// Returns whether the link is waiting for `address` to be resolved.
    bool waits_for(const std::string& address) const;
    void dial(std::vector<raftkit::socket_address> places);
    /// Returns whether the link is idle and has the same leader address and credentials as `next`.
    /// Closes the link if it has become unusable.
    bool can_take(const forwarded_request& next);
    /// Sends the request. Requires `can_take(next)`.
    void take(forwarded_request next);
    void check_timeout(raftkit::instant now);
    void end(const std::string& why);

    bool is_idle() const { return stage_ == stage::idle; }
    bool is_over() const { return stage_ == stage::over; }

private:
    enum class stage { waiting, connecting, securing, probing, asking, idle, over };

    void dial_next(std::string why_not);
    void on_ready();
    void shake_hands();
    void begin(stage next, serving::secret text);
    void send();
    void receive();
    void take_answer();
    void hang_up();
    std::string describe_error(const raftkit::error& why) const;
    void end_of_header();
    static http_parser_settings callbacks();

    means with_;
    forwarded_request asked_;
    stage stage_ = stage::waiting;
    raftkit::instant deadline_;
    std::vector<raftkit::socket_address> places_;  // addresses that have not been tried yet
    // `socket_` and `shaking_` move into `channel_` after the handshake.
    raftkit::tcp_socket socket_;
    std::unique_ptr<serving::client_tls> shaking_;
    std::optional<serving::channel> channel_;
    const serving::client_tls* tls_ = nullptr;  // owned by `shaking_` or by `channel_`

    serving::secret out_;
    std::size_t sent_ = 0;
    http_parser parser_{};
    forwarded_answer heard_;
    std::string header_, value_;
    bool value_began_ = false, whole_ = false, keeps_alive_ = false;
};

}  // namespace sqlited
