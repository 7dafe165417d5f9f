// Tests the decisions of offline recovery, without any disk.

#include <raftkit/node/detail/recovery/plan.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace recovery_plan_tests {

using namespace raftkit;
using namespace raftkit::detail::recovery;

constexpr identity survivor{0xabcd'0000'ffff'fffe, 7, {2}, 5U << 16};

configuration three_voters() {
    configuration members;
    members.level = 2;
    for (u64 id = 1; id <= 3; ++id)
        members.members.push_back({{id}, member_role::voter, {}, 0, id == 2 ? "own:1" : "peer:1"});
    return members;
}

// Returns a log with the entries after `base` up to 50, all of term 1. The stored term is 3.
recovered_log log_after(u64 base) {
    recovered_log log;
    log.hard = {{3}, {}, {25}};
    log.base = {{{base}, {base == 0 ? 0U : 1U}}, three_voters()};
    log.last = {{50}, {1}};
    log.term_runs = {{{base + 1}, {1}}};
    return log;
}

// A delta is based on the snapshot 10 entries earlier. An `installing` snapshot is also encoded.
enum class kind { full, delta, encoded, installing, corrupt, witness };
struct stored {
    u64 index;
    kind what;
};

snapshot_listing list(const std::vector<stored>& newest_first) {
    snapshot_listing listing;
    for (const stored& each : newest_first) {
        const snapshot_id id{{{each.index}, {1}}, 0};
        listing.is_witness |= each.what == kind::witness;
        if (each.what == kind::corrupt || each.what == kind::witness) {
            listing.oldest_unusable = id;
            continue;
        }
        snapshot_manifest& manifest = listing.intact.emplace_back();
        manifest.meta.id = id;
        manifest.meta.members = three_voters();
        manifest.meta.installing = each.what == kind::installing;
        manifest.codec = each.what == kind::encoded || manifest.meta.installing ? 1 : 0;
        if (each.what != kind::delta) continue;
        manifest.made_from = {{{each.index - 10}, {1}}, 0};
        manifest.sections.emplace_back().origin = section_origin::delta;
    }
    return listing;
}

TEST_CASE("a plan keeps the safest snapshot and every later entry, and has one voter") {
    using enum kind;
    struct row {
        std::string name;
        u64 base;
        std::vector<stored> snapshots;
        std::vector<u64> copied;
        u64 committed, last;  // Both are 0 if no state is usable.
        bool state_in_machine = false;
    };
    const std::vector<row> rows{
        {"only a log", 0, {}, {}, 25, 50},
        {"two full snapshots", 10, {{30, full}, {20, full}}, {30}, 30, 50},
        {"newest is corrupt", 10, {{30, corrupt}, {20, full}}, {20}, 25, 50},
        {"gap before the log", 30, {{20, full}}, {}, 0, 0},
        {"state machine fills the gap", 30, {{20, full}}, {}, 30, 50, true},
        {"log replaces a delta", 10, {{30, delta}, {20, full}}, {20}, 25, 50},
        {"log needs a delta", 30, {{30, delta}, {20, full}}, {20, 30}, 30, 50},
        {"delta lacks its base", 30, {{30, delta}, {20, corrupt}}, {}, 0, 0},
        {"encoded", 10, {{30, encoded}, {20, encoded}, {10, full}}, {10, 20, 30}, 30, 50},
        {"encoded base", 30, {{30, delta}, {20, encoded}, {10, full}}, {10, 20, 30}, 30, 50},
        {"doubtful or older", 10, {{30, encoded}, {20, corrupt}, {10, encoded}}, {10}, 25, 50},
        {"doubtful or delta",
         20,
         {{40, encoded}, {30, corrupt}, {20, delta}, {10, full}},
         {10, 20},
         25,
         50},
        {"doubtful or whole log", 0, {{30, encoded}, {20, corrupt}}, {}, 25, 50},
        {"only doubtful", 30, {{30, encoded}, {20, corrupt}}, {30}, 30, 50},
        {"installation", 10, {{60, installing}, {20, corrupt}, {10, full}}, {10, 60}, 60, 60},
        {"snapshot after the log's end", 10, {{60, full}}, {}, 0, 0},
        {"witness with a whole log", 0, {{30, witness}}, {}, 25, 50},
        {"witness with a compacted log", 30, {{30, witness}}, {}, 0, 0, true},
    };
    for (const row& each : rows) {
        CAPTURE(each.name);
        const surviving_state state =
            choose_state(log_after(each.base), list(each.snapshots), each.state_in_machine);
        CHECK(state.is_usable() == (each.last != 0));
        if (!state.is_usable()) continue;
        std::vector<u64> copied;
        copied.reserve(state.snapshots.size());
        for (const snapshot_id& id : state.snapshots) copied.push_back(id.at.index.value);
        CHECK(copied == each.copied);

        const plan next = make_plan(state, {survivor}).value();
        CHECK(next.hard == hard_state{{4}, {2}, {each.committed}});
        CHECK(next.members.index.value == each.last + 1);
        CHECK(next.members.level == 2);
        CHECK(next.members.members == std::vector{three_voters().members[1]});
    }
}

TEST_CASE("survivors rank by their last term, their last index, and then their snapshots") {
    const surviving_state certain = choose_state(log_after(30), list({{30, kind::full}}), false);
    surviving_state other =
        choose_state(log_after(30), list({{30, kind::encoded}, {20, kind::corrupt}}), false);
    CHECK_FALSE(is_better(certain, certain));
    CHECK(is_better(certain, choose_state(log_after(30), {}, true)));
    CHECK(is_better(certain, other));
    other.last = {{51}, {1}};
    CHECK(is_better(other, certain));
    other.last = {{40}, {2}};
    CHECK(is_better(other, certain));
}

TEST_CASE("a plan changes the lower half of the cluster id, and names a new incarnation") {
    const surviving_state state = choose_state(log_after(0), {}, false);
    for (const u64 random : {u64{0}, u64{1}, u64{0xffff'fffe}, u64{0xffff'ffff}, ~u64{0}}) {
        const identity self = make_plan(state, {survivor, random}).value().self;
        CHECK(self.cluster != survivor.cluster);
        CHECK((self.cluster >> 32) == (survivor.cluster >> 32));
        CHECK(self.incarnation == survivor.incarnation);
    }
    const plan replaced = make_plan(state, {survivor, 0, {}, 9U << 16}).value();
    CHECK(replaced.self.incarnation == 9U << 16);
    CHECK(replaced.members.members[0].incarnation == 9U << 16);
    CHECK(make_plan(state, {survivor, 0, three_voters()}).why().code == errc::invalid_option);
}

}  // namespace recovery_plan_tests
