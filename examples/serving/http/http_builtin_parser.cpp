// The parser for the status endpoints, which accept no request body. With it, kvd builds without
// any package.

#include "http_syntax.hpp"

namespace serving::http {

namespace {

class builtin_parser final : public parser {
public:
    message_kind kind() const override { return message_kind::request; }

    syntax_error parse_head(std::string_view text, head_syntax& into) override {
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

    syntax_error parse_chunk_header(std::string_view, std::uint64_t&) override {
        return syntax_error::chunks_unsupported;
    }
    void skip_chunk_data(std::string_view) override {}
};

}  // namespace

std::unique_ptr<parser> make_builtin_parser() { return std::make_unique<builtin_parser>(); }

}  // namespace serving::http
