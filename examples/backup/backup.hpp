#pragma once
// A node that hands its past to a bucket while it serves, and the way back. `Bucket` is any
// object_client: a folder, S3, yours.

#include <algorithm>
#include <cstdio>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/node/restore_to.hpp>
#include <raftkit/open.hpp>

#include "archive_store.hpp"

namespace backup {

using namespace raftkit;

// `key=value` sets a row, `key` removes it.
struct table {
    std::map<std::string, std::string> rows;

    void apply(std::string_view line) {
        const std::size_t equals = std::min(line.find('='), line.size());
        const std::string key(line.substr(0, equals));
        if (equals == line.size()) {
            rows.erase(key);
        } else {
            rows[key] = line.substr(equals + 1);
        }
    }
    std::string snapshot() const {
        std::string lines;
        for (const auto& [key, value] : rows) lines += key + "=" + value + "\n";
        return lines;
    }
    void restore(std::string&& lines) {
        rows.clear();
        for (std::size_t at = 0; at < lines.size(); at = lines.find('\n', at) + 1)
            apply(std::string_view(lines).substr(at, lines.find('\n', at) - at));
    }
};

// Says when the bucket does not take the log any more, and when it does again: a line a change.
struct archive_watch {
    errc last = errc::ok;

    void on(const log_archived& now) noexcept {
        if (std::exchange(last, now.status.code) == now.status.code) return;
        if (now.status) {
            std::fprintf(stderr, "backup: archiving failed: %s\n",
                         describe_error(now.status).c_str());
        } else {
            std::fputs("backup: archiving has resumed\n", stderr);
        }
    }
};

// All that a node needs for it is the member `archive`.
template <class Bucket>
struct policies : default_policies {
    trigger::entries trigger{1000};
    log_archive<archive_store<Bucket>> archive;
    archive_watch observer;
};

// `begin_with`: a snapshot's directory, for the first start of a new cluster. `prefix`: of all
// names in the bucket. `with`: what seals all that goes there.
template <class Bucket>
result<replicated<table>> open_node(const Bucket& bucket, const std::string& directory,
                                    const std::string& begin_with = "",
                                    const std::string& prefix = "raftkit", const keys& with = {}) {
    open_options options;
    options.node.who.self = {1};
    options.node.stamp_time = true;            // who wants to go back to a time needs it
    options.node.close_timeout = seconds(10);  // for the last piece, on its way to the bucket
    options.directory = directory;
    options.addresses = {{{1}, "127.0.0.1:0"}};
    options.begin_with = begin_with;
    log_archive<archive_store<Bucket>> archive{
        archive_store<Bucket>(bucket, {.prefix = prefix}, with),
        seconds(1)};  // what is lost with the disk
    return open<table>(options, {}, policies<Bucket>{{}, {1000}, std::move(archive), {}});
}

// What one data directory has left in the bucket. Its node may be running, and is not disturbed.
template <class Bucket>
struct past {
    identity whose;
    archive_store<Bucket> store;
    archive_contents all;
    std::set<u64> key_ids{};   // that its snapshots and pieces are sealed with
    std::size_t unsealed = 0;  // how many are not
    error locked{};            // why they don't open; then `all` is empty

    index_t last() const { return all.logs.empty() ? index_t{} : all.logs.back().last.index; }
    i64 last_unix_ns() const {  // the last piece may have no command
        i64 latest = 0;
        for (const archived_log& each : all.logs) latest = std::max(latest, each.last_unix_ns);
        return latest;
    }
};

// Newest first, by the time at which they end; those that are locked come last.
template <class Bucket>
result<std::vector<past<Bucket>>> find_pasts(Bucket bucket, const std::string& prefix = "raftkit",
                                             const keys& with = {}) {
    const auto owners = object_snapshots<Bucket>::owners(bucket, prefix);
    if (!owners) return owners.why();
    std::vector<past<Bucket>> found;
    for (const identity& who : *owners) {
        past<Bucket> one{who, {bucket, {.prefix = prefix, .read_only = true}, with}, {}};
        if (const auto ready = one.store.recover(who); !ready) return ready.why();
        const auto stored = one.store.list_as_stored();
        if (!stored) return stored.why();
        for (const snapshot_manifest& each : *stored) {
            const std::optional<u64> key = key_id_of(each);
            if (key) one.key_ids.insert(*key);
            if (!key) ++one.unsealed;
        }
        const auto listing = one.store.list();
        if (!listing && listing.why().code != errc::unauthentic) return listing.why();
        one.locked = listing.why();
        if (listing) one.all = contents_of(*listing);
        const bool written = one.locked || one.last_unix_ns() != 0;
        if (written) found.push_back(std::move(one));
    }
    std::sort(found.begin(), found.end(), [](const auto& one, const auto& other) {
        return one.last_unix_ns() > other.last_unix_ns();
    });
    return found;
}

// Makes a snapshot in `directory` of the state as it was, and returns its name: every member of a
// new cluster begins with it. What the newest past does not reach, an older one may; but an index
// is one of the newest: the same one of an older past is another state.
template <class Bucket>
result<std::string> restore(std::vector<past<Bucket>>& pasts, restore_target when,
                            const std::string& directory) {
    for (const past<Bucket>& each : pasts) {
        if (each.locked) return each.locked;  // it may be the newest: its times are sealed, too
    }
    file_snapshots shelf(directory);
    if (const auto ready = shelf.recover({}); !ready) return ready.why();
    error why{errc::not_found, 0, "the bucket has no log"};
    for (past<Bucket>& from : pasts) {
        simple_adapter<table> through;
        const auto made = restore_as_snapshot(through, from.store, when, shelf);
        if (made) return directory + "/snap-" + snapshot_disk::name_of(made->meta.id);
        why = made.why();
        if (why.code != errc::not_found || when.index) break;
    }
    return why;
}

}  // namespace backup
