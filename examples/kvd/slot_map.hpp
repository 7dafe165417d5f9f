#pragma once
// The division of Redis Cluster's hash slots among the Raft groups of --groups. The groups are
// numbered from 1, and each owns one range of slots. The division decides where every key is
// stored, so it must never change.

#include <optional>
#include <string>
#include <string_view>

#include <raftkit/base/ordinal.hpp>

#include "commands.hpp"

namespace kvd {

inline constexpr unsigned slot_count = 16384;
/// The limit of --groups. It keeps SCAN cursors below 2^63.
inline constexpr raftkit::u64 groups_max = 1024;

struct slot_range {
    unsigned first = 0, last = slot_count - 1;

    bool contains(unsigned slot) const { return slot >= first && slot <= last; }
    unsigned size() const { return last - first + 1; }
    /// Returns the range in the form "0-4095".
    std::string text() const { return std::to_string(first) + "-" + std::to_string(last); }
};

class slot_map {
public:
    /// Requires: `groups` is from 1 to `groups_max`.
    explicit slot_map(raftkit::u64 groups) : groups_(groups) {}

    /// Returns the slots of `group`. The sizes of any two ranges differ by at most one.
    slot_range slots_of(raftkit::u64 group) const;
    raftkit::u64 group_of_slot(unsigned slot) const { return slot * groups_ / slot_count + 1; }
    /// Returns the group that owns all keys of a command, or nothing if they span groups.
    /// Requires: the command has keys, and `args` has a valid arity.
    std::optional<raftkit::u64> group_of_keys(const command_row& row, words args) const;
    /// Returns the group whose decimal number is `text`, or nothing if there is no such group.
    std::optional<raftkit::u64> parse_group(std::string_view text) const;

private:
    raftkit::u64 groups_;
};

/// The cursor of a SCAN over several groups. The group is in the high bits, so the cursor 0 is the
/// start of group 1.
struct scan_cursor {
    raftkit::u64 group = 1;
    raftkit::u64 position = 0;  ///< The cursor in that group's map.

    static scan_cursor decode(raftkit::u64 cursor);
    raftkit::u64 encode() const;
};

/// Returns the cluster name that the library receives. It includes the number of groups, so the
/// data directory records that number, and nodes with different numbers reject each other.
std::string sharded_cluster_name(const std::string& name, raftkit::u64 groups);
/// Returns the value of --groups with which the cluster id `cluster` was made, or 0 if it was made
/// without --groups. Returns nothing if the id belongs to another name.
std::optional<raftkit::u64> groups_of_cluster(const std::string& name, raftkit::u64 cluster);
/// Returns "with --groups N", or "without --groups" for 0.
std::string groups_option_text(raftkit::u64 groups);

}  // namespace kvd
