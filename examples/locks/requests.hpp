#pragma once
// The text requests that `locks` and `locks_client` read from standard input.

#include <chrono>
#include <cstdint>
#include <sstream>
#include <string>

#include <raftkit/base/error_text.hpp>

#include "protocol.hpp"

namespace locks {

inline constexpr std::chrono::seconds timeout(5);

inline std::string describe(std::uint64_t token) {
    return token == 0 ? "free" : "held with token " + std::to_string(token);
}

/// Executes the command in `line` on `node`, which may also be a client. Returns the reply.
std::string execute_line(auto& node, const std::string& line) {
    std::istringstream words(line);
    std::string verb, name;
    std::uint64_t token = 0;
    int seconds = 0;
    words >> verb >> name;
    if (verb == "acquire" && words >> seconds && seconds > 0) {
        const auto got = node.execute(acquire{name, std::chrono::seconds(seconds)}, timeout);
        if (!got) return to_string(got.error());
        return *got ? "token " + std::to_string(**got) : "taken";
    }
    if (verb == "renew" && words >> token >> seconds && seconds > 0) {
        const auto held = node.execute(renew{name, token, std::chrono::seconds(seconds)}, timeout);
        return !held ? to_string(held.error()) : *held ? "renewed" : "not held";
    }
    if (verb == "release" && words >> token) {
        const auto held = node.execute(release{name, token}, timeout);
        return !held ? to_string(held.error()) : *held ? "released" : "not held";
    }
    return "usage: acquire NAME SECONDS | renew NAME TOKEN SECONDS | release NAME TOKEN | "
           "watch NAME (server only) | holder NAME (client only)";
}

}  // namespace locks
