#pragma once
// The defects that testing/conform/example_parts_test.cpp injects into the components of
// examples/custom_policies, each with the check that must catch it.

#include <support/conform_checks.hpp>

namespace conform_support {

enum class ledger_defect {
    none,
    stores_one_run,
    returns_after_a_reset,
    narrows_indexes,
    ends_at_zero_when_empty,
    ignores_an_empty_mark,
    forgets_newcomer,
    ignores_the_cluster,
    syncs_no_vote,
    never_syncs,
    never_posts,
    names_an_owner_too_early,
    inverts_ready_for,
    refuses_many_batches,
    is_always_due,
    syncs_each_entry,
    syncs_each_turn,
    loads_single_entries,
    scans_to_append,
    scans_to_load,
};
inline constexpr defect_case<ledger_defect> ledger_cases[] = {
    {ledger_defect::stores_one_run, "stores one run", "every run of a batch is stored"},
    {ledger_defect::returns_after_a_reset, "returns after a reset",
     "a batch can hold both a reset and the entries that follow it"},
    {ledger_defect::narrows_indexes, "narrows indexes",
     "large indexes and large entries are stored"},
    {ledger_defect::ends_at_zero_when_empty, "ends at zero when empty",
     "a log without entries ends at its base"},
    {ledger_defect::ignores_an_empty_mark, "ignores an empty mark",
     "an empty fence_mark clears the fence"},
    {ledger_defect::forgets_newcomer, "forgets newcomer", "the peer book of a newcomer is stored"},
    {ledger_defect::ignores_the_cluster, "ignores the cluster",
     "open() rejects a different cluster id"},
    {ledger_defect::syncs_no_vote, "syncs no vote", "a vote without entries survives a power cut"},
    {ledger_defect::never_syncs, "never syncs", "a batch is synced before it is acknowledged"},
    {ledger_defect::never_posts, "never posts",
     "a batch that becomes durable later is acknowledged through the completion port"},
    {ledger_defect::names_an_owner_too_early, "names an owner too early",
     "stored_identity() returns the owner before open()"},
    {ledger_defect::inverts_ready_for, "inverts ready for",
     "ready_for() admits a small entry to a new log"},
    {ledger_defect::refuses_many_batches, "refuses many batches",
     "batches beyond batches_max() are stored too"},
    {ledger_defect::is_always_due, "is always due", "tick() lets an idle node sleep"},
    {ledger_defect::syncs_each_entry, "syncs each entry",
     "the entries of a batch share their syncs"},
    {ledger_defect::syncs_each_turn, "syncs each turn",
     "an idle event-loop iteration makes no sync"},
    {ledger_defect::loads_single_entries, "loads single entries", "a load joins entries into runs"},
    {ledger_defect::scans_to_append, "scans to append",
     "an append does not read or rewrite the whole log"},
    {ledger_defect::scans_to_load, "scans to load", "a load does not read the whole log"},
};

enum class post_defect {
    none,
    never_wakes,
    wakes_once,
    always_wakes,
    ignores_the_frame_size,
    compares_all_bits,
    waits_for_a_second_letter,
    sends_one_letter_a_turn,
    drains_one_letter,
};
inline constexpr defect_case<post_defect> post_cases[] = {
    {post_defect::never_wakes, "never wakes",
     "a message that is waiting for drain() wakes the node"},
    {post_defect::wakes_once, "wakes once", "a message that is waiting for drain() wakes the node"},
    {post_defect::always_wakes, "always wakes", "an idle transport lets the node sleep"},
    {post_defect::ignores_the_frame_size, "ignores the frame size", "the largest entry arrives"},
    {post_defect::compares_all_bits, "compares all bits",
     "know() does not block a legitimate peer"},
    {post_defect::waits_for_a_second_letter, "waits for a second letter",
     "a message is sent without waiting for further messages"},
    {post_defect::sends_one_letter_a_turn, "sends one letter a turn",
     "a burst of small messages is not dropped"},
    {post_defect::drains_one_letter, "drains one letter",
     "queued messages are delivered in batches"},
};

enum class cabinet_defect {
    none,
    forgets_the_schema,
    never_seeks_back,
    reuses_its_buffer,
    never_syncs,
    syncs_each_chunk,
    rewrites_for_each_chunk,
    reads_all_for_each_chunk,
    reads_all_to_list,
};
inline constexpr defect_case<cabinet_defect> cabinet_cases[] = {
    {cabinet_defect::forgets_the_schema, "forgets the schema",
     "a snapshot keeps its schema, its members and a dozen sections"},
    {cabinet_defect::never_seeks_back, "never seeks back",
     "chunks can be read in any order and repeatedly"},
    {cabinet_defect::reuses_its_buffer, "reuses its buffer",
     "a chunk keeps its bytes while others are read"},
    {cabinet_defect::never_syncs, "never syncs", "a snapshot is synced before it is published"},
    {cabinet_defect::syncs_each_chunk, "syncs each chunk",
     "the chunks of a snapshot share their syncs"},
    {cabinet_defect::rewrites_for_each_chunk, "rewrites for each chunk",
     "write() does not read or rewrite the whole snapshot"},
    {cabinet_defect::reads_all_for_each_chunk, "reads all for each chunk",
     "read() does not read the whole snapshot"},
    {cabinet_defect::reads_all_to_list, "reads all to list",
     "list() and settle() do not read or rewrite the sections"},
};

}  // namespace conform_support
