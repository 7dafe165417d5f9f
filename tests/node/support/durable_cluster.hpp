#pragma once
// A cluster of three voters and one joining node, which compact their logs at the state machine's
// durable_index(). It runs the real log and snapshot store on simulated disks, in virtual time.
// Snapshot jobs are slow, so that the log advances while they run.

#include <deque>

#include <node/support/crash_bench.hpp>
#include <node/support/file_backed_registers.hpp>

namespace durable_tests {

using namespace node_tests;
using testing::sim_disk;
using testing::sim_files;

struct compacting_policies : test_policies {
    trigger::entries trigger{.count = 4};
    compaction::trailing compaction{.entries = 2};
};
struct durable_host {
    durable_host(u64 seed, history& all) : disk(seed), chains(&all) {
        disk.plant("machine/next", {});
    }
    crash_tests::sim_wal make_log(const instant& now) {
        return crash_tests::sim_wal(crash_tests::small_segments(directory, log_seed), disk.files(),
                                    crash_tests::prompt_runner(&now));
    }
    file_backed_registers make_machine() { return {disk, sync_every, *chains}; }
    basic_file_snapshots<sim_files> make_store() {
        return basic_file_snapshots<sim_files>(directory + "/snap", disk.files());
    }
    compacting_policies make_policies() const {
        compacting_policies made;
        made.corruption = rules.corruption;
        made.trigger = rules.trigger;
        made.compaction = rules.compaction;
        return made;
    }
    sim_disk disk;
    history* chains;
    std::string directory = "data";
    compacting_policies rules;
    u64 log_seed = 0, sync_every = 1, ticks_per_job = 1;
};

struct durable_cluster : basic_cluster<durable_host> {
    explicit durable_cluster(u64 seed = 1) : random(seed) {
        timeout = seconds(3);
        checks_order = false;  // The log may begin after the newest snapshot.
        for (u64 id = 1; id <= 4; ++id) {
            simulated_node& one = add_node(random.next(), chains);
            one.work.closed = true;
            node_options& options = one.options;
            three_voters_and_joiner(options);
            options.heartbeat_interval = options.apply_slice = milliseconds(5);
            options.election_timeout_min = milliseconds(30);
            options.election_timeout_max = milliseconds(60);
            options.snapshot_lease = milliseconds(300);
            options.snapshot_backoff_min = options.snapshot_backoff_max = milliseconds(50);
            options.snapshot_hold_bytes_max = 1u << 30;
            options.snapshot_free_min = 0;
        }
    }
    ~durable_cluster() override {
        for (u64 id = 1; id <= 4; ++id) basic_cluster::crash(id);
    }

    // Starts a node with new random seeds. If open() fails, simulates a power cut on its host.
    result<void> start(u64 id) {
        at(id).options.seed = random.next();
        at(id).log_seed = random.next();
        const result<void> opened = basic_cluster::start(id);
        if (!opened) crash(id);
        return opened;
    }
    void must_start(u64 id) {
        const error why = start(id).why();
        REQUIRE_MESSAGE(!why, "node ", id, ": ", to_string(why));
    }
    u64 start_voters() {
        for (u64 id = 1; id <= 3; ++id) must_start(id);
        wait_for([&] { return status(1).joined && status(2).joined && status(3).joined; });
        return elect();
    }
    void crash(u64 id, bool power_cut = true) {
        simulated_node& one = at(id);
        if (!one.disk.crashed()) one.disk.crash_at(1);
        basic_cluster::crash(id);
        power_cut ? one.disk.power_cut() : one.disk.process_crash();
    }

    // Runs a snapshot job every `ticks_per_job` ticks. A node whose disk has reached its planned
    // crash loses power.
    void poll_if_due(u64 id) override {
        simulated_node& one = at(id);
        const auto ticks = static_cast<u64>((now.ns - seconds(1).ns) / tick_length.ns);
        if (ticks % one.ticks_per_job == 0) one.work.step();
        basic_cluster::poll_if_due(id);
        if (one.disk.crashed()) crash(id);
    }
    void tick() {
        now = now + tick_length;
        poll_due_nodes();
    }
    // Runs the cluster until `enough` returns true, and fails the test on a timeout. Unlike
    // run_until(), it never polls twice at one instant.
    template <class Enough>
    void wait_for(Enough&& enough) {
        if (enough()) return;
        now = now + tick_length;
        REQUIRE(run_until(enough));
    }
    u64 elect() {
        wait_for([&] { return leader() != 0; });
        return leader();
    }
    // Proposes a write to a register that no other write uses.
    set_command& propose(u64 id) {
        set_command& request = writes.emplace_back(static_cast<u32>(writes.size()), 1);
        node(id).propose(request);
        return request;
    }
    void write(int count) {
        while (count-- > 0) {
            const set_command& request = propose(elect());
            wait_for([&] { return request.done(); });
        }
    }
    asked<snapshot_ticket>& request_snapshot(u64 id) {
        node(id).snapshot_now(saves.emplace_back());
        return saves.back();
    }
    index_t save(u64 id) {
        const auto& ticket = request_snapshot(id);
        wait_for([&] { return ticket.done(); });
        REQUIRE(ticket.ok());
        return ticket.id.at.index;
    }
    asked<membership_change>& request_newcomer_role(u64 id, member_role role) {
        auto& change = changes.emplace_back();
        change.next = *node(id).members();
        change.next.members.resize(4, voters({4}).members[0]);
        change.next.members[3].role = role;
        node(id).change_members(change);
        return change;
    }
    // Waits until all running members have the same state, and checks that this state contains
    // every acknowledged write.
    void check_converged() {
        const auto has_converged = [&](u64 id, u64 with) {
            if (at(id).up == nullptr || node(with).members()->find({id}) == nullptr) return true;
            return status(id).phase == node_phase::serving &&
                   status(id).applied == status(with).last &&
                   node(id).machine().state.chain == node(with).machine().state.chain &&
                   *node(id).members() == *node(with).members();
        };
        wait_for([&] {
            const u64 with = leader();
            return with != 0 && has_converged(1, with) && has_converged(2, with) &&
                   has_converged(3, with) && has_converged(4, with);
        });
        const auto& values = node(leader()).machine().state.values;
        for (u32 key = 0; key < writes.size(); ++key) {
            if (writes[key].ok() && !values.contains(key)) FAIL("write " << key << " is lost");
        }
    }

    // Requests outlive the nodes that may still hold them.
    std::deque<set_command> writes;
    std::deque<asked<snapshot_ticket>> saves;
    std::deque<asked<membership_change>> changes;
    prng random;
    history chains;
};

}  // namespace durable_tests
