#pragma once
// A typed state machine with incremental snapshots, under timers and exactly_once.

#include <doctest/doctest.h>

#include <string>
#include <utility>

#include <raftkit/admin.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>
#include <raftkit/typed/cow.hpp>

#include <compiled/support/notes.hpp>
#include <support/waiting.hpp>

namespace note_machines::numbered {

using testing_support::hang_timeout;

template <class Map>
struct numbered_notes {
    struct state {
        u64 count = 0;
        Map all;
    };
    using command_set = typed::commands<typed::id<1, note>>;
    void apply(const note& more) { now.all.insert_or_assign(now.count++, more.text); }
    state snapshot() const {
        ++copies;
        return now;
    }
    void restore(state&& saved) { std::swap(now, saved); }

    state now;
    mutable int copies = 0;
};
template <class Map>
using service = any_member::exactly_once<with_alarm<numbered_notes<Map>>>;
using cow_service = service<typed::cow_map<u64, std::string>>;

inline const std::string first_note(100'000, 'n');

inline std::string newest_snapshot(const std::string& store) {
    return published_in(posix_files{}, store).value().at(0);
}
/// Waits for the replicated clock to start, because the first snapshot after that is a full one.
inline void wait_for_clock(replicated<cow_service>& node) {
    const auto has_rung = [](const cow_service& state) { return state->rang; };
    REQUIRE(testing_support::eventually([&] { return node.read(has_rung, hang_timeout).value(); }));
}
/// Adds a note, saves a snapshot, and returns whether that is a delta.
inline bool saves_delta(replicated<cow_service>& node, const std::string& store,
                        const std::string& text) {
    REQUIRE(node.execute(note{text}, hang_timeout));
    wait_for_clock(node);
    REQUIRE(node.snapshot(hang_timeout));
    return is_delta(open_published(posix_files{}, newest_snapshot(store)).value().manifest());
}
template <class Service>
bool has_notes(replicated<Service>& node, const std::string& after_first) {
    const auto join = [](const Service& state) {
        std::string joined;
        for (u64 key = 0; key < state->now.count; ++key) joined += state->now.all.at(key);
        return joined;
    };
    return node.read(join, hang_timeout).value() == first_note + after_first;
}

}  // namespace note_machines::numbered
