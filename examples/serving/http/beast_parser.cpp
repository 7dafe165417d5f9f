// No other file of the servers includes Boost.
//
// Beast 1.74 accepts the following input. `http::reader` rejects or neutralizes all of it.
//
// - It ignores a Transfer-Encoding that does not end in "chunked", so the body becomes the next
//   request. It also ignores the codings before "chunked", and accepts chunks in HTTP/1.0.
// - It accepts folded header lines, and a repeated Content-Length.
// - It accepts line feeds and other control characters in a quoted chunk extension.
// - It does not limit the size of a chunk's header or of the trailer section.
// - It reports trailers as headers, and obeys Proxy-Connection and a Connection trailer.
// - It checks neither Host nor the form of the request target.
//
// Beast 1.74 also fails an assertion if the five bytes of an empty chunked body arrive one at a
// time. The reader avoids that because it passes only complete chunk headers.

#include <limits>
#include <utility>  // Boost 1.74 uses this header without including it
#include <variant>

#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>

#include "beast_parser.hpp"

namespace serving {

using http::head_syntax, http::syntax_error;

namespace {

namespace beast = boost::beast;

// Parses one message, and records the elements that Beast reports.
template <bool IsRequest>
class beast_message final : public beast::http::basic_parser<IsRequest> {
public:
    beast_message() {
        this->header_limit(std::numeric_limits<std::uint32_t>::max());
        // In Beast 1.74, the limit `boost::none` rejects every Content-Length.
        this->body_limit(std::numeric_limits<std::uint64_t>::max());
    }

    beast::error_code parse(std::string_view text) {
        beast::error_code failure;
        const std::size_t used =
            this->put(boost::asio::const_buffer(text.data(), text.size()), failure);
        if (!failure && used != text.size()) failure = beast::http::error::partial_message;
        return failure;
    }

    head_syntax* head = nullptr;  // Null after the head, so that trailers are ignored.
    std::uint64_t chunk_size = 0;

private:
    using text_view = beast::string_view;
    using error_code = beast::error_code;

    static std::string_view to_std(text_view text) { return {text.data(), text.size()}; }

    void on_request_impl(beast::http::verb, text_view method, text_view target, int version,
                         error_code&) override {
        head->method = to_std(method);
        head->target = to_std(target);
        head->is_http_1_0 = version == 10;
    }
    void on_response_impl(int status, text_view, int version, error_code&) override {
        head->status = status;
        head->is_http_1_0 = version == 10;
    }
    void on_field_impl(beast::http::field, text_view name, text_view value, error_code&) override {
        if (head != nullptr) head->fields.push_back({to_std(name), to_std(value)});
    }
#if BOOST_VERSION >= 109000
    void on_trailer_field_impl(beast::http::field, text_view, text_view, error_code&) override {}
#endif
    void on_chunk_header_impl(std::uint64_t size, text_view, error_code&) override {
        chunk_size = size;
    }
    std::size_t on_chunk_body_impl(std::uint64_t, text_view data, error_code&) override {
        return data.size();
    }
    std::size_t on_body_impl(text_view data, error_code&) override { return data.size(); }
    void on_header_impl(error_code&) override {}
    void on_body_init_impl(const boost::optional<std::uint64_t>&, error_code&) override {}
    void on_finish_impl(error_code&) override {}
};

}  // namespace

struct beast_parser::state {
    std::variant<beast_message<true>, beast_message<false>> message;

    beast::error_code parse(std::string_view text, head_syntax* head = nullptr) {
        const auto parse_with = [&](auto& current) {
            current.head = head;
            return current.parse(text);
        };
        return std::visit(parse_with, message);
    }
};

beast_parser::beast_parser(http::message_kind kind)
    : kind_(kind), state_(std::make_unique<state>()) {}
beast_parser::beast_parser(beast_parser&&) noexcept = default;
beast_parser::~beast_parser() = default;

syntax_error beast_parser::parse_head(std::string_view text, head_syntax& into) {
    using beast::http::error;
    if (kind_ == http::message_kind::request) {
        state_->message.emplace<beast_message<true>>();
    } else {
        state_->message.emplace<beast_message<false>>();
    }
    const beast::error_code failure = state_->parse(text, &into);
    if (!failure) return syntax_error::none;
    if (failure == error::bad_field || failure == error::bad_value) return syntax_error::field;
    if (failure == error::bad_content_length || failure == error::bad_transfer_encoding)
        return syntax_error::framing;
    return syntax_error::start_line;
}

syntax_error beast_parser::parse_chunk_header(std::string_view text, std::uint64_t& size) {
    if (state_->parse(text)) return syntax_error::chunk;
    size = std::visit([](const auto& current) { return current.chunk_size; }, state_->message);
    return syntax_error::none;
}

void beast_parser::skip_chunk_data(std::string_view data) { state_->parse(data); }

}  // namespace serving
