#pragma once
// The call of a reader. Only the compiled part makes it, and so only it instantiates its result.

#include <raftkit/node/detail/compiled/reader.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

RAFTKIT_INLINE result<chunk> reader_stand_in::read(u32 section, u64 offset, u32 bytes_max) {
    return calls_->read(reader_, section, offset, bytes_max);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
