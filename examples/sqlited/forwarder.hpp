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

    explicit forwarder(const leader_link::means& with);
    forwarder(forwarder&&) = delete;
    ~forwarder();

    /// Forwards a request. `asked.then` is called once on the event loop, possibly before this
    /// returns.
    void send(forwarded_request asked);
    /// Logs a warning, at most once every ten seconds.
    void warn(const std::string& line);

private:
    bool make_room();
    bool arm_timer();
    void look_up(const std::string& address);
    void take_addresses();
    void fail_waiting_links(const std::string& address, const std::string& why);
    void tick();

    leader_link::means with_;
    std::list<leader_link> links_;  // tick() removes the connections that have been closed
    raftkit::timer timer_;
    raftkit::server_tools::resolver names_;
    serving::calling_watcher alarm_, names_found_;
    raftkit::instant quiet_until_{};
};

}  // namespace sqlited
