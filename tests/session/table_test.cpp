// Tests of the session table, which deduplicates requests: its verdicts, size limits and encoding,
// and its predictions of which entries will be executed.

#include <doctest/doctest.h>

#include <map>
#include <string>

#include <raftkit/base/prng.hpp>
#include <raftkit/session/table.hpp>

using namespace raftkit;
namespace once = any_member::once;
using once::request_key;
using once::verdict;

namespace {

constexpr once::bounds small_bounds{
    .table_bytes = 16'384, .reply_bytes = 64, .replies_a_session = 4, .window = seconds(10)};

// A session table fed by a log whose leader has an accurate clock.
struct table_fixture {
    explicit table_fixture(const once::bounds& of = small_bounds) : table(of) {
        table.pass_time(stamp);
    }
    void advance_time(duration time) {
        for (; time.ns > 0; time = time - seconds(1))
            table.pass_time(stamp += std::min(time, seconds(1)).ns);
    }
    request_key key(std::string_view session, u64 number) const {
        return {session, number, 0, table.latest_until()};
    }
    verdict submit(const request_key& of, std::string_view answer = "OK") {
        table.pass_time(stamp);
        const once::decision made = table.judge(of);
        reply = as_text(made.reply);
        if (made.what == verdict::execute) table.executed(of, as_bytes(answer));
        return made.what;
    }
    verdict cancel(request_key of) { return of.settles = true, submit(of); }
    // Adds sessions until one is rejected, and returns how many were added.
    u64 fill_with_sessions() {
        u64 count = 0;
        while (submit(key("filler-" + std::to_string(count), 1)) == verdict::execute) ++count;
        return count;
    }

    once::table table;
    i64 stamp = seconds(1'700'000'000).ns;
    std::string reply;
};

}  // namespace

TEST_CASE("tigerbeetle #2153: a session needs no registration that could be duplicated") {
    table_fixture log;
    const request_key first = log.key("a", 1), second = log.key("a", 2);
    CHECK(log.submit(second, "two") == verdict::execute);
    CHECK(log.submit(first, "one") == verdict::execute);
    CHECK(log.submit(first, "other") == verdict::same_reply);
    CHECK(log.reply == "one");
    CHECK(log.submit(second) == verdict::same_reply);
    CHECK(log.reply == "two");
    CHECK(log.submit(log.key("b", 1)) == verdict::execute);
    CHECK(log.table.sessions() == 2);
}

TEST_CASE("settling a request returns its reply, or guarantees that it is never executed") {
    table_fixture log;
    const request_key done = log.key("a", 1), late = log.key("a", 2);
    REQUIRE(log.submit(done, "41") == verdict::execute);
    CHECK(log.cancel(done) == verdict::same_reply);
    CHECK(log.reply == "41");
    CHECK(log.cancel(late) == verdict::never);
    CHECK(log.submit(late) == verdict::never);
    CHECK(log.submit(log.key("a", 3)) == verdict::execute);
}

TEST_CASE("a late duplicate is rejected for one window, after which its outcome is unknown") {
    table_fixture log;
    const request_key done = log.key("a", 1), late = log.key("b", 1), just = log.key("c", 1);
    REQUIRE(log.submit(done) == verdict::execute);
    log.advance_time(small_bounds.window);
    CHECK(log.submit(just) == verdict::execute);
    log.advance_time(duration{1});
    CHECK(log.submit(late) == verdict::never);
    log.advance_time(small_bounds.window - duration{1});
    CHECK(log.submit(late) == verdict::never);
    CHECK(log.submit(done) == verdict::same_reply);
    log.advance_time(seconds(1));
    CHECK(log.table.sessions() == 0);
    CHECK(log.table.bytes() == 0);
    CHECK(log.submit(done) == verdict::forgotten);
    CHECK(log.submit(late) == verdict::forgotten);
    request_key ahead = log.key("d", 1);
    ahead.until = ahead.until + duration{1};
    CHECK(log.submit(ahead) == verdict::too_early);
}

TEST_CASE("an acknowledged request is freed and never executed again") {
    table_fixture log;
    const std::string large(60, 'x');
    REQUIRE(log.submit(log.key("a", 1), large) == verdict::execute);
    const u64 with_reply = log.table.bytes();
    request_key next = log.key("a", 2);
    next.answered = 2;
    REQUIRE(log.submit(next) == verdict::execute);
    CHECK(log.table.bytes() == with_reply - large.size());
    CHECK(log.submit(log.key("a", 1)) == verdict::forgotten);
}

TEST_CASE("an in_order request waits until its predecessor is executed, settled or abandoned") {
    table_fixture log;
    const auto ordered = [&](u64 number) {
        request_key made = log.key("a", number);
        return made.in_order = true, made;
    };
    CHECK(log.submit(ordered(2)) == verdict::out_of_order);
    CHECK(log.submit(ordered(1)) == verdict::execute);
    CHECK(log.submit(ordered(3)) == verdict::out_of_order);
    CHECK(log.cancel(ordered(2)) == verdict::never);
    CHECK(log.submit(ordered(3)) == verdict::execute);
    request_key given_up = ordered(9);
    CHECK(log.submit(given_up) == verdict::out_of_order);
    given_up.answered = 9;
    CHECK(log.submit(given_up) == verdict::execute);
}

TEST_CASE("replies beyond the size or count limit are dropped, but their execution is remembered") {
    table_fixture log;
    REQUIRE(log.submit(log.key("a", 1), std::string(65, 'x')) == verdict::execute);
    CHECK(log.submit(log.key("a", 1)) == verdict::reply_lost);
    for (u64 number = 2; number <= 1000; ++number)
        REQUIRE(log.submit(log.key("a", number), std::to_string(number)) == verdict::execute);
    CHECK(log.table.bytes() < 1024);
    CHECK(log.submit(log.key("a", 996)) == verdict::reply_lost);
    CHECK(log.submit(log.key("a", 997)) == verdict::same_reply);
    CHECK(log.reply == "997");
    // Consecutive equal replies count as one towards the limit on stored replies per session.
    for (u64 number = 1; number <= 1000; ++number) log.submit(log.key("b", number));
    CHECK(log.submit(log.key("b", 1)) == verdict::same_reply);
}

TEST_CASE("iggy #3753, dragonboat's eviction: a full table rejects new sessions and evicts none") {
    table_fixture log;
    const request_key first = log.key("first", 1);
    REQUIRE(log.submit(first, "mine") == verdict::execute);
    CHECK(log.fill_with_sessions() > 10);
    CHECK(log.submit(log.key("new", 1)) == verdict::full);
    CHECK(log.submit(first) == verdict::same_reply);
    CHECK(log.reply == "mine");
    for (u64 number = 2; number < 200; ++number)
        REQUIRE(log.submit(log.key("first", number), std::to_string(number)) == verdict::execute);
    CHECK(log.cancel(log.key("in doubt", 1)) == verdict::never);
    CHECK(log.table.bytes() <= small_bounds.table_bytes);
    // Sessions expire although no client closes them. Applying one log entry removes only a few
    // expired sessions.
    const u64 before = log.table.sessions();
    log.advance_time(small_bounds.window * 2);
    log.advance_time(seconds(1));
    CHECK(log.table.sessions() == before - 4);
    log.advance_time(seconds(10));
    CHECK(log.table.bytes() == 0);
    CHECK(log.submit(log.key("new", 1)) == verdict::execute);
}

TEST_CASE("atomix #330, #982: a clock jump in either direction expires no session") {
    table_fixture log;
    const request_key open = log.key("a", 1);
    const instant before = log.table.log_time();
    log.table.pass_time(log.stamp + minutes(24 * 60).ns);
    CHECK(log.table.log_time() == before + seconds(1));
    log.table.pass_time(log.stamp);
    log.table.pass_time(0);
    CHECK(log.table.log_time() == before + seconds(1));
    log.table.pass_time(log.stamp + 5);
    CHECK(log.table.log_time() == before + seconds(1) + duration{5});
    CHECK(log.submit(open) == verdict::execute);
}

TEST_CASE("logcabin's bounds: a table that exceeds the bounds is rejected, not truncated") {
    table_fixture log;
    log.fill_with_sessions();
    once::bounds narrow = small_bounds;
    narrow.table_bytes /= 2;
    CHECK(once::table::decode(log.table.encode(), narrow).why().code == errc::incompatible);
}

TEST_CASE("the table's encoding is stable, and a truncated or newer encoding is rejected") {
    table_fixture log;
    REQUIRE(log.submit(log.key("a", 2), "ok") == verdict::execute);
    std::vector<std::byte> bytes = log.table.encode();
    std::string hex;
    for (const std::byte each : byte_span(bytes).subspan(16)) {
        for (const int shift : {4, 0}) hex += "0123456789abcdef"[int(each) >> shift & 15];
    }
    CHECK(hex ==
          "01000000"
          "01000000"
          "00ca9a3b00000000"
          "00002a36fe9c9717"
          "0161"
          "0100000000000000"
          "90c102ed04000000"
          "01000000"
          "0200000000000000"
          "0200000000000000"
          "00"
          "02000000"
          "6f6b");
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK(once::table::decode(byte_span(bytes).first(size), small_bounds).why().code ==
              errc::corrupt);
    bytes[16] = std::byte{2};
    CHECK(once::table::decode(bytes, small_bounds).why().code == errc::incompatible);
}

TEST_CASE("random requests execute at most once, not after `never`, and equally after a restore") {
    std::map<verdict, u64> seen;
    for (u64 seed = 1; seed <= 20; ++seed) {
        CAPTURE(seed);
        prng dice(seed);
        table_fixture log, restored;
        struct request {
            instant until = never;
            bool executed = false, refused = false;
        };
        std::map<std::pair<std::string, u64>, request> all;
        auto frozen = log.table.freeze();
        std::vector<std::byte> as_frozen = log.table.encode();
        for (u64 step = 0; step < 3000; ++step) {
            restored.stamp = log.stamp += milliseconds(i64(dice.below(60))).ns;
            const std::string session = std::to_string(step / 500) + char('a' + dice.below(12));
            const u64 number = 1 + dice.below(step % 500 / 20 + 2);
            request& one = all[{session, number}];
            if (one.until == never) one.until = log.table.log_time() + seconds(i64(dice.below(12)));
            const request_key key{session,
                                  number,
                                  dice.below(30) == 0 ? number : 0,
                                  one.until,
                                  dice.below(4) == 0,
                                  dice.below(12) == 0};
            const std::string answer(dice.below(80), 'r');
            const bool forecast = once::table::forecast(log.table).executes(key, log.stamp);
            const verdict what = log.submit(key, answer);
            ++seen[what];
            REQUIRE(restored.submit(key, answer) == what);
            REQUIRE((!forecast || what == verdict::execute));
            REQUIRE((what != verdict::execute || (!one.executed && !one.refused)));
            REQUIRE((what != verdict::never || !one.executed));
            REQUIRE((one.executed || (what != verdict::same_reply && what != verdict::reply_lost)));
            REQUIRE(log.table.bytes() <= small_bounds.table_bytes);
            one.executed |= what == verdict::execute;
            one.refused |= what == verdict::never;
            if (dice.below(50) != 0) continue;
            REQUIRE(frozen.encode() == as_frozen);
            frozen = log.table.freeze();
            as_frozen = log.table.encode();
            REQUIRE(restored.table.encode() == as_frozen);
            restored.table = std::move(*once::table::decode(as_frozen, small_bounds));
            REQUIRE(restored.table.bytes() == log.table.bytes());
        }
    }
    CHECK(seen.size() == 8);
}

TEST_CASE("a table reloads whatever request ids and replies it has been given") {
    constexpr std::size_t lengths[] = {0, 1, 8, 64, 65, 255, 256, 300};
    constexpr u64 numbers[] = {0, 1, 2, 3, 5, 7, 9, 11, ~u64{0} - 1, ~u64{0}};
    for (u64 seed = 1; seed <= 30; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        const auto pick = [&](const auto& all) { return all[random.below(std::size(all))]; };
        once::bounds limits = small_bounds;
        limits.table_bytes = random.below(8000);
        table_fixture log(limits);
        for (int step = 0; step < 200; ++step) {
            log.stamp += milliseconds(i64(random.below(300))).ns;
            const std::size_t length = pick(lengths);
            const std::string session(length, char(random.below(3)));
            const instant deadlines[] = {{-1}, {}, never, log.table.log_time()};
            request_key key = log.key(session, pick(numbers));
            if (random.below(8) == 0) key.answered = pick(numbers);
            if (random.below(8) == 0) key.until = pick(deadlines);
            key.settles = random.below(8) == 0;
            const bool forecast = once::table::forecast(log.table).executes(key, log.stamp);
            const bool executed =
                log.submit(key, std::string(random.below(80), 'r')) == verdict::execute;
            REQUIRE((!executed || length <= 255));
            REQUIRE((!forecast || executed || session.empty()));
            const std::vector<std::byte> bytes = log.table.encode();
            const result<once::table> loaded = once::table::decode(bytes, limits);
            REQUIRE(loaded);
            REQUIRE(loaded->encode() == bytes);
        }
    }
}

TEST_CASE("a table executes every session that it can store, as version 0.3 does") {
    for (const std::size_t length : {0U, 65U, 255U}) {
        CAPTURE(length);
        table_fixture log;
        const std::string session(length, 'x');
        REQUIRE(log.submit(log.key(session, 1)) == verdict::execute);
        log.table = once::table::decode(log.table.encode(), small_bounds).value();
        CHECK(log.submit(log.key(session, 1)) == verdict::same_reply);
        CHECK(log.submit(log.key(session, 2)) == verdict::execute);
    }
}

TEST_CASE("the fast path for a session's next request leaves the same table as the general path") {
    u64 fast_requests = 0;
    for (u64 seed = 1; seed <= 40; ++seed) {
        CAPTURE(seed);
        prng random(seed);
        const once::bounds limits{.table_bytes = 512 * random.between(3, 24),
                                  .reply_bytes = static_cast<u32>(random.between(1, 300)),
                                  .replies_a_session = static_cast<u32>(random.between(1, 40)),
                                  .window = seconds(4)};
        table_fixture general(limits);
        table_fixture fast(limits);
        const auto rarely = [&] { return random.below(25) == 0; };
        std::map<std::string, u64> highest;
        std::string session = "a";
        for (int step = 0; step < 400; ++step) {
            if (rarely()) session = std::string(random.between(7, 9), 's');
            const duration pause = milliseconds(rarely() ? static_cast<i64>(random.below(900)) : 0);
            general.advance_time(pause);
            fast.advance_time(pause);
            if (rarely()) (void)fast.table.freeze();
            request_key key = general.key(session, ++highest[session] - random.below(30) / 29);
            key.answered = key.number - std::min(key.number, random.below(200));
            if (rarely()) key.answered = key.number + random.below(2);
            if (rarely()) key.until = key.until + seconds(1 - static_cast<i64>(random.below(8)));
            key.settles = rarely();
            const std::string reply(random.below(rarely() ? 400 : 20), 'r');
            const verdict expected = general.submit(key, reply);
            fast.table.pass_time(fast.stamp);
            if (fast.table.executed_alike(key, as_bytes(reply))) {
                ++fast_requests;
                REQUIRE(expected == verdict::execute);
            } else if (fast.table.judge(key).what == verdict::execute) {
                fast.table.executed(key, as_bytes(reply));
            }
            REQUIRE(fast.table.bytes() == general.table.bytes());
            REQUIRE(fast.table.encode() == general.table.encode());
        }
    }
    CHECK(fast_requests > 2000);
}

TEST_CASE("a table with a malformed or repeated tombstone is corrupt") {
    any_member::once::table one;
    one.executed({"a remote session", 1, 0, one.latest_until()}, {});
    one.release("a remote session");
    std::vector<std::byte> bytes = one.encode();
    REQUIRE(any_member::once::table::decode(bytes, {}));
    constexpr std::ptrdiff_t count_at = 20, tombstone_at = 40;
    SUBCASE("it has runs") { bytes[bytes.size() - 4] = std::byte{1}; }
    SUBCASE("its session is too short") {
        bytes[tombstone_at] = std::byte{15};
        bytes.erase(bytes.begin() + tombstone_at + 1);
    }
    SUBCASE("it is repeated") {
        const std::vector<std::byte> tombstone(bytes.begin() + tombstone_at, bytes.end());
        bytes.insert(bytes.end(), tombstone.begin(), tombstone.end());
        bytes[count_at] = std::byte{2};
    }
    CHECK(any_member::once::table::decode(bytes, {}).why().code == errc::corrupt);
}
