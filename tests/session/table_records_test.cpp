// Checks that the changed records of a deduplication table always rebuild that table.

#include <raftkit/session/detail/table_records.hpp>

#include <doctest/doctest.h>

#include <map>
#include <set>

#include <raftkit/base/prng.hpp>
#include <raftkit/exactly_once.hpp>

#include <support/stored_leases.hpp>

namespace {

using namespace raftkit;
using any_member::once::bounds;
using any_member::once::verdict;
using raftkit::detail::table_records;

struct stored_table {
    bounds limits{};
    any_member::once::table live = table_records::empty(limits);
    std::map<std::string, std::string> records{};

    void request(any_member::request_key key, const std::string& reply) {
        key.until = live.latest_until();
        if (live.judge(key).what != verdict::execute) return;
        if (!live.executed_alike(key, as_bytes(reply))) live.executed(key, as_bytes(reply));
    }
    // Returns the number of bytes in the batch.
    std::size_t commit() {
        transactional::batch batch({});
        table_records::take_changes(live, batch);
        std::set<std::string_view> keys;
        std::size_t bytes = 0;
        for (const transactional::record each : batch) {
            REQUIRE(keys.insert(each.key).second);
            REQUIRE(each.key.size() <= 265);
            bytes += each.key.size() + each.value.size();
            records[std::string(each.key)] = each.value;
            if (each.erased()) records.erase(std::string(each.key));
        }
        return bytes;
    }
    result<any_member::once::table> load(bool is_enabled = true) const {
        transactional::record_sink sink;
        sink.add("c", "the record of another wrapper");
        for (auto each = records.rbegin(); each != records.rend(); ++each)
            sink.add(each->first, each->second);
        return table_records::load(sink, limits, is_enabled);
    }
    // Commits, and returns the table that the records hold after it has been compared with `live`.
    any_member::once::table commit_and_reload() {
        commit();
        REQUIRE_FALSE(table_records::has_changed_sessions(live));
        auto loaded = load();
        REQUIRE(loaded);
        REQUIRE((loaded->encode() == live.encode()));
        REQUIRE(loaded->bytes() == live.bytes());
        return *std::move(loaded);
    }
    void fill(const std::string& session, u64 count) {
        for (u64 number = 1; number <= count; ++number)
            request({session, number}, std::to_string(number));
    }
};

TEST_CASE("the records rebuild the table after any requests, releases, expiries and restarts") {
    for (u64 seed = 1; seed <= 32; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        const bounds limits{.table_bytes = random.between(3000, 20'000),
                            .reply_bytes = 300,
                            .replies_a_session = static_cast<u32>(random.between(1, 30)),
                            .window = seconds(1)};
        stored_table stored{limits}, in_one_batch{limits};
        // The page numbers carry into each byte of their keys, and cross the sign of a byte.
        const u64 first = seed % 4 == 0 ? 1 : (u64{8} << (seed / 4 * 8 - seed % 2) % 60) - 7;
        const std::string sessions[] = {
            "h", "a remote session", std::string("h\0\0\0\0\0\0\0\1", 9),
            std::string(std::array{2U, 127U, 128U, 255U}[seed % 4], 'h')};
        const std::size_t reply_bytes = std::array{0U, 0U, 15U, 299U, 300U}[seed % 5];
        const auto in_both = [&](auto change) { change(stored), change(in_one_batch); };
        i64 stamp = 1;
        for (u64 step = 0; step < 500; ++step) {
            for (int left = random.below(150) == 0 ? 3 : 0; left > 0; --left) {
                stamp += seconds(1).ns;
                in_both([&](stored_table& each) { each.live.pass_time(stamp); });
            }
            const u64 number = first + step % 400 / 5 + random.below(1 + seed % 20);
            const any_member::request_key key{
                .session = sessions[random.below(4)],
                .number = number,
                .answered = random.below(8) == 0 ? random.between(first - 1, number) : 0,
                .settles = random.below(20) == 0};
            const u64 kind = random.below(1 + seed % 3);
            const std::string reply(reply_bytes + kind, static_cast<char>('0' + kind));
            in_both([&](stored_table& each) { each.request(key, reply); });
            if (random.below(40) == 0)
                in_both([&](stored_table& each) { each.live.release(key.session); });
            if (random.below(50) == 0) (void)stored.live.freeze();
            if (random.below(200) == 0) {
                in_both([](stored_table& each) {
                    each.live.rewrite_replies(
                        [](std::string& text) { return !text.ends_with('1'); });
                });
            }
            if (random.below(2 + seed) != 0) continue;
            auto loaded = stored.commit_and_reload();
            if (random.below(4) == 0) stored.live = std::move(loaded);
        }
        in_both([](stored_table& each) { each.commit_and_reload(); });
        REQUIRE((stored.records == in_one_batch.records));
    }
}

TEST_CASE("a session with thousands of stored replies is reloaded, acknowledged and erased") {
    stored_table stored{{.window = seconds(1)}};
    stored.fill("a", 2100);
    stored.live = stored.commit_and_reload();
    CHECK(stored.records.size() == 2 + 2100 / 8);
    const any_member::once::decision retry = stored.live.judge({"a", 2049});
    CHECK(as_text(retry.reply) == "2049");
    stored.request({"a", 2101, 2050}, "ok");
    stored.live = stored.commit_and_reload();
    CHECK(stored.records.size() == 2 + 2101 / 8 - 2050 / 8);
    for (i64 second = 1; second <= 4; ++second) stored.live.pass_time(seconds(second).ns);
    CHECK(table_records::has_changed_sessions(stored.live));
    stored.commit_and_reload();
    CHECK(stored.records.size() == 1);
}

TEST_CASE("a commit omits the pages that have not changed") {
    stored_table stored;
    stored.fill("a", 100);
    stored.live = stored.commit_and_reload();
    CHECK(stored.commit() == 25);
    stored.request({"a", 101, 3}, "ok");
    CHECK(stored.commit() < 350);
}

TEST_CASE("a request writes a few bytes, however many sessions and replies the table holds") {
    stored_table stored;
    for (int session = 0; session < 10'000; ++session) stored.fill(std::to_string(session), 1);
    stored.fill("long", 20'000);
    stored.commit();
    stored.request({"5000", 2, 2}, "ok");
    CHECK(stored.commit() == 74);
    for (u64 number = 20'001; number < 20'020; ++number) {
        stored.request({"long", number}, std::to_string(number));
        CHECK(stored.commit() < 600);
    }
}

TEST_CASE("a missing or truncated record is detected") {
    stored_table stored;
    CHECK(stored.load().why().code == errc::corrupt);
    stored.fill("a", 30);
    stored.fill("b", 3);
    stored.fill("a remote session", 1);
    stored.live.release("a remote session");
    stored.commit();
    const auto intact = stored.records;
    for (const auto& [key, value] : intact) {
        stored.records[key].pop_back();
        CHECK(detail::is_caused_by(stored.load().why(), detail::service_errors.records_incomplete));
        stored.records.erase(key);
        CHECK(stored.load().why().code == errc::corrupt);
        stored.records = intact;
    }
}

TEST_CASE("a page that is stored under the wrong key is detected") {
    stored_table stored;
    stored.fill("a", 30);
    stored.commit();
    auto page = stored.records.extract(std::prev(stored.records.end()));
    page.key().back() = 9;
    stored.records.insert(std::move(page));
    CHECK(stored.load().why().code == errc::corrupt);
    CHECK(stored.load(false).why().code == errc::corrupt);
}

TEST_CASE("records that give a valid table in an unexpected arrangement are detected") {
    stored_table stored;
    stored.fill("a", 30);
    stored.commit();
    std::string& last_page = std::prev(stored.records.end())->second;
    SUBCASE("a run is on the wrong page") {
        std::prev(stored.records.end(), 2)->second += last_page.substr(0, 23);
        last_page.erase(0, 23);
    }
    SUBCASE("the header is under a session's prefix") {
        stored.records["s"] = stored.records.extract("h").mapped();
    }
    CHECK(stored.load().why().code == errc::corrupt);
}

TEST_CASE("records of a newer version or of a larger table are incompatible, not corrupt") {
    stored_table stored;
    stored.fill("a", 30);
    stored.commit();
    SUBCASE("the version") { stored.records["h"][0] = 2; }
    SUBCASE("the size") { stored.limits.table_bytes = 1000; }
    CHECK(stored.load().why().code == errc::incompatible);
}

TEST_CASE("a cluster that starts from a backup erases the backup's sessions") {
    stored_table stored;
    stored.fill("a", 30);
    stored.fill("a remote session", 1);
    stored.live.release("a remote session");
    stored.commit();
    stored.live = stored.load(false).value();
    CHECK(stored.live.sessions() == 0);
    stored.commit();
    CHECK(stored.records.size() == 1);
    CHECK(stored.load().value().sessions() == 0);
}

// A transactional state machine inside both wrappers that store records, driven as a node does it.
struct wrapped_leases {
    using machine_type = exactly_once<stored_tests::stored_leases, bounds{.window = seconds(2)}>;
    static constexpr u32 traits = core::traits_of_exactly_once | core::trait_timers;

    wrapped_leases() {
        REQUIRE_FALSE(machine.reload_wrappers(0));
        configuration members;
        members.traits = traits;
        machine.on_membership(next_entry(), members);
    }
    log_id next_entry() { return {{++last_index}, {1}}; }
    // Returns the reply, or the description of the error.
    std::string grant(const any_member::request_key& key, u32 lease_ms, i64 stamp) {
        const std::string body =
            std::string(as_text(detail::command_frame(key).bytes())) +
            typed::encode<stored_tests::stored_leases>(stored_tests::grant{lease_ms});
        reply_sink replies;
        REQUIRE(machine.apply(command{next_entry(), as_bytes(body), stamp}, replies));
        const error why = replies.refusal_of({last_index});
        return why ? why.where : std::string(as_text(replies.reply_of({last_index})));
    }
    void advance_clock(duration elapsed) {
        std::byte body[detail::clock_entry::bytes];
        detail::clock_entry{elapsed, {}}.encode(body);
        REQUIRE_FALSE(machine.on_clock({next_entry(), entry_kind::barrier, body}));
    }
    std::size_t commit() {
        transactional::batch batch({{last_index}, {1}});
        REQUIRE(machine.commit_batch(batch));
        std::size_t count = 0;
        for (auto each = batch.begin(); each != batch.end(); ++each) ++count;
        return count;
    }
    error restart(const stored_tests::stored_leases& database, u32 enabled = traits) {
        machine = machine_type(database);
        return machine.reload_wrappers(enabled);
    }

    machine_type machine{stored_tests::stored_leases({.batches_per_flush = ~u32{0}})};
    u64 last_index = 0;
};

TEST_CASE("a state machine that restarts from its records acts like one that keeps running") {
    for (u64 seed = 1; seed <= 4; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        wrapped_leases steady, restarting;
        std::vector<any_member::request_key> sent;
        i64 stamp = 1;
        for (u64 step = 1; step <= 150; ++step) {
            sent.push_back({step % 50 < 25 ? "a" : "b", step, 0, steady.machine.latest_until()});
            const any_member::request_key key =
                sent[step - 1 - random.below(2) * random.below(step)];
            const auto lease_ms = static_cast<u32>(random.below(50));
            stamp += milliseconds(static_cast<i64>(random.below(400))).ns;
            REQUIRE(restarting.grant(key, lease_ms, stamp) == steady.grant(key, lease_ms, stamp));
            const duration elapsed = milliseconds(static_cast<i64>(random.below(2) * step));
            for (wrapped_leases* each : {&steady, &restarting}) each->advance_clock(elapsed);
            if (random.below(3) != 0) continue;
            for (wrapped_leases* each : {&steady, &restarting}) each->commit();
            if (random.below(2) == 0)
                REQUIRE_FALSE(restarting.restart(restarting.machine.machine()));
            REQUIRE((restarting.machine->now.records == steady.machine->now.records));
            REQUIRE(restarting.machine.timer_state().now == steady.machine.timer_state().now);
            REQUIRE(restarting.machine.latest_until() == steady.machine.latest_until());
            REQUIRE(restarting.machine.digest() == steady.machine.digest());
            REQUIRE(restarting.commit() == 1);  // Only the table's header is written again.
        }
    }
}

TEST_CASE("the wrappers report a corrupt record, and erase the sessions of a backup") {
    wrapped_leases leases;
    leases.grant({"a", 1, 0, leases.machine.latest_until()}, 1, 1);
    leases.advance_clock(seconds(1));
    CHECK(leases.commit() == 3);
    const stored_tests::stored_leases intact = leases.machine.machine();
    CHECK(intact.now.records.at("c") ==
          std::string("\x89raftkit clock\r\n\x1a\0\xca\x9a\x3b\0\0\0\0", 25));
    for (const auto& record : intact.now.records) {
        stored_tests::stored_leases truncated = intact;
        truncated.now.records[record.first].pop_back();
        CHECK(leases.restart(truncated).code == errc::corrupt);
    }
    REQUIRE_FALSE(leases.restart(intact, core::trait_timers));
    CHECK_FALSE(leases.machine.takes_keys_now());
    CHECK(leases.commit() == 2);
    CHECK(leases.machine->now.records.size() == 2);
    CHECK(leases.commit() == 0);
}

TEST_CASE("a state machine that restarts from its records releases and remembers sessions") {
    wrapped_leases leases;
    const any_member::request_key key{"a remote session", 1, 0, leases.machine.latest_until()};
    const auto restart = [&] {
        leases.commit();
        REQUIRE_FALSE(leases.restart(leases.machine.machine()));
    };
    leases.grant(key, 1, 1);
    restart();
    leases.grant(detail::release_key(key.session), 1, 1);
    restart();
    CHECK(leases.machine.requests().sessions() == 0);
    CHECK(leases.grant(key, 1, 1) == detail::request_errors.forgotten.where);
}

TEST_CASE("a batch remembers each of its duplicates until the next batch is committed") {
    wrapped_leases leases;
    const any_member::request_key key{"a", 1, 0, leases.machine.latest_until()};
    for (int attempt = 0; attempt < 3; ++attempt) leases.grant(key, 1, 1);
    leases.commit();
    for (u64 at = 1; at <= 4; ++at) CHECK(leases.machine.was_skipped({at}) == (at >= 3));
    leases.grant(key, 1, 1);
    leases.commit();
    for (u64 at = 1; at <= 5; ++at) CHECK(leases.machine.was_skipped({at}) == (at == 5));
}

}  // namespace
