#pragma once
// The steps that the writers of a recovery plan have in common.

#include <cstddef>
#include <string>
#include <vector>

#include <raftkit/core/run.hpp>
#include <raftkit/node/detail/recovery/plan.hpp>
#include <raftkit/snapshot/store/durable_files.hpp>
#include <raftkit/storage/identity.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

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
