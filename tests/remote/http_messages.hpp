#pragma once
// Feeds text to an HTTP reader and records its events, for the unit tests and the fuzz target.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/remote/http/reader.hpp>

#if defined(SERVING_BEAST)
#include <serving/http/beast_parser.hpp>
#endif

namespace http_test {

namespace http = raftkit::remote::http;

struct message {
    std::string method, target;
    int status = 0;
    bool is_http_1_0 = false, keep_alive = false, expects_continue = false, is_chunked = false;
    std::vector<std::pair<std::string, std::string>> fields;
    std::string body;
    bool is_complete = false;
    bool operator==(const message&) const = default;
};

struct transcript {
    std::vector<message> messages;
    int error_status = 0;  // 0 if there was no error
    std::string error_reason;
    bool is_idle = false;
    bool operator==(const transcript&) const = default;
};

inline message message_from(const http::message_head& head) {
    return {head.method,
            head.target,
            head.status,
            head.is_http_1_0,
            head.keep_alive,
            head.expects_continue,
            head.is_chunked,
            head.fields,
            {},
            false};
}

inline http::builtin_parser make_builtin_parser() { return {}; }

/// Passes `text` to a new reader, `step` bytes at a time.
template <class Parser>
transcript read_all(Parser parser, std::string_view text,
                    std::size_t step = std::string_view::npos) {
    using http::event;
    http::reader<Parser> input(std::move(parser));
    transcript seen;
    while (!text.empty()) {
        const std::string_view part = text.substr(0, step);
        text.remove_prefix(part.size());
        input.append(part);
        for (event next = input.next(); next != event::need_more; next = input.next()) {
            if (next == event::head) seen.messages.push_back(message_from(input.head()));
            if (next == event::body) seen.messages.back().body += input.body();
            if (next == event::end) seen.messages.back().is_complete = true;
            if (next != event::error) continue;
            seen.error_status = input.error().status;
            seen.error_reason = input.error().reason;
            return seen;
        }
    }
    seen.is_idle = input.is_idle();
    return seen;
}

}  // namespace http_test
