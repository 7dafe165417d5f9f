#include "metrics_port.hpp"

#include <array>

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

namespace serving {

std::string http_text(const char* status, const char* type, const std::string& body,
                      const std::string& more_headers) {
    return std::string("HTTP/1.1 ") + status + "\r\nContent-Type: " + type +
           "\r\nConnection: close\r\nContent-Length: " + std::to_string(body.size()) + "\r\n" +
           more_headers + "\r\n" + body;
}

std::string ready_text(const readiness_report& now) {
    if (now.ready) return http_text("200 OK", "text/plain", "ready\n");
    return http_text("503 Service Unavailable", "text/plain",
                     "not ready (" + std::string(now.state) + "): " + now.text + "\n");
}

raftkit::result<void> metrics_port::open(const loop_calls& loop, const std::string& address,
                                         std::function<std::string()> metrics,
                                         std::function<readiness_report()> ready) {
    loop_ = &loop;
    metrics_ = std::move(metrics);
    ready_ = std::move(ready);
    auto listener = raftkit::server_tools::listen_at(address);
    if (!listener) return listener.why();
    listener_ = std::move(*listener);
    accepts_.fd = listener_.fd();
    accepts_.call = [this](raftkit::u32) { accept(); };
    if (loop.watch(accepts_, raftkit::poll_in)) return {};
    return raftkit::error{raftkit::errc::io, errno, "io/poller.add"};
}

// Accepts only one connection per event-loop iteration, because each connection can make the server
// format all metrics.
void metrics_port::accept() {
    auto next = raftkit::accept_tcp(listener_);
    if (!next) {  // out of file descriptors
        loop_->change(accepts_, 0);
        accept_again_ = raftkit::monotonic_now() + raftkit::milliseconds(100);
    }
    if (!next || !next->is_open()) return;
    if (callers_.size() >= callers_max) end(callers_.front());
    caller& who = callers_.emplace_back();
    who.fd = next->fd();
    who.socket = std::move(*next);
    who.since = raftkit::monotonic_now();
    who.call = [this, &who](raftkit::u32) {
        if (!serve(who)) end(who);
    };
    if (!loop_->watch(who, raftkit::poll_in)) callers_.pop_back();
}

bool metrics_port::serve(caller& who) {
    if (who.out.empty()) {
        std::array<std::byte, 4096> piece{};
        const auto got = raftkit::receive_some(who.socket, piece);
        if (!got) return got.why().code == raftkit::errc::busy;
        who.in += raftkit::as_text({piece.data(), static_cast<std::size_t>(*got)});
        if (who.in.find("\n\r\n") == who.in.npos && who.in.find("\n\n") == who.in.npos)
            return who.in.size() <= request_bytes_max;
        who.out = answer(who.in);
        loop_->change(who, raftkit::poll_out);
    }
    const raftkit::byte_span rest = raftkit::as_bytes(who.out);
    const auto sent = raftkit::send_some(who.socket, {&rest, 1});
    return sent && !who.out.erase(0, static_cast<std::size_t>(*sent)).empty();
}

std::string metrics_port::answer(std::string_view request) const {
    const std::string_view asked = request.substr(0, request.find_first_of(" ?", 4));
    if (asked == "GET /metrics")
        return http_text("200 OK", "text/plain; version=0.0.4", metrics_());
    if (asked == "GET /readyz") return ready_text(ready_());
    return http_text("404 Not Found", "text/plain",
                     "this port serves only GET /metrics and GET /readyz; use the client port for "
                     "other requests\n");
}

// Closes the connection. `who` stays in `callers_` until the event-loop iteration ends, because its
// callback may still be on the stack.
void metrics_port::end(caller& who) {
    if (!who.socket.is_open()) return;
    loop_->unwatch(who);
    who.socket.close();
}

void metrics_port::turn_end(raftkit::instant now) {
    for (caller& each : callers_) {
        if (now - each.since >= stay_max) end(each);
    }
    callers_.remove_if([](const caller& each) { return !each.socket.is_open(); });
    if (now < accept_again_) return;
    accept_again_ = raftkit::never;
    loop_->change(accepts_, raftkit::poll_in);
}

}  // namespace serving
