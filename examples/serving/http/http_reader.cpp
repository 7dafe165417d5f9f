#include "http_reader.hpp"

namespace serving::http {

namespace {

using raftkit::server_tools::wipe;

constexpr char tls_handshake_record = 0x16;
constexpr const char* invalid_line_end = "a line ends with CR or LF alone: end each line with CRLF";

rejection rejection_for(syntax_error error) {
    switch (error) {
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

bool is_control_character(char each) {
    return (static_cast<unsigned char>(each) < 0x20 && each != '\t') || each == 0x7f;
}

bool is_last_chunk(std::string_view line) {
    return line.starts_with('0') &&
           line.find_first_not_of('0') == line.find_first_not_of("0123456789abcdefABCDEF");
}

std::string with_crlf(std::string_view head) {
    std::string text;
    text.reserve(2 * head.size());  // Growing would leave copies of credentials behind.
    for (const char each : head) {
        if (each == '\n') text += '\r';
        if (each != '\r') text += each;
    }
    return text;
}

}  // namespace

// Unread input may contain credentials, so it is wiped whenever it is moved, consumed or freed.
reader::~reader() { wipe(buffer_.data() + start_, unread().size()); }

void reader::append(std::string_view bytes) {
    if (state_ == state::failed) return;
    const std::size_t kept = unread().size();
    if (kept + bytes.size() > buffer_.capacity() || (start_ != 0 && kept != 0)) {
        std::vector<char> moved;
        moved.reserve(2 * kept + bytes.size());
        moved.assign(unread().begin(), unread().end());
        wipe(buffer_.data() + start_, kept);
        buffer_.swap(moved);
    }
    buffer_.resize(kept);
    start_ = 0;
    buffer_.insert(buffer_.end(), bytes.begin(), bytes.end());
}

void reader::consume_scanned() {
    wipe(buffer_.data() + start_, scanned_);
    start_ += scanned_;
    overhead_bytes_ += scanned_;
    scanned_ = line_start_ = field_count_ = 0;
}

bool reader::is_idle() const {
    const bool complete = state_ == state::start_line || state_ == state::message_end ||
                          state_ == state::after_message;
    return complete && unread().empty();
}

void reader::release_buffer() {
    if (!unread().empty()) return;
    std::vector<char>().swap(buffer_);
    start_ = 0;
}

reader::event reader::next() {
    overhead_bytes_ = 0;
    step result;
    while (!result) {
        switch (state_) {
            case state::start_line: result = read_start_line(); break;
            case state::fields:
            case state::trailers: result = read_fields(); break;
            case state::data: result = read_data(); break;
            case state::chunk_end: result = read_chunk_end(); break;
            case state::chunk_line: result = read_chunk_line(); break;
            case state::message_end: state_ = state::after_message; return event::end;
            case state::after_message:
                head_ = {};
                state_ = state::start_line;
                break;
            case state::failed: return event::error;
        }
    }
    return *result;
}

reader::event reader::fail(rejection why) {
    const bool in_head = state_ == state::start_line || state_ == state::fields;
    if (in_head && unread().starts_with("HEAD ")) head_.method = "HEAD";
    head_.keep_alive = false;
    error_ = std::move(why);
    state_ = state::failed;
    return event::error;
}

// Returns whether the current line may end with LF alone, and records that it does.
bool reader::accept_bare_lf() {
    if (state_ != state::start_line && state_ != state::fields) return false;
    std::string_view head = unread().substr(0, scanned_);
    const std::string_view method = take_until(head, " ");
    has_bare_lf_ = has_bare_lf_ || is_status_request(method, take_until(head, " "));
    return has_bare_lf_;
}

// Scans to the end of the current line, which must be within the first `limit` unread bytes.
// Returns no event if `line` has been set.
reader::step reader::scan_line(std::size_t limit, std::string_view& line) {
    const std::string_view text = unread().substr(0, limit);
    for (; scanned_ < text.size(); ++scanned_) {
        const char each = text[scanned_];
        const bool after_cr = scanned_ > line_start_ && text[scanned_ - 1] == '\r';
        if (after_cr && each != '\n') return fail({400, invalid_line_end});
        if (each == '\n') {
            if (!after_cr && !accept_bare_lf()) return fail({400, invalid_line_end});
            line = text.substr(line_start_, scanned_ - line_start_ - (after_cr ? 1 : 0));
            line_start_ = ++scanned_;
            return {};
        }
        if (each == '\r' || !is_control_character(each)) continue;
        if (state_ == state::start_line && text[0] == tls_handshake_record)
            return fail({400, "this port does not use TLS: use http://, or the --tls-port"});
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

reader::step reader::read_start_line() {
    std::string_view line;
    if (const step result = scan_line(head_bytes_max, line)) return result;
    if (line.empty()) {  // Some clients send an extra CRLF after a body (RFC 9112, section 2.2).
        consume_scanned();
        return {};
    }
    if (parser_->kind() == message_kind::request) {
        if (const step result = check_version(line)) return result;
    }
    state_ = state::fields;
    return {};
}

// This runs before the headers arrive, so a client of another protocol gets an error at once.
reader::step reader::check_version(std::string_view request_line) {
    const std::string_view version = request_line.substr(request_line.rfind(' ') + 1);
    if (version.size() != 8 || !version.starts_with("HTTP/") || !is_digit(version[5]) ||
        version[6] != '.' || !is_digit(version[7]))
        return fail(rejection_for(syntax_error::start_line));
    if (version[5] != '1') return fail({505, "this HTTP version is not supported: use HTTP/1.1"});
    // A later minor version is handled as HTTP/1.1 (RFC 9110, section 2.5).
    if (version[7] > '1') buffer_[start_ + request_line.size() - 1] = '1';
    return {};
}

reader::step reader::read_fields() {
    std::string_view line;
    if (const step result = scan_line(head_bytes_max, line)) return result;
    if (line.empty()) return state_ == state::fields ? finish_head() : finish_chunk_header();
    if (line[0] == ' ' || line[0] == '\t') return fail(rejection_for(syntax_error::field));
    if (++field_count_ > fields_max)
        return fail({431, "there are more than 256 headers: send fewer headers"});
    return {};
}

reader::step reader::finish_head() {
    const std::string_view received = unread().substr(0, scanned_);
    std::string corrected = has_bare_lf_ ? with_crlf(received) : std::string();
    head_syntax syntax;
    rejection why = rejection_for(parser_->parse_head(has_bare_lf_ ? corrected : received, syntax));
    if (why.status == 0) why = interpret_head(parser_->kind(), syntax, head_);
    wipe(corrected.data(), corrected.size());
    if (why.status != 0) return fail(std::move(why));
    if (std::exchange(has_bare_lf_, false)) {
        if (head_.has_body()) return fail({400, invalid_line_end});
        head_.keep_alive = false;
    }
    consume_scanned();
    data_left_ = head_.content_length;
    state_ = data_left_ != 0 ? state::data : state::message_end;
    if (head_.is_chunked) state_ = state::chunk_line;
    return event::head;
}

// ---- The body ----

reader::step reader::read_data() {
    const std::uint64_t size = std::min<std::uint64_t>(data_left_, unread().size());
    if (size == 0) return event::need_more;
    body_ = unread().substr(0, static_cast<std::size_t>(size));
    start_ += body_.size();
    data_left_ -= size;
    if (head_.is_chunked) parser_->skip_chunk_data(body_);
    if (data_left_ == 0) state_ = head_.is_chunked ? state::chunk_end : state::message_end;
    return event::body;
}

reader::step reader::read_chunk_end() {
    constexpr std::string_view crlf = "\r\n";
    const std::string_view text = unread().substr(0, crlf.size());
    if (!crlf.starts_with(text)) return fail(rejection_for(syntax_error::chunk));
    if (text != crlf) return event::need_more;
    scanned_ = line_start_ = crlf.size();
    state_ = state::chunk_line;
    return {};
}

reader::step reader::read_chunk_line() {
    std::string_view line;
    if (const step result = scan_line(chunk_line_bytes_max, line)) return result;
    if (!is_last_chunk(line)) return finish_chunk_header();
    state_ = state::trailers;
    return {};
}

reader::step reader::finish_chunk_header() {
    const syntax_error error =
        parser_->parse_chunk_header(unread().substr(0, scanned_), data_left_);
    if (error != syntax_error::none) return fail(rejection_for(error));
    consume_scanned();
    state_ = state_ == state::trailers ? state::message_end : state::data;
    return {};
}

bool starts_with_request_line(std::string_view input, std::size_t line_bytes_max) {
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

}  // namespace serving::http
