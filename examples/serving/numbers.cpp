#include "numbers.hpp"

#include <algorithm>

#include <raftkit/base/bytes.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/storage/identity.hpp>

namespace serving {

bool belongs_to(const options& of, const std::string& cluster_name) {
    raftkit::posix_files files;
    const raftkit::wal_options numbers = log_numbers(of);
    const auto found =
        raftkit::identity_store<raftkit::posix_files>(files, numbers.directory, numbers.file_mode)
            .read();
    const raftkit::u64 cluster = found && *found ? (*found)->self.cluster : of.join;
    return cluster != 0 &&
           raftkit::same_cluster_name(cluster, raftkit::cluster_id_of(cluster_name, {}));
}

raftkit::node_options node_numbers(const options& of, raftkit::u64 command_bytes_max) {
    raftkit::node_options made;
    made.who.self = of.id;
    made.cluster_name = of.cluster_name;
    made.who.cluster = of.join;
    raftkit::configuration members;
    for (const auto& [id, address] : of.cluster) {
        raftkit::member each;
        each.id = id;
        each.address = address;
        members.members.push_back(each);
    }
    if (of.join == 0) made.bootstrap = members;
    made.election_timeout_min = of.election_min;
    made.election_timeout_max = of.election_max;
    made.snapshot_lease = std::max(made.snapshot_lease, of.election_max * 2);
    made.heartbeat_interval = of.heartbeat;
    made.priority = static_cast<raftkit::u32>(of.priority);
    made.founds_cluster = !of.founds_on_request;
    if (of.heal) made.first_start = raftkit::start_rule::returns;
    made.care.takes_back = made.care.promotes = of.heal;
    made.care.stands_by = of.stand_by;
    made.care.replaces_after =
        raftkit::seconds(static_cast<raftkit::i64>(of.replace_after_seconds));
    made.care.steady = of.election_min * 10;
    made.care.return_after = std::max(of.election_min * 30, of.election_max);
    made.level_after = raftkit::seconds(static_cast<raftkit::i64>(of.level_after_seconds));
    made.lease_reads = of.lease_reads;
    made.lease_drift_max = std::min(made.lease_drift_max, of.election_min / 2);
    made.apply_slice = std::min(made.apply_slice, of.heartbeat);
    made.command_bytes_max =
        std::max(made.command_bytes_max, static_cast<raftkit::u32>(command_bytes_max));
    // The status page needs frequent snapshot progress reports. `server_lines` logs only one every
    // ten seconds.
    made.progress_interval = raftkit::seconds(1);
    return made;
}

raftkit::wal_options log_numbers(const options& of) {
    raftkit::wal_options made;
    made.directory = of.data;
    made.segment_bytes = raftkit::round_up(of.segment_bytes, 4096);
    made.background_rotation = of.disk_format >= 2;
    return made;
}

raftkit::tcp_options wire_numbers(const options& of, const raftkit::node_options& numbers) {
    raftkit::tcp_options made;
    made.listen = of.listen.empty() ? of.cluster.at(of.id) : of.listen;
    for (const auto& [id, address] : of.cluster) made.addresses.emplace_back(id, address);
    made.message_bytes_max = numbers.message_bytes_max;
    made.command_bytes_max = numbers.command_bytes_max;
    made.buffer_bytes_max =
        std::max(made.buffer_bytes_max, 2 * raftkit::u64{made.body_bytes_max()});
    return made;
}

}  // namespace serving
