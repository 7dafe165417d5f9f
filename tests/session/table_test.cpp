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

constexpr once::bounds small{
    .table_bytes = 16'384, .reply_bytes = 64, .replies_a_session = 4, .window = seconds(10)};

// A session table fed by a log whose leader has an accurate clock.
struct table_fixture {
    explicit table_fixture(const once::bounds& of = small) : table(of) { table.pass_time(stamp); }
    void pass(duration time) {
        for (; time.ns > 0; time = time - seconds(1))
            table.pass_time(stamp += std::min(time, seconds(1)).ns);
    }
    request_key key(std::string_view session, u64 number) const {
        return {session, number, 0, table.latest_until()};
    }
    verdict ask(const request_key& of, std::string_view answer = "OK") {
        table.pass_time(stamp);
        const once::decision made = table.judge(of);
        reply = as_text(made.reply);
        if (made.what == verdict::execute) table.executed(of, as_bytes(answer));
        return made.what;
    }
    verdict settle(request_key of) { return of.settles = true, ask(of); }
    // Adds sessions until one is rejected, and returns how many were added.
    u64 fill() {
        u64 count = 0;
        while (ask(key("filler-" + std::to_string(count), 1)) == verdict::execute) ++count;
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
    CHECK(log.ask(second, "two") == verdict::execute);
    CHECK(log.ask(first, "one") == verdict::execute);
    CHECK(log.ask(first, "other") == verdict::same_reply);
    CHECK(log.reply == "one");
    CHECK(log.ask(second) == verdict::same_reply);
    CHECK(log.reply == "two");
    CHECK(log.ask(log.key("b", 1)) == verdict::execute);
    CHECK(log.table.sessions() == 2);
}

TEST_CASE("settling a request returns its reply, or guarantees that it is never executed") {
    table_fixture log;
    const request_key done = log.key("a", 1), late = log.key("a", 2);
    REQUIRE(log.ask(done, "41") == verdict::execute);
    CHECK(log.settle(done) == verdict::same_reply);
    CHECK(log.reply == "41");
    CHECK(log.settle(late) == verdict::never);
    CHECK(log.ask(late) == verdict::never);
    CHECK(log.ask(log.key("a", 3)) == verdict::execute);
}

TEST_CASE("a late duplicate is rejected for one window, after which its outcome is unknown") {
    table_fixture log;
    const request_key done = log.key("a", 1), late = log.key("b", 1), just = log.key("c", 1);
    REQUIRE(log.ask(done) == verdict::execute);
    log.pass(small.window);
    CHECK(log.ask(just) == verdict::execute);
    log.pass(duration{1});
    CHECK(log.ask(late) == verdict::never);
    log.pass(small.window - duration{1});
    CHECK(log.ask(late) == verdict::never);
    CHECK(log.ask(done) == verdict::same_reply);
    log.pass(seconds(1));
    CHECK(log.table.sessions() == 0);
    CHECK(log.table.bytes() == 0);
    CHECK(log.ask(done) == verdict::forgotten);
    CHECK(log.ask(late) == verdict::forgotten);
    request_key ahead = log.key("d", 1);
    ahead.until = ahead.until + duration{1};
    CHECK(log.ask(ahead) == verdict::too_early);
}

TEST_CASE("an acknowledged request is freed and never executed again") {
    table_fixture log;
    const std::string large(60, 'x');
    REQUIRE(log.ask(log.key("a", 1), large) == verdict::execute);
    const u64 with_reply = log.table.bytes();
    request_key next = log.key("a", 2);
    next.answered = 2;
    REQUIRE(log.ask(next) == verdict::execute);
    CHECK(log.table.bytes() == with_reply - large.size());
    CHECK(log.ask(log.key("a", 1)) == verdict::forgotten);
}

TEST_CASE("an in_order request waits until its predecessor is executed, settled or abandoned") {
    table_fixture log;
    const auto ordered = [&](u64 number) {
        request_key made = log.key("a", number);
        return made.in_order = true, made;
    };
    CHECK(log.ask(ordered(2)) == verdict::out_of_order);
    CHECK(log.ask(ordered(1)) == verdict::execute);
    CHECK(log.ask(ordered(3)) == verdict::out_of_order);
    CHECK(log.settle(ordered(2)) == verdict::never);
    CHECK(log.ask(ordered(3)) == verdict::execute);
    request_key given_up = ordered(9);
    CHECK(log.ask(given_up) == verdict::out_of_order);
    given_up.answered = 9;
    CHECK(log.ask(given_up) == verdict::execute);
}

TEST_CASE("replies beyond the size or count limit are dropped, but their execution is remembered") {
    table_fixture log;
    REQUIRE(log.ask(log.key("a", 1), std::string(65, 'x')) == verdict::execute);
    CHECK(log.ask(log.key("a", 1)) == verdict::reply_lost);
    for (u64 number = 2; number <= 1000; ++number)
        REQUIRE(log.ask(log.key("a", number), std::to_string(number)) == verdict::execute);
    CHECK(log.table.bytes() < 1024);
    CHECK(log.ask(log.key("a", 996)) == verdict::reply_lost);
    CHECK(log.ask(log.key("a", 997)) == verdict::same_reply);
    CHECK(log.reply == "997");
    // Consecutive equal replies count as one towards the limit on stored replies per session.
    for (u64 number = 1; number <= 1000; ++number) log.ask(log.key("b", number));
    CHECK(log.ask(log.key("b", 1)) == verdict::same_reply);
}

TEST_CASE("iggy #3753, dragonboat's eviction: a full table rejects new sessions and evicts none") {
    table_fixture log;
    const request_key first = log.key("first", 1);
    REQUIRE(log.ask(first, "mine") == verdict::execute);
    CHECK(log.fill() > 10);
    CHECK(log.ask(log.key("new", 1)) == verdict::full);
    CHECK(log.ask(first) == verdict::same_reply);
    CHECK(log.reply == "mine");
    for (u64 number = 2; number < 200; ++number)
        REQUIRE(log.ask(log.key("first", number), std::to_string(number)) == verdict::execute);
    CHECK(log.settle(log.key("in doubt", 1)) == verdict::never);
    CHECK(log.table.bytes() <= small.table_bytes);
    // Sessions expire although no client closes them. Applying one log entry removes only a few
    // expired sessions.
    const u64 before = log.table.sessions();
    log.pass(small.window * 2);
    log.pass(seconds(1));
    CHECK(log.table.sessions() == before - 4);
    log.pass(seconds(10));
    CHECK(log.table.bytes() == 0);
    CHECK(log.ask(log.key("new", 1)) == verdict::execute);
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
    CHECK(log.ask(open) == verdict::execute);
}

TEST_CASE("logcabin's bounds: a table that exceeds the bounds is rejected, not truncated") {
    table_fixture log;
    log.fill();
    once::bounds narrow = small;
    narrow.table_bytes /= 2;
    CHECK(once::table::decode(log.table.encode(), narrow).why().code == errc::incompatible);
}

TEST_CASE("the table's encoding is stable, and a truncated or newer encoding is rejected") {
    table_fixture log;
    REQUIRE(log.ask(log.key("a", 2), "ok") == verdict::execute);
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
        CHECK(once::table::decode(byte_span(bytes).first(size), small).why().code == errc::corrupt);
    bytes[16] = std::byte{2};
    CHECK(once::table::decode(bytes, small).why().code == errc::incompatible);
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
            const verdict what = log.ask(key, answer);
            ++seen[what];
            REQUIRE(restored.ask(key, answer) == what);
            REQUIRE((!forecast || what == verdict::execute));
            REQUIRE((what != verdict::execute || (!one.executed && !one.refused)));
            REQUIRE((what != verdict::never || !one.executed));
            REQUIRE((one.executed || (what != verdict::same_reply && what != verdict::reply_lost)));
            REQUIRE(log.table.bytes() <= small.table_bytes);
            one.executed |= what == verdict::execute;
            one.refused |= what == verdict::never;
            if (dice.below(50) != 0) continue;
            REQUIRE(frozen.encode() == as_frozen);
            frozen = log.table.freeze();
            as_frozen = log.table.encode();
            REQUIRE(restored.table.encode() == as_frozen);
            restored.table = std::move(*once::table::decode(as_frozen, small));
            REQUIRE(restored.table.bytes() == log.table.bytes());
        }
    }
    CHECK(seen.size() == 8);
}
