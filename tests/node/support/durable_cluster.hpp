#pragma once
// Three voters and a newcomer whose logs are cut at their machines: the real log and store on
// simulated disks, in virtual time. Snapshot work is slow, so that the log moves on meanwhile.

#include <deque>

#include <node/support/crash_bench.hpp>
#include <node/support/filed_registers.hpp>

namespace durable_tests {

struct queued_executor {
    std::deque<operation*>* jobs = nullptr;
    void run(operation& job) noexcept { jobs->push_back(&job); }
};
struct cutting_policies : manual_policies {
    testing::switched_repair corruption{};
    trigger::entries trigger{.count = 4};
    compaction::trailing compaction{.entries = 2};
    throttle::none throttle{};
    queued_executor work_on{};
    listener observer{};
};
using sim_wal = basic_wal<sim_files, crash_tests::prompt_runner>;
using cutting_node = node<sim_wal, inproc_transport, filed_registers,
                          basic_file_snapshots<sim_files>, cutting_policies>;

struct durable_cluster {
    struct seat {
        explicit seat(u64 seed) : disk(seed) { disk.plant("machine/next", {}); }
        sim_disk disk;
        std::string directory = "data";
        cutting_policies rules;
        u64 sync_every = 1, ticks_a_job = 1, hold_bytes_max = 1u << 30;
        witness heard;
        std::deque<operation*> jobs;
        std::unique_ptr<cutting_node> up;
    };

    explicit durable_cluster(u64 seed = 1) : dice(seed) {
        for (u64 id = 1; id <= 4; ++id) seats.emplace_back(dice.next());
    }
    seat& at(u64 id) { return seats[id - 1]; }
    cutting_node& node(u64 id) { return *at(id).up; }
    node_status status(u64 id) { return node(id).status(); }

    error start(u64 id) {
        seat& one = at(id);
        node_options options;
        options.who.self = {id};
        three_and_a_newcomer(options);
        options.seed = dice.next();
        options.heartbeat_interval = options.apply_slice = milliseconds(5);
        options.election_timeout_min = milliseconds(30);
        options.election_timeout_max = milliseconds(60);
        options.snapshot_lease = milliseconds(300);
        options.snapshot_backoff_min = options.snapshot_backoff_max = milliseconds(50);
        options.snapshot_hold_bytes_max = one.hold_bytes_max;
        options.snapshot_free_min = 0;
        cutting_policies rules;
        rules.corruption = one.rules.corruption;
        rules.trigger = one.rules.trigger;
        rules.compaction = one.rules.compaction;
        rules.observer.to = &one.heard;
        rules.work_on.jobs = &one.jobs;
        one.up = std::make_unique<cutting_node>(
            options,
            sim_wal(log_in(one.directory), one.disk.files(), crash_tests::prompt_runner(&now)),
            inproc_transport(hub), filed_registers(one.disk, one.sync_every, chains),
            basic_file_snapshots<sim_files>(one.directory + "/snap", one.disk.files()),
            std::move(rules));
        const error why = one.up->open().why();
        if (why) crash(id);
        return why;
    }
    wal_options log_in(const std::string& directory) {
        wal_options log;
        log.directory = directory;
        log.segment_bytes = 16u << 10;
        log.spare_segments = 1;
        log.prepare_delays.assign(1, milliseconds(20));
        log.seed = dice.next();
        return log;
    }
    void must_start(u64 id) {
        const error why = start(id);
        REQUIRE_MESSAGE(!why, "node ", id, ": ", to_string(why));
    }
    u64 start_voters() {
        for (u64 id = 1; id <= 3; ++id) must_start(id);
        run_until([&] { return status(1).joined && status(2).joined && status(3).joined; });
        return elect();
    }
    void crash(u64 id, bool power_cut = true) {
        seat& one = at(id);
        if (!one.disk.crashed()) one.disk.crash_at(1);
        one.up.reset();
        one.jobs.clear();
        power_cut ? one.disk.power_cut() : one.disk.process_crash();
    }
    void cut_off(u64 id, bool lost) {
        for (u64 other = 1; other <= 4; ++other) {
            hub.cut({id}, {other}, lost);
            hub.cut({other}, {id}, lost);
        }
    }

    // One millisecond. A node whose disk met its planned crash loses power.
    void tick() {
        now = now + milliseconds(1);
        ++ticks;
        for (u64 id = 1; id <= 4; ++id) {
            seat& one = at(id);
            if (one.up == nullptr) continue;
            if (!one.jobs.empty() && ticks % one.ticks_a_job == 0) {
                operation& job = *one.jobs.front();
                one.jobs.pop_front();
                job.finish(job, {}, {});
            }
            one.up->poll(now);
            if (one.disk.crashed()) crash(id);
        }
    }
    template <class Enough>
    void run_until(Enough&& enough) {
        for (int left = 3000; left > 0 && !enough(); --left) tick();
        REQUIRE(enough());
    }
    u64 leader() {
        for (u64 id = 1; id <= 4; ++id) {
            if (at(id).up != nullptr && status(id).serving_reads) return id;
        }
        return 0;
    }
    u64 elect() {
        run_until([&] { return leader() != 0; });
        return leader();
    }
    // Every write has a key of its own.
    set_command& propose(u64 id) {
        set_command& wish = writes.emplace_back(static_cast<u32>(writes.size()), 1);
        node(id).propose(wish);
        return wish;
    }
    void write(int count) {
        while (count-- > 0) {
            const set_command& wish = propose(elect());
            run_until([&] { return wish.done(); });
        }
    }
    asked<snapshot_ticket>& ask_save(u64 id) {
        node(id).snapshot_now(saves.emplace_back());
        return saves.back();
    }
    index_t save(u64 id) {
        const auto& ticket = ask_save(id);
        run_until([&] { return ticket.done(); });
        REQUIRE(ticket.ok());
        return ticket.id.at.index;
    }
    asked<membership_change>& ask_role_of_newcomer(u64 id, member_role role) {
        auto& change = changes.emplace_back();
        change.next = *node(id).members();
        change.next.members.resize(4, voters({4}).members[0]);
        change.next.members[3].role = role;
        node(id).change_members(change);
        return change;
    }
    // All members that run come to one state, which has every write that was acknowledged.
    void check_level() {
        const auto is_level = [&](u64 id, u64 with) {
            if (at(id).up == nullptr || node(with).members()->find({id}) == nullptr) return true;
            return status(id).phase == node_phase::serving &&
                   status(id).applied == status(with).last &&
                   node(id).machine().state.chain == node(with).machine().state.chain &&
                   *node(id).members() == *node(with).members();
        };
        run_until([&] {
            const u64 with = leader();
            return with != 0 && is_level(1, with) && is_level(2, with) && is_level(3, with) &&
                   is_level(4, with);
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
    prng dice;
    history chains;
    instant now{seconds(1).ns};
    u64 ticks = 0;
    inproc_hub hub;
    std::deque<seat> seats;
};

}  // namespace durable_tests
