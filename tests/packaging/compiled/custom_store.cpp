// In precompiled mode, this file must be rejected with a message that names the missing header.
#include <raftkit/snapshot/store/memory.hpp>

#include "words.hpp"

auto open_in_memory(const raftkit::open_options& options) {
    return raftkit::open<words>(options.with(raftkit::memory_snapshots()));
}
