#include "library_options.hpp"

#include <algorithm>

#include <raftkit/base/bytes.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/server_tools.hpp>
#include <raftkit/storage/identity.hpp>

namespace serving {

raftkit::u64 stored_cluster_id(const options& opts) {
    raftkit::posix_files files;
    const raftkit::wal_options wal = make_wal_options(opts);
    const auto found =
        raftkit::identity_store<raftkit::posix_files>(files, wal.directory, wal.file_mode).read();
    return found && *found ? (*found)->self.cluster : 0;
}

bool belongs_to_cluster(const options& opts, const std::string& cluster_name) {
    const raftkit::u64 stored = stored_cluster_id(opts);
    const raftkit::u64 cluster = stored != 0 ? stored : opts.join;
    return cluster != 0 &&
           raftkit::same_cluster_name(cluster, raftkit::cluster_id_of(cluster_name, {}));
}

raftkit::node_options make_node_options(const options& opts, raftkit::u64 command_bytes_max,
                                        const raftkit::node_options& defaults) {
    raftkit::node_options out = defaults;
    out.who.self = opts.id;
    out.cluster_name = opts.cluster_name;
    out.who.cluster = opts.join;
    raftkit::configuration members;
    for (const auto& [id, address] : opts.cluster) {
        raftkit::member each;
        each.id = id;
        each.address = address;
        members.members.push_back(each);
    }
    if (opts.join == 0) out.bootstrap = members;
    out.election_timeout_min = opts.election_min;
    out.election_timeout_max = opts.election_max;
    out.snapshot_lease = std::max(out.snapshot_lease, opts.election_max * 2);
    if (!opts.incremental_snapshots) out.snapshot_chain_max = 1;
    out.heartbeat_interval = opts.heartbeat;
    out.priority = static_cast<raftkit::u32>(opts.priority);
    out.founds_cluster = !opts.founds_on_request;
    out.resume_superseded = opts.resume_superseded;
    if (opts.heal) out.first_start = raftkit::start_rule::returns;
    out.care.takes_back = out.care.promotes = opts.heal;
    out.care.stands_by = opts.stand_by;
    out.care.replaces_after =
        raftkit::seconds(static_cast<raftkit::i64>(opts.replace_after_seconds));
    out.care.steady = opts.election_min * 10;
    out.care.return_after = std::max(opts.election_min * 30, opts.election_max);
    out.level_after = raftkit::seconds(static_cast<raftkit::i64>(opts.level_after_seconds));
    out.snapshot_free_min = opts.snapshot_free_min;
    out.lease_reads = opts.lease_reads;
    out.lease_drift_max = std::min(out.lease_drift_max, opts.election_min / 2);
    out.apply_slice = std::min(out.apply_slice, opts.heartbeat);
    out.command_bytes_max =
        std::max(out.command_bytes_max, static_cast<raftkit::u32>(command_bytes_max));
    // The status page needs frequent snapshot progress reports. `server_log` logs only one every
    // ten seconds.
    out.progress_interval = raftkit::seconds(1);
    return out;
}

raftkit::wal_options make_wal_options(const options& opts) {
    raftkit::wal_options out;
    out.segment_bytes = raftkit::round_up(opts.segment_bytes, 4096);
    out.background_rotation = opts.disk_format >= 2;
    raftkit::open_options node;
    node.data_in(opts.data).storage = &out;
    node.directory_bytes_max = opts.directory_bytes_max;
    return raftkit::server_tools::derive_wal_options(node);
}

raftkit::open_options make_open_options(const options& opts, const raftkit::node_options& node) {
    raftkit::open_options out;
    out.node = node;
    out.directory = opts.data;
    out.directory_bytes_max = opts.directory_bytes_max;
    out.listen = opts.listen.empty() ? opts.cluster.at(opts.id) : opts.listen;
    for (const auto& [id, address] : opts.cluster) out.addresses.emplace_back(id, address);
    return out;
}

}  // namespace serving
