#include "group_backup.hpp"

#include <filesystem>

#include <raftkit/base/error_text.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/delta.hpp>
#include <raftkit/snapshot/read_through.hpp>
#include <raftkit/snapshot/store/file/layout.hpp>
#include <raftkit/snapshot/store/file_published.hpp>
#include <raftkit/timers.hpp>

#include "backend.hpp"

namespace kvd {

namespace {

namespace fs = std::filesystem;

fs::path backup_path(const options& opts, raftkit::u64 group) {
    return fs::path(opts.begin_with) / std::to_string(group);
}

// Loads a snapshot, and returns why it cannot be the state of `slots`, or "".
std::string check_keys(const options& opts, raftkit::file_snapshots::reader& snapshot,
                       slot_range slots) {
    if (raftkit::is_delta(snapshot.manifest())) {
        return "the snapshot is incremental. Combine it with its base by running inspect export "
               "and inspect import";
    }
    raftkit::exactly_once<keyspace> machine(make_keyspace(opts));
    auto writer = machine.restore(snapshot.manifest().meta);
    if (!writer) return to_string(writer.why());
    for (raftkit::read_place at; !at.ended && !snapshot.manifest().sections.empty();) {
        const auto chunk = raftkit::next_chunk(snapshot, at, snapshot.manifest().chunk_bytes);
        if (!chunk) return to_string(chunk.why());
        if (const auto written = writer->write(*chunk); !written) return to_string(written.why());
        if (at.ended) writer->commit();
    }
    bool foreign = false;
    const keyspace& restored = machine;
    restored.values().for_each([&](std::string_view key, raftkit::byte_span) {
        foreign |= !slots.contains(key_slot(key));
    });
    if (!foreign) return {};
    return "the snapshot has keys outside the slots " + slots.text() +
           ". It must come from the same group of a cluster with the same --groups";
}

}  // namespace

raftkit::result<raftkit::file_snapshots::reader> open_group_backup(const options& opts,
                                                                   raftkit::u64 group) {
    std::vector<fs::path> stored;
    std::error_code unreadable;  // open_published() reports it.
    for (fs::directory_iterator each(backup_path(opts, group), unreadable), end; each != end;
         each.increment(unreadable)) {
        if (raftkit::snapshot_disk::published_id(each->path().filename().string()))
            stored.push_back(each->path());
    }
    const fs::path path = stored.size() == 1 ? stored[0] : backup_path(opts, group);
    return raftkit::open_published(raftkit::posix_files{}, path.string());
}

std::string check_group_backups(const options& opts, raftkit::digest128& digest) {
    const std::string expected = ". With --groups " + std::to_string(opts.groups) +
                                 ", the directory needs the subdirectories 1 to " +
                                 std::to_string(opts.groups) + ", each with one snapshot";
    std::error_code ignored;
    if (const fs::path extra = backup_path(opts, opts.groups + 1); fs::exists(extra, ignored))
        return extra.string() + " exists, so the backup has more groups" + expected;
    raftkit::digest128_builder all;
    for (raftkit::u64 group = 1; group <= opts.groups; ++group) {
        const std::string path = backup_path(opts, group).string();
        auto snapshot = open_group_backup(opts, group);
        if (!snapshot) return path + ": " + to_string(snapshot.why()) + expected;
        const std::string why = check_keys(opts, *snapshot, slot_map(opts.groups).slots_of(group));
        if (!why.empty()) return path + ": " + why;
        std::array<std::byte, sizeof digest> bytes{};
        raftkit::store_digest(bytes.data(), snapshot->manifest().meta.digest);
        all.update(bytes);
    }
    digest = all.finish();
    return {};
}

}  // namespace kvd
