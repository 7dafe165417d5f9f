#pragma once
// One connection of a follower to the leader's port for clients: HTTPS, a request at a time, for
// one user. It always knows whether a request may have left.
//
//   waiting ─▶ connecting ─▶ securing ─▶ probing ─▶ asking ◀─▶ idle        each of them ─▶ over
//   └─────────────── nothing was sent ───────────┘
//
// In TLS 1.3 the caller is done before its certificate is judged. So GET /readyz goes first: a
// leader that refuses this node must not leave a write in doubt.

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
    std::string why{};  // it was not answered
    int status = 0;
    std::string headers{}, body{};  // of the headers those that the client needs, as lines
};

struct forwarded_request {
    std::string address;  // HOST:PORT; the certificate must be for that host
    serving::secret authorization;
    serving::secret text;  // all of it, as it is sent
    raftkit::duration reach_patience{}, answer_patience{};
    std::function<void(const forwarded_answer&)> then;
};

class leader_link : serving::calling_watcher {
public:
    // Every answer to a write fits.
    static constexpr std::size_t answer_bytes_max = 5u << 20;
    static constexpr raftkit::duration idle_max = raftkit::seconds(10);

    struct means {
        const serving::loop_calls* loop;
        const serving::certificates* keys;
        int descriptor_max;  // the node keeps those above for its files
    };
    leader_link(const means& with, forwarded_request first);
    leader_link(leader_link&&) = delete;
    ~leader_link();

    bool waits_for(const std::string& address) const;  // to be told where that is
    void dial(std::vector<raftkit::socket_address> places);
    // An idle one that is found to be of no use any more ends.
    bool can_take(const forwarded_request& next);
    void take(forwarded_request next);  // Requires: can_take.
    void look_at_clock(raftkit::instant now);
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
    std::string words_for(const raftkit::error& why) const;
    void end_of_header();
    static http_parser_settings callbacks();

    means with_;
    forwarded_request asked_;
    stage stage_ = stage::waiting;
    raftkit::instant deadline_;
    std::vector<raftkit::socket_address> places_;  // not tried yet
    raftkit::tcp_socket socket_;                   // with the next, until they are a channel
    std::unique_ptr<serving::client_tls> shaking_;
    std::optional<serving::channel> channel_;
    const serving::client_tls* tls_ = nullptr;  // whoever has it

    serving::secret out_;
    std::size_t sent_ = 0;
    http_parser parser_{};
    forwarded_answer heard_;
    std::string header_, value_;
    bool value_began_ = false, whole_ = false, keeps_alive_ = false;
};

}  // namespace sqlited
