// When a node saves, what it keeps, and what policies are told: whole nodes in virtual time, with
// policies whose numbers each test sets while they run.

#include <doctest/doctest.h>

#include <string_view>

#include <node/support/cluster.hpp>

#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/trigger/recovery_time.hpp>
#include <raftkit/snapshot/store/none.hpp>

using namespace node_tests;

namespace {

// Remembers what it was told.
struct note_taker {
    growth last{};
    u64 questions = 0;
    trigger_verdict due(const growth& since, instant) noexcept {
        last = since;
        ++questions;
        return {};
    }
};
struct set_policies : test_policies {
    set_policies() {
        trigger.relative_bytes.bytes_min = trigger::by_hand;
        trigger.entries.count = trigger::by_hand;
        trigger.apart = {};
    }
    // The standard trigger and a promise about restarts, each off until a test wants it.
    struct : trigger::standard {
        trigger::recovery_time promise{.bound = minutes(600)};
        note_taker notes{};
        trigger_verdict due(const growth& since, instant now) noexcept {
            (void)notes.due(since, now);
            const trigger_verdict first = standard::due(since, now);
            return first ? first : promise.due(since, now);
        }
    } trigger{};
    compaction::delayed<compaction::trailing> compaction{
        .part = {.entries = 10, .bytes = compaction::trailing::unlimited}, .by = {}};
    retention::newest retention{};
    throttle::adaptive throttle{};
};
using tuned = basic_cluster<memory_host<set_policies>>;

struct alone : tuned {
    explicit alone(void (*adjust)(node_options&) = nullptr) : tuned(1, adjust) {
        at(1).shelf = memory_snapshots(1u << 30);
        start_all();
        elect();
    }
    set_policies& rules() { return node(1).policies(); }
    void write(u32 entries) {
        for (u32 i = 0; i < entries; ++i) REQUIRE(set(i % 50, i).code == errc::ok);
    }
    u64 saved() {
        run(milliseconds(5));
        return status(1).snapshots_saved;
    }
    void skip(duration time) { now = now + time; }  // a quiet night
    std::size_t kept() { return at(1).shelf.list()->size(); }
    template <class Ticket>
    void save(Ticket& ticket) {
        node(1).snapshot_now(ticket);
        REQUIRE(run_until([&] { return ticket.done(); }));
    }
};

instant ticking_clock() noexcept {  // every look at it takes 100 microseconds
    static instant now{seconds(1).ns};
    return now = now + microseconds(100);
}

template <class Node>
concept saves = requires(Node& node, snapshot_ticket& asked) { node.snapshot_now(asked); };
template <class Store>
using keeping = node<plain_storage, inproc_transport, testing::register_map, Store>;

}  // namespace

TEST_CASE("an hour makes one save, a request makes one at once, and so on after a failure") {
    alone c;
    c.rules().trigger.interval = {.period = minutes(60), .jitter_percent = 0};
    c.write(3);
    c.skip(minutes(60));
    CHECK(c.saved() == 1);
    c.skip(minutes(600));
    CHECK(c.saved() == 1);  // nothing new
    c.write(1);
    CHECK(c.saved() == 2);  // it has been due for long
    c.write(1);
    c.skip(minutes(59));
    CHECK(c.saved() == 2);
    asked<snapshot_ticket> by_hand;
    c.save(by_hand);
    CHECK(by_hand.ok());
    CHECK(c.saved() == 3);

    node_options full = c.node(1).options();
    full.snapshot_free_min = ~u64{0};
    REQUIRE(c.node(1).reconfigure(full));
    c.write(1);
    c.skip(minutes(61));
    CHECK(c.saved() == 3);
    CHECK(c.status(1).snapshots_failed == 1);
    full.snapshot_free_min = 0;
    REQUIRE(c.node(1).reconfigure(full));
    c.skip(seconds(1));  // snapshot_backoff_min
    CHECK(c.saved() == 4);
}

TEST_CASE("a full disk refuses saves before they begin, and the node serves on") {
    // no room is told
    alone c([](node_options& options) { options.snapshot_free_min = (1u << 30) + 1; });
    c.write(50);
    asked<snapshot_ticket> refused;
    c.save(refused);
    CHECK(refused.how.code == errc::no_space);
    CHECK(c.kept() == 0);
    CHECK(c.status(1).first == index_t{1});
    CHECK(c.set(1, 1).code == errc::ok);

    c.at(1).disk.full = true;  // from here on nothing but a snapshot gives the log room
    CHECK(c.set(1, 2).code == errc::busy);
    asked<snapshot_ticket> saved;
    c.save(saved);
    CHECK(saved.ok());
}

TEST_CASE("changed numbers count from the next question on; bad ones open no node") {
    alone c;
    c.write(20);
    CHECK(c.saved() == 0);
    c.rules().trigger.entries.count = 25;
    c.rules().compaction.part.entries = 3;
    c.write(10);
    CHECK(c.saved() == 1);
    CHECK(c.status(1).last.value - c.status(1).first.value < 9);

    tuned other(1);
    other.at(1).options.who.self = {1};
    set_policies rules;
    rules.trigger.entries.count = 0;
    tuned::node_type refused(other.at(1).options, plain_storage(other.at(1).disk),
                             recording_transport(other.hub, other.at(1).heard),
                             testing::register_map{}, other.at(1).shelf, std::move(rules));
    CHECK(refused.open().why().where == std::string_view("entries.count: at least 1"));
}

TEST_CASE("a failed save does not begin the count of bytes anew") {
    alone c([](node_options& options) { options.snapshot_backoff_min = milliseconds(1); });
    c.write(100);
    const u64 before = c.rules().trigger.notes.last.bytes;
    c.write(1);
    const u64 bytes = c.rules().trigger.notes.last.bytes;
    CHECK(bytes > 100 * 40);
    node_options numbers = c.node(1).options();
    numbers.snapshot_free_min = ~u64{0};
    REQUIRE(c.node(1).reconfigure(numbers));
    asked<snapshot_ticket> failed, good;
    c.save(failed);
    CHECK_FALSE(failed.ok());
    c.write(1);
    CHECK(c.rules().trigger.notes.last.bytes == bytes + (bytes - before));
    numbers.snapshot_free_min = 0;
    REQUIRE(c.node(1).reconfigure(numbers));
    c.save(good);
    c.write(1);
    CHECK(c.rules().trigger.notes.last.bytes < bytes / 20);
    CHECK(c.rules().trigger.notes.last.entries == 1);
}

TEST_CASE("log stays a minute behind the save that lets it go") {
    alone c;
    c.rules().compaction.by = seconds(60);
    c.write(100);
    asked<snapshot_ticket> ticket;
    c.save(ticket);
    c.run(milliseconds(20));
    CHECK(c.status(1).first == index_t{1});
    c.skip(seconds(59));
    c.run(milliseconds(20));
    CHECK(c.status(1).first == index_t{1});
    const instant due = c.rules().compaction.due;
    c.now = {due.ns - 1000};
    c.poll();
    CHECK(c.node(1).deadline() == due);  // no other timer is as near
    c.skip(seconds(1));
    c.run(milliseconds(20));
    CHECK(c.status(1).first > index_t{80});
}

TEST_CASE("a request may say how much log stays, whatever the policy says") {
    alone c;
    c.rules().compaction.part.entries = 1'000'000;
    c.write(50);
    asked<snapshot_ticket> ticket;
    c.save(ticket);
    CHECK(c.status(1).first == index_t{1});
    ticket.ends = 0;
    ticket.trailing = 0;
    c.save(ticket);
    CHECK(ticket.nothing_new);  // and compacts all the same
    c.run(milliseconds(5));
    CHECK(c.status(1).first == ticket.id.at.index.next());
    CHECK(c.status(1).last == ticket.id.at.index);
}

TEST_CASE("a request may open its snapshot, and reads it though it was removed") {
    alone c;
    c.rules().retention.count = 1;
    c.write(60);
    asked<opened_snapshot<memory_snapshots>> backup;
    c.save(backup);
    REQUIRE(backup.ok());
    REQUIRE(backup.reader.has_value());
    CHECK(backup.reader->manifest().meta.id == backup.id);
    const u64 digest = c.node(1).machine().digest();
    c.write(1);
    asked<snapshot_ticket> next;
    c.save(next);
    c.run(milliseconds(5));
    CHECK(c.kept() == 1);
    CHECK(c.at(1).shelf.open(backup.id).why().code == errc::not_found);

    testing::register_map copy;
    auto restoring = copy.restore(backup.reader->manifest().meta);
    u64 offset = 0;
    for (bool end = false; !end;) {
        const result<chunk> read = backup.reader->read(0, offset, 100);
        REQUIRE(read);
        REQUIRE(restoring->write(*read));
        offset += read->bytes.size();
        end = read->end;
    }
    restoring->commit();
    CHECK(copy.digest() == digest);

    asked<opened_snapshot<memory_snapshots>> old;  // nothing new: the one that is there
    c.save(old);
    CHECK(old.nothing_new);
    REQUIRE(old.reader.has_value());
    CHECK(old.reader->manifest().meta.id == next.id);
}

TEST_CASE("a node that saves when it closes has nothing to replay; one that does not has") {
    for (const bool saves_on_close : {true, false}) {
        CAPTURE(saves_on_close);
        alone c;
        node_options numbers = c.node(1).options();
        numbers.close_timeout = saves_on_close ? seconds(3) : duration{};
        REQUIRE(c.node(1).reconfigure(numbers));
        c.write(30);
        const index_t last = c.status(1).last;
        c.node(1).close(c.now + seconds(10));
        REQUIRE(c.run_until([&] { return c.node(1).closed(); }));
        c.crash(1);
        CHECK(c.kept() == (saves_on_close ? 1 : 0));
        const auto listed = c.at(1).shelf.list();
        if (!listed->empty()) CHECK(listed->front().meta.id.at.index == last);
    }
}

TEST_CASE("a trigger is told what a restart really costs") {
    alone c;
    c.node(1).use_clocks({.monotonic = &ticking_clock});
    const growth& seen = c.rules().trigger.notes.last;
    const duration before = seen.apply_cost;
    c.write(30);
    c.run(milliseconds(2));
    CHECK(seen.apply_cost - before >= microseconds(29 * 100));
    CHECK(seen.apply_cost - before <= microseconds(31 * 200));
    CHECK(seen.restore_cost == duration{});  // there is no snapshot
    asked<snapshot_ticket> ticket;
    c.save(ticket);
    c.write(2);
    c.run(milliseconds(2));
    CHECK(seen.apply_cost <= microseconds(3 * 200));
    CHECK(seen.apply_cost.ns > 0);

    c.rules().trigger.promise.bound = milliseconds(10);
    c.write(120);
    CHECK(c.saved() >= 2);
    CHECK(c.saved() <= 4);
    CHECK(seen.apply_cost < milliseconds(11));
}

TEST_CASE("a trigger is asked once a batch, however many entries it has") {
    alone c;
    c.write(1);
    c.run(milliseconds(5));
    const u64 before = c.rules().trigger.notes.questions;
    std::vector<std::unique_ptr<set_command>> wishes;
    for (u32 key = 0; key < 500; ++key) {
        wishes.push_back(std::make_unique<set_command>(key, key));
        c.node(1).propose(*wishes.back());
    }
    REQUIRE(c.run_until([&] { return wishes.back()->done(); }));
    CHECK(c.rules().trigger.notes.last.entries >= 500);
    CHECK(c.rules().trigger.notes.questions - before <= 3);
}

TEST_CASE("what is stored and a write's time stay the same however long the history gets") {
    alone c;
    c.rules().trigger.entries.count = 100;
    std::size_t stored = 0;
    for (u32 round = 0; round < 50; ++round) {
        const instant began = c.now;
        c.write(100);
        CHECK(c.now - began <= milliseconds(100));
        stored = std::max(stored, c.at(1).disk.entries.size());
        CHECK(c.kept() <= 3);
    }
    CHECK(stored <= 2 * 100 + 10 + 1);  // between two saves; the older one's log is kept, too
}

TEST_CASE("a snapshot is restored whatever the size of its chunks, and the next one is newer") {
    alone c([](node_options& options) { options.snapshot_chunk_bytes = 4096; });
    for (u32 key = 0; key < 2000; ++key) REQUIRE(c.set(key, key).code == errc::ok);
    asked<snapshot_ticket> small, large;
    c.save(small);
    CHECK(c.at(1).shelf.list()->front().chunk_bytes == 4096);
    const u64 digest = c.node(1).machine().digest();
    c.crash(1);
    c.at(1).options.snapshot_chunk_bytes = 16384;
    REQUIRE(c.start(1));
    c.elect();
    CHECK(c.at(1).heard.restored == 1);
    CHECK(c.node(1).machine().digest() == digest);
    c.write(1);
    c.save(large);
    CHECK(c.at(1).shelf.list()->front().chunk_bytes == 16384);
    CHECK((large.id.nonce >> 32) > (small.id.nonce >> 32));
}

TEST_CASE("a node that waits for its trigger closes at once") {
    alone c;
    c.rules().trigger.interval = {.period = minutes(60), .jitter_percent = 0};
    c.write(1);
    c.run(milliseconds(5));
    c.node(1).close(c.now + seconds(10));
    CHECK(c.run_until([&] { return c.node(1).closed(); }, milliseconds(3)));
}

TEST_CASE("only a leader is told how its peers are") {
    tuned c(3, [](node_options& options) {
        options.bootstrap->members[2].role = member_role::learner;
    });
    c.start_all();
    const u64 leader = c.elect();
    const u64 voter = 3 - leader;
    const auto told = [&](u64 id) -> const growth& {
        REQUIRE(c.set(1, 1).code == errc::ok);
        c.run(milliseconds(300));
        return c.node(id).policies().trigger.notes.last;
    };
    CHECK(told(leader).leading);
    CHECK(told(leader).follower_healthy);
    CHECK(told(leader).learner_healthy);
    CHECK_FALSE(told(voter).learner_healthy);
    c.crash(3);
    c.run(seconds(3));
    CHECK(told(leader).follower_healthy);
    CHECK_FALSE(told(leader).learner_healthy);
}

TEST_CASE("a save keeps to its pace beside writes, which do not wait for it") {
    alone c([](node_options& options) { options.snapshot_chunk_bytes = 4096; });
    for (u32 key = 0; key < 4000; ++key) REQUIRE(c.set(key, key).code == errc::ok);
    c.rules().throttle.busy_bytes_per_second = 64u << 10;
    asked<snapshot_ticket> ticket;
    const instant began = c.now;
    c.node(1).snapshot_now(ticket);
    duration slowest{};
    while (!ticket.done()) {
        const instant asked_at = c.now;
        REQUIRE(c.set(1, u64(c.now.ns)).code == errc::ok);
        slowest = std::max(slowest, c.now - asked_at);
        c.run(milliseconds(10));
    }
    CHECK(ticket.ok());
    CHECK(c.now - began >= milliseconds(500));  // 48 KB
    CHECK(c.now - began < seconds(2));
    CHECK(slowest <= milliseconds(2));
}

TEST_CASE("a restart does not wait for the adaptive throttle beside a busy log") {
    tuned c(3, [](node_options& options) { options.snapshot_chunk_bytes = 4096; });
    c.start_all();
    c.elect();
    c.set_many(4000);
    const u64 follower = c.follower();
    c.save(follower);
    c.at(follower).work.closed = true;
    REQUIRE(c.start(follower));
    c.node(follower).policies().throttle.busy_bytes_per_second = 64U << 10;
    REQUIRE_FALSE(c.set(1, 1));
    REQUIRE(c.run_until([&] { return c.status(follower).last == c.status(c.leader()).last; }));
    REQUIRE(c.values(follower).empty());
    c.at(follower).work.open();
    CHECK(c.run_until([&] { return c.values(follower).size() == 4000; }, milliseconds(40)));
}

TEST_CASE("a node without a snapshot store can't be asked for a snapshot") {
    CHECK(saves<keeping<memory_snapshots>>);
    CHECK_FALSE(saves<keeping<no_snapshots>>);
}
