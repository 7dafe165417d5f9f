#pragma once
// A follower's connections to the leader, for requests that it passes on: how many there are, which
// one takes the next request, and when each has had its time. Nothing here waits.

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

    // Its `then` is called once, on the loop, maybe at once.
    void send(forwarded_request asked);
    // A line for the log, at most one in ten seconds.
    void warn(const std::string& line);

private:
    bool make_room();
    bool keep_time();
    void look_up(const std::string& address);
    void take_addresses();
    void end_waiting(const std::string& address, const std::string& why);
    void tick();

    leader_link::means with_;
    std::list<leader_link> links_;  // those that are over go with the next tick
    raftkit::timer timer_;
    raftkit::server_tools::resolver names_;
    serving::calling_watcher alarm_, names_found_;
    raftkit::instant quiet_until_{};
};

}  // namespace sqlited
