#pragma once
// State shared by the instrumented components of a simulated node.

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include <raftkit/core/detail/directory_evidence.hpp>
#include <raftkit/testing/sim/disk.hpp>
#include <raftkit/testing/sim/world.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// The state that a simulated node shares with its instrumented components. It is created anew each
/// time the node's process starts.
struct sim_witness {
    world* in = nullptr;
    node_id id;
    sim_disk* disk = nullptr;
    u64 incarnation = 0;
    std::deque<parcel> arrived;
    std::vector<parcel> leaving;  // outgoing messages, held until the node's poll() returns
    // True if a write to the log has failed. The node learns of the failure only at the end of its
    // current poll(), so it is allowed to finish the work of that poll.
    bool failed = false;
    bool published = false;  // this process has published a snapshot
    bool compacted = false;  // this process has compacted its log
    void* seat = nullptr;
    void (*look)(void* seat) = nullptr;       // reports the core's status to the checker
    void (*wake)(void* seat) = nullptr;       // called when a message arrives
    bool speaks_1 = false;                    // the node behaves like version 0.1
    flat_map<node_id, core::about> programs;  // the latest capabilities that each peer announced
    std::vector<kept_note> notes_arrived, notes_leaving;
    std::vector<node_id> refused_by;
    flat_map<node_id, u64> arriving_bytes;  // of unfinished messages, since the last poll
    // Points to a flag that is set once any process of this node has stored a configuration of
    // feature level 2.
    bool* stored_level_2 = nullptr;
    instant now;  // the time of the current poll
    flat_map<node_id, instant> heard_at;
    // The incarnation (data directory id) that the transport accepts from each peer.
    flat_map<node_id, u64> known;
    std::vector<peer_refused> refusals;
    // True if this process has rejected a peer for having a different data directory than expected.
    raftkit::detail::directory_evidence* evidence = nullptr;  // Borrowed from the running node.
    bool rejected_a_directory = false;
    u64 contacted = 0;  // one bit for each peer contacted since the faults ended
    std::string snapshot_directory = "snap";
    // True for each peer id whose latest announcement came from a node of an unrelated cluster.
    flat_map<node_id, bool> announcer_is_foreign;
};
using witness_handle = std::shared_ptr<sim_witness>;

/// Returns true if `entries` contains a configuration above feature level 1.
inline bool names_level_2(const run_view& entries) {
    for (const entry_view each : entries) {
        if (each.kind == entry_kind::membership && decode_configuration(each.body)->level > 1)
            return true;
    }
    return false;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
