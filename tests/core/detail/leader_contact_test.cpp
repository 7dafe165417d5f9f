#include <raftkit/core/detail/leader_contact.hpp>

#include <doctest/doctest.h>

using namespace raftkit;

namespace {

struct contact_fixture {
    static instant at(i64 ms) { return instant{} + milliseconds(ms); }
    static core::options with_timeout(i64 ms) {
        core::options made;
        made.lease_reads = true;
        made.election_timeout_min = milliseconds(ms);
        made.lease_drift_max = milliseconds(10);
        return made;
    }

    core::options settings = with_timeout(100);
    detail::leader_contact contact{settings};

    void set_timeout(i64 ms) {
        settings = with_timeout(ms);
        contact.on_options_changed(settings);
    }
    bool denies_at(i64 ms) const { return contact.denies_votes(at(ms), settings); }
    bool promise_ends_at(i64 ms) const { return denies_at(ms - 1) && !denies_at(ms); }
};

}  // namespace

TEST_CASE_FIXTURE(contact_fixture, "a node that starts keeps a promise that it may have made") {
    contact.on_start(at(1000), settings);
    CHECK(promise_ends_at(1100));
}

TEST_CASE_FIXTURE(contact_fixture, "a promise lasts for one timeout after the leader's message") {
    contact.on_message(at(1000));
    SUBCASE("despite a new term") { contact.on_new_term(settings); }
    SUBCASE("despite a shorter timeout") { set_timeout(50); }
    SUBCASE("despite a delayed batch") { contact.on_batched_heartbeat(at(900)); }
    CHECK(promise_ends_at(1100));
}

TEST_CASE_FIXTURE(contact_fixture, "a promise ends early if no lease depends on it") {
    settings.lease_reads = false;
    contact = detail::leader_contact(settings);
    contact.on_start(at(1000), settings);
    contact.on_message(at(1000));
    SUBCASE("in a new term") { contact.on_new_term(settings); }
    SUBCASE("after the leader's crash") { contact.end_promise(); }
    CHECK_FALSE(denies_at(1001));
}

TEST_CASE_FIXTURE(contact_fixture, "a part of a large message extends the promise") {
    contact.on_message(at(1000));
    CHECK(contact.on_bytes(detail::link_activity::bytes_per_sign, at(1050), settings));
    CHECK(promise_ends_at(1150));
}

TEST_CASE_FIXTURE(contact_fixture,
                  "a lease lasts for the shortest timeout so far, less the drift") {
    set_timeout(500);
    CHECK(contact.lease_end(at(1000), settings) == at(1090));
    set_timeout(50);
    CHECK(contact.lease_end(at(1000), settings) == at(1040));
}

TEST_CASE_FIXTURE(contact_fixture, "only a later round with a known start renews a lease") {
    detail::leader_lease lease;
    lease.on_round_confirmed(1, at(1000));
    lease.discard(2);
    lease.on_round_confirmed(2, at(1010));
    lease.on_round_confirmed(3, never);
    CHECK_FALSE(lease.has_started());
    lease.on_round_confirmed(4, at(1030));
    lease.on_round_confirmed(5, never);
    CHECK(lease.start() == at(1030));
}

TEST_CASE_FIXTURE(contact_fixture, "a revoked lease stays revoked after a suspension") {
    detail::leader_lease lease;
    lease.revoke();
    lease.discard(1);
    lease.on_round_confirmed(2, at(1000));
    CHECK_FALSE(lease.has_started());
}

TEST_CASE_FIXTURE(contact_fixture, "turning leases off does not let a new term end a promise") {
    contact.on_message(at(1000));
    settings.lease_reads = false;
    contact.on_options_changed(settings);
    contact.on_new_term(settings);
    CHECK(promise_ends_at(1100));
}
