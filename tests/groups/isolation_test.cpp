// The trouble of one group stays with that group, and the host's errors and metrics report it.

#include <atomic>
#include <deque>

#include <groups/support/hosts.hpp>

namespace isolation_tests {

using namespace group_tests;

// Blocks the threads that try to pass it until it is opened.
struct gate {
    void pass() {
        ++arrivals;
        is_open.wait(false);
    }
    void open() {
        is_open = true;
        is_open.notify_all();
    }

    std::atomic<bool> is_open{false};
    std::atomic<u64> arrivals{0};
};

// A state machine without state. Saving or loading its snapshots passes `blocker`, if that is set.
struct gated {
    struct image {
        result<image_step> next(std::span<std::byte> chunk) const {
            if (blocker != nullptr) blocker->pass();
            chunk[0] = {};
            return image_step{.bytes = 1, .end_of_section = true, .end = true};
        }
        gate* blocker;
    };
    struct restore_writer {
        result<void> write(const chunk& /*bytes*/) const {
            if (blocker != nullptr) blocker->pass();
            return {};
        }
        void commit() noexcept {}
        gate* blocker;
    };
    void apply(const command& entry, reply_sink& replies) {
        replies.reply(entry.at.index, as_bytes("ok"));
    }
    result<image> capture() const { return image{blocker}; }
    result<restore_writer> restore(const snapshot_meta& /*meta*/) {
        return restore_writer{blocker};
    }

    gate* blocker = nullptr;
};

struct gated_hosts {
    explicit gated_hosts(u64 count) : site(count) { site.use_long_election_timeouts(); }
    ~gated_hosts() { blocker.open(); }

    replicated<gated>& open(u64 host, const group_options& options, bool stalls) {
        return groups.emplace_back(must(site[host].open<gated>(
            options.with(compaction::trailing{0, 0}), {stalls ? &blocker : nullptr})));
    }
    // Creates a group with one command, whose only voter is on host 1.
    replicated<gated>& create(u64 id, bool stalls) {
        replicated<gated>& group = open(1, group_options(id).members({1}), stalls);
        must(group.execute("first", hang_timeout));
        return group;
    }

    gate blocker;
    hosts site;
    std::deque<replicated<gated>> groups;
};

TEST_CASE("a group saves and restarts while more saves hang than the host has threads or quota") {
    gated_hosts all(1);
    all.site.start(1);
    for (u64 id = 1; id <= 5; ++id) {
        replicated<gated>& group = all.create(id, true);
        REQUIRE(eventually([&] {
            CHECK(group.snapshot(milliseconds(50)).why().code == errc::timed_out);
            return all.blocker.arrivals == id;
        }));
    }
    must(all.create(6, false).snapshot(hang_timeout));
    all.groups.pop_back();
    all.create(6, false);

    all.blocker.open();
    for (replicated<gated>& group : all.groups) must(group.snapshot(hang_timeout));
}

TEST_CASE("a group installs a snapshot while more installs hang than either host's quota allows") {
    gated_hosts all(2);
    all.site.common.node.snapshot_lease = minutes(10);
    all.site.start_all();
    const auto copy_to_host_2 = [&](u64 id, bool stalls) -> replicated<gated>& {
        replicated<gated>& leader = all.create(id, false);
        must(leader.snapshot(hang_timeout));
        REQUIRE(eventually([&] { return leader.status().first.value > 1; }));
        replicated<gated>& learner =
            all.open(2, group_options(id).join(leader.status().cluster), stalls);
        must(leader.add_learner({2}, all.site.address(2), hang_timeout));
        return learner;
    };
    for (u64 id = 1; id <= 5; ++id) copy_to_host_2(id, true);
    REQUIRE(eventually([&] { return all.blocker.arrivals == 5; }));
    const replicated<gated>& healthy = copy_to_host_2(6, false);
    CHECK(eventually([&] { return healthy.status().snapshots_installed == 1; }));
}

}  // namespace isolation_tests
