#include "session.hpp"

#include <strings.h>

#include <array>

#include <raftkit/server_tools.hpp>
#include <serving/client_sockets.hpp>

#include "access.hpp"
#include "requests.hpp"
#include "statements.hpp"
#include "to_leader.hpp"

namespace sqlited {

namespace {

constexpr std::size_t read_bytes = 64 * 1024;
// A name and the longest password in base64, and much to spare.
constexpr std::size_t authorization_bytes_max = 2048;
constexpr std::size_t stranger_output_max = 64 * 1024;  // that it has not read
constexpr std::string_view continue_text = "HTTP/1.1 100 Continue\r\n\r\n";

void append_some(std::string& to, const char* text, std::size_t size) {
    to.append(text, std::min(size, serving::header_value_bytes_max - to.size()));
}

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
      handle_(std::make_shared<session*>(this)) {
    fd = link_.socket().fd();
    ready = [](raftkit::watcher& self, raftkit::u32 events) noexcept {
        static_cast<session&>(self).on_ready(events);
    };
    http_parser_init(&parser_, HTTP_REQUEST);
    parser_.data = this;
}

session::~session() { *handle_ = nullptr; }

// ---- what comes ----

http_parser_settings session::callbacks() {
    http_parser_settings made;
    http_parser_settings_init(&made);
    static constexpr auto self = [](http_parser* parser) -> session& {
        return *static_cast<session*>(parser->data);
    };
    made.on_message_begin = [](http_parser* parser) {
        session& mine = self(parser);
        mine.end_of_header();  // one behind the body of the request before
        mine.asked_ = {};
        mine.sender_ = {};
        mine.refused_ = {};
        mine.expects_ = false;
        mine.authorization_ = {};
        mine.logins_ = 0;
        mine.reading_ = reading::headers;
        return 0;
    };
    made.on_url = [](http_parser* parser, const char* text, std::size_t size) {
        self(parser).asked_.target.append(text, size);
        return 0;
    };
    made.on_header_field = [](http_parser* parser, const char* text, std::size_t size) {
        session& mine = self(parser);
        if (mine.value_began_) mine.end_of_header();
        append_some(mine.header_, text, size);
        return 0;
    };
    made.on_header_value = [](http_parser* parser, const char* text, std::size_t size) {
        self(parser).take_value({text, size});
        return 0;
    };
    made.on_headers_complete = [](http_parser* parser) {
        self(parser).end_of_headers();
        return 0;
    };
    made.on_body = [](http_parser* parser, const char* text, std::size_t size) {
        return self(parser).take_body({text, size}) ? 0 : 1;
    };
    made.on_message_complete = [](http_parser* parser) {
        session& mine = self(parser);
        mine.asked_.whole = true;
        mine.closing_ |= mine.last_request_ || http_should_keep_alive(parser) == 0;
        http_parser_pause(parser, 1);  // the next request waits for this one's answer
        return 0;
    };
    return made;
}

void session::take_value(std::string_view text) {
    const bool first = !std::exchange(value_began_, true);
    if (strcasecmp(header_.c_str(), "authorization") != 0)
        return append_some(value_, text.data(), text.size());
    if (reading_ == reading::headers && who.needs_login()) {  // not what comes behind a body
        if (first && ++logins_ == 1)
            authorization_ = serving::secret::with_room(authorization_bytes_max);
        logins_ == 1 ? authorization_.add(text) : void(authorization_ = {});
    }
    raftkit::server_tools::wipe(in_.data() + (text.data() - in_.data()), text.size());
}

void session::end_of_header() {
    sender_.record_header(header_, value_);
    expects_ |= strcasecmp(header_.c_str(), "expect") == 0;
    asked_.forwarded |= strcasecmp(header_.c_str(), forwarded_header) == 0;
    header_.clear();
    value_.clear();
    value_began_ = false;
}

void session::end_of_headers() {
    end_of_header();
    asked_.method = http_method_str(static_cast<http_method>(parser_.method));
    // Who offers another protocol, as Java's client does with HTTP/2, may be answered in this.
    if (parser_.method != HTTP_CONNECT) parser_.upgrade = 0;
    refused_ = check_request_origin(*this, asked_, sender_);
    if (who.needs_login()) {
        reading_ = reading::login;
        return http_parser_pause(&parser_, 1);
    }
    reading_ = reading::body;
    if (expects_ && refused_.status == 0) out_ += continue_text;
}

bool session::take_body(std::string_view text) {
    if (reading_ != reading::body) {
        dropped_ += text.size();
        return true;
    }
    asked_.body.append(text);
    return asked_.body.size() <= body_bytes_max;
}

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
    if (got) in_.append(piece.data(), static_cast<std::size_t>(*got));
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
    while (!answering_ && !closing_ && !gone_ && !in_.empty()) {
        answering_ = true;
        if (!parse()) {
            leave();
        } else if (reading_ == reading::login) {
            log_in();
        } else {
            go_on_with_request();
        }
    }
    processing_ = false;
    if (!answering_ && link_.at_end_of_stream()) {  // all that it has asked is answered
        closing_ = true;
        server_->flush_later(*this);
    }
    update_interest();
}

// False: a stranger has cost enough. A dropped body costs no memory, and does not count: who sends
// all of it before it reads must still get its 401, within the time that strangers have.
bool session::parse() {
    static const http_parser_settings settings = callbacks();
    dropped_ = 0;
    const std::size_t used = http_parser_execute(&parser_, &settings, in_.data(), in_.size());
    in_.erase(0, used);
    if (HTTP_PARSER_ERRNO(&parser_) == HPE_PAUSED) http_parser_pause(&parser_, 0);
    return who.count_input(used - std::min(used, dropped_)) &&
           !(who.is_unauthenticated() && out_.size() > stranger_output_max);
}

void session::log_in() {
    // A foreign page gets no password tried.
    if (refused_.status != 0 ||
        who.log_in_with_header(authorization_.reveal(), [this] { admit(); }))
        admit();
}

void session::admit() {
    serving::rejection said = std::exchange(refused_, {});
    if (said.status == 0) said = check_user_role(*this, asked_, logins_);
    if (said.status != 0) {
        reading_ = reading::body_of_answered;
        // Who waited for 100 Continue may send its body or not: nothing can follow that.
        last_request_ = expects_ || http_should_keep_alive(&parser_) == 0;
        return answer(said.status, error_json(said.reason), "application/json",
                      said.status == 401 ? login_challenge : "");
    }
    const bool user = who.current_role() != serving::role::none;
    reading_ = user ? reading::body : reading::dropped_body;
    if (user && expects_) out_ += continue_text;
    take_more();
}

void session::go_on_with_request() {
    const http_errno why = HTTP_PARSER_ERRNO(&parser_);
    const bool broken = why != HPE_OK || parser_.upgrade != 0;
    // A request that is whole is dealt with once: an empty line behind it begins no other.
    const reading was = asked_.whole ? std::exchange(reading_, reading::headers) : reading_;
    if (was == reading::headers && !broken) {
        answering_ = false;
    } else if (was == reading::body_of_answered) {
        closing_ |= broken;
        end_of_answer();
    } else if (refused_.status != 0 && (asked_.whole || broken || expects_)) {
        closing_ |= broken || !asked_.whole;
        const serving::rejection said = std::exchange(refused_, {});
        answer(said.status, error_json(said.reason));
    } else if (broken) {
        closing_ = true;
        asked_.method.clear();  // the request's before
        const bool large = why == HPE_CB_body;
        answer(
            large ? 413 : 400,
            error_json(
                large ? "the request body is larger than 4 MiB: only /db/load accepts a larger body"
                : parser_.upgrade != 0 ? "CONNECT is not supported: sqlited is not a proxy"
                                       : http_errno_description(why)));
    } else if (asked_.whole || (refused_.status == 0 && takes_pieces(asked_) &&
                                asked_.body.size() >= piece_bytes)) {
        run_guarded([this] { carry_out(*this, asked_); });
    } else {
        answering_ = false;  // more has to come
    }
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
    if (answering_ || !in_.empty() || !out_.empty()) return;
    serving::release(in_);
    serving::release(out_);
    if (asked_.whole) serving::release(asked_.body);
}

// ---- what leaves ----

void session::answer(int status, std::string_view body, const char* type,
                     const std::string& more_headers) {
    // pyrqlite does not read the body of an error. On the same connection, it would send its next
    // request, fail to read the response, and send that request again.
    if (status != 200 && server_->values().api == api_dialect::rqlite) close_after_answer();
    out_ += "HTTP/1.1 " + std::to_string(status) + " " +
            http_status_str(static_cast<http_status>(status)) + "\r\nContent-Type: " + type +
            "\r\nContent-Length: " + std::to_string(body.size() + 1) + "\r\n" + more_headers +
            (closing_ || last_request_ ? "Connection: close\r\n\r\n" : "\r\n");
    if (asked_.method != "HEAD") out_.append(body).push_back('\n');
    end_of_answer();
}

void session::begin_answer(raftkit::u64 bytes, const char* type) {
    out_ += "HTTP/1.1 200 OK\r\nContent-Type: " + std::string(type) +
            "\r\nContent-Length: " + std::to_string(bytes) + "\r\n\r\n";
}

void session::send_part(std::string_view bytes, std::function<void()> next) {
    out_.append(bytes);
    when_sent_ = std::move(next);
    if (!when_sent_) return end_of_answer();
    server_->flush_later(*this);
}

// A close with input unread would take the answer back. A user, or who has shaken hands, is worth
// waiting for.
void session::close_after_answer() {
    if (asked_.whole || !(who.needs_login() || link_.secured())) return void(closing_ = true);
    reading_ = reading::body_of_answered;
    last_request_ = true;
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
    if (!has_output() && closing_ && !answering_) return leave();
    update_interest();
}

void session::update_interest() {
    if (gone_) return;
    server_->count_bytes(*this);
    if (server_->busy() && !std::exchange(parked_, true)) server_->park(*this);
    const bool reads = !answering_ && !closing_ && !server_->busy();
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
