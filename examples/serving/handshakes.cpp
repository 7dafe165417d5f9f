#include "handshakes.hpp"

#include <algorithm>
#include <array>

#include <raftkit/server_tools.hpp>

#include "cpu_time.hpp"

namespace serving {

using raftkit::instant, raftkit::monotonic_now;

bool handshakes::open(const loop_calls& loop, strangers& among, const char* when_plain,
                      std::function<void(channel)> welcome) {
    loop_ = &loop;
    among_ = &among;
    among.shake_hands = true;
    when_plain_ = when_plain;
    welcome_ = std::move(welcome);
    if (!timer_.open()) return false;
    alarm_.fd = timer_.fd();
    alarm_.call = [this](raftkit::u32) { resume(); };
    return loop.watch(alarm_, raftkit::poll_in);
}

void handshakes::begin(raftkit::tcp_socket with) {
    among_->make_room(monotonic_now());
    caller& who = going_.emplace_back();
    who.at = std::prev(going_.end());
    who.fd = with.fd();
    who.host = raftkit::server_tools::remote_host(with);
    who.socket = std::move(with);
    who.tls = std::make_unique<client_tls>(keys_, false, "");
    who.call = [this, &who](raftkit::u32) { on_ready(who); };
    who.place.take(*among_, monotonic_now(), [this, &who] { end(who); });
    if (!loop_->watch(who, raftkit::poll_in)) going_.pop_back();
}

void handshakes::on_ready(caller& who) {
    if (paused_.empty() && next_step_at() <= monotonic_now()) return step(who);
    who.place.queue(monotonic_now());
    // Pause this handshake until the CPU budget allows its next step. The socket need not be
    // watched meanwhile: that step will detect a socket error, and any TLS alert that preceded it.
    loop_->unwatch(who);
    paused_.push_back(&who);
    timer_.arm(next_step_at());
}

// Resumes at most one handshake per event-loop iteration.
void handshakes::resume() {
    timer_.drain();
    if (!paused_.empty() && next_step_at() <= monotonic_now()) {
        caller& who = *paused_.front();
        paused_.pop_front();
        who.place.dequeue(monotonic_now());
        loop_->watch(who, raftkit::poll_in) ? step(who) : end(who);
    }
    timer_.arm(raftkit::never);
    if (!paused_.empty()) timer_.arm(next_step_at());
}

void handshakes::step(caller& who) {
    const instant from = monotonic_now();
    const raftkit::duration before = thread_cpu_time();
    const raftkit::result<void> done = who.tls->secure(who.socket);
    charged_until_ = std::max(charged_until_, from) + (thread_cpu_time() - before) * 2;
    if (!done && done.why().code == raftkit::errc::busy)
        return loop_->change(who, raftkit::poll_in | (who.tls->unsent() ? raftkit::poll_out : 0));
    if (!done) refuse(who);
    end(who);
    if (done) welcome_(channel(std::move(who.socket), std::move(who.tls)));
}

void handshakes::refuse(caller& who) {
    if (const std::string_view first = who.tls->not_tls(); !first.empty() && first[0] != 22) {
        who.tls->fail({raftkit::tls::fault::plain,
                       "the client used plain TCP on the --tls-port: configure the client for TLS "
                       "(redis-cli --tls, https://)"});
        // Drain the input first. Closing a socket with unread input would reset the connection, and
        // the client would lose the error message.
        std::array<std::byte, 16384> unwanted{};
        (void)raftkit::receive_some(who.socket, unwanted);
        const raftkit::byte_span words = raftkit::as_bytes(std::string_view(when_plain_));
        (void)raftkit::send_some(who.socket, {&words, 1});
    }
    const raftkit::tls::verdict& why = who.tls->failure();
    if (!why) return;
    told& before = told_[why.cause];
    const instant now = monotonic_now();
    ++before.held_back;
    if (before.at != instant{} && now - before.at < raftkit::seconds(10)) return;
    before.at = now;
    loop_->warn(
        "client=" + who.host + " count=" + std::to_string(std::exchange(before.held_back, 0)) +
        (why.cause == raftkit::tls::fault::by_peer ? " rejects this node: " : " rejected: ") +
        why.text);
}

void handshakes::end(caller& who) {
    loop_->unwatch(who);
    who.place.leave();
    std::erase(paused_, &who);
    over_.splice(over_.end(), going_, who.at);
}

}  // namespace serving
