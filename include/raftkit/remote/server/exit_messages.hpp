#pragma once
// The lines that a server writes when it has started, cannot start or has stopped. --log does not
// hide them. A function that returns an int returns the exit code.

#include <algorithm>
#include <cerrno>
#include <cstdarg>
#include <cstdio>
#include <cstring>
#include <string>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/remote/server/corruption_location.hpp>
#include <raftkit/remote/server/node_flags.hpp>
#include <raftkit/server_tools.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace server_main {

// The system errors that can go away without a change to the options or the data directory.
inline constexpr int shortages[] = {EMFILE, ENFILE, ENOMEM, ENOBUFS, ENOSPC, EDQUOT, ETIMEDOUT};

// The systemd unit restarts the server after exit code 1, but not after 3.
inline int startup_exit_code(const error& why) {
    // EAGAIN means that no thread could be started, unless another process holds the lock file.
    const bool no_thread =
        why.os == EAGAIN && std::string_view(why.where).find("thread") != std::string_view::npos;
    const bool shortage = std::ranges::find(shortages, why.os) != std::end(shortages);
    // The I/O error that has stopped a node may outlast a restart or two, and then clear.
    const bool may_clear = why.os == EIO && why.code != errc::corrupt;
    return shortage || no_thread || may_clear || why.code == errc::no_space ? 1 : 3;
}

/// Returns whether an error message reports that the host is short of a resource, such as file
/// descriptors. A restart may then succeed, so the exit code must be 1.
inline bool mentions_shortage(const std::string& message) {
    return std::ranges::any_of(
        shortages, [&](int os) { return message.find(std::strerror(os)) != std::string::npos; });
}

/// Writes the time and a message, which is formatted as by printf(), to stderr.
[[gnu::format(printf, 1, 2)]] inline void say(const char* format, ...) noexcept {
    std::va_list values, again;
    va_start(values, format);
    va_copy(again, values);
    std::string text(static_cast<std::size_t>(std::vsnprintf(nullptr, 0, format, values)), '\0');
    std::vsnprintf(text.data(), text.size() + 1, format, again);
    va_end(again);
    va_end(values);
    const std::string time = server_tools::utc_text(unix_ms()).data();
    (void)server_tools::write_error_output(time + " " + text);
}

/// Writes the line that begins with "ready". Scripts wait for that line, so it has no time.
inline void say_ready(node_id self, const std::string& client, const std::string& peer) {
    (void)server_tools::write_error_output("ready id=" + std::to_string(self.value) +
                                           " client=" + client + " peer=" + peer + "\n");
}

inline void set_level(presets::log_lines& lines, log_level wanted) {
    using level = presets::log_lines::level;
    lines.shows = wanted == log_level::all        ? level::all
                  : wanted == log_level::problems ? level::problems
                                                  : level::nothing;
    lines.turned_off = wanted == log_level::all
                           ? "--log problems writes fewer lines, --log nothing turns them off"
                           : "--log nothing turns these lines off, --log all writes more";
}

inline int say_not_started(const char* program, const std::string& why) {
    say("%s: can't start: %s\n", program, why.c_str());
    return 1;
}

inline int say_damaged(const char* program, const std::string& file, u64 offset, const char* what) {
    const std::string place = corruption_location(file, offset, what);
    say("%s: data directory damaged: %s: %s. Keep the directory, and check the disk. Start the "
        "other members, and ask their leader to remove this node. Only after the removal has "
        "succeeded, start this node with a new --data and --join, and add it again. If half or "
        "more of the voters are permanently lost, run raftctl inspect recover on the survivor "
        "with the newest log, or restore a backup with --begin-with. Both methods can lose the "
        "latest writes\n",
        program, place.c_str(), server_tools::corruption_text(what).c_str());
    return 3;
}

inline int say_not_opened(const char* program, const node_flags& of, const error& why) {
    const std::string text = to_string(why);
    if (why.code == errc::invalid_option) {
        say("%s: %s\n", program, text.c_str());
        return 2;
    }
    if (std::string_view(why.where).substr(0, 9) == "io/socket") {
        const std::string option = of.listen.empty() ? "--cluster " + std::to_string(of.id.value) +
                                                           "=" + of.cluster.at(of.id)
                                                     : "--listen " + of.listen;
        say("%s: %s: %s\n", program, option.c_str(), text.c_str());
        return 1;
    }
    if (why.code == errc::corrupt)
        return say_damaged(program, of.data, server_tools::number_in(why), why.where);
    const char* advice = "";
    if (of.join != 0 && std::string_view(why.where).ends_with("belongs to another cluster"))
        advice =
            ". --join needs a new data directory: omit --join to restart the node that already "
            "uses this directory";
    say("%s: --data %s: %s%s\n", program, of.data.c_str(), text.c_str(), advice);
    return startup_exit_code(why);
}

inline int say_not_begun(const char* program, const std::string& begin_with, const error& why,
                         const char* source = "--begin-with") {
    say("%s: cannot bootstrap from %s %s: %s\n", program, source, begin_with.c_str(),
        to_string(why).c_str());
    return startup_exit_code(why);
}

}  // namespace server_main
RAFTKIT_NAMESPACE_END
