#pragma once
// Runs the TLS handshakes of clients. Any unauthenticated connection can cause this work, so all
// handshakes together get a limited share of the event loop's time, in small steps.

#include <deque>
#include <list>
#include <map>

#include <raftkit/io/timer.hpp>

#include "channel.hpp"
#include "loop_calls.hpp"
#include "strangers.hpp"
#include "tls.hpp"

namespace serving {

class handshakes {
public:
    explicit handshakes(raftkit::tls::credentials keys) : keys_(std::move(keys)) {}

    bool open(const loop_calls& loop, strangers& among, const char* when_plain,
              std::function<void(channel)> welcome);
    void begin(raftkit::tcp_socket with);
    void turn_end() { over_.clear(); }

private:
    struct caller : calling_watcher {
        raftkit::tcp_socket socket;
        std::string host;  // saved, because a reset socket no longer reports its peer
        std::unique_ptr<client_tls> tls;
        strangers::place place;
        std::list<caller>::iterator at;
    };
    struct told {
        raftkit::instant at{};
        raftkit::u64 held_back = 0;
    };

    // Returns the earliest time at which the next handshake step is allowed to run. The margin lets
    // up to 100 us of work, which is charged as 200 us, run without a pause.
    raftkit::instant next_step_at() const { return charged_until_ - raftkit::microseconds(200); }
    void on_ready(caller& who);
    void step(caller& who);
    void resume();
    void refuse(caller& who);
    void end(caller& who);

    raftkit::tls::credentials keys_;
    const loop_calls* loop_ = nullptr;
    strangers* among_ = nullptr;
    const char* when_plain_ = "";
    std::function<void(channel)> welcome_;
    // Finished handshakes stay in `over_` until the event-loop iteration ends, because their
    // callbacks may still be on the stack.
    std::list<caller> going_, over_;
    std::deque<caller*> paused_;
    // Each handshake step advances `charged_until_` by twice the CPU time that it used, and later
    // steps wait for that time. This limits handshakes to half of the event loop's time.
    raftkit::instant charged_until_{};
    raftkit::timer timer_;
    calling_watcher alarm_;
    std::map<raftkit::tls::fault, told> told_;
};

}  // namespace serving
