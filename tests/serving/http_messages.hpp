#pragma once
// Feeds text to an HTTP reader and records its events, for the unit tests and the fuzz target.

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <serving/http/http_reader.hpp>

namespace http_test {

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

inline message message_from(const serving::http::message_head& head) {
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

/// Passes `text` to a new reader, `step` bytes at a time.
inline transcript read_all(std::unique_ptr<serving::http::parser> parser, std::string_view text,
                           std::size_t step = std::string_view::npos) {
    using event = serving::http::reader::event;
    serving::http::reader input(std::move(parser));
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
