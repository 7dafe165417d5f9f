#pragma once
// Derives the library's options from the server's. Every accepted command line must give valid
// options, so options that depend on others are adjusted here.

#include <raftkit/node/options.hpp>
#include <raftkit/server_tools.hpp>
#include <raftkit/storage/wal/options.hpp>

#include <serving/options.hpp>

namespace serving {

/// Returns the cluster id that the data directory records, or 0 if it is new or unreadable.
raftkit::u64 stored_cluster_id(const options& opts);
/// Returns whether the node's data directory, or the cluster that it joins, has this cluster name.
bool belongs_to_cluster(const options& opts, const std::string& cluster_name);

raftkit::node_options make_node_options(const options& opts, raftkit::u64 command_bytes_max,
                                        const raftkit::node_options& defaults = {});
raftkit::wal_options make_wal_options(const options& opts);
raftkit::open_options make_open_options(const options& opts, const raftkit::node_options& node);

}  // namespace serving
