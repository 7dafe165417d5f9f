// Implements recover for a host's directory. Each group follows the rules of recover_offline(): it
// keeps its newest readable snapshot and its whole log, gets a new cluster id, and ends with a
// configuration in which this host is the only voter.

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <tuple>

#include <raftkit/io/clock.hpp>
#include <raftkit/storage/shared/log.hpp>
#include <raftkit/storage/wal/runner.hpp>

#include "host.hpp"
#include "survivor.hpp"

namespace inspect {

namespace {

struct recovered_group {
    identity self;  // with the new cluster id
    group_data data;
    configuration members;  // the new configuration
};

// Reports each survivor whose log of the group is newer than `chosen`, but was unusable.
void report_newer_logs(const std::vector<survivor>& survivors, u64 group, log_id chosen) {
    for (const survivor& each : survivors) {
        const std::optional<recovered_log> log = each.log->log_of(group);
        if (!log ||
            std::tie(log->last.term, log->last.index) <= std::tie(chosen.term, chosen.index))
            continue;
        std::printf(
            "  group %llu: %s has newer entries, up to index %llu, but no usable state. They are "
            "not recovered, even if they were acknowledged\n",
            n(group), each.directory.c_str(), n(log->last.index.value));
    }
}

// Reports the groups that other survivors store, but the first one does not.
void report_other_groups(const std::vector<survivor>& survivors) {
    for (const survivor& other : survivors) {
        for (const hosting::stored_group& each : other.log->groups()) {
            if (survivors[0].log->log_of(each.self.group)) continue;
            std::printf("  group %llu is not recovered, because %s does not store it: keep %s\n",
                        n(each.self.group), survivors[0].directory.c_str(),
                        other.directory.c_str());
        }
    }
}

// Returns the most up-to-date usable log of the group among the `survivors`.
result<group_data> choose_data(const std::vector<survivor>& survivors, const identity& group,
                               const request& req) {
    const auto rank = [](const group_data& data) {
        return std::tuple(data.last().term, data.last().index, !data.snapshot.empty(),
                          !data.members.members.empty());
    };
    const std::string name = "group " + std::to_string(group.group);
    std::optional<group_data> best;
    for (const survivor& each : survivors) {
        const std::optional<recovered_log> log = each.log->log_of(group.group);
        if (!log) continue;
        if (log->self.cluster != group.cluster) {
            return refuse(name + " belongs to different clusters in " + survivors[0].directory +
                          " and " + each.directory + ": name only survivors of one cluster");
        }
        std::optional<group_data> data = examine_group(each, group.group, req);
        if (data && (!best || rank(*data) > rank(*best))) best = std::move(data);
    }
    if (best) {
        report_newer_logs(survivors, group.group, best->last());
        return std::move(*best);
    }
    (void)std::fflush(stdout);  // The reasons come first.
    return refuse("nothing was done, because " + name +
                  " has no usable state: add another --survivor, or restore a backup");
}

result<std::vector<recovered_group>> plan_groups(const std::vector<survivor>& survivors,
                                                 const request& req) {
    // The upper half of a cluster id comes from the cluster's name. Groups that had one id get one
    // id again, because kvd has a single --join for all groups.
    constexpr u64 low_half = 0xffff'ffff;
    const u64 step = 1 + os_random() % low_half;
    std::vector<recovered_group> groups;
    for (const hosting::stored_group& stored : survivors[0].log->groups()) {
        result<group_data> data = choose_data(survivors, stored.self, req);
        if (!data) return data.why();
        identity self = stored.self;
        self.cluster = (self.cluster & ~low_half) | ((self.cluster + step) & low_half);

        const member* const known = data->members.find(self.self);
        configuration members;
        // A directory that once replaced a wiped one is no founder, and votes only if it is named.
        const u64 named = core::asks_to_return(self.incarnation) ? self.incarnation : 0;
        members.members = {{self.self, member_role::voter, member_role::none, named,
                            known != nullptr ? known->address : std::string()}};
        core::copy_level(data->members, members);
        members.index = data->last().index.next();
        if (const error why = add_learners(members, req)) return why;
        groups.push_back({self, std::move(*data), std::move(members)});
    }
    return groups;
}

void print_plan(const std::vector<recovered_group>& groups) {
    std::printf("%8s %6s %10s %10s %10s %6s  %s\n", "group", "host", "snapshot", "committed",
                "last", "term", "old members");
    for (const recovered_group& each : groups) {
        const group_data& data = each.data;
        const char* const note = data.log.fence ? " (fenced: this replica has lost log entries)"
                                 : data.members.members.empty()
                                     ? " (this replica has no data, so the group starts empty)"
                                     : "";
        std::printf("%8llu %6llu %10llu %10llu %10llu %6llu  %s%s\n", n(each.self.group),
                    n(data.log.self.self.value), n(data.snapshot_info.id.at.index.value),
                    n(data.committed().value), n(data.last().index.value),
                    n(data.last().term.value), member_ids(data.members).c_str(), note);
    }
    std::printf(
        "Recovery commits each group's entries up to the last one, even unacknowledged ones.\n"
        "Entries that only other hosts stored are lost. If other hosts have survived, name each\n"
        "with --survivor DIR, and every group gets the newest log that any of them has.\n");
}

// Writes the shared log of the new directory. Each function blocks until its writes are durable.
class log_writer {
public:
    explicit log_writer(const std::string& directory)
        : log_(options_for(directory), posix_files{}, inline_runner{}, {}) {}

    error open(identity host) {
        host.incarnation = 0;
        return log_.open(host, {&unread_}).why();
    }

    error write_group(const recovered_group& group) {
        const group_data& data = group.data;
        std::vector<run> entries;
        if (data.last().index > data.base().at.index) {
            result<std::vector<run>> read = data.source->log->entries_of(data.log);
            if (!read) return read.why();
            entries = std::move(*read);
        }
        std::vector<run_view> views;
        views.reserve(entries.size() + 1);
        for (const run& each : entries) views.push_back(each.view());

        // The host appears to have led a term of its own, in which it changed the configuration.
        const hard_state hard{std::max(data.log.hard.term, data.last().term).next(),
                              group.self.self, data.committed()};
        std::vector<std::byte> encoded;
        encode(group.members, encoded);
        block_pool blocks;
        run_builder builder(blocks);
        views.push_back(
            builder.append({group.members.index, hard.term}, entry_kind::membership, encoded, 0));
        if (views.back().empty()) return refuse("out of memory");
        const log_base base = data.base();
        return create(group.self, {{1}, &hard, nullptr, nullptr, &base, views});
    }

    // A tombstone keeps the application from creating a removed group a second time.
    error write_tombstone(u64 group, node_id self) {
        if (const error why = create({1, group, self, 0}, {})) return why;
        if (const error why = log_.remove(group, removal_).why()) return why;
        return commit(group);
    }

    error close() {
        log_.close();
        return log_.failure();
    }

private:
    static wal_options options_for(const std::string& directory) {
        wal_options options;
        options.directory = directory;
        return options;
    }

    error create(const identity& self, const persist_batch& batch) {
        hosting::group_log handle = log_.log_of(self.group);
        if (const error why = handle.open(self, {&unread_}).why()) return why;
        log_.adopt(self.group);
        if (const error why = handle.persist(batch).status) return why;
        return commit(self.group);
    }

    error commit(u64 group) {
        (void)log_.advance(monotonic_now());
        if (const error why = log_.failure()) return why;
        return log_.is_durable(group) ? error{} : refuse("the disk has no space for the new log");
    }

    mailbox unread_;
    operation removal_{[](operation&, error, byte_span) noexcept {}};
    hosting::shared_log log_;
};

error write_host(const host_log& old, const std::vector<recovered_group>& groups,
                 const std::string& directory) {
    posix_files files;
    log_writer log(directory);
    if (const error why = log.open(old.host())) return why;
    if (const error why = files.make_directory(directory + "/snap").why()) return why;
    u64 bytes = 0, bytes_total = 0;
    for (const recovered_group& each : groups) bytes_total += each.data.snapshot_info.bytes;
    progress bar("recovering");
    const auto on_progress = [&](u64 copied, u64) { return bar(bytes + copied, bytes_total); };
    for (const recovered_group& each : groups) {
        if (const error why = write_snapshots(each.self, each.data, directory, on_progress))
            return why;
        if (const error why = log.write_group(each)) return why;
        bytes += each.data.snapshot_info.bytes;
    }
    for (const u64 group : old.removed_groups()) {
        if (const error why = log.write_tombstone(group, old.host().self)) return why;
    }
    if (const error why = log.close()) return why;
    return files.sync_directory(directory).why();
}

// The directory gets its name only when it is complete and durable.
error create_host(const host_log& old, const std::vector<recovered_group>& groups,
                  const std::string& directory) {
    posix_files files;
    const std::string draft = directory + ".unfinished";
    std::error_code failed;
    std::filesystem::remove_all(draft, failed);
    if (failed) return refuse("cannot remove " + draft + ": " + failed.message());
    error why = write_host(old, groups, draft);
    if (!why) why = files.rename(draft, directory).why();
    if (!why) why = files.sync_directory(identity_store<posix_files>::parent_of(directory)).why();
    if (why) std::filesystem::remove_all(draft, failed);
    return why;
}

}  // namespace

error recover_host(const request& req) {
    std::string target = req.words[1];
    while (target.size() > 1 && target.back() == '/') target.pop_back();
    std::error_code ignored;
    if (target.empty() || std::filesystem::exists(target, ignored))
        return refuse("'" + target + "' cannot be created: name a directory that does not exist");
    path_list paths = req.survivors;
    paths.insert(paths.begin(), req.words[0]);
    std::vector<survivor> survivors;
    for (const std::string& directory : paths) {
        result<survivor> opened = open_survivor(directory);
        if (!opened) return opened.why();
        survivors.push_back(std::move(*opened));
    }

    const result<std::vector<recovered_group>> groups = plan_groups(survivors, req);
    if (!groups) return groups.why();
    if (groups->empty()) return refuse(req.words[0] + " stores no group");
    report_other_groups(survivors);
    print_plan(*groups);
    if (!req.yes) {
        std::printf("nothing was done: add --yes to create the new cluster\n");
        return {};
    }
    if (const error why = create_host(*survivors[0].log, *groups, target)) return why;
    std::printf("%s: host %llu is the only voter of %zu group%s. inspect list prints the new ids\n",
                target.c_str(), n(groups->front().self.self.value), groups->size(),
                groups->size() == 1 ? "" : "s");
    return {};
}

}  // namespace inspect
