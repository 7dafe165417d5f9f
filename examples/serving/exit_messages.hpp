#pragma once
// The lines that a server writes when it has started, cannot start or has stopped. --log does not
// hide them. A function that returns an int returns the exit code.

#include <string>

#include <raftkit/policy/observe/log_lines.hpp>

#include "options.hpp"

namespace serving {

/// Writes the time and a message, which is formatted as by printf(), to stderr.
[[gnu::format(printf, 1, 2)]] void say(const char* format, ...) noexcept;
/// Writes the line that begins with "ready". Scripts wait for that line, so it has no time.
void say_ready(raftkit::node_id self, const std::string& client, const std::string& peer);
void set_level(raftkit::presets::log_lines& lines, log_level wanted);

int say_not_started(const char* program, const std::string& why);
int say_damaged(const char* program, const std::string& file, raftkit::u64 offset,
                const char* what);
int say_not_opened(const char* program, const options& of, const raftkit::error& why);
int say_not_begun(const char* program, const std::string& begin_with, const raftkit::error& why);
/// Returns whether an error message reports that the host is short of a resource, such as file
/// descriptors. A restart may then succeed, so the exit code must be 1.
bool mentions_shortage(const std::string& message);

}  // namespace serving
