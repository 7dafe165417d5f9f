// The conformance suite over every store of the kit, and over stores that are wrong on purpose.
#include <doctest/doctest.h>

#include <raftkit/policy/throttle.hpp>
#include <raftkit/snapshot/store/discard.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/snapshot/store/metadata.hpp>
#include <raftkit/snapshot/store/metered.hpp>
#include <raftkit/snapshot/store/none.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/snapshot/store/retrying.hpp>
#include <raftkit/snapshot/store/throttled.hpp>
#include <raftkit/snapshot/store/tiered.hpp>
#include <raftkit/snapshot/store/verifying.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>
#include <raftkit/testing/sim/bucket.hpp>

#include <cstdlib>
#include <filesystem>

#include <snapshot/store_support.hpp>
#include <support/conform_checks.hpp>
#include <support/counted_places.hpp>
#include <support/crooked_leftovers.hpp>
#include <support/crooked_store.hpp>
#include <support/example_defects.hpp>
#include <support/quick_clock.hpp>

// Three of these stores are deprecated, and work as ever.
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

using namespace raftkit;
using conform_support::each_check;
using store_support::sim_places;

namespace {

struct memory_places {
    memory_snapshots fresh() { return memory_snapshots(); }
};

struct posix_places {
    std::filesystem::path root;
    int count = 0;

    posix_places() {
        std::string name =
            (std::filesystem::temp_directory_path() / "raftkit-store-XXXXXX").string();
        root = ::mkdtemp(name.data());
    }
    ~posix_places() { std::filesystem::remove_all(root); }
    posix_places(posix_places&&) = delete;

    file_snapshots fresh() {
        ++count;
        return again();
    }
    file_snapshots again() {
        return file_snapshots((root / ("snap" + std::to_string(count))).string());
    }
};

// All in one bucket, each below a name of its own.
struct bucket_places {
    testing::sim_bucket bucket;
    int count = 0;

    object_snapshots<testing::sim_objects> fresh() {
        ++count;
        return again();
    }
    object_snapshots<testing::sim_objects> again() {
        bucket.restart();
        return object_snapshots(
            testing::sim_objects(bucket),
            {.prefix = "snap" + std::to_string(count), .object_bytes = 300, .seed = 1},
            quick_clock::clock);
    }
    void crash(u32 n) { bucket.crash_at(n == 0 ? 1 : n, n % 2 == 0); }
};

// Some of the suite's snapshots are small enough for the disk.
struct tiered_places : sim_places {
    bucket_places remote;
    static auto both(basic_file_snapshots<testing::sim_files> local,
                     object_snapshots<testing::sim_objects> far) {
        return tiered(std::move(local), std::move(far),
                      {.local_bytes_max = 1000, .local_free_min = 0});
    }
    auto fresh() { return both(sim_places::fresh(), remote.fresh()); }
    auto again() { return both(sim_places::again(), remote.again()); }
};

// One in the other: each is seen by the suite, and each by its neighbours.
struct nested_places : sim_places {
    static auto around(basic_file_snapshots<testing::sim_files> inner) {
        const store_clock clock = quick_clock::clock;
        throttled paced(verifying(std::move(inner)), throttle::token_bucket{}, clock);
        return retrying(metered(std::move(paced), clock), {}, clock);
    }
    auto fresh() { return around(sim_places::fresh()); }
    auto again() { return around(sim_places::again()); }
};

using enum conform_support::store_defect;

constexpr conform_support::defect_case<conform_support::store_defect> crooked_cases[] = {
    {finds_what_is_not_there, "finds what is not there",
     "recover() of an empty store finds nothing"},
    {lists_what_is_not_there, "lists what is not there", "an empty store lists nothing"},
    {refuses_small_chunks, "refuses small chunks",
     "a save is published for any write size and chunk size"},
    {refuses_nothing, "refuses an empty state", "an empty state can be saved and read"},
    {tells_no_sections, "tells no sections",
     "publish() returns the lengths and digests of the sections"},
    {spoils_saves, "spoils a save", "a saved snapshot reads back unchanged"},
    {lists_oldest_first, "lists the oldest first",
     "list() is newest first, by index, term and nonce"},
    {lists_unpublished, "lists what is not published", "nothing is listed before publish()"},
    {opens_half, "opens a half one", "nothing can be opened before publish()"},
    {hides_published, "does not list what it published", "a published snapshot is listed"},
    {lists_dropped, "lists what was dropped",
     "a writer that is destroyed before publish() leaves no snapshot"},
    {remembers_ids, "keeps ids for ever", "the id of an abandoned save can be written again"},
    {remembers_ids, "keeps ids for ever", "a removed id can be written again while it is read"},
    {takes_gaps, "takes a save with gaps", "a gap in a save is an error"},
    {goes_on_after_an_error, "goes on after an error",
     "a writer fails permanently after its first error"},
    {goes_on_after_an_error, "goes on after an error",
     "an install fails permanently after its first error"},
    {publishes_moved_from, "publishes what was moved away",
     "publish() of a moved-from writer is an error"},
    {publishes_twice, "publishes twice", "publish() succeeds once"},
    {ends_by_itself, "publishes a save without an end",
     "a save without its final chunk is not published"},
    {refuses_repeats, "refuses what comes twice",
     "an install accepts chunks in any order, repeated, and split anywhere"},
    {changes_the_manifest, "changes the manifest",
     "an install keeps the manifest that it was given"},
    {spoils_installs, "spoils an install", "an installed snapshot reads back unchanged"},
    {publishes_damage, "publishes what is damaged",
     "an install that does not match its digest is rejected"},
    {publishes_damage, "publishes what is not whole",
     "an install with a missing chunk is not published"},
    {takes_anything, "takes pieces from elsewhere",
     "chunks outside the sections of the manifest are rejected"},
    {removes_the_unknown, "removes what is not there",
     "open(), remove() and settle() of an unknown id fail with not_found"},
    {replaces, "replaces a snapshot", "a second save with the same id is rejected"},
    {keeps_removed, "keeps a removed one", "remove() takes effect immediately"},
    {ends_readers, "ends readers of what is removed",
     "an open reader keeps working after remove()"},
    {ignores_settle, "ignores settle()",
     "meta.installing is set until settle(), which is idempotent"},
    {spoils_settled, "spoils what is settled", "settle() keeps the bytes"},
    {ignores_quarantine, "ignores quarantine()", "quarantine() hides a snapshot"},
    {reads_outside, "reads outside",
     "read() fails for a position outside the snapshot or a length of 0"},
    {fails_at_the_end, "fails at the end of a section",
     "read() at the end of a section returns an empty chunk with end_of_section"},
    {forgets_at_restart, "forgets all at a restart",
     "a restart finds published snapshots, but no removed or unpublished ones"},
    {settles_at_restart, "settles installs at a restart", "meta.installing survives a restart"},
    {spoils_at_restart, "spoils bytes at a restart", "the contents of snapshots survive a restart"},
    {loses_the_configuration, "loses the manifest's configuration",
     "a save keeps its configuration and its time"},
    {tells_otherwise, "lists another manifest",
     "list() and open() return the same manifest as publish()"},
    {forgets_the_time, "forgets how long it took",
     "the manifest records the duration passed to took()"},
    {acknowledges_early, "publishes before it is durable",
     "a published snapshot survives a power cut"},
    {publishes_half, "makes its name durable first", "a snapshot is published atomically"},
    {shares_a_staging_place, "writes all snapshots in one place",
     "a save and an install may be written side by side"},
    {settles_in_memory, "only remembers settle()", "settle() survives a restart"},
    {settles_in_memory, "only remembers settle()",
     "a completed settle() or remove() survives a power cut"},
    {settles_in_place, "settles by writing the manifest once more, in its place",
     "a power cut in settle() leaves all snapshots intact"},
    {removes_contents_first, "removes the contents, then the name",
     "remove() is atomic in a power cut and leaves other snapshots intact"},
    {suspends_never, "suspends nothing", "an install can be suspended"},
    {lists_suspended, "lists what is suspended", "a suspended install is not listed"},
    {loses_staged, "loses what was staged",
     "a resumed install holds exactly the chunks written before suspend()"},
    {spoils_resumed, "spoils what was staged", "a resumed install reads back unchanged"},
    {resumes_any_install, "resumes any suspended install",
     "an install does not resume the chunks of another snapshot"},
    {remembers_forgotten, "keeps what it should forget",
     "forget_staged() discards the chunks of a suspended install"},
    {rereads_others, "gives other bytes back",
     "read_back() returns written bytes before publish()"},
    {rereads_anything, "gives back what it has not",
     "read_back() fails for bytes that were not written"},
    {holds_everything, "claims to hold every range",
     "holds() reports exactly the ranges that were written"},
};

}  // namespace

TEST_CASE("memory_snapshots conforms") {
    conform::check_snapshot_store(memory_places(), each_check);
}
TEST_CASE("file_snapshots conforms on a real file system") {
    conform::check_snapshot_store(posix_places(), each_check);
}
TEST_CASE("file_snapshots conforms on the simulated disk") {
    struct faulty_places : conform_support::counted_places<sim_places> {
        void fail_reads() { disk.fail_by_chance(testing::disk_call::read, 1'000'000, EIO); }
        void mend() { disk.clear_faults(); }
        u64 bytes_used() {
            disk.commit_journal();  // The disk frees a file only when its removal is durable.
            return disk.used_bytes();
        }
    };
    conform::check_snapshot_store(faulty_places(), each_check);
}

TEST_CASE("object_snapshots conforms in a bucket, also in one that is late to list") {
    for (const u64 late : {0u, 5u}) {
        bucket_places places;
        places.bucket.late = late;
        conform::check_snapshot_store(places, each_check);
        CHECK(places.bucket.complaint() == "");
    }
}

TEST_CASE("tiered conforms, over a disk and a bucket") {
    conform::check_snapshot_store(tiered_places(), each_check);
}

TEST_CASE("a store_decorator adds nothing and takes nothing away") {
    struct decorated_places {
        store_decorator<memory_snapshots> fresh() { return store_decorator(memory_snapshots()); }
    };
    conform::check_snapshot_store(decorated_places(), each_check);
}
TEST_CASE("retrying, metered, throttled and verifying conform, each around the next") {
    conform::check_snapshot_store(nested_places(), each_check);
}

TEST_CASE("what is wrong about a snapshot store is caught by name") {
    conform_support::check_each_is_caught(
        crooked_cases,
        [](conform_support::store_defect how, auto& report) {
            conform::check_snapshot_store(conform_support::crooked_store_places{how, {}}, report);
        },
        conform_support::catchers_of(conform_support::cabinet_cases));
}

TEST_CASE("what is wrong about a store's leftovers is caught by name") {
    using defect = conform_support::leftover_defect;
    constexpr conform_support::defect_case<defect> cases[] = {
        {defect::offers_published_snapshot, "offers a stored snapshot",
         "without a suspended install there is no leftover"},
        {defect::offers_same_snapshot, "takes the install that is wanted",
         "leftover() does not offer a suspended install to the same snapshot"},
        {defect::reports_no_sections, "tells no sections",
         "a leftover's manifest has the sections of the suspended install"},
        {defect::reports_wrong_digests, "tells other digests",
         "a leftover returns the digest of each received chunk"},
        {defect::discards_at_create, "drops it for the new writer",
         "a leftover reads each received chunk while the new writer is open"},
        {defect::fills_holes, "reads holes as zeros",
         "reading a leftover fails for a chunk that was never received"},
        {defect::blocks_the_install, "has room for one",
         "an install can be published while a leftover is open"},
        {defect::offers_twice, "keeps it for ever",
         "destroying a leftover's reader discards the leftover"}};
    conform_support::check_each_is_caught(cases, [](defect how, auto& report) {
        conform_support::crooked_leftover_places places{how};
        conform::detail::snapshot_store_leftovers(places, report).run();
    });
    conform_support::findings seen;
    conform::check_snapshot_store(posix_places(), seen);
    for (const auto& each : cases) CHECK(seen.asked.contains(each.caught_by));
}

TEST_CASE("no_snapshots keeps nothing and says why") {
    no_snapshots none;
    CHECK(none.recover({})->published == 0);
    CHECK(none.list()->empty());
    CHECK(none.create({}).why().code == errc::no_snapshot);
    CHECK(none.open({}).why().code == errc::no_snapshot);
    CHECK(none.remove({}).why().code == errc::no_snapshot);
    CHECK(none.settle({}).why().code == errc::no_snapshot);
}

TEST_CASE("metadata_snapshots keeps the place of a snapshot as safe as others keep its state") {
    struct stateless_places : sim_places {
        auto fresh() { return metadata_snapshots(sim_places::fresh()); }
        auto again() { return metadata_snapshots(sim_places::again()); }
    };
    conform_support::findings seen;
    conform::check_snapshot_store(stateless_places(), seen);
    for (const char* name :
         {"nothing is listed before publish()", "a published snapshot is listed",
          "a writer that is destroyed before publish() leaves no snapshot",
          "list() is newest first, by index, term and nonce", "remove() takes effect immediately",
          "list() and open() return the same manifest as publish()",
          "a published snapshot survives a power cut",
          "meta.installing is set until settle(), which is idempotent",
          "meta.installing survives a restart"}) {
        CHECK_MESSAGE(seen.asked.contains(name), std::string(name));
        CHECK_MESSAGE(!seen.broken.contains(name), std::string(name));
    }
    CHECK(seen.broken.contains("a saved snapshot reads back unchanged"));
}

TEST_CASE("discard_snapshots tells what it was given, and has nothing of it") {
    discard_snapshots discards;
    memory_snapshots keeps;
    const u64 sizes[] = {1000, 0, 70};
    const conform::contents state = conform::some_contents(sizes, 1);
    const snapshot_manifest asked = conform::captured_manifest(9, 2, 1, 64);
    const auto told = conform::save(discards, asked, state, 50);
    REQUIRE(told);
    CHECK(*told == *conform::save(keeps, asked, state, 50));
    CHECK(discards.list()->empty());
    CHECK(discards.open(told->meta.id).why().code == errc::not_found);
    CHECK(discards.remove(told->meta.id).why().code == errc::not_found);
    const auto installs = discards.create(conform::described_manifest(9, 2, 1, 64, state));
    CHECK(installs.why().code == errc::not_found);
}
