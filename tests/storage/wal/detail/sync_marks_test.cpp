#include <raftkit/storage/wal/detail/sync_marks.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("a frame is followed by a mark, and one second later by a sync") {
    const instant written{5000};
    detail::sync_marks schedule;
    CHECK_FALSE(schedule.owes_mark());
    schedule.on_frame_written({});
    REQUIRE(schedule.owes_mark());
    schedule.on_mark_written(written);
    CHECK_FALSE(schedule.owes_mark());
    CHECK_FALSE(schedule.sync_is_due(written + milliseconds(999)));
    CHECK(schedule.sync_is_due(written + seconds(1)));
    schedule.on_mark_synced();
    CHECK_FALSE(schedule.sync_is_due(never));
}

TEST_CASE("the sync of an earlier mark does not cover a later frame") {
    const instant later{5000};
    detail::sync_marks schedule;
    schedule.on_frame_written({});
    schedule.on_mark_written({});
    schedule.on_frame_written(later);
    schedule.on_mark_synced();
    REQUIRE(schedule.owes_mark());
    CHECK(schedule.direct_write_at() == later + milliseconds(2));
}
