#include "replace_replica.hpp"

#include <filesystem>

#include <raftkit/io/clock.hpp>
#include <raftkit/node/startup/recovered.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/shared/log.hpp>
#include <raftkit/storage/wal/runner.hpp>

#include "host.hpp"

namespace inspect {

namespace {

error remove_interrupted_copy(const std::string& directory) {
    std::error_code failed;
    std::filesystem::remove_all(directory, failed);
    return failed ? refuse("cannot remove " + directory + ": " + failed.message()) : error{};
}

result<std::string> keep_replica(const survivor& host, const recovered_log& stored) {
    posix_files files;
    const std::string parent = host.directory + "/replaced";
    const std::string kept = parent + "/" + hosting::snapshot_directory_name(stored.self);
    const recovered_log log =
        usable_log_of(*host.log, host.directory, stored.self.group).value_or(stored);
    error why = snapshot_disk::make_durable_directory(files, parent).why();
    if (!why) why = remove_interrupted_copy(kept);
    if (!why) why = snapshot_disk::make_durable_directory(files, kept).why();
    if (!why)
        why = write_node_directory(
            *host.log, log, list_snapshots(files, snapshots_of(host.directory, log.self)), kept);
    return why ? result<std::string>(why) : kept;
}

error write_new_snapshots(const std::string& directory, replacement& next) {
    if (const error why = remove_interrupted_copy(snapshots_of(directory, next.self))) return why;
    progress bar("copying");
    if (!next.backup) return write_snapshots(next.self, *next.data, directory, std::ref(bar));
    file_snapshots store = file_snapshots::for_group(directory + "/snap");
    if (const error why = store.recover(next.self).why()) return why;
    snapshot_manifest imported = to_import(next.backup->manifest());
    imported.made_from = {};
    imported.meta.installing = true;  // The backup also replaces a state on disk at its own index.
    auto into = store.create(imported);
    const error why = into ? copy_snapshot(*next.backup, std::move(*into), bar).why() : into.why();
    if (why.code != errc::corrupt) return why;
    return refuse("the backup is corrupt, so the replica is unchanged: use another backup");
}

// A host has the same address in all its groups, but need not have been a member of this one.
std::string address_of_host(const host_log& log) {
    for (const hosting::stored_group& each : log.groups()) {
        const configuration members =
            newest_configuration(gather(*log.log_of(each.self.group), {}, {}));
        const member* const self = members.find(each.self.self);
        if (self != nullptr && !self->address.empty()) return self->address;
    }
    return {};
}

// Keeps the host's segment size, for which its disk may have been sized.
wal_options wal_options_of(const survivor& host) {
    posix_files files;
    wal_options options;
    options.directory = host.directory;
    const auto names = files.list(host.log->directory());
    for (const std::string& name : names ? *names : path_list{}) {
        const auto header = read_segment_header(files, host.log->directory() + "/" + name);
        if (header && header->bytes < options.segment_bytes) options.segment_bytes = header->bytes;
    }
    return options;
}

error write_replacing_record(survivor& host, const replacement& next, term_t old_term) {
    block_pool blocks;
    run_builder builder(blocks);
    run_view entry;
    if (next.data) {
        const log_id last = next.data->last();
        configuration members;
        members.members = {{next.self.self, member_role::voter, member_role::none,
                            next.self.incarnation, address_of_host(*host.log)}};
        core::copy_level(next.data->members, members);
        members.index = last.index.next();
        std::vector<std::byte> encoded;
        encode(members, encoded);
        entry = builder.append({members.index, std::max(old_term, last.term).next()},
                               entry_kind::membership, encoded, 0);
        if (entry.empty()) return refuse("out of memory");
    }
    mailbox unread;
    hosting::shared_log log(wal_options_of(host), posix_files{}, inline_runner{}, {});
    host.lock = {};  // The log takes the lock itself.
    error why = log.open(host.log->host(), {&unread}).why();
    if (!why) why = log.replace(next.self, next.data ? next.data->base() : log_base{}, entry).why();
    if (why) return why;
    (void)log.advance(monotonic_now());
    if (log.failure() || log.is_durable(next.self.group)) return log.failure();
    return refuse("the disk of " + host.directory +
                  " is full: free some space, and repeat the command");
}

}  // namespace

result<std::string> replace_replica(survivor& host, replacement& next) {
    const std::optional<recovered_log> old = host.log->log_of(next.self.group);
    result<std::string> kept = old ? keep_replica(host, *old) : std::string();
    error why = kept.why();
    if (!why && next.data) why = write_new_snapshots(host.directory, next);
    if (!why) why = write_replacing_record(host, next, old ? old->hard.term : term_t{});
    if (why) return why;
    return kept;
}

}  // namespace inspect
