#pragma once
// Gives places on a simulated disk the counters by which the conformance suites judge costs.

#include <raftkit/testing/sim/disk.hpp>

namespace conform_support {

template <class Places>
struct counted_places : Places {
    using call = raftkit::testing::disk_call;
    raftkit::u64 syncs() const { return this->disk.count(call::sync); }
    raftkit::u64 bytes_moved() {
        this->disk.keep_trace(true);  // only differences matter, so it may begin here
        raftkit::u64 sum = 0;
        for (const auto& each : this->disk.trace()) {
            if (each.call == call::read || each.call == call::write) sum += each.bytes;
        }
        return sum;
    }
};

}  // namespace conform_support
