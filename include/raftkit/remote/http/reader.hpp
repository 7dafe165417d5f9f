#pragma once
// Turns the bytes of one connection into HTTP/1.1 messages. It does no I/O.
//
//   bytes ─▶ reader: lines and limits ─▶ parser: syntax ─▶ interpret_head(): meaning ─▶ events
//
// Each message produces the event `head`, any number of `body` events, and `end`. The messages and
// errors do not depend on how the bytes were split.

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/remote/http/head.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::http {

enum class event { need_more, head, body, end, error };

/// Reads the messages of one connection. Not thread-safe.
template <class Parser = builtin_parser>
class reader {
public:
    /// The limits on a head and on a trailer section. The size includes the start line.
    static constexpr std::size_t head_bytes_max = 80u << 10, fields_max = 256;
    /// The limit on the line with a chunk's size and extensions.
    static constexpr std::size_t chunk_line_bytes_max = 4096;

    reader() = default;
    /// `tls_advice` ends the error for a client that starts a TLS handshake.
    explicit reader(Parser syntax, const char* tls_advice = "")
        : parser_(std::move(syntax)), tls_advice_(tls_advice) {}
    reader(reader&&) = delete;
    ~reader();

    /// Adds received bytes. To keep the buffer bounded, add more only after `need_more`.
    void append(std::string_view bytes);
    /// Returns the next event. After an error, it returns `error` forever.
    event next();

    /// Returns the head of the current message, which is valid until the call of next() that
    /// follows `end`. After an error, it is valid only as an argument of append_response().
    const message_head& head() const { return head_; }
    /// Returns the data of a `body` event, which is valid until the next non-const call.
    std::string_view body() const { return body_; }
    /// Returns the status and the message with which a server responds to an `error` event.
    const rejection& error() const { return error_; }
    /// Returns the number of bytes other than body data that the last call of next() consumed.
    std::size_t overhead_bytes() const { return overhead_bytes_; }

    /// Returns whether all input has been consumed, and no message is incomplete.
    bool is_idle() const;
    /// Returns the size of the buffer's allocation.
    std::size_t memory() const { return buffer_.capacity(); }
    /// Frees the buffer if it holds no input.
    void release_buffer();

private:
    enum class state {
        start_line,
        fields,
        data,
        chunk_end,
        chunk_line,
        trailers,
        message_end,
        after_message,
        failed
    };
    // A step that has no event to report returns nothing, and the next step follows.
    using step = std::optional<event>;

    step read_start_line();
    step read_fields();
    step read_data();
    step read_chunk_end();
    step read_chunk_line();
    step check_version(std::string_view request_line);
    step finish_head();
    step finish_chunk_header();
    step scan_line(std::size_t limit, std::string_view& line);
    bool accept_bare_lf();
    event fail(rejection why);
    void consume_scanned();
    std::string_view unread() const { return {buffer_.data() + start_, buffer_.size() - start_}; }

    Parser parser_;
    const char* tls_advice_ = "";
    state state_ = state::start_line;
    std::vector<char> buffer_;
    std::size_t start_ = 0;                     // of the unread input in `buffer_`
    std::size_t scanned_ = 0, line_start_ = 0;  // offsets in the unread input
    std::size_t field_count_ = 0, overhead_bytes_ = 0;
    std::uint64_t data_left_ = 0;  // of the body or the current chunk
    bool has_bare_lf_ = false;     // Whether a line of the current head ends with LF alone.
    message_head head_;
    std::string_view body_;
    rejection error_;
};

/// Returns whether `input` starts with an HTTP request line, for a port that also serves another
/// protocol. An incomplete line counts only if it has a path and exceeds `line_bytes_max`.
bool starts_with_request_line(std::string_view input, std::size_t line_bytes_max);

namespace detail {

inline constexpr char tls_handshake_record = 0x16;
inline constexpr const char* invalid_line_end =
    "a line ends with CR or LF alone: end each line with CRLF";

inline rejection rejection_for(syntax_error mistake) {
    switch (mistake) {
        case syntax_error::none: return {};
        case syntax_error::start_line:
            return {400,
                    "the first line is not valid HTTP: a request starts with METHOD /PATH "
                    "HTTP/1.1, and a space in the URL must be written as %20"};
        case syntax_error::field:
            return {400,
                    "a header is malformed: write it on one line as NAME: VALUE, with no space "
                    "before the colon"};
        case syntax_error::framing: return {400, invalid_framing};
        case syntax_error::chunk:
            return {400,
                    "the chunked body is malformed: each chunk needs its size in hexadecimal, "
                    "CRLF, exactly that much data, and CRLF"};
        case syntax_error::chunks_unsupported:
            return {411, "this port does not accept a chunked body: send Content-Length"};
    }
    return {};
}

inline bool is_control_character(char each) {
    return (static_cast<unsigned char>(each) < 0x20 && each != '\t') || each == 0x7f;
}

inline bool is_last_chunk(std::string_view line) {
    return line.starts_with('0') &&
           line.find_first_not_of('0') == line.find_first_not_of("0123456789abcdefABCDEF");
}

inline std::string with_crlf(std::string_view head) {
    std::string text;
    text.reserve(2 * head.size());  // Growing would leave copies of credentials behind.
    for (const char each : head) {
        if (each == '\n') text += '\r';
        if (each != '\r') text += each;
    }
    return text;
}

}  // namespace detail

// Unread input may contain credentials, so it is wiped whenever it is moved, consumed or freed.
template <class Parser>
reader<Parser>::~reader() {
    raftkit::detail::wipe(buffer_.data() + start_, unread().size());
}

template <class Parser>
void reader<Parser>::append(std::string_view bytes) {
    if (state_ == state::failed) return;
    const std::size_t kept = unread().size();
    if (kept + bytes.size() > buffer_.capacity() || (start_ != 0 && kept != 0)) {
        std::vector<char> moved;
        moved.reserve(2 * kept + bytes.size());
        moved.assign(unread().begin(), unread().end());
        raftkit::detail::wipe(buffer_.data() + start_, kept);
        buffer_.swap(moved);
    }
    buffer_.resize(kept);
    start_ = 0;
    buffer_.insert(buffer_.end(), bytes.begin(), bytes.end());
}

template <class Parser>
void reader<Parser>::consume_scanned() {
    raftkit::detail::wipe(buffer_.data() + start_, scanned_);
    start_ += scanned_;
    overhead_bytes_ += scanned_;
    scanned_ = line_start_ = field_count_ = 0;
}

template <class Parser>
bool reader<Parser>::is_idle() const {
    const bool complete = state_ == state::start_line || state_ == state::message_end ||
                          state_ == state::after_message;
    return complete && unread().empty();
}

template <class Parser>
void reader<Parser>::release_buffer() {
    if (!unread().empty()) return;
    std::vector<char>().swap(buffer_);
    start_ = 0;
}

template <class Parser>
event reader<Parser>::next() {
    overhead_bytes_ = 0;
    step outcome;
    while (!outcome) {
        switch (state_) {
            case state::start_line: outcome = read_start_line(); break;
            case state::fields:
            case state::trailers: outcome = read_fields(); break;
            case state::data: outcome = read_data(); break;
            case state::chunk_end: outcome = read_chunk_end(); break;
            case state::chunk_line: outcome = read_chunk_line(); break;
            case state::message_end: state_ = state::after_message; return event::end;
            case state::after_message:
                head_ = {};
                state_ = state::start_line;
                break;
            case state::failed: return event::error;
        }
    }
    return *outcome;
}

template <class Parser>
event reader<Parser>::fail(rejection why) {
    const bool in_head = state_ == state::start_line || state_ == state::fields;
    if (in_head && unread().starts_with("HEAD ")) head_.method = "HEAD";
    head_.keep_alive = false;
    error_ = std::move(why);
    state_ = state::failed;
    return event::error;
}

// Returns whether the current line may end with LF alone, and records that it does.
template <class Parser>
bool reader<Parser>::accept_bare_lf() {
    if (state_ != state::start_line && state_ != state::fields) return false;
    std::string_view head = unread().substr(0, scanned_);
    const std::string_view method = take_until(head, " ");
    has_bare_lf_ = has_bare_lf_ || is_status_request(method, take_until(head, " "));
    return has_bare_lf_;
}

// Scans to the end of the current line, which must be within the first `limit` unread bytes.
// Returns no event if `line` has been set.
template <class Parser>
std::optional<event> reader<Parser>::scan_line(std::size_t limit, std::string_view& line) {
    const std::string_view text = unread().substr(0, limit);
    for (; scanned_ < text.size(); ++scanned_) {
        const char each = text[scanned_];
        const bool after_cr = scanned_ > line_start_ && text[scanned_ - 1] == '\r';
        if (after_cr && each != '\n') return fail({400, detail::invalid_line_end});
        if (each == '\n') {
            if (!after_cr && !accept_bare_lf()) return fail({400, detail::invalid_line_end});
            line = text.substr(line_start_, scanned_ - line_start_ - (after_cr ? 1 : 0));
            line_start_ = ++scanned_;
            return {};
        }
        if (each == '\r' || !detail::is_control_character(each)) continue;
        if (state_ == state::start_line && text[0] == detail::tls_handshake_record)
            return fail(
                {400, std::string("this port does not use TLS: use http://") + tls_advice_});
        return fail({400, "a line contains a control character, which HTTP does not allow"});
    }
    if (text.size() < limit) return event::need_more;
    if (state_ == state::start_line)
        return fail({414, "the URL is longer than 80 KiB: send long data in the body of a POST"});
    if (state_ == state::chunk_line)
        return fail({400, "a chunk's size line is longer than 4 KiB: remove its extensions"});
    return fail({431, "the URL and headers are larger than 80 KiB: send fewer or shorter headers"});
}

// ---- The head ----

template <class Parser>
std::optional<event> reader<Parser>::read_start_line() {
    std::string_view line;
    if (const step outcome = scan_line(head_bytes_max, line)) return outcome;
    if (line.empty()) {  // Some clients send an extra CRLF after a body (RFC 9112, section 2.2).
        consume_scanned();
        return {};
    }
    if (parser_.kind() == message_kind::request) {
        if (const step outcome = check_version(line)) return outcome;
    }
    state_ = state::fields;
    return {};
}

// This runs before the headers arrive, so a client of another protocol gets an error at once.
template <class Parser>
std::optional<event> reader<Parser>::check_version(std::string_view request_line) {
    const std::string_view version = request_line.substr(request_line.rfind(' ') + 1);
    if (version.size() != 8 || !version.starts_with("HTTP/") || !is_digit(version[5]) ||
        version[6] != '.' || !is_digit(version[7]))
        return fail(detail::rejection_for(syntax_error::start_line));
    if (version[5] != '1') return fail({505, "this HTTP version is not supported: use HTTP/1.1"});
    // A later minor version is handled as HTTP/1.1 (RFC 9110, section 2.5).
    if (version[7] > '1') buffer_[start_ + request_line.size() - 1] = '1';
    return {};
}

template <class Parser>
std::optional<event> reader<Parser>::read_fields() {
    std::string_view line;
    if (const step outcome = scan_line(head_bytes_max, line)) return outcome;
    if (line.empty()) return state_ == state::fields ? finish_head() : finish_chunk_header();
    if (line[0] == ' ' || line[0] == '\t') return fail(detail::rejection_for(syntax_error::field));
    if (++field_count_ > fields_max)
        return fail({431, "there are more than 256 headers: send fewer headers"});
    return {};
}

template <class Parser>
std::optional<event> reader<Parser>::finish_head() {
    const std::string_view received = unread().substr(0, scanned_);
    std::string corrected = has_bare_lf_ ? detail::with_crlf(received) : std::string();
    head_syntax syntax;
    rejection why =
        detail::rejection_for(parser_.parse_head(has_bare_lf_ ? corrected : received, syntax));
    if (why.status == 0) why = interpret_head(parser_.kind(), syntax, head_);
    raftkit::detail::wipe(corrected.data(), corrected.size());
    if (why.status != 0) return fail(std::move(why));
    if (std::exchange(has_bare_lf_, false)) {
        if (head_.has_body()) return fail({400, detail::invalid_line_end});
        head_.keep_alive = false;
    }
    consume_scanned();
    data_left_ = head_.content_length;
    state_ = data_left_ != 0 ? state::data : state::message_end;
    if (head_.is_chunked) state_ = state::chunk_line;
    return event::head;
}

// ---- The body ----

template <class Parser>
std::optional<event> reader<Parser>::read_data() {
    const std::uint64_t size = std::min<std::uint64_t>(data_left_, unread().size());
    if (size == 0) return event::need_more;
    body_ = unread().substr(0, static_cast<std::size_t>(size));
    start_ += body_.size();
    data_left_ -= size;
    if (head_.is_chunked) parser_.skip_chunk_data(body_);
    if (data_left_ == 0) state_ = head_.is_chunked ? state::chunk_end : state::message_end;
    return event::body;
}

template <class Parser>
std::optional<event> reader<Parser>::read_chunk_end() {
    constexpr std::string_view crlf = "\r\n";
    const std::string_view text = unread().substr(0, crlf.size());
    if (!crlf.starts_with(text)) return fail(detail::rejection_for(syntax_error::chunk));
    if (text != crlf) return event::need_more;
    scanned_ = line_start_ = crlf.size();
    state_ = state::chunk_line;
    return {};
}

template <class Parser>
std::optional<event> reader<Parser>::read_chunk_line() {
    std::string_view line;
    if (const step outcome = scan_line(chunk_line_bytes_max, line)) return outcome;
    if (!detail::is_last_chunk(line)) return finish_chunk_header();
    state_ = state::trailers;
    return {};
}

template <class Parser>
std::optional<event> reader<Parser>::finish_chunk_header() {
    const syntax_error mistake =
        parser_.parse_chunk_header(unread().substr(0, scanned_), data_left_);
    if (mistake != syntax_error::none) return fail(detail::rejection_for(mistake));
    consume_scanned();
    state_ = state_ == state::trailers ? state::message_end : state::data;
    return {};
}

inline bool starts_with_request_line(std::string_view input, std::size_t line_bytes_max) {
    input.remove_prefix(std::min(input.find_first_not_of("\r\n"), input.size()));
    // This runs for every inline Redis command, so it must not search the whole pipeline.
    const std::string_view method = input.substr(0, input.substr(0, sizeof "OPTIONS").find(' '));
    if (!is_standard_method(method)) return false;
    const std::size_t end = input.find('\n');
    if (end == std::string_view::npos)
        return input.size() > line_bytes_max && input.substr(method.size()).starts_with(" /");
    const std::string_view line = input.substr(0, end);
    const std::size_t last_space = line.rfind(' ');
    return last_space != line.find(' ') && line.substr(last_space + 1).starts_with("HTTP/");
}

}  // namespace remote::http
RAFTKIT_NAMESPACE_END
