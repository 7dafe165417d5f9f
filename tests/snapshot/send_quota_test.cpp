#include <raftkit/snapshot/send_quota.hpp>

#include <doctest/doctest.h>

namespace send_quota_tests {

using namespace raftkit;

struct transfer {
    mailbox inbox;
    hosting::send_quota::claim claim;
    bool acquire(hosting::send_quota& quota, u64 peer) {
        return claim.acquire(quota, {peer}, {&inbox});
    }
};

TEST_CASE("the send quota limits each peer separately and serves claims in order") {
    hosting::send_quota quota(2);
    transfer first, second, cancelled, third, fourth, other_peer;
    CHECK(first.acquire(quota, 1));
    CHECK(second.acquire(quota, 1));
    for (transfer* each : {&cancelled, &third, &fourth}) CHECK_FALSE(each->acquire(quota, 1));
    CHECK(other_peer.acquire(quota, 2));

    cancelled.claim.release();
    CHECK_FALSE(third.inbox.take_wake());
    first.claim.release();
    first.claim.release();
    CHECK(third.inbox.take_wake());
    CHECK_FALSE(fourth.acquire(quota, 1));
    CHECK_FALSE(first.acquire(quota, 1));
    CHECK(third.acquire(quota, 1));
}

TEST_CASE("a destroyed claim returns its slot of the send quota") {
    hosting::send_quota quota(1);
    CHECK(transfer().acquire(quota, 1));
    CHECK(transfer().acquire(quota, 1));
}

}  // namespace send_quota_tests
