#pragma once
// While one lives, its thread offers the processor to others every 100 us. For a long computation
// of a library that can't be cut into pieces: the loop and the log's thread, woken on the same
// processor, would each wait for the scheduler's tick of up to 10 ms. A low priority would do the
// same, but could starve the thread while it holds a lock of the process.

#include <raftkit/base/instant.hpp>

namespace serving {

class giving_way {
public:
    // Without a timer of the system it does nothing. Requires: this thread has no other.
    giving_way() noexcept;
    giving_way(giving_way&&) = delete;
    ~giving_way();

    // Who takes the offer may keep the processor for a whole tick, so the offers have a price.
    static constexpr bool can_afford(raftkit::duration waited, raftkit::duration worked) noexcept {
        return waited < worked * 2 + raftkit::milliseconds(2);
    }

private:
    bool made_ = false;
};

}  // namespace serving
