// Interrupts every disk call of the creation, reclaim, removal and salvage of a shared log, and of
// the recovery that follows. Every acknowledged write must survive, and no group may have a gap.

#include <doctest/doctest.h>

#include <raftkit/testing/crash_points.hpp>

#include <storage/shared/model.hpp>

namespace shared_log_crash_test {

using namespace shared_log_fixture;

constexpr testing::crash_plan plan{.tears_max = 1};

shared_log_options eager_reclaim() {
    shared_log_options options = small_limits();
    options.reclaim_bytes_min = 4U << 10;
    return options;
}

std::string check(sim_disk& disk, promises& made) {
    test_host host(disk, eager_reclaim());
    std::string why = check_host(host, made);
    disk.crash_at(1);  // An orderly close() would hide that the recovery synced too little.
    return why;
}

// Holds the files and the promises that a workload starts with.
struct starting_point {
    void operator()(sim_disk& disk) const {
        for (const std::string& path : files.paths()) disk.plant(path, files.content(path));
        disk.set_capacity(capacity);
    }
    u64 bytes_of_log() const { return segments_on(files).size() * small_segments().segment_bytes; }

    sim_disk files{1};
    promises made;
    u64 capacity = sim_disk::unlimited;
};

// A group whose writes also update its promises.
struct modeled_group : test_group {
    modeled_group(test_host& host, promises& made, u64 group)
        : test_group(host, group), states(made.try_emplace(group, 1).first->second) {
        const result<recovered_log> found = open();
        if (!found || states.back().stored) return;
        states.emplace_back().incarnation = found->self.incarnation;
        states.back().stored = true;
    }
    // Appends `count` entries from index `first` in one batch.
    void write_at(u64 first, u64 term, u32 count, u32 body_bytes) {
        model_group next = states.back();
        next.entries.resize(first - next.first());
        next.entries.resize(next.entries.size() + count, {term, 7, body_bytes});
        append(first, term, count, 7, body_bytes);
        next.hard = hard;
        states.push_back(next);
    }
    void note_acknowledgement() {
        if (is_acknowledged() && !failure) states.erase(states.begin(), states.end() - 1);
    }

    std::vector<model_group>& states;
};

// Enumerates the crashes of `steps`, which gets an open host.
template <class Steps>
void check_every_crash(const starting_point& start, Steps steps,
                       const shared_log_options& options = eager_reclaim()) {
    const auto run = [&](sim_disk& disk) {
        promises made = start.made;
        test_host host(disk, options);
        if (host.open()) steps(host, made);
        return made;
    };
    const testing::crash_report report = testing::enumerate(plan, start, run, check);
    CHECK(report.why() == "");
    CHECK(report.calls < plan.calls_max);
}

TEST_CASE("a crash while a shared log and its first groups are created loses nothing") {
    check_every_crash({}, [](test_host& host, promises& made) {
        workload work(host, made, 1, 2);
        (void)work.run_steps(6);
        work.settle();
    });
}

TEST_CASE("a crash while a replica is replaced leaves the old or the new one, and other groups") {
    model_group next;
    next.stored = next.was_removed = next.peers.newcomer = true;
    next.incarnation = 9U << 16;
    SUBCASE("by an empty replica") {}
    SUBCASE("by a part of its log") { next.entries = {{1, 7, 24}, {1, 7, 24}, {2, 0, 0}}; }
    SUBCASE("by a backup") {
        next.base = base_at(9, 1);
        next.entries = {{2, 0, 0}};
    }
    const run last = next.entries.empty() ? run() : next.entries.back().encoded(next.last());
    if (!next.entries.empty()) next.hard = {{2}, host_identity.self, {}};
    identity self = identity_of(1);
    self.incarnation = next.incarnation;

    check_every_crash({}, [&](test_host& host, promises& made) {
        for (const u64 id : {1U, 2U}) {
            modeled_group group(host, made, id);
            group.write_at(1, 1, 3, 24);
            (void)host.settle();
            group.note_acknowledgement();
            if (host.log.failure()) return;
            CHECK(host.log.replace(identity_of(id), {}, {}).why().code == errc::busy);
        }
        made[1].push_back(next);
        CHECK(host.log.replace(self, next.base, last.view()));
        (void)host.settle();
        if (host.log.is_durable(1)) made[1] = {next};
    });
}

// scenario L155
TEST_CASE("a power cut while entries are copied and truncated leaves no gap") {
    starting_point start;
    {
        test_host host(start.files, {});
        REQUIRE(host.open());
        modeled_group group(host, start.made, 1), garbage(host, start.made, 2);
        for (u64 round = 0; round < 4; ++round) {
            group.write_at(1 + 3 * round, 1, 3, 20);
            garbage.write_at(1, 1 + round, 1, round < 3 ? 5000 : 20);
            host.settle();
        }
        group.note_acknowledgement();
        garbage.note_acknowledgement();
    }
    hosting::shared_log_counters reached;
    check_every_crash(start, [&](test_host& host, promises& made) {
        modeled_group group(host, made, 1);
        // The truncations hit entries before, while and after reclaim copies them.
        host.turn();
        for (const u64 first : {u64{11}, u64{5}, u64{2}}) {
            host.work();
            if (host.log.failure()) return;
            group.write_at(first, group.hard.term.value + 1, 1, 20);
            host.turn();
            host.step();
            group.note_acknowledgement();
        }
        host.settle();
        if (host.log.failure()) return;
        reached = host.log.counters();
    });
    CHECK(reached.copied_records >= 3);
    CHECK(reached.file_bytes < start.bytes_of_log());
}

// Group 1 has an entry in the oldest segment, and group 2 has filled the rest of the disk.
void fill_disk(starting_point& start) {
    start.files.set_capacity(start.capacity = 72U << 10);
    test_host host(start.files, {});
    REQUIRE(host.open());
    modeled_group kept(host, start.made, 1), large(host, start.made, 2);
    kept.write_at(1, 1, 1, 100);
    for (u64 index = 1; large.log.ready_despite_budget(3000); ++index) {
        large.write_at(index, 1, 1, 3000);
        host.pass(milliseconds(200));
    }
    kept.note_acknowledgement();
    large.note_acknowledgement();
}

TEST_CASE("a crash while a removal and reclaim free a full disk loses nothing") {
    starting_point start;
    fill_disk(start);
    shared_log_options options = small_limits();
    options.reclaim_bytes_min = u64{1} << 30;
    bool freed = false;
    const auto remove_and_reclaim = [&](test_host& host, promises& made) {
        removal done;
        test_group kept(host, 1);
        if (!kept.open() || kept.log.ready_for(6000) || !host.log.remove(2, done)) return;
        made[2].emplace_back().was_removed = true;
        for (int i = 0; i < 3; ++i) host.pass(milliseconds(200));
        if (done.outcome && !*done.outcome) made[2].erase(made[2].begin());
        freed |=
            !host.log.failure() && host.log.counters().compactions > 0 && kept.log.ready_for(6000);
        host.log.close();
    };
    check_every_crash(start, remove_and_reclaim, options);
    CHECK(freed);
}

TEST_CASE("a crash during salvage leaves the corrupt log or its complete copy") {
    starting_point start;
    {
        // The corrupt frame has a vote, and an entry that is overwritten later.
        test_host host(start.files);
        REQUIRE(host.open());
        modeled_group group(host, start.made, 1);
        group.append(1, 1, 1, 222);
        group.vote(2, 3);
        host.settle();
        for (u64 index = 1; index <= 3; ++index) {
            group.write_at(index, 2, 1, 2500);
            host.settle();
        }
        group.note_acknowledgement();
    }
    const auto [path, offset] = place_of(start.files, 222);
    REQUIRE(start.files.flip_bits(path, offset));
    bool salvaged = false;

    SUBCASE("with enough space") {
        check_every_crash(
            start, [&](test_host& host, promises&) { salvaged |= host.log.found() != nullptr; });
        CHECK(salvaged);
    }
    SUBCASE("on a full disk") {
        start.capacity = start.files.used_bytes() + 9000;
        const auto fail_to_open = [&](sim_disk& disk) {
            salvaged |= bool(test_host(disk).open());
            disk.set_capacity(sim_disk::unlimited);
            return start.made;
        };
        CHECK(testing::enumerate(plan, start, fail_to_open, check).why() == "");
        CHECK(!salvaged);
    }
}

}  // namespace shared_log_crash_test
