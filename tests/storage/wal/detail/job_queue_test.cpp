#include <raftkit/storage/wal/detail/job_queue.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("queued jobs are taken once each, in order") {
    detail::job_queue queue;
    wal_disk::job_list taken;
    queue.add(load_request{});
    queue.add_compaction({}, 0);
    queue.take(taken);
    CHECK_FALSE(queue.has_jobs());
    queue.add(persist_batch{});
    REQUIRE(taken.jobs.size() == 2);
    CHECK(taken.jobs[0].kind == wal_disk::job_kind::load);
    queue.finish(taken);
    queue.take(taken);
    CHECK(taken.jobs.size() == 1);
    CHECK_FALSE(queue.has_jobs());
}

TEST_CASE("entries count as unwritten until their commit has finished") {
    const run_view entries{nullptr, 0, 64, {1}, {1}, 2};
    persist_batch batch;
    batch.append = {&entries, 1};
    detail::job_queue queue;
    wal_disk::job_list taken;
    queue.add(batch);
    queue.add(batch);
    queue.take(taken);
    queue.add(batch);
    CHECK(queue.unwritten_bytes() == 192);
    queue.finish(taken);
    CHECK(queue.unwritten_bytes() == 64);
}

TEST_CASE("a background failure is kept for the committing thread to publish") {
    detail::job_queue queue;
    CHECK_FALSE(queue.has_background_failure());
    queue.set_background_failure({errc::io, 0, "test"});
    CHECK(queue.background_failure().code == errc::io);
    CHECK_FALSE(queue.published().status);
}
