// The state of a running cluster becomes that of a snapshot made elsewhere.

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>
#include <raftkit/node/restore_to.hpp>
#include <raftkit/snapshot/chunk_pump.hpp>

#include <node/support/cluster.hpp>

using namespace node_tests;
using testing::register_map;

namespace {

// A state of another cluster, on a shelf of its own.
struct backup {
    explicit backup(u32 registers) {
        register_map old;
        block_pool pool;
        run_builder log(pool);
        reply_sink nobody;
        for (u32 key = 0; key < registers; ++key) {
            const auto body =
                testing::register_command(testing::register_op::set, key, key * 7 + 1);
            const run_view entry =
                log.append({{key + 1}, {9}}, entry_kind::command, byte_span(body), 0);
            (void)apply_commands(old, entry, nobody);
        }
        digest = old.digest();
        snapshot_manifest asked;
        asked.meta.id = {{{registers}, {9}}, u64{1} << 32};
        asked.meta.members = voters({7, 8, 9});
        auto into = shelf.create(asked);
        REQUIRE(into);
        auto image = old.capture();
        chunk_pump<register_map::image> pump(4096);
        REQUIRE(into->begin_section(pump.describe(*image)));
        while (!pump.ended()) REQUIRE(into->write(*pump.pull(*image)));
        const auto made = into->publish();
        REQUIRE(made);
        reader.emplace(std::move(*shelf.open(made->meta.id)));
    }

    memory_snapshots shelf;
    std::optional<memory_snapshots::reader> reader;
    u64 digest = 0;
};

i64 wall_clock = 0;

void small_pieces(node_options& each) { each.snapshot_chunk_bytes = 4096; }

u64 digest_of(cluster& of, u64 id) { return of.node(id).machine().digest(); }

bool all_have(cluster& of, u64 digest) {
    return of.run_until([&] {
        for (u64 id = 1; id <= 3; ++id) {
            // A digest reads every register, so compare the sizes first.
            if (of.at(id).up == nullptr || of.values(id).size() != of.values(1).size())
                return false;
        }
        for (u64 id = 1; id <= 3; ++id) {
            if (digest_of(of, id) != digest) return false;
        }
        return true;
    });
}

}  // namespace

TEST_CASE("a running cluster converges to the digest of a snapshot made elsewhere") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 led = c.elect();
    REQUIRE(!c.set(50'000, 1));
    asked<operation> replaced;
    c.node(led).replace_state(*other.reader, replaced);
    CHECK(!replaced.done());
    REQUIRE(c.run_until([&] { return replaced.done(); }));
    CHECK(replaced.ok());
    CHECK(digest_of(c, led) == other.digest);
    CHECK(all_have(c, other.digest));
    CHECK(!c.set(50'001, 1));
    CHECK(c.values(c.leader()).count(50'000) == 0);
    CHECK(c.values(c.leader()).at(19'999) == 19'999 * 7 + 1);
}

TEST_CASE("what is proposed meanwhile ends once, and is done in the state that it met") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 led = c.elect();
    asked<operation> replaced;
    std::vector<std::unique_ptr<set_command>> wishes;
    const auto wish = [&](u32 key) {
        wishes.push_back(std::make_unique<set_command>(key, key));
        c.node(led).propose(*wishes.back());
    };
    for (u32 key = 30'000; key < 30'010; ++key) wish(key);
    c.node(led).replace_state(*other.reader, replaced);
    u32 later = 30'010;
    REQUIRE(c.run_until([&] {
        wish(later++);
        return replaced.done();
    }));
    REQUIRE(c.run_until([&] { return wishes.back()->done(); }));
    CHECK(replaced.ok());
    u64 kept = 0;
    for (const auto& each : wishes) {
        CHECK(each->ok());
        kept += c.values(led).count(load_le<u32>(each->bytes.data() + 1));
    }
    CHECK(kept < 10);  // those behind it
    CHECK(c.values(led).size() == 20'000 + kept);
}

TEST_CASE("a leader that dies in the middle leaves the old state everywhere, and the next may") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 first = c.elect();
    REQUIRE(!c.set(1, 5));
    const u64 before = digest_of(c, first);
    asked<operation> cut_off;
    c.node(first).replace_state(*other.reader, cut_off);
    const index_t at = c.status(first).applied;
    REQUIRE(c.run_until([&] { return c.status(first).applied.value > at.value + 3; }));
    REQUIRE(!cut_off.done());
    c.crash(first);
    REQUIRE(c.run_until([&] { return c.leader() != 0 && c.leader() != first; }));
    REQUIRE(c.start(first).why().code == errc::ok);
    CHECK(all_have(c, before));
    // Saves wait no more.
    asked<snapshot_ticket> save;
    c.node(first).snapshot_now(save);
    REQUIRE(c.run_until([&] { return save.done(); }));
    CHECK(save.ok());

    asked<operation> replaced;
    c.node(c.leader()).replace_state(*other.reader, replaced);
    REQUIRE(c.run_until([&] { return replaced.done(); }));
    CHECK(replaced.ok());
    CHECK(all_have(c, other.digest));
}

TEST_CASE("who starts again in the middle, or is behind, comes to the new state too") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 led = c.elect();
    const u64 restarted = led % 3 + 1, behind = restarted % 3 + 1;
    REQUIRE(!c.set(1, 5));
    c.cut_off(behind);
    asked<operation> replaced;
    c.node(led).replace_state(*other.reader, replaced);
    const index_t at = c.status(restarted).applied;
    REQUIRE(c.run_until([&] { return c.status(restarted).applied.value > at.value + 3; }));
    // A save that is asked for now waits: a restart needs the log from before the first piece.
    asked<snapshot_ticket> save;
    c.node(led).snapshot_now(save);
    c.crash(restarted);
    REQUIRE(c.start(restarted).why().code == errc::ok);
    CHECK(!save.done());
    REQUIRE(c.run_until([&] { return replaced.done(); }));
    CHECK(replaced.ok());
    REQUIRE(c.run_until([&] { return save.done(); }));
    CHECK(save.ok());
    CHECK(save.id.at.index > at);

    // The log is cut behind the new state: a snapshot brings it to the one that was away.
    for (u32 key = 0; key < 30; ++key) REQUIRE(!c.set(60'000 + key, 1));
    asked<snapshot_ticket> again;
    c.node(led).snapshot_now(again);
    REQUIRE(c.run_until([&] { return again.done(); }));
    c.cut_off(behind, false);
    CHECK(all_have(c, digest_of(c, led)));
    CHECK(c.status(behind).snapshots_installed == 1);
}

TEST_CASE("who is cut off in the middle gets the new state by a snapshot, and saves again") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 led = c.elect(), away = led % 3 + 1;
    const index_t at = c.status(away).applied;
    asked<operation> replaced;
    c.node(led).replace_state(*other.reader, replaced);
    REQUIRE(c.run_until([&] { return c.status(away).applied.value > at.value + 3; }));
    c.cut_off(away);
    REQUIRE(c.run_until([&] { return replaced.done(); }));
    REQUIRE(c.status(away).applied < c.status(led).applied);
    for (u32 key = 0; key < 30; ++key) REQUIRE(!c.set(60'000 + key, 1));
    asked<snapshot_ticket> save, again;
    c.node(led).snapshot_now(save);
    REQUIRE(c.run_until([&] { return save.done(); }));
    c.cut_off(away, false);
    REQUIRE(all_have(c, digest_of(c, led)));
    CHECK(c.status(away).snapshots_installed == 1);
    REQUIRE(!c.set(1, 1));
    REQUIRE(all_have(c, digest_of(c, led)));
    c.node(away).snapshot_now(again);
    REQUIRE(c.run_until([&] { return again.done(); }));
    CHECK(again.ok());
    CHECK(again.id.at.index > save.id.at.index);
}

TEST_CASE("a restart behind the new state, with or without a snapshot of it, finds it again") {
    backup other(20'000);
    cluster c(3, small_pieces);
    for (const u64 id : {2U, 3U}) c.at(id).shelf = memory_snapshots(10);  // no room for one
    c.start_all();
    const u64 led = c.elect();
    asked<operation> replaced;
    c.node(led).replace_state(*other.reader, replaced);
    REQUIRE(c.run_until([&] { return replaced.done(); }));
    REQUIRE(all_have(c, other.digest));
    CHECK(c.at(1).heard.published == 1);
    CHECK(c.at(2).heard.published == 0);
    for (u64 id = 1; id <= 3; ++id) c.crash(id);
    c.start_all();
    CHECK(all_have(c, other.digest));
}

TEST_CASE("what can't be the new state is refused before anything is proposed") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 led = c.elect();
    const u64 follower = led % 3 + 1;
    const index_t last = c.status(led).last;
    const auto end_of = [&](u64 id, auto& reader, instant until = never) {
        asked<operation> wish;
        wish.deadline = until;
        c.node(id).replace_state(reader, wish);
        REQUIRE(c.run_until([&] { return wish.done(); }));
        CHECK(wish.ends == 1);
        return wish.how.code;
    };
    CHECK(end_of(follower, *other.reader) == errc::not_leader);
    CHECK(end_of(led, *other.reader, c.now) == errc::busy);

    // One byte of it is another one than its digest says.
    struct rotten {
        const snapshot_manifest& manifest() const noexcept { return of->manifest(); }
        result<chunk> read(u32 section, u64 offset, u32 bytes) {
            result<chunk> got = of->read(section, offset, bytes);
            if (!got || offset < 8192) return got;
            buffer copy = buffer::copy_of(got->bytes.bytes());
            copy.data()[copy.size() - 1] ^= std::byte{1};
            got->bytes = std::move(copy);
            return got;
        }
        memory_snapshots::reader* of;
    };
    rotten damaged{&*other.reader};
    CHECK(end_of(led, damaged) == errc::corrupt);
    CHECK(c.status(led).last == last);
}

TEST_CASE("who gives up in the middle gets a certain answer, and saves go on") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 led = c.elect();
    REQUIRE(!c.set(1, 5));
    const u64 before = digest_of(c, led);
    const index_t at = c.status(led).applied;
    asked<operation> wish, second;
    c.node(led).replace_state(*other.reader, wish);
    REQUIRE(c.run_until([&] { return c.status(led).applied.value > at.value + 3; }));
    c.node(led).replace_state(*other.reader, second);
    asked<snapshot_ticket> save;
    c.node(led).snapshot_now(save);
    c.node(led).cancel(wish);
    REQUIRE(c.run_until([&] { return wish.done() && save.done() && second.done(); }));
    CHECK(second.how.code == errc::busy);
    CHECK(wish.how.code == errc::cancelled);
    CHECK(outcome_of(wish.how.code) == outcome::not_done);
    CHECK(save.ok());
    CHECK(all_have(c, before));
    CHECK(!c.set(1, 6));
}

TEST_CASE("a node that is removed during a replacement refers its snapshot request to a member") {
    backup other(100'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 leader = c.elect(), removed = c.follower();
    const index_t at = c.status(leader).applied;
    asked<operation> replacement;
    c.node(leader).replace_state(*other.reader, replacement);
    REQUIRE(c.run_until([&] { return c.status(removed).applied.value > at.value + 3; }));
    asked<snapshot_ticket> save;
    c.node(removed).snapshot_now(save);
    asked<membership_change> removal;
    removal.next = *c.node(leader).members();
    std::erase_if(removal.next.members, [&](const member& one) { return one.id.value == removed; });
    c.node(leader).change_members(removal);
    REQUIRE(c.run_until([&] { return save.done() && removal.done() && replacement.done(); }));
    const std::string advice = to_string(save.how);
    CHECK_MESSAGE(advice.find("Send the request to a member, or add the node") != std::string::npos,
                  advice);
    CHECK(c.save(leader).at.index > at);
}

TEST_CASE("a replacement that is too late says so, in the trial as in the log") {
    backup other(20'000);
    for (const bool in_the_log : {false, true}) {
        CAPTURE(in_the_log);
        cluster c(3, small_pieces);
        c.start_all();
        const u64 led = c.elect();
        const index_t at = c.status(led).applied;
        asked<operation> late;
        late.deadline = c.now + milliseconds(in_the_log ? 3 : 1);
        c.node(led).replace_state(*other.reader, late);
        REQUIRE(c.run_until([&] { return late.done(); }));
        CHECK(late.how.code == errc::timed_out);
        CHECK((c.status(led).applied > at) == in_the_log);
    }
}

TEST_CASE("an archive has the old state for a time before, and the new one behind it") {
    backup other(20'000);
    cluster c(3, [](node_options& each) {
        small_pieces(each);
        each.stamp_time = true;
    });
    c.prepare = [](test_node& each) {
        each.use_clocks({.unix_ns = []() noexcept { return wall_clock; }});
    };
    for (u64 id = 1; id <= 3; ++id) c.at(id).shelf = memory_snapshots(10);  // the log stays whole
    c.start_all();
    const u64 led = c.elect();
    wall_clock = 1000;
    REQUIRE(!c.set(1, 5));
    const u64 before = digest_of(c, led);
    wall_clock = 2000;
    asked<operation> replaced;
    c.node(led).replace_state(*other.reader, replaced);
    REQUIRE(c.run_until([&] { return replaced.done(); }));
    wall_clock = 3000;
    REQUIRE(!c.set(2, 6));

    memory_snapshots archive;
    archive_writer<memory_snapshots> writer(archive);
    for (const auto& [index, entry] : c.at(led).disk.entries) REQUIRE(writer.append(entry.view()));
    REQUIRE(writer.seal());
    const auto state_at = [&](i64 time) {
        register_map machine;
        CHECK(restore_to(machine, archive, {.unix_ns = time}));
        return machine.digest();
    };
    CHECK(state_at(1500) == before);
    CHECK(state_at(2500) == other.digest);
    CHECK(state_at(3500) == digest_of(c, led));
}

TEST_CASE("full disks don't keep a replacement from its end, nor the saves that make room") {
    backup other(20'000);
    for (const u64 room : {2000U, 0U}) {  // for entries without a piece, or for none at all
        CAPTURE(room);
        cluster c(3, small_pieces);
        c.start_all();
        const u64 led = c.elect();
        REQUIRE(!c.set(1, 5));
        const u64 before = digest_of(c, led);
        const index_t at = c.status(led).applied;
        asked<operation> wish;
        wish.deadline = c.now + seconds(2);
        c.node(led).replace_state(*other.reader, wish);
        REQUIRE(c.run_until([&] { return c.status(led).applied.value > at.value + 3; }));
        for (u64 id = 1; id <= 3; ++id) {
            if (id != led) c.at(id).disk.room = room;
        }
        REQUIRE(c.run_until([&] { return wish.done(); }));
        CHECK(wish.how.code == errc::timed_out);
        c.at(led).disk.room = room;  // by now the leader has more than all others
        CHECK(c.status(led).commit < c.status(led).last);
        asked<snapshot_ticket> saves[3];
        for (u64 id = 1; id <= 3; ++id) c.node(id).snapshot_now(saves[id - 1]);
        const auto saved = [&] { return saves[0].ok() + saves[1].ok() + saves[2].ok(); };
        CHECK(c.run_until([&] { return saved() >= 2; }));
        // Who lacks committed pieces waits for a snapshot of the others, or for room.
        for (u64 id = 1; id <= 3; ++id) c.at(id).disk.room = ~u64{0};
        CHECK(c.run_until([&] { return saved() == 3; }));
        CHECK(all_have(c, before));
        REQUIRE(c.elect());
        CHECK(!c.set(1, 6));
    }
}

TEST_CASE("a leader keeps the space for its next snapshot while a replacement is open") {
    constexpr u64 free_bytes = 40'000;
    backup other(20'000);
    cluster c(3, small_pieces);
    for (u64 id = 1; id <= 3; ++id) c.at(id).shelf = memory_snapshots(free_bytes);
    c.start_all();
    const u64 leader = c.elect();
    REQUIRE(!c.set(1, 5));
    asked<operation> replacement;
    c.node(leader).replace_state(*other.reader, replacement);
    REQUIRE(c.run_until([&] { return c.status(leader).applied.value > 10; }));
    c.at(leader).disk.room = free_bytes;
    REQUIRE(c.run_until([&] { return replacement.done(); }));
    CHECK(replacement.how.code == errc::busy);
    CHECK(replacement.how.detail == u64(errc::no_space));
    CHECK(c.values(leader).at(1) == 5);
}

TEST_CASE("a replacement that finds the leader's disk full succeeds once space has been freed") {
    backup other(20'000);
    cluster c(3, small_pieces);
    c.start_all();
    const u64 leader = c.elect();
    REQUIRE(!c.set(1, 5));
    asked<operation> rejected, repeated;
    c.node(leader).replace_state(*other.reader, rejected);
    REQUIRE(c.run_until([&] { return c.status(leader).applied.value > 10; }));
    c.at(leader).disk.room = 2000;
    REQUIRE(c.run_until([&] { return rejected.done(); }));
    const std::string advice = to_string(rejected.how);
    CHECK_MESSAGE(advice.find("Free some disk space. No acknowledged") != std::string::npos,
                  advice);
    CHECK(c.values(leader).at(1) == 5);

    c.at(leader).disk.room = ~u64{0};
    REQUIRE(c.run_until([&] { return c.status(leader).health == node_health::state::ok; }));
    c.node(c.elect()).replace_state(*other.reader, repeated);
    REQUIRE(c.run_until([&] { return repeated.done(); }));
    CHECK(repeated.ok());
    CHECK(all_have(c, other.digest));
}
