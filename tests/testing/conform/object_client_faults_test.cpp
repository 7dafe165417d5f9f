// Plants one bug at a time in an object client. The suite's fault hooks must reveal each of them.

#include <doctest/doctest.h>

#include <condition_variable>

#include <raftkit/testing/conform/object_client.hpp>
#include <raftkit/testing/sim/bucket.hpp>

#include <support/faulty_objects.hpp>

namespace object_client_faults_test {

using namespace raftkit;
using namespace conform_support;
using enum object_bug;

constexpr const char* new_object = "put() of a new object is atomic and durable";
constexpr const char* replaced_object = "put() over an object is atomic and durable";
constexpr defect_case<object_bug> cases[] = {
    {put_does_not_sync, "put() does not sync", new_object},
    {put_writes_in_halves, "put() writes in two steps", new_object},
    {put_erases_first, "put() erases the old object first", replaced_object},
    {put_erases_midway, "put() erases the old object after 100 disk calls", replaced_object},
    {erase_does_not_sync, "erase() does not sync", "erase() is atomic and durable"},
    {put_ignores_errors, "put() ignores errors", "put() reports a failed write"},
    {erase_ignores_errors, "erase() ignores errors", "erase() reports a failed write"},
    {unreadable_is_missing, "a read error is not_found", "get() reports a failed read"},
    {unreadable_is_empty, "a read error is the end of the object", "get() reports a failed read"},
    {unreadable_ends_listing, "a read error ends the listing", "list() reports a failed read"},
    {erase_skips_unreadable, "erase() skips what it cannot read",
     "erase() does not mistake an unreadable object for a missing one"},
    {put_leaks, "put() keeps old versions", "put() frees the space of the object that it replaces"},
    {erase_leaks, "erase() removes only the name", "erase() frees the space of the object"},
};

TEST_CASE("the object client suite finds each planted bug through the fault hooks") {
    check_each_is_caught(cases, [](object_bug bug, findings& seen) {
        object_fixture fixture{bug};
        conform::detail::object_client_faults(fixture, seen).run();
    });
}

TEST_CASE("the object client suite skips checks only if it has no fixture") {
    findings with_fixture, without;
    object_fixture fixture;
    conform::check_object_client(fixture, with_fixture);
    CHECK(with_fixture.skipped.empty());
    CHECK(with_fixture.broken.empty());
    CHECK(with_fixture.asked.contains(new_object));
    conform::check_object_client(fixture.fresh(), "here/", without);
    CHECK(std::ranges::includes(with_fixture.asked, without.asked));
    CHECK(without.skipped == names{"not checked: power cuts (no crash())",
                                   "not checked: failed writes (no fail())",
                                   "not checked: failed reads (no fail_reads())",
                                   "not checked: leaks of space (no bytes_used())"});
}

// The copies of this client share the name that get() reads, as if it were bound to one prepared
// statement. Each get() waits until another copy has bound its name, which forces the race.
struct shared_statement_objects : buggy_objects {
    struct statement {
        std::mutex guard;
        std::condition_variable rebound;
        std::string name;
        bool has_raced = false;
    };
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) const {
        if (name.find("concurrent") == std::string::npos)
            return buggy_objects::get(name, offset, into);
        std::unique_lock hold(shared->guard);
        shared->name = name;
        shared->rebound.notify_all();
        shared->rebound.wait(hold, [&] { return shared->has_raced || shared->name != name; });
        shared->has_raced = true;
        shared->rebound.notify_all();
        return buggy_objects::get(shared->name, offset, into);
    }

    std::shared_ptr<statement> shared = std::make_shared<statement>();
};

TEST_CASE("the object client suite finds state that copies share without a lock") {
    struct {
        shared_statement_objects fresh() { return {objects.fresh()}; }
        shared_statement_objects again() { return {objects.again()}; }
        object_fixture objects;
    } fixture;
    findings seen;
    conform::check_object_client(fixture, seen);
    CHECK(seen.broken == names{"copies of the client can be used concurrently"});
}

struct simulated_fixture {
    testing::sim_objects fresh() {
        bucket.emplace().late = 5;
        return again();
    }
    testing::sim_objects again() {
        bucket->restart();
        return testing::sim_objects(*bucket);
    }
    void crash(u32 call) { bucket->crash_at(std::max(call, 1U), call % 2 == 0); }

    std::optional<testing::sim_bucket> bucket;
};

TEST_CASE("the simulated bucket is durable, although its listings lag") {
    conform::check_object_client(simulated_fixture{}, each_check);
}

}  // namespace object_client_faults_test
