#pragma once
// What a caller gives to simulation() after the seed and the workload, and what it gets back.

#include <memory>
#include <string>
#include <utility>

#include <raftkit/node/typed.hpp>
#include <raftkit/testing/sim/disk.hpp>
#include <raftkit/testing/sim/runner.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct simulation_options {
    u32 nodes = 3;      // 3 to 7, all voters
    u32 faults = 20;    // random ones, after those that every run has
    bool print = true;  // the report, on the standard error output
    // A run can be over before a clock that counts seconds has moved. So the first run of a
    // machine type in a process waits for the next real second before one node catches up.
    bool wait_for_clock = true;
    node_options node = node_defaults();  // the simulation sets who, bootstrap and seed

    static node_options node_defaults() {
        node_options made;
        made.snapshot_chunk_bytes = 4096;  // small states travel in several pieces, too
        made.snapshot_fallback = false;    // one snapshot is enough to leave a node behind
        made.snapshot_free_min = 0;
        return made;
    }
};

struct [[nodiscard]] simulation_report {
    bool ok = false;
    std::string text;     // what went wrong, or what was done and what could not be checked
    u64 fingerprint = 0;  // equal for equal runs
    u64 commands = 0;     // acknowledged to a client
    u64 power_cuts = 0, restarts = 0, partitions = 0, snapshots = 0, installs = 0;
    /// The number of retries of idempotent requests whose reply was compared with the first reply.
    u64 retries = 0;

    explicit operator bool() const noexcept { return ok; }
};

// The computer that a node starts on, as the functions that make its parts see it.
class simulated_host {
public:
    simulated_host(node_id id, sim_disk& disk, std::shared_ptr<sim_workshop> work) noexcept
        : id_(id), disk_(&disk), work_(std::move(work)) {}

    node_id id() const noexcept { return id_; }  // from 1
    // For a part that needs random numbers. Never 0.
    u64 seed() noexcept { return work_->dice.next() | 1; }
    // It outlives restarts. A power cut takes what was not synced.
    sim_disk& disk() noexcept {
        disk_used_ = true;
        return *disk_;
    }
    sim_files files() noexcept { return disk().files(); }
    // The kit's log on this disk. Sets the directory, the size of segments and the seed.
    basic_wal<sim_files, sim_runner> log(wal_options numbers = {}) {
        numbers.directory = "log";
        numbers.segment_bytes = 16u << 10;
        numbers.seed = seed();
        return basic_wal<sim_files, sim_runner>(std::move(numbers), files(), sim_runner(work_));
    }
    bool disk_used() const noexcept { return disk_used_; }

private:
    node_id id_;
    sim_disk* disk_;
    std::shared_ptr<sim_workshop> work_;
    bool disk_used_ = false;
};

namespace simulated {

enum class role : u8 { options, machine, storage, transport, snapshots, policies, view, invariant };

template <role Role, class Function>
struct argument {
    Function function;
    std::string name{};
};

}  // namespace simulated

namespace use {

// Each of these five takes a function that makes the part at every start of a node. The function
// takes a simulated_host&, or nothing.
template <class Make>
simulated::argument<simulated::role::machine, Make> machine(Make make) {
    return {std::move(make)};
}
template <class Make>
simulated::argument<simulated::role::storage, Make> storage(Make make) {
    return {std::move(make)};
}
template <class Make>
simulated::argument<simulated::role::transport, Make> transport(Make make) {
    return {std::move(make)};
}
template <class Make>
simulated::argument<simulated::role::snapshots, Make> snapshots(Make make) {
    return {std::move(make)};
}
template <class Make>
simulated::argument<simulated::role::policies, Make> policies(Make make) {
    return {std::move(make)};
}

// `show(const Machine&)` gives the state as a std::string that is equal for equal states.
template <class Show>
simulated::argument<simulated::role::view, Show> view(Show show) {
    return {std::move(show)};
}
// `holds(const Machine&)` must be true after every command and every restore.
template <class Holds>
simulated::argument<simulated::role::invariant, Holds> invariant(std::string name, Holds holds) {
    return {std::move(holds), std::move(name)};
}

}  // namespace use

}  // namespace testing

RAFTKIT_NAMESPACE_END
