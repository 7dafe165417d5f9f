#include "handshakes.hpp"

#include <algorithm>
#include <array>

#include <raftkit/server_tools.hpp>

#include "cpu_time.hpp"

namespace serving {

using raftkit::instant, raftkit::monotonic_now;

bool handshakes::open(const loop_handle& loop, unauthenticated_slots& slots,
                      const char* plain_tcp_reply, std::function<void(channel)> on_established) {
    loop_ = &loop;
    slots_ = &slots;
    slots.uses_tls = true;
    plain_tcp_reply_ = plain_tcp_reply;
    on_established_ = std::move(on_established);
    if (!timer_.open()) return false;
    timer_watcher_.fd = timer_.fd();
    timer_watcher_.callback = [this](raftkit::u32) { resume(); };
    return loop.watch(timer_watcher_, raftkit::poll_in);
}

void handshakes::begin(raftkit::tcp_socket socket) {
    slots_->evict_if_full(monotonic_now());
    handshake& client = running_.emplace_back();
    client.position = std::prev(running_.end());
    client.fd = socket.fd();
    client.host = raftkit::server_tools::remote_host(socket);
    client.socket = std::move(socket);
    client.tls = std::make_unique<client_tls>(keys_, false, "");
    client.callback = [this, &client](raftkit::u32) { on_ready(client); };
    client.slot.acquire(*slots_, monotonic_now(), [this, &client] { finish(client); });
    if (!loop_->watch(client, raftkit::poll_in)) running_.pop_back();
}

void handshakes::on_ready(handshake& client) {
    if (paused_.empty() && next_step_at() <= monotonic_now()) return step(client);
    client.slot.queue(monotonic_now());
    // Pause this handshake until the CPU budget allows its next step. The socket need not be
    // watched meanwhile: that step will detect a socket error, and any TLS alert that preceded it.
    loop_->unwatch(client);
    paused_.push_back(&client);
    timer_.arm(next_step_at());
}

// Resumes at most one handshake per event-loop iteration.
void handshakes::resume() {
    timer_.drain();
    if (!paused_.empty() && next_step_at() <= monotonic_now()) {
        handshake& client = *paused_.front();
        paused_.pop_front();
        client.slot.dequeue(monotonic_now());
        loop_->watch(client, raftkit::poll_in) ? step(client) : finish(client);
    }
    timer_.arm(raftkit::never);
    if (!paused_.empty()) timer_.arm(next_step_at());
}

void handshakes::step(handshake& client) {
    const instant from = monotonic_now();
    const raftkit::duration before = thread_cpu_time();
    const raftkit::result<void> done = client.tls->secure(client.socket);
    charged_until_ = std::max(charged_until_, from) + (thread_cpu_time() - before) * 2;
    if (!done && done.why().code == raftkit::errc::busy)
        return loop_->change(client,
                             raftkit::poll_in | (client.tls->unsent() ? raftkit::poll_out : 0));
    if (!done) report_failure(client);
    finish(client);
    if (done) on_established_(channel(std::move(client.socket), std::move(client.tls)));
}

void handshakes::report_failure(handshake& client) {
    if (const std::string_view first = client.tls->not_tls(); !first.empty() && first[0] != 22) {
        client.tls->fail(
            {raftkit::tls::fault::plain,
             "the client used plain TCP on the --tls-port: configure the client for TLS "
             "(redis-cli --tls, https://)"});
        // Drain the input first. Closing a socket with unread input would reset the connection, and
        // the client would lose the error message.
        std::array<std::byte, 16384> discarded{};
        (void)raftkit::receive_some(client.socket, discarded);
        const raftkit::byte_span reply = raftkit::as_bytes(std::string_view(plain_tcp_reply_));
        (void)raftkit::send_some(client.socket, {&reply, 1});
    }
    const raftkit::tls::verdict& why = client.tls->failure();
    if (!why) return;
    warning_state& state = warnings_[why.cause];
    const instant now = monotonic_now();
    ++state.suppressed;
    if (state.logged_at != instant{} && now - state.logged_at < raftkit::seconds(10)) return;
    state.logged_at = now;
    loop_->warn(
        "client=" + client.host + " count=" + std::to_string(std::exchange(state.suppressed, 0)) +
        (why.cause == raftkit::tls::fault::by_peer ? " rejects this node: " : " rejected: ") +
        why.text);
}

void handshakes::finish(handshake& client) {
    loop_->unwatch(client);
    client.slot.release();
    std::erase(paused_, &client);
    finished_.splice(finished_.end(), running_, client.position);
}

}  // namespace serving
