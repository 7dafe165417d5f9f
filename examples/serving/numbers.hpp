#pragma once
// Derives the library's options from the server's. Every accepted command line must give valid
// options, so options that depend on others are adjusted here.

#include <raftkit/node/options.hpp>
#include <raftkit/storage/wal/options.hpp>
#include <raftkit/transport/tcp_options.hpp>

#include "options.hpp"

namespace serving {

/// Returns whether the node's data directory, or the cluster that it joins, has this cluster name.
bool belongs_to(const options& of, const std::string& cluster_name);

raftkit::node_options node_numbers(const options& of, raftkit::u64 command_bytes_max);
raftkit::wal_options log_numbers(const options& of);
raftkit::tcp_options wire_numbers(const options& of, const raftkit::node_options& numbers);

}  // namespace serving
