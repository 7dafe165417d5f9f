#pragma once
// The text requests that `queue` and `queue_client` read from standard input.

#include <chrono>
#include <sstream>
#include <string>

#include <raftkit/base/error_text.hpp>

#include "protocol.hpp"

namespace jobs {

inline constexpr std::chrono::seconds request_timeout(30);

/// Executes the command in `line` on `queue`, which is a node or a client. Returns the reply.
std::string execute_line(auto& queue, const std::string& line) {
    std::istringstream words(line);
    std::string verb, text;
    words >> verb >> std::ws;
    const auto at_end = [&] { return (words >> std::ws).eof(); };  // "2h" is not two seconds.
    if (verb == "push" && std::getline(words, text) && api::is_valid(push{text})) {
        const auto pushed = queue.execute(push{text}, request_timeout);
        return pushed ? "ok" : to_string(pushed.error());
    }
    if (int seconds = 0; verb == "take" && words >> seconds && seconds > 0 && at_end()) {
        const auto taken = queue.execute(take{std::chrono::seconds(seconds)}, request_timeout);
        if (!taken) return to_string(taken.error());
        return *taken ? std::to_string((*taken)->receipt) + ' ' + (*taken)->payload : "empty";
    }
    if (u64 receipt = 0; verb == "finish" && words >> receipt && at_end()) {
        const auto held = queue.execute(finish{receipt}, request_timeout);
        return !held ? to_string(held.error()) : *held ? "ok" : "not held";
    }
    return "usage: push TEXT (up to 4000 bytes) | take SECONDS | finish RECEIPT | "
           "length (client only) | wait SECONDS (client only)";
}

}  // namespace jobs
