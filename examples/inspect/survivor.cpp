#include "survivor.hpp"

#include <poll.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include <raftkit/io/socket.hpp>
#include <raftkit/node/startup/recovered.hpp>
#include <raftkit/server_tools.hpp>

#include "host.hpp"

namespace inspect {

// Returns null unless the host's log is usable only without its corrupt tail.
static std::unique_ptr<host_log> intact_prefix_of(const std::string& directory) {
    auto log = std::make_unique<host_log>(posix_files(), directory);
    if (!log->read(true) || !log->has_discarded_tail() || log->groups().empty()) log.reset();
    return log;
}

static void report_lost_groups(const host_log& log, const std::string& directory) {
    const auto names = posix_files().list(directory + "/snap");
    for (const std::string& name : names ? *names : std::vector<std::string>()) {
        const u64 group = std::strtoull(name.c_str(), nullptr, 10);
        if (group == 0 || log.log_of(group)) continue;
        std::printf("LOST: group %llu, whose only remaining data is in %s/snap/%s\n", n(group),
                    directory.c_str(), name.c_str());
    }
}

result<survivor> open_survivor(const std::string& directory, bool discard_corrupt_tail) {
    if (kind_of_directory(directory) != directory_kind::host) {
        return refuse(directory +
                      (recovery::has_custom_log(directory)
                           ? " keeps its log in a custom Storage. Use a copy from the service's "
                             "own command, which must call hosting::export_host()"
                           : " is not the directory of a host with many groups"));
    }
    auto lock = identity_store<posix_files>({}, directory, 0).lock_for_reading();
    if (lock.why().code == errc::busy)
        return refuse(directory + " is in use, or is named twice: stop the host before recovery");
    if (!lock) return lock.why();
    std::unique_ptr<host_log> log = discard_corrupt_tail ? intact_prefix_of(directory) : nullptr;
    if (log) {
        std::printf(
            "the log in %s is corrupt\n"
            "LOST: in each group, any entries after the last one below, even acknowledged ones,\n"
            "  and any group that is not listed\n",
            directory.c_str());
        report_lost_groups(*log, directory);
    } else {
        log = read_host_log(directory);
    }
    (void)std::fflush(stdout);
    if (!log) {
        return refuse("nothing was done, because the log in " + directory + " is unusable" +
                      (intact_prefix_of(directory)
                           ? ". Prefer an intact host or a backup. Otherwise run inspect recover "
                             "with --discard-corrupt-tail, which loses the latest writes, and "
                             "any group whose records are all corrupt"
                           : ""));
    }
    return survivor{{}, directory, std::move(*lock), std::move(log)};
}

std::optional<group_data> examine_group(const survivor& host, u64 group, const request& req) {
    (void)report_lost_entries(*host.log->log_of(group));
    std::optional<recovered_log> log = host.usable_log_of(group);
    if (!log) return std::nullopt;
    warn_if_diverged("group " + std::to_string(group) + " in " + host.directory, log->peers);
    if (log->peers.find(log->self.self) != 0) {
        std::printf(
            "  group %llu: the replica in %s is outdated. Whatever its term, it lacks all writes "
            "since the group's last recovery or restore. Prefer another host\n",
            n(group), host.directory.c_str());
    }
    const auto listing = host.store_of(log->self).read_all(decompress_manifest);
    for (const auto& [path, why] : listing.corrupt) complain(path, why);
    recovery::surviving_state state = recovery::choose_state(*log, listing, req.durable_machine);
    if (state.is_usable()) {
        if (state.snapshots.empty() && state.base.at.index)
            report_unchecked_state(state.base.at.index);
        if (state.may_lack_base) {
            std::printf(
                "  group %llu: the snapshot in %s may need a corrupt older one. If the "
                "recovered group does not open, use another host or a backup\n",
                n(group), host.directory.c_str());
        }
        return group_data{&host, std::move(*log), std::move(state)};
    }
    if (listing.is_witness) {
        std::printf("  group %llu: %s is a witness, which stores no state\n", n(group),
                    host.directory.c_str());
    } else {
        log_state unusable{damage_of(state.start), log->self, true, {}, {}};
        unusable.corruption->file = snapshots_of(host.directory, log->self);
        (void)report_startup_problems(unusable, req);
    }
    return std::nullopt;
}

wal_options wal_options_of(const survivor& host) {
    posix_files files;
    wal_options options;
    const auto names = files.list(host.log->directory());
    for (const std::string& name : names ? *names : path_list{}) {
        const auto header = read_segment_header(files, host.log->directory() + "/" + name);
        if (header && header->bytes < options.segment_bytes) options.segment_bytes = header->bytes;
    }
    return options;
}

bool accepts_connections(const std::string& address) {
    const auto resolved = server_tools::addresses_of(address);
    return resolved && std::ranges::any_of(*resolved, [](const socket_address& each) {
               const result<tcp_socket> socket = connect_tcp(each);
               if (!socket) return false;
               pollfd connecting{socket->fd(), POLLOUT, 0};
               return ::poll(&connecting, 1, 3000) == 1 && connect_outcome(*socket);
           });
}

bool is_custom_address(const std::string& address) {
    return !address.empty() && !server_tools::may_be_address(address);
}

}  // namespace inspect
