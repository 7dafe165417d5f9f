#include "slot_map.hpp"

#include <raftkit/node/options.hpp>

namespace kvd {

using raftkit::u64;

namespace {

// Every cursor of persistent_map::scan() is below this number.
constexpr u64 scan_positions = u64{1} << 52;
static_assert(groups_max <= (u64{1} << 63) / scan_positions);

}  // namespace

slot_range slot_map::slots_of(u64 group) const {
    const auto end_of = [&](u64 number) {
        return static_cast<unsigned>((number * slot_count + groups_ - 1) / groups_);
    };
    return {end_of(group - 1), end_of(group) - 1};
}

std::optional<u64> slot_map::group_of_keys(const command_row& row, words args) const {
    const auto first = static_cast<std::size_t>(row.first_key);
    const auto step = static_cast<std::size_t>(row.step);
    const std::size_t last =
        row.last_key < 0 ? args.size() - 1 : static_cast<std::size_t>(row.last_key);
    const u64 group = group_of_slot(key_slot(args[first]));
    for (std::size_t at = first + step; at <= last; at += step) {
        if (group_of_slot(key_slot(args[at])) != group) return std::nullopt;
    }
    return group;
}

std::optional<u64> slot_map::parse_group(std::string_view text) const {
    std::int64_t number = 0;
    if (!parse_integer(text, number) || number < 1 || static_cast<u64>(number) > groups_)
        return std::nullopt;
    return static_cast<u64>(number);
}

scan_cursor scan_cursor::decode(u64 cursor) {
    return {cursor / scan_positions + 1, cursor % scan_positions};
}

u64 scan_cursor::encode() const { return (group - 1) * scan_positions + position; }

// An option cannot contain a line break, so no --cluster-name equals the result.
std::string sharded_cluster_name(const std::string& name, u64 groups) {
    return groups == 0 ? name : name + "\ngroups=" + std::to_string(groups);
}

std::optional<u64> groups_of_cluster(const std::string& name, u64 cluster) {
    for (u64 groups = 0; groups <= groups_max; ++groups) {
        const u64 candidate = raftkit::cluster_id_of(sharded_cluster_name(name, groups), {});
        if (raftkit::same_cluster_name(cluster, candidate)) return groups;
    }
    return std::nullopt;
}

std::string groups_option_text(u64 groups) {
    return groups == 0 ? "without --groups" : "with --groups " + std::to_string(groups);
}

}  // namespace kvd
