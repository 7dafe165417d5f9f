#pragma once
// Adds the sync and byte counters that the conformance suites' cost checks need to a fixture with a
// simulated disk.

#include <raftkit/testing/sim/disk.hpp>

namespace conform_support {

template <class Places>
struct counted_places : Places {
    using call = raftkit::testing::disk_call;
    raftkit::u64 syncs() const { return this->disk.count(call::sync); }
    raftkit::u64 bytes_moved() {
        this->disk.keep_trace(true);  // Only differences matter, so tracing can start here.
        raftkit::u64 sum = 0;
        for (const auto& each : this->disk.trace()) {
            if (each.call == call::read || each.call == call::write) sum += each.bytes;
        }
        return sum;
    }
};

}  // namespace conform_support
