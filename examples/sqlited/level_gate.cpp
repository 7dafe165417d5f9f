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
void propose_with_newest_rules(server& host, std::function<std::string(surroundings)> encode,
                               raftkit::duration timeout, server::answered then) {
    surroundings newest = current_surroundings();
    newest.rules_of_0_4 = true;
    const std::string entry = encode(newest);
    host.propose(entry, timeout,
                 [&host, encode = std::move(encode), timeout, then = std::move(then)](
                     error why, std::string reply) {
                     if (why.code != errc::incompatible) return then(why, std::move(reply));
                     host.propose(encode(current_surroundings()), timeout, then);
                 });
}

void propose_statements(server& host, std::string statements, request_flags flags,
                        raftkit::duration timeout, server::answered then) {
    const auto text = std::make_shared<const std::string>(std::move(statements));
    const auto encode = [text, flags](surroundings around) {
        return entry_of_request(around, *text, flags);
    };
    propose_with_newest_rules(
        host, encode, timeout,
        [&host, text, flags, timeout, then = std::move(then)](error why, std::string reply) {
            if (why.code != errc::incompatible) return then(why, std::move(reply));
            if (flags != request_flags::none)
                return then({}, error_json(needs_raised_level("this kind of request")));
            host.propose(entry_of(entry_kind::statements, current_surroundings(), *text), timeout,
                         then);
        });
}

}  // namespace sqlited
