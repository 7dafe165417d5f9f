#pragma once
// Records which features and faults a simulated run exercised, and which pairs of them a series of
// runs exercised together. Many bugs need a combination of features. If the fault generator never
// produces that combination, every seed passes and the gap goes unnoticed. A feature is recorded
// when it takes effect, not when it is planned.

#include <array>
#include <bitset>
#include <string>
#include <vector>

#include <raftkit/base/ordinal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::coverage {

// The list of features, each as X(name, group). Two features with the same nonzero group cannot
// occur in the same run.
#define RAFTKIT_SIM_FEATURES(X)  \
    X(one_founder, 1)            \
    X(two_founders, 1)           \
    X(three_founders, 1)         \
    X(five_founders, 1)          \
    X(frequent_snapshots, 2)     \
    X(no_snapshots, 2)           \
    X(restored_from_backup, 0)   \
    X(founded_on_request, 0)     \
    X(leases, 0)                 \
    X(autopilot, 0)              \
    X(old_version, 0)            \
    X(level_raised, 0)           \
    X(idempotent_requests, 0)    \
    X(state_replaced, 0)         \
    X(grew, 0)                   \
    X(shrank, 0)                 \
    X(founder_wiped, 0)          \
    X(every_founder_wiped, 0)    \
    X(empty_disk_old_options, 0) \
    X(old_disk, 0)               \
    X(member_replaced, 0)        \
    X(down_during_a_change, 0)   \
    X(down_for_good, 0)          \
    X(crash, 0)                  \
    X(partition, 0)              \
    X(pause, 0)                  \
    X(clock_drift, 0)            \
    X(leadership_transfer, 0)    \
    X(disk_error, 0)             \
    X(corruption, 0)             \
    X(limited_bandwidth, 0)      \
    X(long_round_trip, 0)        \
    X(timers, 0)                 \
    X(typed_commands, 0)         \
    X(apply_thread, 0)           \
    X(witness, 0)                \
    X(finite_disks, 0)           \
    X(founding_restart, 0)       \
    X(lasting_fault, 0)          \
    X(wrong_address, 3)          \
    X(leftover_directory, 3)

#define RAFTKIT_SIM_FEATURE(name, group) name,
/// A feature of the product or a kind of fault that a simulated run can exercise.
enum class feature : u8 { RAFTKIT_SIM_FEATURES(RAFTKIT_SIM_FEATURE) };
#undef RAFTKIT_SIM_FEATURE

/// The name of a feature and its group. Features with the same nonzero group exclude each other.
struct feature_description {
    const char* name;
    u8 group;
};
#define RAFTKIT_SIM_FEATURE(name, group) feature_description{#name, group},
inline constexpr std::array features{RAFTKIT_SIM_FEATURES(RAFTKIT_SIM_FEATURE)};
#undef RAFTKIT_SIM_FEATURE
#undef RAFTKIT_SIM_FEATURES

/// The features that one run exercised.
class feature_set {
public:
    /// Adds `seen` to the set if `happened` is true.
    void add(feature seen, bool happened = true) {
        if (happened) bits_.set(static_cast<std::size_t>(seen));
    }
    /// Returns true if the run exercised `wanted`.
    bool has(feature wanted) const { return bits_.test(static_cast<std::size_t>(wanted)); }

private:
    std::bitset<features.size()> bits_;
};

/// Counts, for every pair of features, the runs that exercised both. Not thread-safe.
class pair_counts {
public:
    /// Counts one run for every pair of the features in `run`.
    void add(const feature_set& run) {
        for_each_pair([&](std::size_t row, std::size_t column) {
            if (run.has(static_cast<feature>(row)) && run.has(static_cast<feature>(column)))
                ++runs_[row][column];
        });
    }

    /// Returns each possible pair that no run exercised, as "leases + old_disk".
    std::vector<std::string> missing() const {
        std::vector<std::string> pairs;
        for_each_pair([&](std::size_t row, std::size_t column) {
            if (runs_[row][column] != 0) return;
            pairs.push_back(std::string(features[column].name) + " + " + features[row].name);
        });
        return pairs;
    }

    /// Returns one line for each possible pair, with the number of runs that exercised it.
    std::string report() const {
        std::string text;
        for_each_pair([&](std::size_t row, std::size_t column) {
            text.append(std::to_string(runs_[row][column])).append("\t");
            text.append(features[column].name).append(" + ").append(features[row].name) += '\n';
        });
        return text;
    }

private:
    template <class Visit>
    static void for_each_pair(Visit visit) {
        for (std::size_t row = 0; row < features.size(); ++row) {
            for (std::size_t column = 0; column < row; ++column) {
                const u8 group = features[row].group;
                if (group == 0 || group != features[column].group) visit(row, column);
            }
        }
    }

    std::array<std::array<u64, features.size()>, features.size()> runs_{};
};

}  // namespace testing::coverage

RAFTKIT_NAMESPACE_END
