#pragma once
// What the observed parts of a simulated node have in common.

#include <deque>
#include <memory>
#include <vector>

#include <raftkit/testing/sim/disk.hpp>
#include <raftkit/testing/sim/world.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

// What the wrappers of one life share with the seat of their node.
struct sim_witness {
    world* in = nullptr;
    node_id id;
    sim_disk* disk = nullptr;
    u64 incarnation = 0;
    std::deque<parcel> arrived;
    std::vector<parcel> leaving;  // until the end of the poll
    bool failed = false;     // its log; it knows at the end of the poll, and may end what it began
    bool published = false;  // a snapshot, in this life
    bool compacted = false;  // its log, in this life
    void* seat = nullptr;
    void (*look)(void* seat) = nullptr;       // tells the checker the status of the core
    void (*wake)(void* seat) = nullptr;       // something arrived
    bool speaks_1 = false;                    // as the first release
    flat_map<node_id, core::about> programs;  // of its peers, as it was told
    std::vector<kept_note> notes_arrived, notes_leaving;
    std::vector<node_id> refused_by;
    bool* stored_level_2 = nullptr;  // in any life
    instant now;                     // of its poll
    flat_map<node_id, instant> heard_at;
    flat_map<node_id, u64> known;  // the directories that its transport lets in
    std::vector<peer_refused> refusals;
    bool rejected_a_directory = false;  // in this life
    u64 contacted = 0;                  // one bit for each peer sent to since the faults ended
};
using witness_handle = std::shared_ptr<sim_witness>;

inline bool names_level_2(const run_view& entries) {
    for (const entry_view each : entries) {
        if (each.kind == entry_kind::membership && decode_configuration(each.body)->level > 1)
            return true;
    }
    return false;
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
