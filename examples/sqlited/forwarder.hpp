#pragma once
// A follower's pool of connections to the leader, for forwarded requests. It limits their number,
// assigns requests to them, and enforces their timeouts. No call blocks.

#include <list>

#include <raftkit/io/timer.hpp>
#include <raftkit/server_tools.hpp>

#include "leader_link.hpp"

namespace sqlited {

class forwarder {
public:
    static constexpr std::size_t links_max = 64, request_bytes_max = 256u << 10;

    explicit forwarder(const leader_link::context& dependencies);
    forwarder(forwarder&&) = delete;
    ~forwarder();

    /// Forwards a request. `req.on_response` is called once on the event loop, possibly before this
    /// returns.
    void send(forwarded_request req);
    /// Logs a warning, at most once every ten seconds.
    void warn(const std::string& line);

private:
    bool free_link_slot();
    bool arm_timer();
    void resolve(const std::string& address);
    void on_resolved();
    void fail_waiting_links(const std::string& address, const std::string& why);
    void tick();

    leader_link::context context_;
    std::list<leader_link> links_;  // tick() removes the connections that have been closed
    raftkit::timer timer_;
    raftkit::server_tools::resolver resolver_;
    serving::callback_watcher timer_watcher_, resolver_watcher_;
    raftkit::instant next_warning_at_{};
};

}  // namespace sqlited
