#pragma once
// Runs the TLS handshakes of clients. Any unauthenticated connection can cause this work, so all
// handshakes together get a limited share of the event loop's time, in small steps.

#include <deque>
#include <list>
#include <map>

#include <raftkit/io/timer.hpp>

#include <serving/loop_handle.hpp>

#include "channel.hpp"
#include "tls.hpp"
#include "unauthenticated_slots.hpp"

namespace serving {

class handshakes {
public:
    explicit handshakes(raftkit::tls::credentials keys) : keys_(std::move(keys)) {}

    bool open(const loop_handle& loop, unauthenticated_slots& slots, const char* plain_tcp_reply,
              std::function<void(channel)> on_established);
    void begin(raftkit::tcp_socket socket);
    void after_iteration() { finished_.clear(); }

private:
    struct handshake : callback_watcher {
        raftkit::tcp_socket socket;
        std::string host;  // saved, because a reset socket no longer reports its peer
        std::unique_ptr<client_tls> tls;
        unauthenticated_slots::slot slot;
        std::list<handshake>::iterator position;
    };
    struct warning_state {
        raftkit::instant logged_at{};
        raftkit::u64 suppressed = 0;
    };

    // Returns the earliest time at which the next handshake step is allowed to run. The margin lets
    // up to 100 us of work, which is charged as 200 us, run without a pause.
    raftkit::instant next_step_at() const { return charged_until_ - raftkit::microseconds(200); }
    void on_ready(handshake& client);
    void step(handshake& client);
    void resume();
    void report_failure(handshake& client);
    void finish(handshake& client);

    raftkit::tls::credentials keys_;
    const loop_handle* loop_ = nullptr;
    unauthenticated_slots* slots_ = nullptr;
    const char* plain_tcp_reply_ = "";
    std::function<void(channel)> on_established_;
    // Finished handshakes stay in `finished_` until the event-loop iteration ends, because their
    // callbacks may still be on the stack.
    std::list<handshake> running_, finished_;
    std::deque<handshake*> paused_;
    // Each handshake step advances `charged_until_` by twice the CPU time that it used, and later
    // steps wait for that time. This limits handshakes to half of the event loop's time.
    raftkit::instant charged_until_{};
    raftkit::timer timer_;
    callback_watcher timer_watcher_;
    std::map<raftkit::tls::fault, warning_state> warnings_;
};

}  // namespace serving
