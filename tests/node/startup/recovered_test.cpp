// What a node may start with: a machine that is durable by itself beside log and snapshots.

#include <doctest/doctest.h>

#include <raftkit/snapshot/store/none.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// A log of entries base+1..last, all of one term.
core::recovered log_of(u64 base, u64 last, u64 term) {
    core::recovered seen;
    seen.hard.term = {term};
    seen.base.at = {{base}, {base == 0 ? 0 : term}};
    seen.last = {{last}, {term}};
    if (last > base) seen.term_runs = {{{base + 1}, {term}}};
    return seen;
}
core::recovered with_snapshot(core::recovered seen, u64 index, u64 term, bool installing) {
    seen.snapshot.emplace();
    seen.snapshot->id.at = {{index}, {term}};
    seen.snapshot->installing = installing;
    return seen;
}
core::start_plan judged(const core::recovered& seen, u64 index, u64 term) {
    return judge_machine(seen, core::reconcile(seen), {{index}, {term}});
}
bool refused(const core::start_plan& plan, u64 first, u64 last) {
    return plan.action == core::start_action::damaged && plan.first == index_t{first} &&
           plan.last == index_t{last} && plan.why[0] != '\0';
}

// Keeps its state outside of the node, as a database does.
struct durable_map : testing::register_map {
    explicit durable_map(log_id at) : opened_at(at) {}
    log_id durable_index() const noexcept { return opened_at; }
    log_id opened_at;
};

// One node on `disk`, opened with a machine that says how far it is.
template <class Storage, class Store>
struct durable_bench {
    using durable_node = node<Storage, inproc_transport, durable_map, Store, test_policies>;

    durable_bench(plain_disk& disk, log_id at) : disk_(&disk) {
        node_options options;
        options.who.self = {1};
        options.bootstrap = voters({1});
        options.seed = 1;
        test_policies rules;
        rules.observer.to = &heard;
        rules.corruption.on = true;
        up = std::make_unique<durable_node>(options, Storage(*disk_), inproc_transport(hub),
                                            durable_map(at), Store(), std::move(rules));
    }
    inproc_hub hub;
    recorder heard;
    plain_disk* disk_;
    std::unique_ptr<durable_node> up;
};
using lone_durable = durable_bench<plain_storage, memory_snapshots>;

// Its log is damaged after its last entry; a repair leaves a fence.
class damaged_storage : public plain_storage {
public:
    explicit damaged_storage(plain_disk& disk) : plain_storage(disk), disk_(&disk) {}

    result<recovered_log> open(const identity& who, completion_port port) {
        result<recovered_log> seen = plain_storage::open(who, port);
        seen->found.emplace();
        return seen;
    }
    result<recovered_log> repair(const identity& who, completion_port port, const log_base*,
                                 index_t reaches) {
        result<recovered_log> seen = open(who, port);
        if (reaches > seen->last.index) return seen;
        disk_->fence = fence_mark{true, seen->last, seen->hard.term};
        return plain_storage::open(who, port);
    }

private:
    plain_disk* disk_;
};

// A disk with a few entries of one leader.
void fill(plain_disk& disk) {
    lone_durable first(disk, {});
    REQUIRE(first.up->open().why().code == errc::ok);
    instant now{};
    for (u32 k = 0; k < 5; ++k) {
        set_command wish(k, k);
        for (now = now + seconds(3); !first.up->status().serving_reads; now = now + seconds(3))
            first.up->poll(now);
        first.up->propose(wish);
        for (u32 turns = 0; turns < 5; ++turns) first.up->poll(now);
        REQUIRE(wish.ok());
    }
}

}  // namespace

TEST_CASE("a machine that is ahead of its log is damage, and both ends are named") {
    CHECK(refused(judged(log_of(0, 5, 2), 8, 2), 6, 8));
    CHECK(refused(judged(log_of(3, 5, 2), 6, 2), 1, 3));  // row 4: no snapshot reaches the log
    CHECK(refused(judged(with_snapshot(log_of(3, 5, 2), 4, 2, false), 6, 2), 6, 6));
    CHECK(refused(judged(core::recovered{}, 7, 0), 1, 7));  // the log's directory was lost
    // While an install's reset is not done, the snapshot is as far as the machine may be.
    const core::recovered installing = with_snapshot(log_of(0, 5, 2), 9, 2, true);
    CHECK(judged(installing, 9, 2).action == core::start_action::reset_to_snapshot);
    CHECK(judged(installing, 4, 2).action == core::start_action::reset_to_snapshot);
    CHECK(refused(judged(installing, 10, 2), 10, 10));
}

TEST_CASE("a machine of another term than its log or its snapshot is damage") {
    core::recovered seen = log_of(0, 5, 2);
    seen.term_runs = {{{1}, {1}}, {{4}, {2}}};
    CHECK(judged(seen, 3, 1).action == core::start_action::replay);
    CHECK(judged(seen, 5, 2).action == core::start_action::replay);
    CHECK(refused(judged(seen, 4, 1), 4, 4));
    CHECK(refused(judged(seen, 3, 2), 3, 3));
    CHECK(refused(judged(seen, 3, 3), 3, 3));  // above the hard state's
    CHECK(refused(judged(with_snapshot(log_of(0, 5, 3), 9, 3, true), 9, 2), 9, 9));
    // What lies before the base is replaced by the snapshot: nothing to compare.
    CHECK(judged(with_snapshot(log_of(3, 5, 2), 4, 2, false), 2, 1).action ==
          core::start_action::keep_log);
    CHECK(judged(log_of(0, 5, 2), 0, 0).action == core::start_action::replay);
}

TEST_CASE("a node refuses to open a machine that knows more than its log, and changes nothing") {
    plain_disk disk;
    fill(disk);
    const log_id last = {{disk.entries.rbegin()->first}, disk.entries.rbegin()->second.view().term};
    const u64 persists = disk.persists;
    {
        lone_durable ahead(disk, {{last.index.value + 3}, last.term});
        const error why = ahead.up->open().why();
        CHECK(why.code == errc::corrupt);
        CHECK(why.detail == last.index.value + 1);
        REQUIRE(ahead.up->found() != nullptr);
        CHECK(ahead.up->found()->part == damaged_part::log);
        CHECK(ahead.up->found()->first == last.index.next());
        CHECK(ahead.up->found()->last.value == last.index.value + 3);
        CHECK(ahead.heard.damaged == 1);
    }
    {
        lone_durable other(disk, {last.index, last.term.next()});
        CHECK(other.up->open().why().code == errc::corrupt);
    }
    CHECK(disk.persists == persists);
}

TEST_CASE("behind a fence a machine may know more than its log: a leader's snapshot replaces it") {
    // rule R6: the repair of the log has cut what the machine applied
    plain_disk disk;
    fill(disk);
    const log_id last = {{disk.entries.rbegin()->first}, disk.entries.rbegin()->second.view().term};
    disk.fence = fence_mark{true, {{last.index.value + 3}, last.term}, last.term};
    lone_durable ahead(disk, {{last.index.value + 3}, last.term});
    REQUIRE(ahead.up->open().why().code == errc::ok);
    ahead.up->poll({1});
    CHECK(ahead.up->status().phase == node_phase::needs_install);
}

TEST_CASE("behind a fence a log may be older than its machine, and have superseded entries again") {
    // The damage took the frame of the next term that had replaced the last entry
    plain_disk disk;
    fill(disk);
    const log_id last = {{disk.entries.rbegin()->first}, disk.entries.rbegin()->second.view().term};
    const log_id applied = {last.index, last.term.next()};
    disk.hard = {applied.term, {}, {}};
    CHECK(lone_durable(disk, applied).up->open().why().code == errc::corrupt);
    disk.fence = fence_mark{true, applied, applied.term};
    lone_durable other(disk, applied);
    REQUIRE(other.up->open().why().code == errc::ok);
    other.up->poll({1});
    CHECK(other.up->status().phase == node_phase::needs_install);

    // Nobody could bring the machine the state that belongs to such a log.
    disk.fence.reset();
    disk.base.members = voters({1, 2, 3});
    durable_bench<damaged_storage, no_snapshots> lone(disk, applied);
    CHECK(lone.up->open().why().code == errc::corrupt);
    CHECK_FALSE(disk.fence);
}

TEST_CASE("where no snapshots are kept no log is repaired that would end before its machine") {
    // rule R5: nobody could bring the machine what is missing, then or later
    for (const u64 ahead : {u64{0}, u64{3}}) {
        plain_disk disk;
        fill(disk);
        disk.base.members = voters({1, 2, 3});
        const run& newest = disk.entries.rbegin()->second;
        const log_id applied = {{disk.entries.rbegin()->first + ahead}, newest.view().term};
        durable_bench<damaged_storage, no_snapshots> lone(disk, applied);
        CHECK(lone.up->open().why().code == (ahead != 0 ? errc::corrupt : errc::ok));
        CHECK(disk.fence.has_value() == (ahead == 0));
    }
}

TEST_CASE("who votes alone does not repair its log: nobody has what it lost") {
    // rule R5
    for (const bool alone : {true, false}) {
        plain_disk disk;
        fill(disk);
        if (!alone) disk.base.members = voters({1, 2});
        durable_bench<damaged_storage, no_snapshots> one(disk, {});
        CHECK(one.up->open().why().code == (alone ? errc::corrupt : errc::ok));
        CHECK(disk.fence.has_value() != alone);
    }
}

TEST_CASE("a node whose corrupt log may have named other voters first advises its replacement") {
    for (const configuration& intact : {configuration{}, voters({1})}) {
        plain_disk disk;
        fill(disk);
        disk.base.members = intact;
        durable_bench<damaged_storage, no_snapshots> one(disk, {});
        const std::string text = to_string(one.up->open().why());
        CAPTURE(text);
        REQUIRE(text.find("restore a backup") != std::string::npos);
        CHECK(text.find("a new directory and the cluster id") < text.find("restore a backup"));
    }
}

TEST_CASE("what a durable machine applied counts as committed, whatever the log's hint says") {
    plain_disk disk;
    fill(disk);
    const log_id last = {{disk.entries.rbegin()->first}, disk.entries.rbegin()->second.view().term};
    disk.hard.commit_hint = {};
    lone_durable again(disk, last);
    REQUIRE(again.up->open().why().code == errc::ok);
    const node_status now = again.up->status();  // before it leads, and has entries of its own
    CHECK(now.applied == last.index);
    CHECK(now.commit == last.index);
}
