// What snapshots need of memory does not grow with them.

#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string>

#include <raftkit/snapshot/store/file.hpp>

#include <node/support/cluster.hpp>
#include <node/support/pattern_machine.hpp>
#include <support/heap.hpp>

using namespace node_tests;

namespace {

struct rules : test_policies {
    compaction::to_snapshot compaction{};
    retention::newest retention{1};
};
struct pattern_host : plain_log_host<rules> {
    pattern_machine make_machine() const { return {state_bytes}; }
    file_snapshots make_store() const { return file_snapshots(directory); }
    u64 state_bytes = 0;
    std::string directory;
};

// A leader, and a learner that has nothing yet.
struct couple : basic_cluster<pattern_host> {
    explicit couple(u64 state_bytes) : basic_cluster(2) {
        tick_length = microseconds(200);
        REQUIRE(::mkdtemp(place.data()) != nullptr);
        for (u64 id = 1; id <= 2; ++id) {
            at(id).options.snapshot_free_min = 0;
            at(id).options.bootstrap->members[1].role = member_role::learner;
            at(id).directory = place + "/" + std::to_string(id);
        }
        at(1).state_bytes = state_bytes;
        REQUIRE(start(1));
        elect();
    }
    ~couple() override {
        for (u64 id = 1; id <= 2; ++id) crash(id);
        std::filesystem::remove_all(place);
    }
    // The most that was in use while `enough` was waited for, beyond what was before.
    template <class Enough>
    u64 memory_for(Enough&& enough) {
        const long before = heap::begin();
        REQUIRE(run_until(enough));
        return static_cast<u64>(heap::bytes_most - before);
    }

    std::string place = std::filesystem::temp_directory_path() / "raftkit-memory-XXXXXX";
};

}  // namespace

TEST_CASE("a save, a transfer and an install need so many chunks of memory, however large it is") {
    const snapshot_options numbers;
    const u32 window = detail::chunk_window::limit_for(numbers.snapshot_chunk_bytes);
    const u64 chunks = numbers.snapshot_disk_depth + window + 1;
    const u64 most = chunks * numbers.snapshot_chunk_bytes + (1u << 20);
    for (const u64 size : {u64{8} << 20, u64{48} << 20}) {
        CAPTURE(size);
        couple pair(size);
        asked<snapshot_ticket> ticket;
        pair.node(1).snapshot_now(ticket);
        const u64 saving = pair.memory_for([&] { return ticket.done(); });
        REQUIRE(ticket.ok());
        REQUIRE(pair.run_until([&] { return pair.node(1).status().first > index_t{1}; }));
        REQUIRE(pair.start(2));
        const u64 installing =
            pair.memory_for([&] { return pair.node(2).machine().bytes == size; });
        MESSAGE(saving << " " << installing << " of " << most);
        CHECK(saving <= most);
        CHECK(installing <= most);  // at both ends together
        if (heap::counted) CHECK(installing > numbers.snapshot_chunk_bytes);
    }
}
