#pragma once
// The optional arguments of simulation(), and the report that it returns.

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/node/typed.hpp>
#include <raftkit/testing/sim/disk.hpp>
#include <raftkit/testing/sim/runner.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// Options for `simulation()`.
struct simulation_options {
    u32 nodes = 3;  ///< The number of nodes, from 3 to 7. All of them start as voters.
    /// The number of random faults to inject after the fixed sequence of faults that starts every
    /// run.
    u32 faults = 20;
    bool print = true;  ///< Whether to print the report to standard error.
    /// Whether to wait for the next real second before a restarted node replays its log. The wait
    /// exposes a state machine that wrongly reads a clock with a resolution of seconds, because
    /// such a clock might otherwise not advance during a run. Once a run has passed, later runs of
    /// that state machine type in the same process do not wait.
    bool wait_for_clock = true;
    /// The options of every node. The simulation sets `who`, `bootstrap` and `seed`.
    node_options node = node_defaults();
    /// The path of an HTML file to which a failed run writes its timeline, or empty for none. An
    /// existing file is overwritten.
    std::string timeline{};
    /// Whether the faults include removing a member and adding it again. By default they do only
    /// for a typed state machine or one with timers, or with use::wipe, because the invariants of
    /// a test that was written for version 0.2 may assume a fixed membership.
    std::optional<bool> changes_membership{};
    /// Whether the faults include setting a node's wall clock a year ahead or a year behind. By
    /// default they do only for a typed state machine or one with timers.
    std::optional<bool> jumps_wall_clocks{};

    /// Returns the default value of `node`.
    static node_options node_defaults() {
        node_options made;
        made.snapshot_chunk_bytes = 4096;  // even a small state is sent in several chunks
        made.snapshot_fallback = false;    // the log can be compacted after a single snapshot
        made.snapshot_free_min = 0;
        return made;
    }
};

/// The result of `simulation()`. It converts to true if all checks passed.
struct [[nodiscard]] simulation_report {
    bool ok = false;
    std::string text;     ///< The failure, or a summary of the run and the skipped checks.
    u64 fingerprint = 0;  ///< A hash of the run's events. Identical runs have the same one.
    u64 commands = 0;     ///< The number of commands that were acknowledged to a client.
    /// The number of power cuts, node restarts, partitions, saved snapshots and installed
    /// snapshots.
    u64 power_cuts = 0, restarts = 0, partitions = 0, snapshots = 0, installs = 0;
    /// The number of retries of idempotent requests whose reply was compared with the first reply.
    u64 retries = 0;
    /// The number of linearizable reads that were checked, and how many of them were served by a
    /// node other than the leader.
    u64 reads = 0, follower_reads = 0;
    /// The number of committed membership changes, and the number of jumps of a wall clock.
    u64 membership_changes = 0, clock_jumps = 0;
    u64 timers_fired = 0;  ///< The number of log entries at which `on_due` was called.

    explicit operator bool() const noexcept { return ok; }
};

/// The simulated host that a node starts on. The factories passed to the `use::` functions receive
/// it to access the node's disk. Use it only on the simulation's thread.
class simulated_host {
public:
    simulated_host(node_id id, sim_disk& disk, std::shared_ptr<sim_workshop> work) noexcept
        : id_(id), disk_(&disk), work_(std::move(work)) {}

    node_id id() const noexcept { return id_; }  ///< Returns the id of the node. Ids start at 1.
    /// Returns a new nonzero seed for a component that needs random numbers.
    u64 seed() noexcept { return work_->dice.next() | 1; }
    /// Returns the node's disk. It persists across restarts, but a power cut may lose unsynced
    /// data.
    sim_disk& disk() noexcept {
        disk_used_ = true;
        return *disk_;
    }
    /// Returns a file system interface to `disk()`.
    sim_files files() noexcept { return disk().files(); }
    /// Returns raftkit's write-ahead log on this disk, with the options in `numbers`. The
    /// directory, segment size and seed in `numbers` are replaced by the simulation's own values.
    basic_wal<sim_files, sim_runner> log(wal_options numbers = {}) {
        numbers.directory = "log";
        numbers.segment_bytes = 16u << 10;
        numbers.seed = seed();
        return basic_wal<sim_files, sim_runner>(std::move(numbers), files(), sim_runner(work_));
    }
    /// Returns true if `disk()`, `files()` or `log()` has been called on this object.
    bool disk_used() const noexcept { return disk_used_; }

private:
    node_id id_;
    sim_disk* disk_;
    std::shared_ptr<sim_workshop> work_;
    bool disk_used_ = false;
};

namespace simulated {

enum class role : u8 {
    options,
    machine,
    storage,
    transport,
    snapshots,
    policies,
    view,
    invariant,
    watch,
    wipe
};

template <role Role, class Function>
struct argument {
    Function function;
    std::string name{};
};

}  // namespace simulated

namespace use {

/// Sets the factory for the state machine. `make` is called at every start of a node, with a
/// `simulated_host&` or with no argument.
template <class Make>
simulated::argument<simulated::role::machine, Make> machine(Make make) {
    return {std::move(make)};
}
/// Sets the factory for the Storage. `make` is called at every start of a node, with a
/// `simulated_host&` or with no argument.
template <class Make>
simulated::argument<simulated::role::storage, Make> storage(Make make) {
    return {std::move(make)};
}
/// Sets the factory for the Transport. `make` is called at every start of a node, with a
/// `simulated_host&` or with no argument.
template <class Make>
simulated::argument<simulated::role::transport, Make> transport(Make make) {
    return {std::move(make)};
}
/// Sets the factory for the SnapshotStore. `make` is called at every start of a node, with a
/// `simulated_host&` or with no argument.
template <class Make>
simulated::argument<simulated::role::snapshots, Make> snapshots(Make make) {
    return {std::move(make)};
}
/// Sets the factory for the policies. `make` is called at every start of a node, with a
/// `simulated_host&` or with no argument.
template <class Make>
simulated::argument<simulated::role::policies, Make> policies(Make make) {
    return {std::move(make)};
}

/// Sets how the states of nodes are compared. `show(const Machine&)` must return a `std::string`
/// that is equal for equal states.
template <class Show>
simulated::argument<simulated::role::view, Show> view(Show show) {
    return {std::move(show)};
}
/// Adds an invariant. The simulation fails and reports `name` if `holds(const Machine&)` returns
/// false after a command or a restore.
template <class Holds>
simulated::argument<simulated::role::invariant, Holds> invariant(std::string name, Holds holds) {
    return {std::move(holds), std::move(name)};
}
/// Runs a watch on every node. `make` is called at every start of a node, with a `simulated_host&`
/// or with no argument, and returns a callback such as open_options::watch() takes. The simulation
/// fails if that callback returns `false`. Requires <raftkit/watch.hpp>.
template <class Make>
simulated::argument<simulated::role::watch, Make> watch(Make make) {
    return {std::move(make)};
}
/// Makes the simulation wipe removed nodes, whatever their components are. It erases the simulated
/// disk itself, and `erase(node_id)` must erase all other data of that node, which is not running.
template <class Erase>
simulated::argument<simulated::role::wipe, Erase> wipe(Erase erase) {
    return {std::move(erase)};
}
/// Makes the simulation wipe removed nodes whose components keep all data on the simulated disk.
inline auto wipe() {
    return use::wipe([](node_id) {});
}

}  // namespace use

}  // namespace testing

RAFTKIT_NAMESPACE_END
