// The admission of queries to four reader threads, in virtual time.

#include <algorithm>
#include <set>

#include <doctest/doctest.h>

#include <raftkit/server_tools.hpp>

namespace {

class simulated_readers {
public:
    struct totals {
        int succeeded = 0, rejected = 0, late = 0;
    };

    /// Sends `count` queries of the given `cost` at a fixed interval, with timeouts of one second.
    totals offer(int count, raftkit::duration interval, raftkit::duration cost) {
        totals seen;
        for (int sent = 0; sent < count; ++sent, now_ = now_ + interval) {
            for (; !ends_.empty() && *ends_.begin() <= now_; ends_.erase(ends_.begin()))
                admission_.on_completed(true, *ends_.begin());
            const raftkit::instant deadline = now_ + raftkit::seconds(1);
            if (!admission_.admit(now_, deadline)) {
                ++seen.rejected;
                continue;
            }
            raftkit::instant& free_at = *std::ranges::min_element(free_at_);
            free_at = std::max(free_at, now_) + cost;
            ends_.insert(free_at);
            ++(free_at <= deadline ? seen.succeeded : seen.late);
        }
        return seen;
    }

private:
    raftkit::server_tools::queue_admission admission_{4};
    raftkit::instant now_{}, free_at_[4]{};
    std::multiset<raftkit::instant> ends_;
};

}  // namespace

TEST_CASE("overloaded readers work at their capacity, and recover when the load falls") {
    for (const int cost_ms : {2, 20, 200}) {
        for (const int factor : {2, 10}) {
            CAPTURE(cost_ms);
            CAPTURE(factor);
            const raftkit::duration cost = raftkit::milliseconds(cost_ms);
            const int capacity = 4000 / cost_ms;
            simulated_readers readers;
            // The excess that was admitted before the first measurement drains meanwhile.
            readers.offer(capacity * factor * 15, cost / 4 / factor, cost);
            const auto steady = readers.offer(capacity * factor * 20, cost / 4 / factor, cost);
            CHECK(steady.succeeded >= capacity * 20 * 9 / 10);
            CHECK(steady.late == 0);
            readers.offer(capacity / 2, cost / 2, cost);
            CHECK(readers.offer(capacity, cost / 2, cost).succeeded == capacity);
        }
    }
}

TEST_CASE("readers admit a burst that fits well within its timeout") {
    const raftkit::duration cost = raftkit::milliseconds(20);
    simulated_readers readers;
    readers.offer(100, cost, cost);
    CHECK(readers.offer(120, raftkit::milliseconds(1), cost).succeeded == 120);
}

TEST_CASE("readers reject nothing because of a stall alone") {
    const raftkit::duration cost = raftkit::milliseconds(2);
    simulated_readers readers;
    readers.offer(100, cost * 2, cost);
    readers.offer(4, {}, raftkit::milliseconds(900));
    CHECK(readers.offer(500, cost * 2, cost).succeeded == 500);
}
