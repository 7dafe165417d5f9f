#pragma once
// Extends a fixture that has a simulated disk with counters of syncs and bytes. The conformance
// suites use the counters to check a component's I/O cost.

#include <raftkit/testing/sim/disk.hpp>

namespace conform_support {

template <class Places>
struct counted_places : Places {
    using call = raftkit::testing::disk_call;
    raftkit::u64 syncs() const { return this->disk.count(call::sync); }
    raftkit::u64 bytes_moved() {
        // The suites use only differences between counts, so the disk trace can start at the first
        // call.
        this->disk.keep_trace(true);
        raftkit::u64 sum = 0;
        for (const auto& each : this->disk.trace()) {
            if (each.call == call::read || each.call == call::write) sum += each.bytes;
        }
        return sum;
    }
};

}  // namespace conform_support
