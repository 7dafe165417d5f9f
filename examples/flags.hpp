#pragma once
// Command-line helpers of the example services and their clients.

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/base/error_text.hpp>
#include <raftkit/base/result.hpp>

namespace examples {

/// Removes the flag `name` and its value from the arguments. Returns the value, or "" if absent.
inline std::string take_flag(int& argc, char** argv, std::string_view name) {
    char** const flag = std::find(argv + 1, argv + argc, name);
    if (argv + argc - flag < 2) return "";
    std::rotate(flag, flag + 2, argv + argc);
    argc -= 2;
    return argv[argc + 1];
}

/// Prints `message` and exits with status 1. It runs no destructors, because threads may be active.
[[noreturn]] inline void fail(const std::string& message) {
    std::cerr << message << '\n';
    std::_Exit(1);
}

/// Returns the value of `outcome`, or prints its error and exits.
template <class Value>
Value or_exit(raftkit::result<Value> outcome) {
    if (!outcome) fail(to_string(outcome.error()));
    return std::move(*outcome);
}

}  // namespace examples
