#pragma once
// The elements of HTTP's syntax, and a parser that needs no library.
//
// A parser only splits text into its elements. `http::reader` applies the limits and the remaining
// rules of RFC 9112, so a message means the same with either parser. The reader passes only
// complete lines that end with CRLF, are not folded, and contain no control character except tab.

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <vector>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace remote::http {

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

/// Parses requests, and rejects chunked bodies. A custom parser has the same member functions.
class builtin_parser {
public:
    message_kind kind() const { return message_kind::request; }

    /// Starts a new message. `text` is its head, including the final empty line.
    syntax_error parse_head(std::string_view text, head_syntax& into) {
        std::string_view line = take_until(text, "\r\n");
        into.method = take_until(line, " ");
        into.target = take_until(line, " ");
        into.is_http_1_0 = line == "HTTP/1.0";
        if (!is_token(into.method) || into.target.empty() ||
            into.target.find('\t') != std::string_view::npos ||
            (!into.is_http_1_0 && line != "HTTP/1.1"))
            return syntax_error::start_line;
        while (!(line = take_until(text, "\r\n")).empty()) {
            const std::size_t colon = line.find(':');
            if (colon == std::string_view::npos || !is_token(line.substr(0, colon)))
                return syntax_error::field;
            into.fields.push_back({line.substr(0, colon), trim_whitespace(line.substr(colon + 1))});
        }
        return syntax_error::none;
    }

    /// Parses the text between the data of two chunks: the CRLF after the previous chunk if there
    /// is one, the line with the size, and the trailer section if the size is 0.
    syntax_error parse_chunk_header(std::string_view /*text*/, std::uint64_t& /*size*/) {
        return syntax_error::chunks_unsupported;
    }
    /// Advances over some or all of the current chunk's data.
    void skip_chunk_data(std::string_view) {}
};

}  // namespace remote::http
RAFTKIT_NAMESPACE_END
