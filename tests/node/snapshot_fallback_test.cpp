// The newest snapshot is damaged when a node starts: it comes back from an older one and the log
// behind it, or says what is wrong and stops.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

#include <raftkit/policy/compaction/combine.hpp>

using namespace node_tests;

namespace {

// What rots on the shelf, and how it shows.
struct rot {
    std::vector<snapshot_id> ids;
    bool everything = false;
    errc shows = errc::corrupt;
    std::vector<snapshot_id> set_aside;
    std::optional<snapshot_id> missing{};  // This snapshot is listed, but cannot be opened.
    int os = 0;
};

class rotting_snapshots : public memory_snapshots {
public:
    rotting_snapshots(memory_snapshots from, rot& by) : memory_snapshots(from), by_(&by) {}

    class reader : public memory_snapshots::reader {
    public:
        reader(memory_snapshots::reader&& inner, error why)
            : memory_snapshots::reader(std::move(inner)), why_(why) {}
        result<chunk> read(u32 section, u64 offset, u32 most) const noexcept {
            if (why_) return why_;
            return memory_snapshots::reader::read(section, offset, most);
        }

    private:
        error why_;
    };
    result<reader> open(snapshot_id id) noexcept {
        if (by_->missing == id) return error{errc::not_found, 0, "rot"};
        result<memory_snapshots::reader> inner = memory_snapshots::open(id);
        if (!inner) return inner.why();
        const bool rotten =
            by_->everything || std::find(by_->ids.begin(), by_->ids.end(), id) != by_->ids.end();
        return reader(std::move(*inner),
                      rotten ? error{by_->shows, by_->os, "rot", 4711} : error{});
    }
    result<void> quarantine(snapshot_id id) noexcept {
        by_->set_aside.push_back(id);
        return memory_snapshots::quarantine(id);
    }
    std::string file_of(snapshot_id id, u32 section) {
        return "snap-" + std::to_string(id.at.index.value) + "/" + std::to_string(section);
    }

private:
    rot* by_;
};
static_assert(locating_store<rotting_snapshots>);

struct late_policies : test_policies {
    compaction::delayed<compaction::trailing> compaction{.part = {.entries = 10, .bytes = 1u << 30},
                                                         .by = {}};
};

struct rotting_host : memory_host<late_policies> {
    rotting_snapshots make_store() { return {shelf, bad}; }
    rot bad;
};

// One voter, its log, its shelf.
struct lonely : single_node<rotting_host> {
    plain_disk& disk = host.disk;
    memory_snapshots& shelf = host.shelf;
    rot& bad = host.bad;

    lonely() { checks_order = false; }
    void start() {
        heard = {};
        REQUIRE(bool(single_node::start(1)));
    }
    void fill(u32 count) {
        for (u32 i = 0; i < count; ++i) REQUIRE(set(i % 7, i).code == errc::ok);
    }
    void start_serving() {
        start();
        elect();
    }
    std::vector<snapshot_id> kept() {
        std::vector<snapshot_id> ids;
        const auto listed = shelf.list();
        for (const snapshot_manifest& each : *listed) ids.push_back(each.meta.id);
        return ids;
    }
};

}  // namespace

TEST_CASE("a damaged newest snapshot is passed over for an older one and the log behind it") {
    // scenario D50: damage falls back
    lonely one;
    one.start_serving();
    one.fill(40);
    const snapshot_id older = one.save(1);
    one.fill(60);
    const snapshot_id newest = one.save(1);
    one.fill(15);
    const u64 digest = one.up->machine().digest();
    REQUIRE(one.disk.base.at.index <= older.at.index);
    one.bad.ids = {newest};

    one.start_serving();
    CHECK(one.up->machine().digest() == digest);
    CHECK(one.heard.restored == 1);
    CHECK(one.heard.failed == 1);
    CHECK(one.heard.damaged == 1);
    CHECK(one.bad.set_aside == std::vector{newest});
    CHECK(one.kept() == std::vector{older});
    // It goes on as ever: the next snapshot is newer than both, and the log follows it.
    one.fill(5);
    CHECK(one.save(1).at.index > newest.at.index);
    one.start_serving();
    CHECK(one.heard.damaged == 0);
}

TEST_CASE("if all snapshots are damaged the whole log will do") {
    lonely one;
    one.start_serving();
    one.fill(4);
    const snapshot_id older = one.save(1);
    one.fill(4);
    const snapshot_id newest = one.save(1);
    const u64 digest = one.up->machine().digest();
    REQUIRE(one.disk.base.at.index == index_t{});  // it trails by ten entries
    one.bad.ids = {older, newest};
    one.start_serving();
    CHECK(one.up->machine().digest() == digest);
    CHECK(one.heard.restored == 0);
    CHECK(one.heard.damaged == 2);
    CHECK(one.kept().empty());
    one.fill(1);
    CHECK(one.save(1).at.index > newest.at.index);
}

TEST_CASE("without the log behind an older snapshot a node stops, and says where the damage is") {
    // known bug 55
    lonely one;
    one.options.snapshot_fallback = false;
    one.start_serving();
    one.fill(40);
    const snapshot_id older = one.save(1);
    one.fill(60);
    const snapshot_id newest = one.save(1);
    one.fill(15);
    REQUIRE(one.run_until([&] { return one.disk.base.at.index > older.at.index; }));
    one.bad.ids = {newest};
    for (int life = 0; life < 2; ++life) {  // and the next start says the same
        one.start();
        REQUIRE(one.run_until([&] { return one.up->closed(); }));
        CHECK(one.up->status().stop_cause.code == errc::corrupt);
        CHECK(one.up->status().stop_cause.detail == 4711);
        REQUIRE(one.up->found() != nullptr);
        CHECK(one.up->found()->part == damaged_part::snapshot);
        CHECK(one.up->found()->first == newest.at.index);
        CHECK(one.up->found()->offset == 4711);
        CHECK(one.up->found()->file == "snap-" + std::to_string(newest.at.index.value) + "/0");
        CHECK(one.heard.damaged == 1);
        CHECK(one.kept() == std::vector{newest, older});
        CHECK(one.bad.set_aside.empty());
    }
}

// A store quarantines all snapshots that share a corrupt file.
TEST_CASE("a start names the corrupt snapshot if the fallback was quarantined together with it") {
    lonely one;
    one.start_serving();
    one.fill(40);
    const snapshot_id older = one.save(1);
    one.fill(60);
    const snapshot_id newest = one.save(1);
    REQUIRE(one.run_until([&] { return one.disk.base.at.index > index_t{}; }));
    one.bad.ids = {newest};
    one.bad.missing = older;
    one.start();
    REQUIRE(one.run_until([&] { return one.up->closed(); }));
    CHECK(one.heard.failed == 2);
    CHECK(one.up->status().stop_cause.code == errc::corrupt);
    REQUIRE(one.up->found() != nullptr);
    CHECK(one.up->found()->first == newest.at.index);
}

TEST_CASE("a snapshot that the disk does not give is not passed over") {
    // scenario I127: an error of the disk is not damage
    lonely one;
    one.start_serving();
    one.fill(40);
    one.save(1);
    one.fill(60);
    one.bad.ids = {one.save(1)};
    one.bad.shows = errc::io;
    one.start();
    REQUIRE(one.run_until([&] { return one.up->closed(); }));
    CHECK(one.up->status().stop_cause.code == errc::io);
    CHECK(one.up->found() == nullptr);
    CHECK(one.kept().size() == 2);
    one.bad.ids.clear();
    one.start();
    CHECK(one.wait_for_leader());
}

TEST_CASE(
    "a stored snapshot that rots while the node serves is replaced by one of the live state") {
    lonely one;
    one.options.snapshot_scrub_interval = seconds(2);
    one.start_serving();
    one.fill(40);
    const snapshot_id good = one.save(1);
    one.fill(10);
    const snapshot_id rotten = one.save(1);
    one.bad = {{rotten}, false, errc::io, {}};
    REQUIRE(one.run_until([&] { return one.heard.failed == 2; }));  // told, and tried again
    CHECK(one.heard.damaged == 0);
    one.bad.shows = errc::corrupt;
    REQUIRE(one.run_until([&] { return one.heard.published == 3; }));
    CHECK(one.heard.damaged == 1);
    CHECK(one.bad.set_aside == std::vector{rotten});
    REQUIRE(one.kept().size() == 2);
    CHECK(one.kept()[0].at == rotten.at);
    CHECK(one.kept()[1] == good);
}

TEST_CASE("a disk that loses what it was given never costs the log, if snapshots are read back") {
    for (const bool verifies : {false, true}) {
        lonely one;
        one.options.snapshot_verify_published = verifies;
        one.start_serving();
        one.fill(60);
        one.bad.everything = true;
        asked<snapshot_ticket> ticket;
        one.up->snapshot_now(ticket);
        REQUIRE(one.run_until([&] { return ticket.done(); }));
        one.run(seconds(20));
        CHECK(ticket.ok() != verifies);
        CHECK(bool(one.disk.base.at.index) != verifies);  // what it costs without
        if (!verifies) continue;
        CHECK(ticket.how.code == errc::corrupt);
        CHECK(one.kept().empty());
        const u64 digest = one.up->machine().digest();
        one.start_serving();
        CHECK(one.up->machine().digest() == digest);
    }
}

TEST_CASE("a node that has no snapshot left sleeps, though log was to be given up for one") {
    lonely one;
    one.shelf = memory_snapshots(u64{1} << 30);
    one.options.snapshot_scrub_interval = seconds(2);
    one.start_serving();
    one.up->policies().compaction.by = seconds(60);
    one.fill(40);
    one.bad.ids = {one.save(1)};
    node_options full = one.up->options();
    full.snapshot_free_min = ~u64{0};  // and none can be saved anew
    REQUIRE(one.up->reconfigure(full));
    REQUIRE(one.run_until([&] { return one.kept().empty(); }));
    one.now = one.now + seconds(60);
    CHECK(one.run_until([&] { return one.up->deadline() > one.now; }));
    CHECK(one.up->status().first == index_t{1});
}

TEST_CASE("the class of an error in a scrub decides about quarantine and a new snapshot") {
    struct row {
        errc code;
        int os;
        bool quarantines, saves;
    };
    for (const row each :
         {row{errc::corrupt, 0, true, true}, row{errc::io, EIO, false, true},
          row{errc::incompatible, 0, false, false}, row{errc::io, EMFILE, false, false}}) {
        INFO(std::string(name_of(each.code)), " ", each.os);
        lonely one;
        one.options.snapshot_scrub_interval = seconds(100);
        one.start_serving();
        one.fill(40);
        one.bad.ids = {one.save(1)};
        one.fill(1);
        one.bad.shows = each.code;
        one.bad.os = each.os;
        one.run(seconds(20));
        CHECK(one.bad.set_aside.size() == u64{each.quarantines});
        CHECK(one.heard.published == 1 + u64{each.saves});
        if (each.os == EIO) CHECK(one.heard.failed >= 2);  // The scrubber has reread it.
    }
}

TEST_CASE("only the first of a series of saves that read back corrupt is quarantined") {
    lonely one;
    one.options.snapshot_verify_published = true;
    one.start_serving();
    one.bad.everything = true;
    while (one.up->status().snapshots_failed < 3) {
        one.fill(5);
        asked<snapshot_ticket> ticket;
        one.up->snapshot_now(ticket);
        REQUIRE(one.run_until([&] { return ticket.done(); }));
    }
    CHECK(one.bad.set_aside.size() == 1);
    CHECK(one.kept().empty());
}
