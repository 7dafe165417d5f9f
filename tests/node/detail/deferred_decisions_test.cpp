// Tests the order and the rounds in which the snapshot scheduler makes its decisions.

#include <raftkit/node/detail/snapshots/deferred_decisions.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace raftkit;

namespace {

// Requests a compaction (c), one that keeps a number of entries (a digit), a second compaction (a),
// retention (r) or the trigger (t). A capital letter defers the decision to the next round.
void request_decision(detail::deferred_decisions& pending, char letter) {
    using kind = detail::deferred_decisions::kind;
    if (letter == 'C' || letter == 'T')
        return pending.defer(letter == 'C' ? kind::compaction : kind::trigger);
    snapshot_actions::calls calls;
    if (letter <= '9') calls.compact.ask(static_cast<u64>(letter - '0'));
    calls.compact.policy = letter == 'c';
    calls.compact_again.policy = letter == 'a';
    calls.retention = letter == 'r';
    calls.trigger = letter == 't';
    pending.add(calls);
}

std::string finish_round(detail::deferred_decisions& pending) {
    std::string made;
    for (auto next = pending.take(); next.what != decltype(next.what)::none;
         next = pending.take()) {
        made += " crt"[static_cast<u8>(next.what)];
        if (next.request.trailing != snapshot_ticket::by_policy)
            made += std::to_string(next.request.trailing);
    }
    pending.begin_round();
    return made;
}

}  // namespace

TEST_CASE("decisions are merged, compaction precedes retention, and a retry waits for its round") {
    const struct {
        std::string requests, this_round, next_round;
    } table[] = {
        {"", "", ""},      {"trc", "crt", ""}, {"ccrrtt", "crt", ""}, {"tar", "rct", ""},
        {"537", "c3", ""}, {"TCC", "", "ct"},  {"Crc", "cr", "c"},
    };
    for (const auto& row : table) {
        CAPTURE(row.requests);
        detail::deferred_decisions pending;
        for (const char each : row.requests) request_decision(pending, each);
        CHECK(finish_round(pending) == row.this_round);
        CHECK(finish_round(pending) == row.next_round);
        CHECK(finish_round(pending).empty());
    }
}
