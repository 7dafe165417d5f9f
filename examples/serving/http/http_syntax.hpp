#pragma once
// The interface between the HTTP layer and a parser of HTTP's syntax.
//
// A parser only splits text into its elements. `http::reader` applies the limits and the remaining
// rules of RFC 9112, so a message means the same with either parser. The reader passes only
// complete lines that end with CRLF, are not folded, and contain no control character except tab.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

namespace serving::http {

enum class message_kind { request, response };

/// The elements of a start line and a header section. The views point into the parsed text.
struct head_syntax {
    struct field {
        std::string_view name, value;
    };
    std::string_view method, target;  ///< Empty in a response.
    int status = 0;                   ///< 0 in a request.
    bool is_http_1_0 = false;
    std::vector<field> fields;
};

enum class syntax_error { none, start_line, field, framing, chunk, chunks_unsupported };

class parser {
public:
    virtual ~parser() = default;
    virtual message_kind kind() const = 0;
    /// Starts a new message. `text` is its head, including the final empty line.
    virtual syntax_error parse_head(std::string_view text, head_syntax& into) = 0;
    /// Parses the text between the data of two chunks: the CRLF after the previous chunk if there
    /// is one, the line with the size, and the trailer section if the size is 0.
    virtual syntax_error parse_chunk_header(std::string_view text, std::uint64_t& size) = 0;
    /// Advances over some or all of the current chunk's data.
    virtual void skip_chunk_data(std::string_view data) = 0;
};

/// Returns a parser of requests that needs no library and does not support chunked bodies.
std::unique_ptr<parser> make_builtin_parser();
/// Returns Boost.Beast's parser. The program must link http_beast_parser.cpp.
std::unique_ptr<parser> make_beast_parser(message_kind kind);

inline bool is_digit(char each) { return each >= '0' && each <= '9'; }

/// Returns whether `each` is an ASCII letter, a digit or one of `others`.
inline bool is_alphanumeric_or(char each, std::string_view others) {
    return (each >= 'a' && each <= 'z') || (each >= 'A' && each <= 'Z') || is_digit(each) ||
           others.find(each) != std::string_view::npos;
}

/// Returns whether `text` is a token, such as a method or a header name (RFC 9110, section 5.6.2).
inline bool is_token(std::string_view text) {
    return !text.empty() && std::all_of(text.begin(), text.end(), [](char each) {
        return is_alphanumeric_or(each, "!#$%&'*+-.^_`|~");
    });
}

inline std::string_view trim_whitespace(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t") + 1);
}

/// Removes and returns the text before the first `separator`, or all of it if there is none. The
/// separator is removed too.
inline std::string_view take_until(std::string_view& text, std::string_view separator) {
    const std::string_view first = text.substr(0, text.find(separator));
    text.remove_prefix(std::min(first.size() + separator.size(), text.size()));
    return first;
}

}  // namespace serving::http
