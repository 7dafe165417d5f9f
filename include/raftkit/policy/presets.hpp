#pragma once
// How known systems snapshot, in policies and numbers of this kit: for who comes from there, or
// wants to compare. And the default, tuned two ways. A preset takes the place of
// `default_policies`; what belongs to it among the node's own numbers is written by `set`:
//
//   struct rules : presets::braft {};
//   node_options options;
//   rules::set(options);
//
// Only what those systems document or do is set, everything else is as always.

#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/defaults.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace presets {

namespace detail {

// By the clock alone, and when the node closes.
inline trigger::standard every(duration period, u32 jitter_percent) noexcept {
    trigger::standard made;
    made.relative_bytes = {.ratio = 0, .bytes_min = trigger::by_hand};
    made.entries.count = trigger::by_hand;
    made.interval = {.period = period, .jitter_percent = jitter_percent};
    made.apart = {};
    return made;
}

}  // namespace detail

// Saves every hour and on close, keeps two snapshots and the log behind the older one, which it
// deletes a minute later. An install cancels a save; who asks during a save joins the next one.
struct dongting : default_policies {
    trigger::standard trigger = detail::every(minutes(60), 0);
    compaction::delayed<compaction::to_oldest_kept> compaction{.by = seconds(60)};

    template <class Options>
    static void set(Options& numbers) noexcept {
        numbers.snapshot_chunk_bytes = 64u << 10;
        numbers.snapshot_disk_depth = 4;
        numbers.snapshot_window_chunks = 4;
    }
};

// Saves every hour, keeps one snapshot and the log behind the one before it. While a save runs,
// installs and other saves are refused.
struct braft : default_policies {
    trigger::standard trigger = detail::every(minutes(60), 0);
    compaction::to_previous_snapshot compaction{};
    retention::newest retention{.count = 1};
    conflict::save_blocks_install conflict{};

    template <class Options>
    static void set(Options& numbers) noexcept {
        numbers.snapshot_chunk_bytes = 128u << 10;
        numbers.snapshot_on_busy = decltype(numbers.snapshot_on_busy)::refuse;
        numbers.snapshot_fallback = false;  // there is no older one
        numbers.close_timeout = {};
    }
};

// Looks every two to four minutes whether there are 8192 new entries, and keeps the last 10240.
// Saves and installs do not know of each other, saves come one after another.
struct hashicorp : default_policies {
    trigger::all_of<trigger::interval, trigger::entries> trigger{
        {trigger::interval{.period = seconds(120), .jitter_percent = 100},
         trigger::entries{.count = 8192}}};
    compaction::trailing compaction{.entries = 10'240, .bytes = compaction::trailing::unlimited};
    conflict::side_by_side conflict{};

    template <class Options>
    static void set(Options& numbers) noexcept {
        numbers.snapshot_on_busy = decltype(numbers.snapshot_on_busy)::queue;
        numbers.snapshot_fallback = false;  // the log behind an older snapshot is none of the last
        numbers.close_timeout = {};
    }
};

// The course's key-value server: the size of the log first (`bytes.count`, off until it is set),
// then every tenth entry; nothing stays behind the one snapshot.
struct lab : default_policies {
    trigger::any_of<trigger::bytes, trigger::entries> trigger{
        {trigger::bytes{.count = trigger::by_hand}, trigger::entries{.count = 10}}};
    compaction::to_snapshot compaction{};
    retention::newest retention{.count = 1};

    template <class Options>
    static void set(Options& numbers) noexcept {
        numbers.snapshot_fallback = false;
        numbers.close_timeout = {};
    }
};

// The default with other numbers. Pieces of 128 or 32 KiB, where the default has 256: less memory
// and a shorter step each, more messages for the same bytes. The depth is how many pieces are read
// at once for peers; a save reads its image in order whatever it says.
struct high_throughput : default_policies {
    high_throughput() noexcept {
        trigger.interval.period = minutes(30);
        retention.count = 5;
    }
    template <class Options>
    static void set(Options& numbers) noexcept {
        numbers.snapshot_chunk_bytes = 128u << 10;
        numbers.snapshot_disk_depth = 8;
    }
};

struct low_latency : default_policies {
    low_latency() noexcept {
        trigger.interval.period = minutes(60);
        retention.count = 1;
    }
    template <class Options>
    static void set(Options& numbers) noexcept {
        numbers.snapshot_chunk_bytes = 32u << 10;
        numbers.snapshot_disk_depth = 2;
        numbers.snapshot_fallback = false;
    }
};

}  // namespace presets

RAFTKIT_NAMESPACE_END
