#include "session.hpp"

#include <array>
#include <limits>

#include <raftkit/remote/http/response.hpp>
#include <raftkit/server_tools.hpp>
#include <serving/clients/client_sockets.hpp>
#include <serving/status/wording.hpp>

#include "access.hpp"
#include "requests.hpp"
#include "statements.hpp"
#include "to_leader.hpp"

namespace sqlited {

namespace {

constexpr std::size_t read_bytes = 64 * 1024;
constexpr std::size_t stranger_output_max = 64 * 1024;  // that it has not read
constexpr std::size_t output_pause_bytes = 1u << 20;
constexpr const char* body_too_large =
    "the request body is larger than 4 MiB: only /db/load accepts a larger body";

int hex_value(char of) {
    if (of >= '0' && of <= '9') return of - '0';
    const char lower = static_cast<char>(of | 0x20);
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

}  // namespace

std::string request::parameter(std::string_view name) const {
    std::string_view rest = target;
    rest.remove_prefix(std::min(rest.find('?'), rest.size()));
    while (!rest.empty()) {
        rest.remove_prefix(1);  // ? or &
        const std::string_view one = rest.substr(0, rest.find('&'));
        rest.remove_prefix(one.size());
        if (one.substr(0, one.find('=')) != name) continue;
        std::string value;
        for (std::size_t k = name.size() + 1; k < one.size(); ++k) {
            const bool encoded = one[k] == '%' && one.size() - k > 2 &&
                                 hex_value(one[k + 1]) >= 0 && hex_value(one[k + 2]) >= 0;
            if (encoded) {
                value += static_cast<char>(hex_value(one[k + 1]) << 4 | hex_value(one[k + 2]));
                k += 2;
            } else {
                value += one[k] == '+' ? ' ' : one[k];
            }
        }
        return value;
    }
    return {};
}

session::session(server& of, serving::channel link, raftkit::u64)
    : who(of.door(), raftkit::server_tools::remote_host(link.socket()), [this] { leave(); }),
      server_(&of),
      link_(std::move(link)),
      handle_(std::make_shared<session*>(this)),
      input_(serving::beast_parser(http::message_kind::request), serving::tls_port_advice) {
    fd = link_.socket().fd();
    ready = [](raftkit::watcher& self, raftkit::u32 events) noexcept {
        static_cast<session&>(self).on_ready(events);
    };
}

session::~session() { *handle_ = nullptr; }

// ---- what comes ----

void session::on_ready(raftkit::u32 events) {
    if (gone_) return;
    if ((events & raftkit::poll_error) != 0 && (events & raftkit::poll_in) == 0) return leave();
    if ((events & raftkit::poll_out) != 0) {
        active |= link_.has_unsent_output();
        flush();
    }
    if ((events & raftkit::poll_in) != 0 && !gone_) take_input();
}

void session::take_input() {
    if (who.is_unauthenticated() && !server_->has_time()) return;  // the poller tells again
    static thread_local std::array<char, read_bytes> piece;        // all share it
    const raftkit::result<raftkit::u64> got =
        link_.read({reinterpret_cast<std::byte*>(piece.data()), read_bytes});
    if (got) input_.append({piece.data(), static_cast<std::size_t>(*got)});
    if (got && who.needs_login())
        raftkit::server_tools::wipe(piece.data(), static_cast<std::size_t>(*got));
    active |= bool(got);
    if (!got && got.why().code != raftkit::errc::busy) {
        const bool said_all = got.why().code == raftkit::errc::not_found;
        if (!said_all || !has_output()) return leave();
        closing_ = true;  // once it has read the rest of its answer
        return update_interest();
    }
    process();
}

void session::process() {
    if (std::exchange(processing_, true)) return;
    for (bool more = true; more && !answering_ && !closing_ && !gone_;) {
        paused_ = reading_ == reading::head && must_flush_first();
        more = !paused_ && take_event();
    }
    processing_ = false;
    if (!answering_ && !paused_ && link_.at_end_of_stream()) {  // all that it has asked is answered
        closing_ = true;
        server_->flush_later(*this);
    }
    update_interest();
}

// Returns whether the next request must wait for flush(). The size of the output alone does not
// bound the work in one event-loop iteration: HEAD /metrics is costly, but has a short response.
bool session::must_flush_first() {
    return out_.size() > output_pause_bytes ||
           (!out_.empty() && !input_.is_idle() && !server_->has_time());
}

// Handles the reader's next event. Returns false if more input is needed.
bool session::take_event() {
    using http::event;
    const event next = input_.next();
    // A discarded body needs no memory, so it does not count against the limit before a login. A
    // client that sends its whole body before it reads must still get its 401.
    if (!who.count_input(input_.overhead_bytes()) ||
        (who.is_unauthenticated() && out_.size() > stranger_output_max)) {
        leave();
        return false;
    }
    switch (next) {
        case event::head: begin_request(); break;
        case event::body: take_body(input_.body()); break;
        case event::end:
            asked_.whole = true;
            if (std::exchange(reading_, reading::head) != reading::body_of_answered) run_handler();
            break;
        case event::error:
            closing_ = true;
            if (reading_ != reading::body_of_answered) reject(input_.error());
            server_->flush_later(*this);
            break;
        case event::need_more:
            if (reading_ == reading::body && asked_.body.size() >= piece_bytes &&
                takes_pieces(asked_))
                run_handler();
            return false;
    }
    return true;
}

void session::begin_request() {
    asked_ = {};
    asked_.method = head().method == "HEAD" ? "GET" : head().method;
    asked_.target = head().target;
    asked_.forwarded = !head().values_of(forwarded_header).empty();
    answering_ = true;
    // The origin is checked first, so that a foreign web page cannot try passwords.
    http::rejection rejected = check_request_origin(*this, asked_, head().sender);
    if (rejected.status != 0 ||
        who.log_in_with_header(authorization().reveal(), [this] { admit({}); }))
        admit(std::move(rejected));
}

// Decides from the head alone whether the body is stored.
void session::admit(http::rejection rejected) {
    if (rejected.status == 0) rejected = check_user_role(*this, asked_, head().authorization_count);
    if (rejected.status != 0) {
        reading_ = reading::body_of_answered;
        // A client that waited for 100 Continue may or may not send its body now, so the start of
        // its next request is unknown.
        closing_ |= head().expects_continue;
        return reject(rejected);
    }
    const bool user = who.current_role() != serving::role::none;
    reading_ = user ? reading::body : reading::dropped_body;
    if (user && head().content_length > body_bytes_max && !takes_pieces(asked_))
        return reject({413, body_too_large});
    if (head().expects_continue) out_ += http::continue_response;
    take_more();
}

void session::take_body(std::string_view data) {
    if (reading_ != reading::body) return;
    asked_.body.append(data);
    if (asked_.body.size() > body_bytes_max) reject({413, body_too_large});
}

void session::run_handler() {
    answering_ = true;
    run_guarded([this] { carry_out(*this, asked_); });
}

void session::reject(const http::rejection& why) {
    answer(why.status, error_json(why.reason), "application/json",
           why.status == 401 ? login_challenge : "");
}

void session::take_more() {
    answering_ = false;
    process();
}

void session::unpark() {
    parked_ = false;
    if (!gone_ && interest_ == 0) update_interest();
}

void session::release_buffers() {
    if (answering_ || !out_.empty()) return;
    input_.release_buffer();
    serving::release(out_);
    if (asked_.whole) serving::release(asked_.body);
}

// ---- what leaves ----

// Returns whether a body must follow.
bool session::append_head(int status, raftkit::u64 bytes, const char* type,
                          std::string_view headers) {
    // A response in the middle of a body ends the connection, because no handler takes the rest.
    closing_ |= !head().keep_alive || reading_ == reading::body;
    return http::append_response_head(out_, head(), {status, bytes, type, headers}, !closing_);
}

void session::answer(int status, std::string_view body, const char* type,
                     const std::string& more_headers) {
    // pyrqlite does not read the body of an error. On the same connection, it would send its next
    // request, fail to read the response, and send that request again. A follower that forwards
    // requests keeps its connection, or each rejection would cost an overloaded leader a login.
    if (status != 200 && server_->values().api == api_dialect::rqlite && !asked_.forwarded)
        close_after_answer();
    if (append_head(status, body.size() + 1, type, more_headers)) out_.append(body).push_back('\n');
    end_of_answer();
}

void session::begin_answer(raftkit::u64 bytes, const char* type) {
    streams_body_ = append_head(200, bytes, type, "");
}

void session::send_part(std::string_view bytes, std::function<void()> next) {
    if (!streams_body_) return end_of_answer();
    out_.append(bytes);
    when_sent_ = std::move(next);
    if (!when_sent_) return end_of_answer();
    server_->flush_later(*this);
}

void session::end_of_answer() {
    answering_ = false;
    server_->flush_later(*this);
    process();
}

void session::fail_request(const std::exception& failure, std::size_t output_before) {
    *handle_ = nullptr;  // Work that is already under way must not answer a second time.
    out_.resize(std::min(out_.size(), output_before));
    closing_ = true;
    const std::string text = "node " + std::to_string(server_->values().id.value) +
                             " failed while handling a request (" + failure.what() + ")";
    server_->warn(text + " and keeps serving: please report this as a bug");
    answer(500, error_json(text + ": if the request was a change, check whether it took effect "
                                  "before you repeat it"));
}

void session::flush() {
    while (has_output()) {
        const raftkit::result<raftkit::u64> sent = link_.write(raftkit::as_bytes(out_));
        if (!sent) return leave();
        if (*sent == 0) break;
        active = true;
        out_.erase(0, static_cast<std::size_t>(*sent));
    }
    serving::release_if_large(out_);
    if (!has_output() && when_sent_) std::exchange(when_sent_, nullptr)();
    if (paused_) process();
    if (!has_output() && closing_ && !answering_) {
        // The client may still be sending a database of any size.
        if (!input_.is_idle() || serving::has_input(link_.socket()))
            link_.linger_bytes = std::numeric_limits<raftkit::u64>::max();
        return leave();
    }
    update_interest();
}

void session::update_interest() {
    if (gone_) return;
    server_->count_bytes(*this);
    if (server_->busy() && !std::exchange(parked_, true)) server_->park(*this);
    const bool reads = !answering_ && !closing_ && !paused_ && !server_->busy();
    const raftkit::u32 wanted =
        (reads ? raftkit::poll_in : 0) | (has_output() ? raftkit::poll_out : 0);
    if (wanted != std::exchange(interest_, wanted)) server_->change(*this, wanted);
}

void session::leave() {
    if (std::exchange(gone_, true)) return;
    *handle_ = nullptr;
    give_up_load(*server_, asked_);
    server_->forget(*this);
}

}  // namespace sqlited
