#include "log_state.hpp"

#include <cstdio>

#include <raftkit/node/startup/recovered.hpp>
#include <raftkit/snapshot/chain.hpp>
#include <raftkit/storage/identity.hpp>
#include <raftkit/storage/wal/recover.hpp>

namespace inspect {

std::optional<wal_disk::segment_header> head_of(posix_files& files, const std::string& segment) {
    auto file = files.open(segment, {});
    if (!file) return std::nullopt;
    std::vector<std::byte> head(wal_disk::segment_header_bytes);
    return files.read_at(*file, 0, head) ? wal_disk::load_segment_header(head) : std::nullopt;
}

places snapshots_of(posix_files& files, const std::string& place) {
    auto found = published_in(files, store_of(place));
    return found ? std::move(*found) : places{};
}

namespace {

// Returns the identity of the node that wrote the log, from the first valid segment header. This is
// the fallback for a directory without a node.identity file.
identity owner_of(posix_files& files, const std::string& directory, const places& names) {
    for (const std::string& name : names) {
        if (!is_of_log(name)) continue;
        if (const auto head = head_of(files, directory + "/" + name)) return head->owner;
    }
    return {};
}

// Returns the snapshot from which the node would start. Like the node, it skips corrupt manifests.
std::optional<snapshot_meta> newest_of(posix_files& files, const std::string& directory) {
    std::vector<snapshot_manifest> stored;
    for (const std::string& place : snapshots_of(files, directory)) {
        if (const auto one = open_published(files, place)) stored.push_back(one->manifest());
    }
    const std::vector<snapshot_manifest> whole = resolve_all(stored);
    return whole.empty() ? std::nullopt : std::optional(whole.front().meta);
}

// Returns the file offset of the frame (one batch of records in a log segment) that contains
// `entry`. The log's in-memory index knows the offsets of only some frames, and `from` is the last
// known offset before the entry. Returns `from` if the frame cannot be found.
u64 offset_of(posix_files& files, const std::string& segment, u64 from, index_t entry) {
    const auto header = head_of(files, segment);
    auto file = files.open(segment, {});
    if (!header || !file) return from;
    wal_disk::file_window<posix_files> window(files, *file, header->bytes);
    wal_disk::chain_place at{wal_disk::segment_header_bytes, header->last_frame, header->chain};
    for (;;) {
        const auto seen = wal_disk::read_frame(window, *header, at);
        if (!seen || seen->verdict != wal_disk::frame_verdict::valid) return from;
        if (at.offset >= from && seen->header.last.index >= entry) return at.offset;
        at.offset += seen->header.sectors_bytes();
        at.number = seen->header.number;
        at.chain = seen->header.header_crc;
    }
}

// Handles a log entry whose term contradicts a snapshot. Stores the entry's file and offset, and
// the snapshot's path, in `into`.
void locate_terms(posix_files& files, const std::string& directory, const core::start_plan& plan,
                  const wal_disk::log_point* near, log_state& into) {
    const std::optional<snapshot_meta>& snapshot = into.log.snapshot;
    if (snapshot && snapshot->id.at.index == plan.first)
        into.contradicts = store_of(directory) + "/snap-" + snapshot_disk::name_of(snapshot->id);
    if (near == nullptr) return;
    damage& found = *into.refused;
    found.file = wal_disk::path_of(directory, {wal_disk::file_kind::segment, near->segment});
    found.offset = offset_of(files, found.file, near->offset, plan.first);
}

result<log_state> judge(posix_files& files, const std::string& directory, const places& names) {
    const auto known = identity_store<posix_files>(files, directory, 0).read();
    if (!known) return known.why();
    const identity owner = *known ? (*known)->self : owner_of(files, directory, names);
    core::recovered seen;
    seen.snapshot = newest_of(files, directory);
    auto log =
        wal_disk::wal_recovery<posix_files>(files, directory, owner, known->has_value()).decide();
    if (!log) return log.why();
    seen.hard = log->log.hard();
    seen.base = log->log.base();
    seen.last = log->log.last();
    seen.term_runs = log->log.term_runs();
    seen.members = log->log.members();
    log_state made{std::move(log->found), owner, known->has_value() && (*known)->peers.joined,
                   std::move(seen), std::move(log->stale)};
    // A cluster that is bootstrapped from an imported snapshot stores that snapshot before it
    // writes its log. An unused log is not corruption in that case.
    const bool begins = never_used(made.log) && made.log.snapshot &&
                        made.log.snapshot->installing &&
                        made.log.snapshot->origin == snapshot_origin::imported;
    if (made.refused || begins) return made;
    const core::start_plan plan = core::reconcile(made.log);
    if (plan.action != core::start_action::damaged) return made;
    made.refused = damage_of(plan);
    made.refused->file = directory;
    if (plan.seen) locate_terms(files, directory, plan, log->log.places().find(plan.first), made);
    return made;
}

}  // namespace

result<log_state> examine_log(posix_files& files, const std::string& directory,
                              const places& names) {
    auto seen = judge(files, directory, names);
    // A running node changes its files during the scan, which can look like corruption. A problem
    // is therefore reported only if three scans in a row fail.
    for (int looks = 1; looks < 3 && (!seen || seen->refused); ++looks)
        seen = judge(files, directory, names);
    return seen;
}

bool report_start(const log_state& seen, const request& asked) {
    if (!seen.refused) return true;
    const damage& found = *seen.refused;
    if (found.part != damaged_part::no_snapshot) {
        complain(found.file, found.offset, found.where);
        if (!seen.contradicts.empty())
            std::printf("    the snapshot is %s\n", seen.contradicts.c_str());
        return false;
    }
    if (!asked.durable_machine) {
        complain_of_no_state(found.file, found.last);
        return false;
    }
    std::printf(
        "  not checked: the state machine's own files, which must contain the state up to index "
        "%llu\n",
        n(found.last.value));
    return true;
}

}  // namespace inspect
