#include "group_backup.hpp"

#include <filesystem>

#include <raftkit/admin.hpp>
#include <raftkit/base/error_text.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/read_through.hpp>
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
std::string check_keys(const options& opts, raftkit::pinned_snapshot& snapshot, slot_range slots) {
    if (const auto why =
            raftkit::check_readable<raftkit::exactly_once<keyspace>>(snapshot.manifest()))
        return to_string(why);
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

std::string group_backup_directory(const options& opts, raftkit::u64 group) {
    const std::string path = backup_path(opts, group).string();
    const auto stored = raftkit::published_in(raftkit::posix_files{}, path);
    return stored && !stored->empty() ? stored->front() : path;
}

std::string check_group_backups(const options& opts, raftkit::digest128& digest) {
    const std::string expected = ". With --groups " + std::to_string(opts.groups) +
                                 ", the directory needs the subdirectories 1 to " +
                                 std::to_string(opts.groups) + ", each with that group's snapshots";
    std::error_code ignored;
    if (const fs::path extra = backup_path(opts, opts.groups + 1); fs::exists(extra, ignored))
        return extra.string() + " exists, so the backup has more groups" + expected;
    raftkit::digest128_builder all;
    for (raftkit::u64 group = 1; group <= opts.groups; ++group) {
        const std::string path = backup_path(opts, group).string();
        auto snapshot = raftkit::open_backup(group_backup_directory(opts, group));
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
