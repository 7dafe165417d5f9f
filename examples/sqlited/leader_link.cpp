#include "leader_link.hpp"

#include <array>
#include <cstring>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <serving/clients/client_address.hpp>
#include <serving/clients/client_sockets.hpp>

namespace sqlited {

using raftkit::errc, raftkit::monotonic_now, raftkit::result, raftkit::u64;

leader_link::leader_link(const context& dependencies, forwarded_request first)
    : context_(dependencies),
      request_(std::move(first)),
      deadline_(monotonic_now() + request_.connect_timeout) {
    callback = [this](raftkit::u32) { on_ready(); };
}

leader_link::~leader_link() { close_socket(); }

// ---- Connecting ----

bool leader_link::is_resolving(const std::string& address) const {
    return stage_ == stage::resolving && request_.address == address;
}

void leader_link::connect(std::vector<raftkit::socket_address> addresses) {
    addresses_ = std::move(addresses);
    connect_next("the leader's host name has no address");
}

void leader_link::connect_next(std::string last_error) {
    close_socket();
    while (!addresses_.empty()) {
        result<raftkit::tcp_socket> attempt = raftkit::connect_tcp(addresses_.front());
        addresses_.erase(addresses_.begin());
        if (!attempt) {
            last_error = describe_error(attempt.why());
            continue;
        }
        if (attempt->fd() > context_.descriptor_max)
            return close("this node has no free file descriptor (raise ulimit -n or LimitNOFILE=)");
        socket_ = std::move(*attempt);
        fd = socket_.fd();
        (void)raftkit::set_nodelay(socket_);
        stage_ = stage::connecting;
        if (!context_.loop->watch(*this, raftkit::poll_out)) close(std::strerror(errno));
        return;
    }
    close(last_error);
}

void leader_link::on_ready() {
    if (stage_ == stage::idle)
        return close("");  // an event on an idle link means that it was closed
    if (stage_ == stage::connecting) {
        if (const auto done = raftkit::connect_outcome(socket_); !done)
            return connect_next(describe_error(done.why()));
        stage_ = stage::handshaking;
    }
    if (stage_ == stage::handshaking && !request_.use_tls) {
        channel_.emplace(std::move(socket_));
        return start_probe();
    }
    if (stage_ == stage::handshaking) return continue_handshake();
    send();
    if (stage_ == stage::probing || stage_ == stage::requesting) receive();
}

// With --api rqlite, a leader that is not ready would respond with 503 and close the connection.
// `noleader` prevents that, and the native API ignores it.
void leader_link::start_probe() {
    start_exchange(
        stage::probing,
        serving::secret("GET /readyz?noleader HTTP/1.1\r\nHost: " + request_.address + "\r\n\r\n"));
}

#if defined(SERVING_TLS)

void leader_link::continue_handshake() {
    if (handshake_ == nullptr) {
        handshake_ = std::make_unique<serving::client_tls>(
            context_.keys->for_clients(), true, serving::host_of_address(request_.address));
        tls_ = handshake_.get();
    }
    const result<void> done = handshake_->secure(socket_);
    if (!done && done.why().code != errc::busy) return close(describe_error(done.why()));
    if (!done) {
        return context_.loop->change(
            *this, raftkit::poll_in | (handshake_->unsent() ? raftkit::poll_out : 0));
    }
    channel_.emplace(std::move(socket_), std::move(handshake_));
    start_probe();
}

#else

void leader_link::continue_handshake() { close("this node was built without OpenSSL"); }

#endif

std::string leader_link::describe_error(const raftkit::error& why) const {
#if defined(SERVING_TLS)
    if (tls_ != nullptr && tls_->failure()) {
        const bool rejected = tls_->failure().cause == raftkit::tls::fault::by_peer;
        return (rejected ? "the leader rejected this node: " : "") + tls_->failure().text;
    }
#endif
    if (why.code == errc::not_found) return "the leader closed the connection";
    return why.os != 0 ? std::strerror(why.os) : to_string(why);
}

// ---- Sending a request ----

// A link serves only one user, because the leader caches one login per connection and closes the
// connection when that user is removed.
bool leader_link::can_send(const forwarded_request& next) {
    if (!is_idle() || !channel_ || request_.address != next.address ||
        request_.authorization != next.authorization || request_.use_tls != next.use_tls)
        return false;
    const raftkit::tcp_socket& socket = channel_->socket();
    if (serving::has_input(socket) || serving::is_closed_by_peer(socket) ||
        !channel_->still_trusted())
        close("");
    return is_idle();
}

void leader_link::send_request(forwarded_request next) {
    request_ = std::move(next);
    deadline_ = monotonic_now() + request_.response_timeout;
    start_exchange(stage::requesting, std::move(request_.text));
}

void leader_link::start_exchange(stage next, serving::secret text) {
    stage_ = next;
    out_ = std::move(text);
    sent_ = 0;
    response_ = {};
    input_.emplace(serving::beast_parser(http::message_kind::response));
    send();
}

void leader_link::send() {
    if (!channel_) return;
    const result<u64> sent = channel_->write(raftkit::as_bytes(out_.reveal().substr(sent_)));
    if (!sent) return close(describe_error(sent.why()));
    sent_ += static_cast<std::size_t>(*sent);
    const bool more = sent_ < out_.reveal().size() || channel_->has_unsent_output();
    context_.loop->change(*this, raftkit::poll_in | (more ? raftkit::poll_out : 0));
}

// ---- Receiving the response ----

void leader_link::receive() {
    static thread_local std::array<char, 64u << 10> chunk;  // shared by all links
    if (!channel_) return;
    const result<u64> got = channel_->read(std::as_writable_bytes(std::span(chunk)));
    if (!got && got.why().code == errc::busy) return;
    if (!got) return close(describe_error(got.why()));
    input_->append({chunk.data(), static_cast<std::size_t>(*got)});
    read_response();
}

void leader_link::read_response() {
    using http::event;
    for (event next = input_->next(); next != event::need_more; next = input_->next()) {
        const http::message_head& head = input_->head();
        if (next == event::error)
            return close("the leader's response is not valid HTTP: " + input_->error().reason);
        if (head.status < 200) continue;  // An interim response precedes the final one.
        if (next == event::end) return on_response_complete();
        if (next == event::head) take_head(head);
        if (next == event::body) response_.body += input_->body();
        if (head.content_length > response_bytes_max || response_.body.size() > response_bytes_max)
            return close("the leader's response is larger than 5 MiB");
    }
    if (channel_->at_end_of_stream()) close("the leader closed the connection");
}

void leader_link::take_head(const http::message_head& head) {
    response_.status = head.status;
    for (const char* name : {"Location", "WWW-Authenticate", "Retry-After"}) {
        for (const std::string_view value : head.values_of(name))
            response_.headers.append(name).append(": ").append(value).append("\r\n");
    }
}

void leader_link::on_response_complete() {
    // Reuse the connection only if the request was fully sent and nothing follows the response.
    // Leftover bytes would be mistaken for part of the next request or response.
    const bool reusable = input_->head().keep_alive && input_->is_idle() &&
                          sent_ == out_.reveal().size() && !channel_->has_unsent_output() &&
                          !channel_->at_end_of_stream();
    input_.reset();
    if (stage_ == stage::probing && !reusable)
        return close("the leader does not keep the connection open");
    if (stage_ == stage::probing) return send_request(std::exchange(request_, {}));
    forwarded_response response = std::exchange(response_, {});
    response.outcome = forwarded_response::delivery::answered;
    const auto on_response = std::exchange(request_.on_response, nullptr);
    out_ = {};
    stage_ = stage::idle;
    deadline_ = monotonic_now() + idle_timeout;
    // After a 401 the connection is unauthenticated, and the leader may close it at any time.
    if (!reusable || response.status == 401) close("");
    on_response(response);  // called last, because it may send the next request on this link
}

// ---- Closing ----

void leader_link::check_timeout(raftkit::instant now) {
    if (is_closed() || now < deadline_) return;
    close(stage_ == stage::requesting ? "the leader did not answer in time (--request-ms)"
                                      : "the leader was not reached in time (--request-ms)");
}

void leader_link::close(const std::string& why) {
    using delivery = forwarded_response::delivery;
    const forwarded_response response{
        stage_ == stage::requesting ? delivery::unanswered : delivery::not_sent, why};
    const auto on_response = std::exchange(request_, {}).on_response;
    stage_ = stage::closed;
    close_socket();
    out_ = {};
    input_.reset();
    serving::release(response_.body);
    if (on_response) on_response(response);
}

void leader_link::close_socket() {
    if (fd >= 0) context_.loop->unwatch(*this);
    fd = -1;
    tls_ = nullptr;
    channel_.reset();
    handshake_.reset();
    socket_.close();
}

}  // namespace sqlited
