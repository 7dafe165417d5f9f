// Incremental snapshots of a typed state in a hosted group.

#include <string>

#include <raftkit/groups_custom.hpp>

#include <compiled/support/numbered_notes.hpp>
#include <groups/support/hosts.hpp>

namespace hosted_deltas_tests {

using namespace group_tests;
using namespace note_machines::numbered;

TEST_CASE("a hosted group continues its typed deltas after a restart, with one copy per save") {
    hosts site(1);
    site.use_long_election_timeouts();
    const auto restart = [&] {
        site.stop(1);
        return must(site.start(1).open<cow_service>(
            group_options(1).members({1}).with(incremental_snapshots{})));
    };
    replicated<cow_service> group = restart();
    must(group.execute(note_machines::note{first_note}, hang_timeout));
    wait_for_clock(group);
    must(group.snapshot(hang_timeout));
    const std::string store = site.directory(1) + "/snap/" + *site.snapshot_directories(1).begin();
    CHECK(saves_delta(group, store, "a"));
    CHECK(saves_delta(group, store, "b"));
    const auto copies = [](const cow_service& state) { return state->copies; };
    CHECK(must(group.read(copies, hang_timeout)) == 3);

    group = restart();
    CHECK(saves_delta(group, store, "c"));
    group = restart();
    CHECK(has_notes(group, "abc"));
}

}  // namespace hosted_deltas_tests
