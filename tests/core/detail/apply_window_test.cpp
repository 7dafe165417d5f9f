#include <raftkit/core/detail/apply_window.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

namespace {

// A window in front of six empty entries.
struct window_fixture {
    block_pool pool;
    run_builder builder{pool};
    core::log_tail tail{index_t{}};
    core::options limits;
    detail::apply_window window;

    window_fixture() {
        for (u64 at = 1; at <= 6; ++at)
            tail.append(builder.append({{at}, {1}}, entry_kind::command, {}, 0));
    }
    run_view release(u64 limit) { return window.release(tail, {limit}, limits); }
    run_view entries_from(u64 first) {
        core::log_cursor cursor{{first}, 0, 0, 0};
        return tail.take(cursor, {6}, {});
    }
};

}  // namespace

TEST_CASE_FIXTURE(window_fixture, "entries are released in order, and only up to the limit") {
    CHECK(release(2).count == 2);
    CHECK_FALSE(window.may_release({2}, limits));
    CHECK(window.unreleased_bytes(tail) == 4 * record_bytes(0));
    CHECK(release(5).first == index_t{3});
    CHECK(window.released() == index_t{5});
}

TEST_CASE_FIXTURE(window_fixture, "a bound on entries refills the window when it is half empty") {
    CHECK(window.bounded({6}) == index_t{6});
    window.limit_entries(4);
    CHECK(release(window.bounded({6}).value).count == 4);
    window.on_applied({1});
    CHECK(window.bounded({6}) == index_t{4});
    window.on_applied({2});
    CHECK(window.bounded({7}) == index_t{6});
}

TEST_CASE_FIXTURE(window_fixture, "a full window opens when an entire range is applied") {
    limits.apply_bytes_max = 2 * record_bytes(0);
    CHECK(release(6).count == 2);
    window.on_applied({1});
    CHECK_FALSE(window.may_release({6}, limits));
    window.on_applied({2});
    CHECK(window.may_release({6}, limits));
}

TEST_CASE_FIXTURE(window_fixture, "the applied index neither falls nor passes the released one") {
    release(3);
    CHECK_FALSE(window.is_drained());
    CHECK(window.on_applied({9}));
    CHECK_FALSE(window.on_applied({2}));
    CHECK(window.applied() == index_t{3});
}

TEST_CASE_FIXTURE(window_fixture, "loaded entries are released without a gap or a repetition") {
    CHECK(window.release_loaded(entries_from(2), {4}).empty());
    CHECK(window.release_loaded(entries_from(1), {4}).count == 4);
    CHECK(window.release_loaded(entries_from(4), {6}).empty());
    CHECK(release(6).first == index_t{5});
}

TEST_CASE_FIXTURE(window_fixture, "loaded entries stay alive until all of them are applied") {
    const run_view loaded = entries_from(1);
    const auto references = loaded.owner->refs.load();
    window.release_loaded(loaded, {4});
    window.on_applied({3});
    CHECK(loaded.owner->refs.load() == references + 1);
    window.on_applied({4});
    CHECK(loaded.owner->refs.load() == references);
}

TEST_CASE_FIXTURE(window_fixture, "a restore skips its entries and abandons the pending read") {
    CHECK(window.begin_load({7}, {3}, limits).first == index_t{1});
    CHECK(window.pending_load() == request_id{7});
    window.restart_after({4});
    CHECK_FALSE(window.pending_load());
    CHECK(release(6).first == index_t{5});
}
