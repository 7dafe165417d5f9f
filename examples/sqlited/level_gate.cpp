#include "level_gate.hpp"

#include <raftkit/io/clock.hpp>

#include "statements.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;

namespace {

constexpr u64 steps_max = 100'000'000;  // SQLite executes this many steps in several seconds.

}  // namespace

surroundings current_surroundings() {
    return {raftkit::unix_ms(), raftkit::os_random(), steps_max};
}

// The leader decides, by `database::check_command`. It holds the entry while an agreement is
// imminent, so the first request to a new cluster does not fall back to the rules of 0.2.
void propose_statements(server& host, std::string statements, request_flags flags,
                        server::answered then) {
    const std::string entry = entry_of_request(current_surroundings(), statements, flags);
    host.propose(entry, host.values().request,
                 [&host, statements = std::move(statements), flags, then = std::move(then)](
                     error why, std::string reply) {
                     if (why.code != errc::incompatible) return then(why, std::move(reply));
                     if (flags != request_flags::none)
                         return then({}, error_json(needs_raised_level("this kind of request")));
                     host.propose(
                         entry_of(entry_kind::statements, current_surroundings(), statements),
                         host.values().request, then);
                 });
}

}  // namespace sqlited
