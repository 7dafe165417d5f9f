// Reads a log that 0.1 (ac834ba) wrote. The log contains a vote and entries of every kind, with and
// without timestamps.
#include <doctest/doctest.h>

#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/testing/conform/storage/user.hpp>

#include <map>
#include <thread>

#include "compat/unpacked_data.hpp"

using namespace raftkit;

namespace {

struct sleeping_waiter {
    void wait() { std::this_thread::sleep_for(std::chrono::microseconds(50)); }
};

}  // namespace

TEST_CASE("a log written by 0.1 opens, and every entry can be read") {
    const compat::unpacked_data data("nodes");
    wal_options options;
    options.directory = data / "1";
    options.segment_bytes = 64 << 10;
    wal log(options);
    const auto owner = log.stored_identity();
    REQUIRE(owner);
    sleeping_waiter waits;
    conform::storage_user user(log, waits);
    const auto found = user.open(*owner);
    REQUIRE(found);
    CHECK_FALSE(found->found);
    CHECK(found->self.self == node_id{1});
    CHECK(found->base.members.members.size() == 3);
    CHECK(found->hard.term == term_t{1});

    std::map<entry_kind, u64> kinds;
    // The key-value state, rebuilt from the command entries only. Entries of other kinds are
    // ignored.
    std::map<std::string, std::string> rows;
    bool stamped = true;
    index_t next = found->base.at.index.next();
    while (next <= found->last.index) {
        const loaded got = user.load(next.value, found->last.index.value);
        REQUIRE_FALSE(got.status);
        REQUIRE_FALSE(got.entries.empty());
        for (const run& some : got.entries) {
            const run_view& view = some.view();
            REQUIRE(check_run(view.span(), next, view.term, view.count).sound);
            next = view.end_index();
            for (const entry_view each : view) {
                ++kinds[each.kind];
                if (each.kind != entry_kind::command) continue;
                stamped = stamped && each.unix_ns > 1'700'000'000'000'000'000;
                const std::string text(as_text(each.body));
                const std::size_t equals = text.find('=');
                rows[text.substr(0, equals)] =
                    equals == std::string::npos ? "" : text.substr(equals + 1);
            }
        }
    }
    CHECK(stamped);
    CHECK(kinds[entry_kind::command] == 205);
    CHECK(kinds[entry_kind::barrier] > 0);
    CHECK(kinds[entry_kind::replacement] > 0);
    CHECK(kinds[entry_kind::digest] > 0);
    CHECK(rows.size() == 201);
    CHECK(rows["before 99"] == "gone");
    CHECK(rows["row 0"] == "changed");
    CHECK(rows["row 50"].empty());
    CHECK(rows["row 99"] == std::string(99, '\0') + "!");
    CHECK(rows["last"] == "yes");
}
