#pragma once
// Turns the bytes of one connection into HTTP/1.1 messages. It does no I/O.
//
//   bytes ─▶ reader: lines and limits ─▶ parser: syntax ─▶ interpret_head(): meaning ─▶ events
//
// Each message produces the event `head`, any number of `body` events, and `end`. The messages and
// errors do not depend on how the bytes were split.

#include <optional>

#include "http_head.hpp"

namespace serving::http {

class reader {
public:
    /// The limits on a head and on a trailer section. The size includes the start line.
    static constexpr std::size_t head_bytes_max = 80u << 10, fields_max = 256;
    /// The limit on the line with a chunk's size and extensions.
    static constexpr std::size_t chunk_line_bytes_max = 4096;

    enum class event { need_more, head, body, end, error };

    explicit reader(std::unique_ptr<parser> syntax) : parser_(std::move(syntax)) {}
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

    std::unique_ptr<parser> parser_;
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

}  // namespace serving::http
