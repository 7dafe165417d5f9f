// Incremental snapshots of a typed state through open(), under timers and exactly_once.

#include <doctest/doctest.h>
#include <sys/resource.h>

#include <cerrno>
#include <csignal>
#include <map>
#include <string>

#include <raftkit/incremental_snapshots.hpp>

#include <compiled/support/group.hpp>
#include <compiled/support/numbered_notes.hpp>

using namespace node_tests;
using namespace note_machines;
using namespace note_machines::numbered;

namespace {

using standard_service = service<std::map<u64, std::string>>;
static_assert(detail::store_warning<cow_service, detail::default_component>() == nullptr);

replicated<cow_service> open_incremental(open_options options) {
    options.node.snapshot_fallback = false;  // Otherwise the second snapshot is not a delta.
    return open<cow_service>(options.with(incremental_snapshots{})).value();
}

// Makes every write beyond `bytes` of a file fail while the snapshot is saved.
error save_with_file_limit(replicated<cow_service>& node, rlim_t bytes) {
    rlimit original{};
    REQUIRE(::getrlimit(RLIMIT_FSIZE, &original) == 0);
    const rlimit limited{bytes, original.rlim_max};
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    REQUIRE(::setrlimit(RLIMIT_FSIZE, &limited) == 0);
    const error why = node.snapshot(hang_timeout).why();
    REQUIRE(::setrlimit(RLIMIT_FSIZE, &original) == 0);
    std::signal(SIGXFSZ, handler);
    return why;
}

}  // namespace

TEST_CASE("typed deltas survive a restart, and restore a state machine that uses std::map") {
    const group source(1), imported(1), replaced(1);
    const open_options options = source.options(1);
    const std::string store = options.directory + "/snap";
    {
        auto node = open_incremental(options);
        CHECK_FALSE(saves_delta(node, store, first_note));
        CHECK(saves_delta(node, store, "a"));
    }
    auto node = open_incremental(options);
    CHECK(saves_delta(node, store, "b"));
    CHECK(has_notes(node, "ab"));

    open_options from_backup = imported.options(1);
    from_backup.begin_with = newest_snapshot(store);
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
    const std::string store = options.directory + "/snap";
    REQUIRE(open<standard_service>(options).value().execute(note{first_note}, hang_timeout));
    auto node = open_incremental(options);
    CHECK_FALSE(saves_delta(node, store, "a"));
    CHECK_FALSE(saves_delta(node, store, "b"));
    REQUIRE(node.raise_level(hang_timeout));
    CHECK(saves_delta(node, store, "c"));
}

TEST_CASE("a delta includes the changes of a save that failed while it was written") {
    const group members(1);
    const open_options options = members.options(1);
    const std::string store = options.directory + "/snap";
    std::string added;
    {
        auto node = open_incremental(options);
        CHECK_FALSE(saves_delta(node, store, first_note));
        const u64 limit = options.storage->segment_bytes;
        for (; added.size() < 2 * limit; added += first_note)
            REQUIRE(node.execute(note{first_note}, hang_timeout));
        CHECK(save_with_file_limit(node, limit).os == EFBIG);
        CHECK(saves_delta(node, store, "a"));
    }
    auto node = open_incremental(options);
    CHECK(has_notes(node, added + "a"));
}
