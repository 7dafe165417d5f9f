// Checks that the changed records of a deduplication table always rebuild that table.

#include <raftkit/session/detail/table_records.hpp>

#include <doctest/doctest.h>

#include <map>
#include <set>

#include <raftkit/base/prng.hpp>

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
            bytes += each.key.size() + each.value.size();
            records[std::string(each.key)] = each.value;
            if (each.erased()) records.erase(std::string(each.key));
        }
        return bytes;
    }
    result<any_member::once::table> load(bool is_enabled = true) const {
        transactional::record_sink sink;
        for (auto each = records.rbegin(); each != records.rend(); ++each)
            sink.add(each->first, each->second);
        return table_records::load(sink, limits, is_enabled);
    }
    void fill(const std::string& session, u64 count) {
        for (u64 number = 1; number <= count; ++number)
            request({session, number}, std::to_string(number));
    }
};

TEST_CASE("the records rebuild the table after any requests, expiries and restarts") {
    for (u64 seed = 1; seed <= 30; ++seed) {
        prng random(seed);
        stored_table stored{{.table_bytes = random.between(3000, 20'000),
                             .replies_a_session = static_cast<u32>(random.between(1, 30)),
                             .window = seconds(1)}};
        i64 stamp = 1;
        for (u64 step = 0; step < 600; ++step) {
            for (int left = random.below(150) == 0 ? 3 : 0; left > 0; --left)
                stored.live.pass_time(stamp += seconds(1).ns);
            const std::string session(random.between(1, 3), 'a');
            const u64 number = 1 + step % 400 / 5 + random.below(1 + seed % 20);
            stored.request({.session = session,
                            .number = number,
                            .answered = random.below(8) == 0 ? random.between(0, number) : 0,
                            .settles = random.below(20) == 0},
                           std::to_string(random.below(1 + seed % 3)));
            if (random.below(50) == 0) (void)stored.live.freeze();
            if (random.below(200) == 0)
                stored.live.rewrite_replies([](std::string& reply) { return reply != "1"; });
            if (random.below(1 + seed) != 0) continue;
            stored.commit();
            auto loaded = stored.load();
            REQUIRE(loaded);
            REQUIRE(loaded->encode() == stored.live.encode());
            REQUIRE(loaded->bytes() == stored.live.bytes());
            if (random.below(4) == 0) stored.live = std::move(*loaded);
        }
    }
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
    stored.commit();
    const auto intact = stored.records;
    for (const auto& [key, value] : intact) {
        stored.records[key].pop_back();
        CHECK(stored.load().why().code == errc::corrupt);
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

TEST_CASE("a cluster that starts from a backup erases the backup's sessions") {
    stored_table stored;
    stored.fill("a", 30);
    stored.commit();
    stored.live = stored.load(false).value();
    CHECK(stored.live.sessions() == 0);
    stored.commit();
    CHECK(stored.records.size() == 1);
    CHECK(stored.load().value().sessions() == 0);
}

}  // namespace
