#pragma once
// Boost.Beast's HTTP parser, which adds responses and chunked bodies to the library's HTTP reader.

#include <memory>

#include <raftkit/remote/http/syntax.hpp>

namespace serving {

namespace http = raftkit::remote::http;

/// Has the member functions of `http::builtin_parser`.
class beast_parser {
public:
    explicit beast_parser(http::message_kind kind);
    beast_parser(beast_parser&&) noexcept;
    ~beast_parser();

    http::message_kind kind() const { return kind_; }
    http::syntax_error parse_head(std::string_view text, http::head_syntax& into);
    http::syntax_error parse_chunk_header(std::string_view text, std::uint64_t& size);
    void skip_chunk_data(std::string_view data);

private:
    struct state;
    http::message_kind kind_;
    std::unique_ptr<state> state_;
};

}  // namespace serving
