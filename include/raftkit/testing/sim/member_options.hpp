#pragma once
// The options and policies of one simulated member, which follow from its group's swarm.

#include <raftkit/node/options.hpp>
#include <raftkit/policy/defaults.hpp>
#include <raftkit/testing/sim/runner.hpp>
#include <raftkit/testing/sim/swarm.hpp>
#include <raftkit/testing/switched_repair.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct sim_policies : manual_policies {
    switched_repair corruption{};
    trigger::entries trigger{};
    compaction::trailing compaction{};
    throttle::none throttle{};
    sim_executor work_on{};
};

struct seat_plan {
    life_numbers numbers;
    node_options options;
};

/// Generates the options of the member `id`, except for its identity and bootstrap configuration.
inline seat_plan draw_member_options(const swarm& plan, u64 id, bool is_spare) {
    prng dice(plan.seed * 131 + id);
    seat_plan made;
    node_options& options = made.options;
    static_cast<core::options&>(options) = plan.numbers;
    options.cluster_name = "sim";
    options.first_start = plan.heals ? start_rule::returns : start_rule::all;
    if (plan.trusted_start) options.first_start = start_rule::trusted;
    options.founds_cluster = !plan.founds_on_request;
    options.lease_reads = plan.lease_reads;
    options.snapshot_chunk_bytes = 4096;
    options.snapshot_window_chunks = one_of(dice, {1U, 2U, 0U});
    options.snapshot_initial_credit = one_of(dice, {0U, 1U, 8U});
    options.snapshot_lease = seconds(5);
    options.snapshot_fallback = dice.below(2) == 0;
    options.snapshot_verify_published = dice.below(4) == 0;
    options.snapshot_backoff_min = milliseconds(50);
    options.snapshot_backoff_max = seconds(1);
    options.snapshot_free_min = 0;
    options.snapshot_staging_ttl = plan.staging_ttl;
    options.snapshot_chain_max = plan.chain_max;
    options.digest_interval = plan.digest_every;
    if (plan.priorities) options.priority = static_cast<u32>(prng(plan.seed * 733 + id).below(101));
    if (plan.heals) {
        const duration timeout = options.election_timeout_max;
        options.care = {true, true, timeout, is_spare, timeout / 8, timeout};
    }
    made.numbers.snapshot_every = plan.snapshot_every;
    made.numbers.trailing = plan.trailing;
    made.numbers.persist_batches_max = one_of(dice, {1U, 4U});
    made.numbers.inflight_messages_max = options.inflight_messages_max;
    made.numbers.apply_batch_entries_max = options.apply_batch_entries_max;
    made.numbers.retained = options.snapshot_fallback || dice.below(2) == 0 ? 2 : 1;
    return made;
}

inline void apply_numbers(const life_numbers& numbers, node_options& options) noexcept {
    options.persist_batches_max = numbers.persist_batches_max;
    options.inflight_messages_max = numbers.inflight_messages_max;
    options.apply_batch_entries_max = numbers.apply_batch_entries_max;
}

inline sim_policies make_policies(const swarm& plan, const life_numbers& numbers,
                                  sim_executor executor) {
    sim_policies rules;
    rules.trigger.count = numbers.snapshot_every != 0 ? numbers.snapshot_every : ~u64{0};  // never
    rules.compaction.entries = numbers.trailing;
    rules.retention.count = numbers.retained;
    rules.corruption.on = plan.repairs;
    rules.work_on = std::move(executor);
    return rules;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
