// Implements `inspect DIR`, a one-screen summary of a data directory.

#include <algorithm>
#include <cstdio>

#include <serving/size_text.hpp>

#include "log_state.hpp"

namespace inspect {

namespace {

void line(const char* name, const std::string& text) {
    std::printf("%-10s %s\n", name, text.c_str());
}

std::string number(u64 of) { return std::to_string(of); }
std::string counted(u64 count, const char* what) {
    return number(count) + " " + what + (count == 1 ? "" : "s");
}

// Returns the newest configuration in the log. If the log has none, returns the configuration of
// the snapshot or the one saved at the last compaction (the log's base), whichever is newer.
configuration members_of(const core::recovered& log) {
    if (!log.members.empty()) return log.members.back();
    return log.snapshot && log.snapshot->id.at.index >= log.base.at.index ? log.snapshot->members
                                                                          : log.base.members;
}

void print_members(const configuration& all) {
    const std::string text = text_of(all);  // starts with a label, which is not printed
    const std::size_t first = text.find(' ');
    line("members",
         first == text.npos
             ? "none are known"
             : text.substr(first + 1) + (all.joint ? ", a membership change is in progress" : ""));
}

void print_log(posix_files& files, const std::string& place, const places& names,
               const core::recovered& log) {
    u64 bytes = 0, count = 0;
    for (const std::string& name : names) {
        if (wal_disk::parse_file_name(name).kind != wal_disk::file_kind::segment) continue;
        auto file = files.open(place + "/" + name, {});
        const auto size = file ? files.size(*file) : result<u64>(file.why());
        if (size) bytes += *size;
        ++count;
    }
    const index_t first = log.base.at.index.next(), last = log.last.index;
    const std::string entries =
        first > last
            ? "no entries after index " + number(log.base.at.index.value)
            : "entries " + number(first.value) + " to " + number(last.value) + ", terms " +
                  number(core::term_at(log, first).value) + " to " + number(log.last.term.value);
    line("log", entries + "; " + serving::size_text(bytes) + " in " + counted(count, "file"));
    if (!log.hard.term) return;  // the node never had a term, or lost it along with its log
    line("votes", "term " + number(log.hard.term.value) +
                      (log.hard.voted_for ? ", voted for node " + number(log.hard.voted_for.value)
                                          : ", no vote cast yet"));
}

void print_snapshots(posix_files& files, const std::string& place) {
    const places all = snapshots_of(files, place);
    if (all.empty()) line("snapshots", "none");
    for (const std::string& each : all) {
        const auto one = open_published(files, each);
        if (!one) {
            // Report the error only if the directory still exists. A running node may have deleted
            // the snapshot in the meantime.
            if (files.list(each)) complain(each, one.why());
            continue;
        }
        const snapshot_manifest& of = one->manifest();
        const auto key = key_of(of);
        line("snapshot", "index " + number(of.meta.id.at.index.value) + ", term " +
                             number(of.meta.id.at.term.value) + ", " +
                             serving::size_text(of.meta.bytes) + ", saved " +
                             time_of(of.created_at_unix_ms) +
                             (key ? ", encrypted with key " + number(*key) : ""));
    }
}

}  // namespace

error summary(const request& asked) {
    posix_files files;
    const std::string& place = asked.words[0];
    const auto names = files.list(place);
    if (!names) return names.why();
    if (std::none_of(names->begin(), names->end(), is_of_log))
        return refuse(
            place +
            " is not a node's data directory: for a directory of snapshots, use inspect list");
    const auto seen = examine_log(files, place, *names);
    if (!seen) {
        complain(place, seen.why());
    } else {
        char cluster[20];
        std::snprintf(cluster, sizeof cluster, "%016llx", n(seen->owner.cluster));
        line("node", number(seen->owner.self.value));
        line("cluster", cluster + std::string(seen->joined ? "" : ", bootstrap is not complete"));
        print_members(members_of(seen->log));
        print_log(files, place, *names, seen->log);
    }
    print_snapshots(files, place);
    if (seen) (void)report_start(*seen, asked);
    if (!has_complained())
        line("damage", "none in the log. Run inspect verify to check the snapshots as well");
    return {};
}

}  // namespace inspect
