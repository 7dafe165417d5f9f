// Nodes whose machine tells what has changed and whose store keeps chains: they save deltas, start
// from them, ship them and fall back from them.

#include <raftkit/snapshot/capture/map_merge.hpp>
#include <raftkit/snapshot/store/chained.hpp>

#include <node/support/shelf_trio.hpp>

using namespace node_tests;

namespace {

struct chained_shelf {
    using machine_t = testing::register_map;
    using store_t = chained<plain_shelf::store_t>;
    static store_t on(testing::sim_disk& disk) { return store_t(plain_shelf::on(disk)); }
};
// A machine on a persistent map, as a server's would be.
struct map_machine {
    persistent_map values{7};
    void apply(const command& each, reply_sink&) {
        byte_reader in(each.body);
        (void)in.take_u8();
        const u32 key = in.take_u32();
        values.insert("key" + std::to_string(key % 200), each.body);
    }
    result<persistent_map_image> capture() noexcept { return values.capture(); }
    result<persistent_map_image> capture_delta(const persistent_map_image& since) noexcept {
        return values.capture_delta(since);
    }
    result<persistent_map_restore> restore(const snapshot_meta&) {
        return persistent_map_restore(values);
    }
    u64 digest() const noexcept { return values.digest()[0]; }
};
struct merging_shelf {
    using machine_t = map_machine;
    using store_t = chained<plain_shelf::store_t, merge_maps>;
    static store_t on(testing::sim_disk& disk) { return store_t(plain_shelf::on(disk)); }
};

template <class Shelf = chained_shelf>
struct chain_trio : trio_with<Shelf> {
    using base = trio_with<Shelf>;
    using base::at;
    using base::leader;
    using base::level;
    using base::run;
    using base::run_until;
    using base::save;
    using base::start;
    using base::write;
    // What one has on its disk: `W` a whole snapshot, `d` a delta; the oldest first.
    std::string stored(u64 id) {
        std::string seen;
        auto names = at(id).shelf.files().list("snap");
        REQUIRE(names);
        std::sort(names->begin(), names->end());
        for (const std::string& each : *names) {
            if (!each.starts_with("snap-") || each.ends_with(".corrupt")) continue;
            const auto manifest =
                decode_manifest(at(id).shelf.content("snap/" + each + "/manifest.snap"));
            REQUIRE(manifest);
            seen += is_delta(*manifest) ? 'd' : 'W';
        }
        return seen;
    }
    // 200 registers, of which a few change before each save.
    u64 begin() {
        for (u64 id = 1; id <= 3; ++id) start(id);
        REQUIRE(run_until([&] { return leader() != 0; }));
        write(200);
        return leader();
    }
    std::string saves(u64 id, u32 count) {
        std::string seen;
        for (u32 each = 0; each < count; ++each) {
            write(3);
            (void)save(id);
            run(milliseconds(5));
            seen += stored(id) + " ";
        }
        return seen;
    }
    void restart(u64 id) {
        start(id);
        REQUIRE(run_until([&] { return level(id); }));
    }
};

}  // namespace

TEST_CASE("saves are deltas until a chain is long enough, and the chain before it stays") {
    chain_trio<> c;
    c.options.snapshot_chain_max = 3;
    const u64 led = c.begin();
    CHECK(c.saves(led, 9) == "W WW WWd WWdd WddW WddWd WddWdd WddW WddWd ");
    node_options without = c.at(led).up->options();
    without.snapshot_chain_max = 1;
    REQUIRE(c.at(led).up->reconfigure(without));
    CHECK(c.saves(led, 2) == "WdW WW ");
}

TEST_CASE("without a fallback one chain is enough to begin with") {
    chain_trio<> c;
    c.options.snapshot_fallback = false;
    CHECK(c.saves(c.begin(), 3) == "W Wd Wdd ");
}

TEST_CASE("a node starts from a chain, and its next save goes on with it") {
    chain_trio<> c;
    const u64 led = c.begin();
    (void)c.saves(led, 4);
    REQUIRE(c.stored(led) == "WWdd");
    c.restart(led);
    CHECK(c.at(led).heard.restored == 1);
    CHECK(c.saves(led, 1) == "WWddd ");
}

TEST_CASE("a follower gets a chain as one snapshot, and saves deltas of it") {
    chain_trio<> c;
    c.options.snapshot_fallback = false;  // else the log behind the first one would do
    const u64 led = c.begin();
    const u64 away = led % 3 + 1;
    c.stop(away);
    c.write(100);
    CHECK(c.saves(led, 3) == "W Wd Wdd ");
    c.restart(away);
    CHECK(c.at(away).heard.restored == 1);
    CHECK(c.stored(away) == "W");
    CHECK(c.saves(away, 2) == "Wd Wdd ");
    c.restart(away);
    CHECK(c.at(away).heard.restored == 1);
    CHECK(c.at(away).heard.damaged == 0);
}

TEST_CASE("a broken link costs its chain: the one before it and the log say the same") {
    chain_trio<> c;
    const u64 led = c.begin();
    (void)c.saves(led, 5);
    REQUIRE(c.stored(led) == "WWddd");
    c.write(7);
    auto names = c.at(led).shelf.files().list("snap");
    REQUIRE(names);
    std::sort(names->begin(), names->end());
    c.stop(led);
    const std::string second = "snap/" + (*names)[1] + "/section-000.snap";
    REQUIRE(c.at(led).shelf.flip_bits(second, 50));
    c.restart(led);
    CHECK(c.at(led).heard.damaged == 1);
    CHECK(c.at(led).heard.restored == 1);
    c.run(milliseconds(20));
    CHECK(c.stored(led) == "W");
    CHECK(c.saves(led, 2) == "WW WWd ");
}

TEST_CASE("a chain that is long enough becomes one snapshot beside the node's work") {
    chain_trio<merging_shelf> c;
    c.options.snapshot_chain_max = 3;
    const u64 led = c.begin();
    CHECK(c.saves(led, 7) == "W WW WWd WW WWd WW WWd ");
    c.restart(led);
    CHECK(c.at(led).heard.restored == 1);
    CHECK(c.at(led).heard.damaged == 0);
    CHECK(c.saves(led, 1) == "WW ");
}

TEST_CASE("who asks for a reader gets one, also when its save fills a chain that is merged") {
    chain_trio<merging_shelf> c;
    c.options.snapshot_chain_max = 3;
    const u64 led = c.begin();
    for (u32 saves = 0; saves < 6; ++saves) {
        c.write(3);
        asked<opened_snapshot<merging_shelf::store_t>> wanted;
        c.at(led).up->snapshot_now(wanted);
        REQUIRE(c.run_until([&] { return wanted.done(); }));
        CHECK(wanted.ok());
        CHECK(wanted.reader.has_value());
    }
}

TEST_CASE("the snapshot before a merged chain does not hold the log for ever") {
    chain_trio<merging_shelf> c;
    c.options.snapshot_chain_max = 3;
    const u64 led = c.begin();
    REQUIRE(c.saves(led, 4) == "W WW WWd WW ");
    const index_t merged = c.status(led).snapshot;
    for (int round = 0; round < 20; ++round) {
        for (int count = 0; count < 5; ++count) REQUIRE_FALSE(c.set(1, 1, 30'000));
        REQUIRE_FALSE(c.set(1, 1));
        (void)c.saves(led, 1);
    }
    CHECK(c.status(led).first > merged);
}
