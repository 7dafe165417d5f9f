// What a node does unless it is told otherwise.

#include <doctest/doctest.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include <raftkit/base/prng.hpp>
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>
#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/defaults.hpp>
#include <raftkit/policy/observe/counters.hpp>
#include <raftkit/policy/observe/tee.hpp>
#include <raftkit/policy/presets.hpp>
#include <raftkit/policy/trigger/peers.hpp>
#include <raftkit/policy/trigger/recovery_time.hpp>
#include <raftkit/snapshot/bounds.hpp>

using namespace raftkit;

namespace {

// A program that overrides two policies and keeps the rest.
struct kv_policies : default_policies {
    trigger::relative_bytes trigger{.ratio = 2, .bytes_min = 256u << 20};
    compaction::trailing compaction{.entries = 50'000};
};
// A server with a count of entries by command line, 0 meaning by hand only.
struct served_policies : default_policies {
    explicit served_policies(u64 every, u64 behind)
        : trigger{{{.count = every == 0 ? trigger::by_hand : every}, {}}},
          compaction{.entries = behind, .bytes = compaction::trailing::unlimited} {}
    raftkit::trigger::any_of<raftkit::trigger::entries, raftkit::trigger::on_close> trigger;
    raftkit::compaction::trailing compaction;
};

// What `standard` is by its definition.
using defined = trigger::min_spacing<trigger::min_gap<trigger::any_of<
    trigger::relative_bytes, trigger::all_of<trigger::entries, trigger::relative_bytes>,
    trigger::interval, trigger::on_close>>>;
defined definition() {
    return {.part = {.part = {{trigger::relative_bytes{},
                               {{trigger::entries{}, {.ratio = 1, .bytes_min = 0}}},
                               trigger::interval{},
                               trigger::on_close{}}}}};
}

template <class... Types>
constexpr bool none_polymorphic = (!std::is_polymorphic_v<Types> && ...);

}  // namespace

TEST_CASE("no policy has a virtual function") {
    CHECK(none_polymorphic<default_policies, manual_policies, null_observer>);
    CHECK(none_polymorphic<trigger::entries, trigger::bytes, trigger::relative_bytes>);
    CHECK(none_polymorphic<trigger::interval, trigger::min_spacing<trigger::entries>>);
    CHECK(none_polymorphic<trigger::min_gap<trigger::entries>, trigger::any_of<trigger::entries>>);
    CHECK(none_polymorphic<trigger::all_of<trigger::entries>, trigger::manual, trigger::on_close>);
    CHECK(none_polymorphic<trigger::standard, compaction::trailing, compaction::to_snapshot>);
    CHECK(none_polymorphic<trigger::recovery_time, trigger::saved_by<trigger::entries>>);
    CHECK(none_polymorphic<trigger::unless_catching_up<trigger::entries>, compaction::standard>);
    CHECK(none_polymorphic<compaction::slowest_follower, compaction::delayed<compaction::none>>);
    CHECK(none_polymorphic<throttle::token_bucket, throttle::shared<throttle::adaptive>>);
    CHECK(none_polymorphic<compaction::to_previous_snapshot, compaction::to_oldest_kept>);
    CHECK(none_polymorphic<compaction::none, compaction::min_of<compaction::none>>);
    CHECK(none_polymorphic<retention::newest, retention::everything, corruption::refuse>);
    CHECK(none_polymorphic<conflict::install_cancels_save, conflict::save_blocks_install>);
    CHECK(none_polymorphic<conflict::side_by_side, throttle::none, throttle::adaptive>);
    CHECK(none_polymorphic<inline_executor, on_loop, thread_executor, detail::worker>);
    CHECK(none_polymorphic<counters, raftkit::tee<counters>>);
}

TEST_CASE("the policies of the box leave nothing for diagnose to say") {
    CHECK(detail::diagnose_policies<default_policies>::checked);
    CHECK(detail::diagnose_policies<manual_policies>::checked);
    CHECK(detail::diagnose_policies<kv_policies>::checked);
    CHECK(policies<kv_policies>);
    CHECK(policies<served_policies>);
    CHECK(std::is_nothrow_move_constructible_v<default_policies>);
    CHECK(timed_trigger<trigger::standard>);
}

TEST_CASE("an overridden policy is the one that a node sees") {
    // in whole nodes, with a store: examples/custom_policies
    kv_policies mine;
    CHECK(mine.trigger.ratio == 2);
    CHECK(mine.compaction.bytes == 64u << 20);
    CHECK(mine.retention.count == 2);
}

TEST_CASE("a saved count and a tail by entries alone are ordinary policies") {
    served_policies hundred(100, 10), by_hand(0, 0);
    CHECK_FALSE(hundred.trigger.due({.entries = 99, .bytes = ~u64{0}}, never));
    CHECK(hundred.trigger.due({.entries = 100}, instant{}).cause == std::string_view("entries"));
    CHECK(hundred.compaction.keep_from({.last = {500}, .bytes_per_entry = 1u << 30}) ==
          index_t{491});
    CHECK_FALSE(by_hand.trigger.due({.entries = ~u64{0}}, never));
    CHECK(by_hand.trigger.due({.closing = true}, never));
    CHECK(by_hand.compaction.keep_from({.last = {500}}) == index_t{501});
}

TEST_CASE("standard is min_spacing of min_gap of any_of, as defined") {
    int due = 0, held = 0;
    for (u64 seed = 1; seed <= 60; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        trigger::standard flat;
        defined nested = definition();
        flat.apart = nested.apart = seconds(31);  // Only the default spacing has an exception.
        growth since;
        instant now = instant{} + seconds(static_cast<i64>(random.below(500)));
        since.serving_since = now;
        for (int i = 0; i < 300; ++i) {
            now = now + milliseconds(static_cast<i64>(random.below(u64{1} << random.below(22))));
            since.entries += random.below(u64{1} << random.below(19));
            since.bytes += random.below(u64{1} << random.below(28));
            since.closing = random.chance(10'000);
            const trigger_verdict a = flat.due(since, now), b = nested.due(since, now);
            REQUIRE(bool(a) == bool(b));
            if (a) REQUIRE(a.cause == std::string_view(b.cause));
            REQUIRE(flat.wake_at(since) == nested.wake_at(since));
            REQUIRE(flat.held == nested.held);
            held += flat.held;
            if (!a && !random.chance(20'000)) continue;
            ++due;
            since.snapshot = {{since.snapshot.index.value + 1}, {1}};
            since.snapshot_at = now;
            since.snapshot_bytes = random.below(u64{1} << random.below(34));
            since.entries = since.bytes = 0;
        }
    }
    CHECK(due > 100);  // the comparison has seen something
    CHECK(held > 10);
}

TEST_CASE("the default spacing yields only to a log that is large and dwarfs the snapshot") {
    const auto is_due = [](u64 log_mib, u64 snapshot_mib, trigger::standard standard = {}) {
        const growth since{.entries = 1,
                           .bytes = log_mib << 20,
                           .snapshot_bytes = snapshot_mib << 20,
                           .snapshot = {{1}, {1}}};
        return bool(standard.due(since, instant{} + seconds(1)));
    };
    CHECK(is_due(128, 0));
    CHECK_FALSE(is_due(127, 0));
    CHECK(is_due(320, 10));
    CHECK_FALSE(is_due(319, 10));
    CHECK_FALSE(is_due(1000, 0, {.apart = seconds(10)}));
    CHECK_FALSE(is_due(1000, 0, {.relative_bytes = {.bytes_min = 1U << 20}}));
}

TEST_CASE("a count of entries alone does not save a large state for a small log") {
    trigger::standard standard;
    growth since{.entries = 200'000, .bytes = 16u << 20, .snapshot_bytes = 1u << 30};
    CHECK_FALSE(standard.due(since, instant{}));
    since.snapshot_bytes = 16u << 20;
    CHECK(standard.due(since, instant{}).cause == std::string_view("entries"));
    since.bytes = 64u << 20;
    CHECK(standard.due(since, instant{}).cause == std::string_view("relative_bytes"));
}

TEST_CASE("a day under load makes at most 24 saves of a steady state") {
    trigger::standard standard;
    growth since{.snapshot_bytes = 1u << 30};
    since.snapshot = {index_t{1}, term_t{1}};
    instant now = instant{} + seconds(1);
    since.serving_since = now;
    int saves = 0;
    for (int minute = 0; minute < 24 * 60; ++minute) {
        now = now + minutes(1);
        since.entries += 60 * 200;      // 200 a second
        since.bytes += 60 * 200 * 160;  // 2.7 GiB a day
        if (!standard.due(since, now)) continue;
        ++saves;
        since.entries = since.bytes = 0;
        since.snapshot_at = now;
    }
    CHECK(saves >= 12);
    CHECK(saves <= 24);
}

TEST_CASE("a follower that is away for five seconds needs no snapshot, at 10,000 writes a second") {
    int returns = 0, installs = 0;
    for (u64 seed = 1; seed <= 20; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        default_policies rules;
        const u64 state_bytes = u64{1} << (20 + random.below(9));
        growth since;
        since.serving_since = instant{} + seconds(1);
        log_bounds log;
        log.first = {1};
        log.bytes_per_entry = 160;
        index_t match{};
        int away = 0;  // tenths of a second
        for (int tenth = 1; tenth <= 3000; ++tenth) {
            const instant now = since.serving_since + milliseconds(100 * tenth);
            since.entries += 1000;
            since.bytes += 1000 * 160;
            log.last = log.applied = {log.last.value + 1000};
            if (away == 0 && random.chance(10'000)) away = 50;
            if (away > 0 && --away == 0) {
                ++returns;
                installs += match.next() < log.first;
            }
            if (away == 0) match = log.last;
            if (!rules.trigger.due(since, now)) continue;
            log.oldest_kept = log.newest;  // two are kept
            if (!log.oldest_kept) log.oldest_kept = log.last;
            const log_shape shape{.first = log.first,
                                  .last = log.last,
                                  .applied = log.last,
                                  .snapshot = log.last,
                                  .previous_snapshot = log.newest,
                                  .oldest_kept = log.oldest_kept,
                                  .slowest_match = log.last,
                                  .bytes_per_entry = 160};
            log.newest = log.last;
            log.first = clamp_keep_from(rules.compaction.keep_from(shape), log);
            since = {.snapshot_bytes = state_bytes,
                     .snapshot = {log.last, {1}},
                     .snapshot_at = now,
                     .serving_since = since.serving_since};
        }
        CHECK(log.first > index_t{1});
    }
    CHECK(returns > 200);
    CHECK(installs == 0);
}

TEST_CASE("nodes that started together do not save together") {
    default_policies rules;
    std::vector<instant> saves;
    for (i64 node = 0; node < 5; ++node) {  // as much apart as processes are
        growth since{.entries = 1};
        since.serving_since = instant{} + seconds(1) + nanoseconds(1000 * node);
        for (int hour = 0; hour < 10; ++hour) {
            const instant at = rules.trigger.interval.fires_at(since);
            if (hour == 9) saves.push_back(at);
            since.snapshot_at = at;
        }
    }
    std::sort(saves.begin(), saves.end());
    for (std::size_t i = 1; i < saves.size(); ++i) CHECK(saves[i] - saves[i - 1] > seconds(30));
}

TEST_CASE("standard refuses what its parts refuse, by the row's name") {
    CHECK(trigger::standard{}.validate());
    const auto why = [](const trigger::standard& of) {
        return std::string_view(of.validate().why().where);
    };
    CHECK(why({.entries = {.count = 0}}).starts_with("entries.count"));
    CHECK(why({.interval = {.period = {0}}}).starts_with("interval.period"));
    CHECK(why({.relative_bytes = {.ratio = 0, .bytes_min = 0}}).starts_with("relative_bytes"));
    CHECK(why({.apart = {-1}}).starts_with("min_spacing.apart"));
    CHECK(trigger::standard{.gap_entries = 0, .apart = {0}}.validate());
}
