#pragma once
// The steps that the writers of a recovery plan have in common.

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include <raftkit/core/run.hpp>
#include <raftkit/node/detail/recovery/directory_marks.hpp>
#include <raftkit/node/detail/recovery/plan.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>
#include <raftkit/storage/identity.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

std::vector<run_view> views_of(const auto& entries) {
    std::vector<run_view> views;
    views.reserve(entries.size());
    for (const run& each : entries) views.push_back(each.view());
    return views;
}

/// Encodes the plan's configuration as a log entry, and returns the error of `write(entry)`.
error write_membership_entry(const plan& next, auto&& write) {
    RAFTKIT_ASSERT(!check_only_voter(next.members, next.self.self));
    std::vector<std::byte> body;
    encode(next.members, body);
    block_pool blocks;
    run_builder builder(blocks);
    const run_view entry =
        builder.append({next.members.index, next.hard.term}, entry_kind::membership, body, 0);
    if (entry.empty()) return {errc::busy, 0, "recover_offline: out of memory"};
    return write(entry);
}

/// Starts the log `target` after `base`, and durably appends the entries up to `last`, which it
/// gets from `load(request)`. `on_progress(entries)` returns false to cancel.
error copy_log(auto& load, auto& target, const hard_state& hard, const log_base& base, index_t last,
               auto&& on_progress) {
    constexpr u32 batch_bytes = 1U << 20;
    if (const error why = target.persist({{}, &hard, nullptr, nullptr, &base, {}})) return why;
    for (index_t next = base.at.index.next(); next <= last;) {
        const loaded read = load(load_request{{1}, next, last, batch_bytes});
        if (read.status) return read.status;
        const std::vector<run_view> runs = views_of(read.entries);
        const auto is_intact = [](const run_view& each) {
            return check_run({each.data(), each.bytes}, each.first, each.term, each.count).sound;
        };
        if (runs.empty() || !std::ranges::all_of(runs, is_intact))
            return {errc::corrupt, 0, node_errors.recover_entries_corrupt, next.value};
        if (const error why = target.persist({{}, &hard, nullptr, nullptr, nullptr, runs}))
            return why;
        for (const run_view& each : runs) next.value += each.count;
        if (!on_progress(next.value - base.at.index.next().value))
            return {errc::cancelled, 0, "recover_offline"};
    }
    return {};
}

/// Calls `copy()`, which durably fills the custom components that belong to `directory`. Unless it
/// succeeds, check_recovery_finished() fails for that directory, also after a crash.
error copy_under_marker(const std::string& directory, auto&& copy) {
    posix_files files;
    const std::string marker = directory + "/" + unfinished_marker;
    error why = snapshot_disk::make_durable_directory(files, directory).why();
    if (!why)
        why = snapshot_disk::write_file(files, marker, {}, {.write = true, .create = true}).why();
    if (!why) why = files.sync_directory(directory).why();
    if (why) return why;
    const result<posix_file> lock = take_lock(directory, custom_log_lock + std::string("recovery"));
    why = lock ? copy() : lock.why();
    if (!why) why = files.remove(marker).why();
    return why ? why : files.sync_directory(directory).why();
}

/// Creates `directory` so that a crash leaves it complete or absent. `fill(draft)` must durably
/// write the contents into another directory, which is then renamed.
template <class Files>
error create_atomically(Files files, const std::string& directory, auto&& fill) {
    const std::string draft = directory + ".unfinished";
    error why = snapshot_disk::remove_tree(files, draft).why();
    if (!why) why = files.make_directory(draft).why();
    if (!why) why = fill(draft);
    if (!why) why = files.rename(draft, directory).why();
    if (!why) why = files.sync_directory(identity_store<Files>::parent_of(directory)).why();
    if (why) (void)snapshot_disk::remove_tree(files, draft);  // The disk may be full.
    return why;
}

}  // namespace detail::recovery

RAFTKIT_NAMESPACE_END
