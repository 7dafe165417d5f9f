#include <raftkit/snapshot/jobs/save_job.hpp>

#include <doctest/doctest.h>

#include "support/snapshot_jobs.hpp"

using namespace raftkit;
using namespace snapshot_jobs;

namespace {

using job_t = save_job<text_image, planned_store>;
using stage = job_t::stage_t;

struct saving {
    bench work;
    planned_store store;
    snapshot_options options;
    std::weak_ptr<int> image_alive;

    saving() {
        options.snapshot_chunk_bytes = 64;
        options.snapshot_free_min = 0;
    }
    job_t make(std::vector<std::string> sections, u64 index = 10) {
        text_image image{std::move(sections)};
        image_alive = image.alive;
        snapshot_manifest wanted;
        wanted.meta.id = id_of(index);
        wanted.meta.members = three_voters();
        wanted.chunk_bytes = options.snapshot_chunk_bytes;
        return job_t(store, std::move(image), std::move(wanted), options, work.port);
    }
    std::size_t listed() { return store.inner.list()->size(); }
    // Nothing visible, nothing held.
    void check_no_trace() {
        CHECK(listed() == 0);
        CHECK(store.todo->writers == 0);
        CHECK(store.todo->readers == 0);
        CHECK(image_alive.expired());
    }
};

}  // namespace

TEST_CASE("a save ends published and listed, with the bytes of its image") {
    saving of;
    job_t job = of.make({text_of(1000), text_of(64), ""});
    of.work.run(job);
    CHECK_FALSE(bool(job.status));
    REQUIRE(job.published().has_value());
    CHECK(job.published()->meta.bytes == 1064);
    CHECK(job.published()->meta.members == three_voters());
    REQUIRE(job.listing().has_value());
    REQUIRE(job.listing()->size() == 1);
    CHECK(job.listing()->front().meta.id == id_of(10));
    CHECK(stored_text(of.store, id_of(10)) ==
          std::vector<std::string>{text_of(1000), text_of(64), ""});
    CHECK(of.store.todo->writers == 0);
    CHECK(of.image_alive.expired());
}

TEST_CASE("the manifest says how long the save took until it was published") {
    saving of;
    job_t job = of.make({text_of(100)});
    while (job.stage() != stage::publish) (void)of.work.step(job);
    job.took(milliseconds(1234));
    of.work.run(job);
    REQUIRE(job.published().has_value());
    CHECK(job.published()->took == milliseconds(1234));
    CHECK(of.store.inner.list()->front().took == milliseconds(1234));
}

TEST_CASE("a step moves a few chunks at most and says how many bytes the throttle shall count") {
    saving of;
    job_t job = of.make({text_of(64 * 10)});
    CHECK(of.work.step(job).code == errc::ok);  // create
    CHECK(job.bytes == 0);
    std::vector<u64> moved;
    while (job.stage() == stage::pump) {
        (void)of.work.step(job);
        moved.push_back(job.bytes);
    }
    CHECK(moved == std::vector<u64>{256, 256, 128});
    CHECK(of.listed() == 0);
    CHECK(job.stage() == stage::publish);
    CHECK(of.image_alive.expired());  // it is not held while the files are synced
    (void)of.work.step(job);
    CHECK(of.listed() == 1);
    CHECK_FALSE(job.done);
    (void)of.work.step(job);
    CHECK(job.done);
}

TEST_CASE("beside a busy log a step moves little, and the snapshot is the same") {
    saving of;
    of.options.snapshot_chunk_bytes = 256u << 10;
    const std::string text = text_of(600'000);
    job_t job = of.make({text, text_of(70'000)});
    u32 steps = 0;
    while (!job.done) {
        job.low_priority = steps % 7 != 5;  // now and then the log is idle
        REQUIRE(of.work.step(job).code == errc::ok);
        CHECK((!job.low_priority || job.bytes <= gentle_step_bytes));
        ++steps;
    }
    CHECK(steps > 6);
    CHECK(stored_text(of.store, id_of(10)) == std::vector<std::string>{text, text_of(70'000)});
}

TEST_CASE("a cancellation at any step before publish leaves nothing") {
    saving whole;
    job_t all = whole.make({text_of(64 * 10)});
    const u32 steps = whole.work.run(all);
    REQUIRE(steps == 6);
    for (u32 stop = 0; stop < steps - 1; ++stop) {
        CAPTURE(stop);
        saving of;
        job_t job = of.make({text_of(64 * 10)});
        for (u32 step = 0; step < stop; ++step) (void)of.work.step(job);
        job.cancel();
        CHECK(of.work.step(job).code == errc::cancelled);
        CHECK(job.done);
        CHECK_FALSE(job.published().has_value());
        of.check_no_trace();
    }
}

TEST_CASE("a cancellation after publish is too late, and the listing is still read") {
    saving of;
    job_t job = of.make({"state"});
    while (job.stage() != stage::list) (void)of.work.step(job);
    job.cancel();
    CHECK(of.work.step(job).code == errc::ok);
    CHECK(job.done);
    CHECK(job.published().has_value());
    CHECK(job.listing().has_value());
}

TEST_CASE("an error of the store at any call is the save's, and leaves nothing") {
    // known bug 62
    for (const char* call : {"create", "begin", "write", "publish"}) {
        CAPTURE(call);
        saving of;
        of.store.todo->fail_at = call;
        of.store.todo->why = errc::no_space;
        job_t job = of.make({text_of(500)});
        of.work.run(job);
        CHECK(job.status.code == errc::no_space);
        CHECK_FALSE(job.published().has_value());
        of.check_no_trace();
    }
}

TEST_CASE("an image that fails in the middle leaves nothing") {
    saving of;
    text_image image{{text_of(1000)}};
    image.fail_at = 600;
    of.image_alive = image.alive;
    snapshot_manifest wanted;
    wanted.meta.id = id_of(10);
    job_t job(of.store, std::move(image), wanted, of.options, of.work.port);
    of.work.run(job);
    CHECK(job.status.code == errc::io);
    of.check_no_trace();
}

TEST_CASE(
    "a listing that fails takes nothing back: the snapshot is durable, only its listing is "
    "unknown") {
    // known bug 43: compaction then has nothing to take its bound from
    saving of;
    of.store.todo->fail_at = "list";
    job_t job = of.make({"state"});
    of.work.run(job);
    CHECK_FALSE(bool(job.status));
    CHECK(job.published().has_value());
    CHECK_FALSE(job.listing().has_value());
}

TEST_CASE("with too little space a save does not begin") {
    saving of;
    of.options.snapshot_free_min = 1000;
    of.store.todo->free = 999;
    job_t job = of.make({"state"});
    of.work.run(job);
    CHECK(job.status.code == errc::no_space);
    CHECK(job.status.detail == 999);
    of.check_no_trace();
    of.store.todo->free = 1000;
    job_t again = of.make({"state"});
    of.work.run(again);
    CHECK_FALSE(bool(again.status));
}

TEST_CASE("an executor without room ends a save with its error, and what is published stays") {
    saving of;
    const error busy{errc::busy, 0, "executor"};
    for (const stage until : {stage::create, stage::pump, stage::publish, stage::list}) {
        job_t job = of.make({text_of(1000)});
        while (job.stage() != until) (void)of.work.step(job);
        job.finish(job, busy, {});
        std::vector<event> told;
        CHECK(of.work.box.drain(told));
        CHECK(job.done);
        CHECK(job.status.code == (until == stage::list ? errc::ok : errc::busy));
        CHECK(job.published().has_value() == (until == stage::list));
        if (until != stage::list) of.check_no_trace();
    }
    CHECK(of.listed() == 1);
}

TEST_CASE("a save that would fill the disk ends in time, and gives back what it took") {
    saving of;
    of.options.snapshot_free_min = 1000;
    of.store.todo->free = 1500;
    job_t job = of.make({text_of(64 * 20)});
    while (job.saved_bytes() < 64 * 8) REQUIRE_FALSE(bool(of.work.step(job)));
    of.store.todo->free = 999;
    CHECK(of.work.step(job).code == errc::no_space);
    CHECK(job.saved_bytes() == 64 * 8);
    of.check_no_trace();
}

TEST_CASE("a published snapshot that does not read back is quarantined and the save failed") {
    saving of;
    of.options.snapshot_verify_published = true;
    job_t good = of.make({text_of(700), "", text_of(3)});
    of.work.run(good);
    CHECK_FALSE(bool(good.status));
    CHECK(of.store.todo->reads == 12);  // 11 chunks of 64 bytes and one of 3
    CHECK(of.store.todo->readers == 0);

    of.store.todo->fail_at = "read";
    of.store.todo->passes = 5;
    of.store.todo->why = errc::corrupt;
    job_t bad = of.make({text_of(700)}, 11);
    of.work.run(bad);
    CHECK(bad.status.code == errc::corrupt);
    CHECK_FALSE(bad.published().has_value());
    CHECK(of.store.todo->quarantined == 1);
    CHECK(of.store.todo->readers == 0);
    CHECK(of.listed() == 1);

    of.store.todo->why = errc::no_space;  // A shortage says nothing about the bytes.
    job_t unverified = of.make({text_of(700)}, 12);
    of.work.run(unverified);
    CHECK(unverified.status.code == errc::no_space);
    CHECK(of.store.todo->quarantined == 1);
    CHECK(of.listed() == 1);
}

TEST_CASE("who closes does not wait until a snapshot was read back, and nothing relies on it") {
    saving of;
    of.options.snapshot_verify_published = true;
    job_t job = of.make({text_of(64 * 100)});
    while (job.stage() != stage::verify) (void)of.work.step(job);
    (void)of.work.step(job);
    REQUIRE_FALSE(job.done);
    job.cancel();
    CHECK_FALSE(bool(of.work.step(job)));
    CHECK(job.done);
    CHECK(job.published().has_value());
    CHECK_FALSE(job.listing().has_value());
    CHECK(of.listed() == 1);
    CHECK(of.store.todo->readers == 0);
}

TEST_CASE("chunks of one byte, exact multiples and an empty state are saved as they are") {
    // scenario D55
    for (const u32 chunk_bytes : {1u, 7u, 64u}) {
        for (const std::size_t size : {0u, 1u, 64u, 128u, 129u}) {
            CAPTURE(chunk_bytes);
            CAPTURE(size);
            saving of;
            of.options.snapshot_chunk_bytes = chunk_bytes;
            job_t job = of.make({text_of(size)});
            of.work.run(job);
            REQUIRE_FALSE(bool(job.status));
            CHECK(stored_text(of.store, id_of(10)) == std::vector<std::string>{text_of(size)});
        }
    }
}
