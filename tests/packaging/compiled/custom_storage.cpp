// In precompiled mode, this file must be rejected with a message that names the missing header.
#include <raftkit/storage/memory_storage.hpp>

#include "words.hpp"

auto open_words(const raftkit::open_options& options) {
#ifdef FIXED  // The lint run checks this variant.
    return raftkit::open<word_list>(options);
#else
    return raftkit::open<word_list>(options.with(raftkit::memory_storage()));
#endif
}
