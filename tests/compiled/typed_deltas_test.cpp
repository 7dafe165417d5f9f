// Incremental snapshots of a typed state through open(), under timers and exactly_once.

#include <doctest/doctest.h>

#include <map>
#include <string>

#include <raftkit/admin.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/open_custom.hpp>
#include <raftkit/typed/cow.hpp>

#include <compiled/support/group.hpp>
#include <compiled/support/notes.hpp>

using namespace node_tests;
using namespace note_machines;

namespace {

template <class Map>
struct numbered_notes {
    struct state {
        u64 count = 0;
        Map all;
    };
    using command_set = typed::commands<typed::id<1, note>>;
    void apply(const note& more) { now.all.insert_or_assign(now.count++, more.text); }
    state snapshot() const { return now; }
    void restore(state&& saved) { std::swap(now, saved); }

    state now;
};
template <class Map>
using service = any_member::exactly_once<with_alarm<numbered_notes<Map>>>;
using cow_service = service<typed::cow_map<u64, std::string>>;
using standard_service = service<std::map<u64, std::string>>;
static_assert(detail::store_warning<cow_service, detail::default_component>() == nullptr);

const std::string first_note(100'000, 'n');

replicated<cow_service> open_incremental(open_options options) {
    options.node.snapshot_fallback = false;  // Otherwise the second snapshot is not a delta.
    return open<cow_service>(options.with(incremental_snapshots{})).value();
}
std::string newest_snapshot(const open_options& options) {
    return published_in(posix_files{}, options.directory + "/snap").value().at(0);
}
// Adds a note, saves a snapshot, and returns whether that is a delta.
bool saves_delta(replicated<cow_service>& node, const open_options& options,
                 const std::string& text) {
    REQUIRE(node.execute(note{text}, hang_timeout));
    // The clock has a section only after it has started.
    const auto has_rung = [](const cow_service& state) { return state->rang; };
    REQUIRE(testing_support::eventually([&] { return node.read(has_rung, hang_timeout).value(); }));
    REQUIRE(node.snapshot(hang_timeout));
    return is_delta(open_published(posix_files{}, newest_snapshot(options)).value().manifest());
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

}  // namespace

TEST_CASE("typed deltas survive a restart, and restore a state machine that uses std::map") {
    const group source(1), imported(1), replaced(1);
    const open_options options = source.options(1);
    {
        auto node = open_incremental(options);
        CHECK_FALSE(saves_delta(node, options, first_note));
        CHECK(saves_delta(node, options, "a"));
    }
    auto node = open_incremental(options);
    CHECK(saves_delta(node, options, "b"));
    CHECK(has_notes(node, "ab"));

    open_options from_backup = imported.options(1);
    from_backup.begin_with = newest_snapshot(options);
    auto begun = open<standard_service>(from_backup).value();
    CHECK(has_notes(begun, "ab"));

    CHECK(begun.replace_state(node.open_snapshot(hang_timeout).value(), hang_timeout).why().code ==
          errc::incompatible);
    auto other = open_incremental(replaced.options(1));
    REQUIRE(other.execute(note{"replaced"}, hang_timeout));
    REQUIRE(other.replace_state(node.open_snapshot(hang_timeout).value(), hang_timeout));
    CHECK(has_notes(other, "ab"));
}

TEST_CASE("an existing cluster saves typed deltas only after it has agreed on them") {
    const group members(1);
    const open_options options = members.options(1);
    REQUIRE(open<standard_service>(options).value().execute(note{first_note}, hang_timeout));
    auto node = open_incremental(options);
    CHECK_FALSE(saves_delta(node, options, "a"));
    CHECK_FALSE(saves_delta(node, options, "b"));
    REQUIRE(node.raise_level(hang_timeout));
    CHECK(saves_delta(node, options, "c"));
}
