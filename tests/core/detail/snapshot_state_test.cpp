#include <raftkit/core/detail/snapshot_state.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

namespace {

struct install_fixture {
    static snapshot_meta snapshot_at(u64 at) {
        snapshot_meta meta;
        meta.id.at = {{at}, {1}};
        return meta;
    }

    block_pool pool;
    core::recovered found;
    detail::snapshot_state state{found};
    detail::apply_window window;
    snapshot_meta offered = snapshot_at(10), later = snapshot_at(20);

    void fill() {
        state.begin_fetch(offered, {2});
        REQUIRE(state.on_stored(offered));
        REQUIRE(state.on_filled(offered.id));
    }
};

}  // namespace

TEST_CASE_FIXTURE(install_fixture,
                  "a restore waits for the borrowed entries, and blocks new ones") {
    run_builder builder(pool);
    window.release_loaded(builder.append({{1}, {1}}, entry_kind::command, {}, 0), {1});
    fill();
    CHECK(state.blocks_apply());
    CHECK_FALSE(state.may_restore(window));
    CHECK(state.restoring() == nullptr);
    window.on_applied({1});
    CHECK(state.may_restore(window));
}

TEST_CASE_FIXTURE(install_fixture, "an install blocks the log until the reset is durable") {
    fill();
    CHECK_FALSE(state.blocks_append());
    state.begin_restore(window);
    state.finish_restore({5});
    state.on_persisted({4});
    CHECK(state.blocks_append());
    state.on_persisted({5});
    CHECK_FALSE(state.blocks_apply());
    CHECK(state.newest_at() == offered.id.at);
}

TEST_CASE_FIXTURE(install_fixture, "a second snapshot cannot displace a stored one") {
    REQUIRE(state.on_stored(offered));
    CHECK_FALSE(state.may_fetch(offered.id));
    CHECK_FALSE(state.on_stored(later));
    CHECK_FALSE(state.on_filled(later.id));
    REQUIRE(state.on_filled(offered.id));
    CHECK_FALSE(state.may_fetch(later.id));
}

TEST_CASE_FIXTURE(install_fixture, "only a failure during the restore requires another install") {
    fill();
    state.fail_install();
    CHECK_FALSE(state.blocks_apply());
    fill();
    state.begin_restore(window);
    state.fail_install();
    CHECK(state.blocks_apply());
    fill();
    state.begin_restore(window);
    state.finish_restore({});
    CHECK_FALSE(state.blocks_apply());
}

TEST_CASE_FIXTURE(install_fixture, "the restore at startup blocks entries and installs") {
    found.snapshot = offered;
    detail::snapshot_state starting(found);
    CHECK(starting.blocks_apply());
    CHECK_FALSE(starting.may_fetch(later.id));
    CHECK_FALSE(starting.on_stored(later));
    starting.start_without_state();
    CHECK(starting.blocks_apply());
    CHECK(starting.may_fetch(later.id));
    CHECK_FALSE(starting.has_state_to_ship());
}

TEST_CASE_FIXTURE(install_fixture, "a durable state machine can stand in for a snapshot") {
    found.base.at = offered.id.at;
    found.machine_has_base = true;
    const detail::snapshot_state starting(found);
    CHECK(starting.machine_base() == offered.id.at.index);
    CHECK(starting.has_state_to_ship());
}

TEST_CASE_FIXTURE(install_fixture, "an older snapshot that is published late is not the newest") {
    state.on_published(later);
    state.on_published(offered);
    CHECK(state.newest_at() == later.id.at);
}
