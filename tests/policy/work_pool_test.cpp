#include <raftkit/policy/detail/work_pool.hpp>

#include <doctest/doctest.h>

#include <array>
#include <deque>

#include <support/waiting.hpp>

namespace work_pool_tests {

using namespace raftkit;
using raftkit::detail::work_pool;
using testing_support::eventually;

struct numbered_job : operation {
    numbered_job(std::vector<u64>& into, u64 own) : operation(&record), order(into), number(own) {}
    static void record(operation& job, error /*why*/, byte_span /*reply*/) noexcept {
        auto& self = static_cast<numbered_job&>(job);
        self.order.push_back(self.number);
    }

    std::vector<u64>& order;
    u64 number;
};

struct blocking_job : operation {
    blocking_job() : operation(&block) {}
    static void block(operation& job, error /*why*/, byte_span /*reply*/) noexcept {
        auto& self = static_cast<blocking_job&>(job);
        self.has_begun = true;
        self.may_end.wait(false);
    }

    std::atomic<bool> has_begun{false}, may_end{false};
};

TEST_CASE("the jobs of each queue run in order, and all of them before the pool is destroyed") {
    std::array<std::vector<u64>, 7> actual, expected;
    std::deque<numbered_job> jobs;
    {
        work_pool pool;
        for (u64 number = 0; number < 2000; ++number) {
            const u64 queue = number / 3 % actual.size();
            expected[queue].push_back(number);
            pool.run(queue, jobs.emplace_back(actual[queue], number));
        }
    }
    CHECK(actual == expected);
}

TEST_CASE("a third job starts once two jobs are slow, unless it shares a queue with one") {
    std::array<blocking_job, 4> jobs;
    work_pool pool;
    const instant start = monotonic_now();
    pool.run(1, jobs[0]);
    pool.run(2, jobs[1]);
    pool.run(1, jobs[2]);
    pool.run(3, jobs[3]);
    CHECK(eventually([&] { return jobs[3].has_begun.load(); }));
    CHECK(monotonic_now() - start >= raftkit::detail::pool_sizing{}.slow_after);
    CHECK_FALSE(jobs[2].has_begun);
    CHECK(pool.oldest_job().queue == 1);
    for (blocking_job& job : jobs) {
        job.may_end = true;
        job.may_end.notify_one();
    }
}

TEST_CASE("slow jobs make a pool start no more threads than its limit") {
    std::array<blocking_job, 4> jobs;
    work_pool pool({.concurrent_jobs = 1, .slow_after = {}, .threads_max = 3});
    for (u64 queue = 0; queue < jobs.size(); ++queue) pool.run(queue, jobs[queue]);
    CHECK(eventually([&] { return jobs[2].has_begun.load(); }));
    sleep_until(monotonic_now() + milliseconds(50));
    CHECK_FALSE(jobs[3].has_begun);
    for (blocking_job& job : jobs) {
        job.may_end = true;
        job.may_end.notify_one();
    }
}

}  // namespace work_pool_tests
