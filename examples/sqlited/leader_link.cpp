#include "leader_link.hpp"

#include <strings.h>

#include <array>
#include <cstring>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <serving/client_address.hpp>
#include <serving/client_sockets.hpp>

namespace sqlited {

using raftkit::errc, raftkit::monotonic_now, raftkit::result, raftkit::u64;

leader_link::leader_link(const means& with, forwarded_request first)
    : with_(with), asked_(std::move(first)), deadline_(monotonic_now() + asked_.connect_timeout) {
    call = [this](raftkit::u32) { on_ready(); };
}

leader_link::~leader_link() { hang_up(); }

// ---- Connecting ----

bool leader_link::waits_for(const std::string& address) const {
    return stage_ == stage::waiting && asked_.address == address;
}

void leader_link::dial(std::vector<raftkit::socket_address> places) {
    places_ = std::move(places);
    dial_next("the leader's host name has no address");
}

void leader_link::dial_next(std::string why_not) {
    hang_up();
    while (!places_.empty()) {
        result<raftkit::tcp_socket> made = raftkit::connect_tcp(places_.front());
        places_.erase(places_.begin());
        if (!made) {
            why_not = describe_error(made.why());
            continue;
        }
        if (made->fd() > with_.descriptor_max)
            return end("this node has no free file descriptor (raise ulimit -n or LimitNOFILE=)");
        socket_ = std::move(*made);
        fd = socket_.fd();
        (void)raftkit::set_nodelay(socket_);
        stage_ = stage::connecting;
        if (!with_.loop->watch(*this, raftkit::poll_out)) end(std::strerror(errno));
        return;
    }
    end(why_not);
}

void leader_link::on_ready() {
    if (stage_ == stage::idle) return end("");  // an event on an idle link means that it was closed
    if (stage_ == stage::connecting) {
        if (const auto done = raftkit::connect_outcome(socket_); !done)
            return dial_next(describe_error(done.why()));
        stage_ = stage::securing;
    }
    if (stage_ == stage::securing) return shake_hands();
    send();
    if (stage_ == stage::probing || stage_ == stage::asking) receive();
}

#if defined(SERVING_TLS)

void leader_link::shake_hands() {
    if (shaking_ == nullptr) {
        shaking_ = std::make_unique<serving::client_tls>(with_.keys->for_clients(), true,
                                                         serving::host_in(asked_.address));
        tls_ = shaking_.get();
    }
    const result<void> done = shaking_->secure(socket_);
    if (!done && done.why().code != errc::busy) return end(describe_error(done.why()));
    if (!done) {
        return with_.loop->change(*this,
                                  raftkit::poll_in | (shaking_->unsent() ? raftkit::poll_out : 0));
    }
    channel_.emplace(std::move(socket_), std::move(shaking_));
    begin(stage::probing,
          serving::secret("GET /readyz HTTP/1.1\r\nHost: " + asked_.address + "\r\n\r\n"));
}

#else

void leader_link::shake_hands() { end("this node was built without OpenSSL"); }

#endif

std::string leader_link::describe_error(const raftkit::error& why) const {
#if defined(SERVING_TLS)
    if (tls_ != nullptr && tls_->failure()) {
        const bool refused = tls_->failure().cause == raftkit::tls::fault::by_peer;
        return (refused ? "the leader rejected this node: " : "") + tls_->failure().text;
    }
#endif
    if (why.code == errc::not_found) return "the leader closed the connection";
    return why.os != 0 ? std::strerror(why.os) : to_string(why);
}

// ---- Sending a request ----

// A link serves only one user, because the leader caches one login per connection and closes the
// connection when that user is removed.
bool leader_link::can_take(const forwarded_request& next) {
    if (!is_idle() || !channel_ || asked_.address != next.address ||
        asked_.authorization != next.authorization)
        return false;
    const raftkit::tcp_socket& socket = channel_->socket();
    if (serving::has_input(socket) || serving::has_hung_up(socket) || !channel_->still_trusted())
        end("");
    return is_idle();
}

void leader_link::take(forwarded_request next) {
    asked_ = std::move(next);
    deadline_ = monotonic_now() + asked_.response_timeout;
    begin(stage::asking, std::move(asked_.text));
}

void leader_link::begin(stage next, serving::secret text) {
    stage_ = next;
    out_ = std::move(text);
    sent_ = 0;
    heard_ = {};
    header_.clear();
    value_.clear();
    value_began_ = whole_ = false;
    http_parser_init(&parser_, HTTP_RESPONSE);
    parser_.data = this;
    send();
}

void leader_link::send() {
    if (!channel_) return;
    const result<u64> sent = channel_->write(raftkit::as_bytes(out_.reveal().substr(sent_)));
    if (!sent) return end(describe_error(sent.why()));
    sent_ += static_cast<std::size_t>(*sent);
    const bool more = sent_ < out_.reveal().size() || channel_->unsent();
    with_.loop->change(*this, raftkit::poll_in | (more ? raftkit::poll_out : 0));
}

// ---- Receiving the response ----

http_parser_settings leader_link::callbacks() {
    http_parser_settings made;
    http_parser_settings_init(&made);
    static constexpr auto self = [](http_parser* parser) -> leader_link& {
        return *static_cast<leader_link*>(parser->data);
    };
    made.on_header_field = [](http_parser* parser, const char* text, std::size_t size) {
        if (self(parser).value_began_) self(parser).end_of_header();
        self(parser).header_.append(text, size);
        return 0;
    };
    made.on_header_value = [](http_parser* parser, const char* text, std::size_t size) {
        self(parser).value_began_ = true;
        self(parser).value_.append(text, size);
        return 0;
    };
    made.on_headers_complete = [](http_parser* parser) {
        self(parser).end_of_header();
        // Reject an oversized response. This also rejects a response without Content-Length, for
        // which the parser reports the maximum value.
        return parser->content_length > answer_bytes_max ? -1 : 0;
    };
    made.on_body = [](http_parser* parser, const char* text, std::size_t size) {
        self(parser).heard_.body.append(text, size);
        return 0;
    };
    made.on_message_complete = [](http_parser* parser) {
        self(parser).whole_ = true;
        self(parser).keeps_alive_ = http_should_keep_alive(parser) != 0;
        http_parser_pause(parser, 1);
        return 0;
    };
    return made;
}

void leader_link::end_of_header() {
    for (const char* each : {"Location", "WWW-Authenticate"}) {
        if (strcasecmp(header_.c_str(), each) == 0)
            heard_.headers += std::string(each) + ": " + value_ + "\r\n";
    }
    header_.clear();
    value_.clear();
    value_began_ = false;
}

void leader_link::receive() {
    static const http_parser_settings settings = callbacks();
    static thread_local std::array<char, 64u << 10> piece;  // shared by all links
    if (!channel_) return;
    const result<u64> got = channel_->read(std::as_writable_bytes(std::span(piece)));
    if (!got && got.why().code == errc::busy) return;
    if (!got) return end(describe_error(got.why()));
    const auto size = static_cast<std::size_t>(*got);
    const std::size_t used = http_parser_execute(&parser_, &settings, piece.data(), size);
    // Reuse the connection only if the request was fully sent and nothing follows the response.
    // Leftover bytes would be mistaken for part of the next request or response.
    keeps_alive_ &=
        used == size && sent_ == out_.reveal().size() && !channel_->unsent() && !channel_->ended();
    if (whole_) return take_answer();
    const http_errno why = HTTP_PARSER_ERRNO(&parser_);
    if (why == HPE_CB_headers_complete) return end("the leader's response is larger than 5 MiB");
    if (why != HPE_OK)
        return end(std::string("the leader's response is not valid HTTP: ") +
                   http_errno_description(why));
    if (channel_->ended()) end("the leader closed the connection");
}

void leader_link::take_answer() {
    if (stage_ == stage::probing && !keeps_alive_)
        return end("the leader does not keep the connection open");
    if (stage_ == stage::probing) return take(std::exchange(asked_, {}));
    forwarded_answer made = std::exchange(heard_, {});
    made.was = forwarded_answer::fate::answered;
    made.status = static_cast<int>(parser_.status_code);
    const auto then = std::exchange(asked_.then, nullptr);
    out_ = {};
    stage_ = stage::idle;
    deadline_ = monotonic_now() + idle_max;
    // After a 401 the connection is unauthenticated, and the leader may close it at any time.
    if (!keeps_alive_ || made.status == 401) end("");
    then(made);  // called last, because it may send the next request on this link
}

// ---- Closing ----

void leader_link::check_timeout(raftkit::instant now) {
    if (is_over() || now < deadline_) return;
    end(stage_ == stage::asking ? "the leader did not answer in time (--request-ms)"
                                : "the leader was not reached in time (--request-ms)");
}

void leader_link::end(const std::string& why) {
    using fate = forwarded_answer::fate;
    const forwarded_answer made{stage_ == stage::asking ? fate::unanswered : fate::not_sent, why};
    const auto then = std::exchange(asked_, {}).then;
    stage_ = stage::over;
    hang_up();
    out_ = {};
    serving::release(heard_.body);
    if (then) then(made);
}

void leader_link::hang_up() {
    if (fd >= 0) with_.loop->unwatch(*this);
    fd = -1;
    tls_ = nullptr;
    channel_.reset();
    shaking_.reset();
    socket_.close();
}

}  // namespace sqlited
