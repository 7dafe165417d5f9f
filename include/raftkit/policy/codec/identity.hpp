#pragma once
// The codec that changes nothing.

#include <algorithm>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/concepts/codec.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace codec {

struct identity {
    static constexpr u32 id = 0;

    constexpr u32 room(u32 bytes) const noexcept { return bytes; }
    result<u32> encode(const chunk_place&, byte_span plain, mutable_byte_span into) const noexcept {
        return copy(plain, into);
    }
    result<u32> decode(const chunk_place&, byte_span coded, mutable_byte_span into) const noexcept {
        return copy(coded, into);
    }

private:
    static result<u32> copy(byte_span from, mutable_byte_span into) noexcept {
        if (from.size() > into.size())
            return error{errc::corrupt, 0, detail::store_errors.chunk_too_long, from.size()};
        std::ranges::copy(from, into.begin());
        return static_cast<u32>(from.size());
    }
};

static_assert(chunk_codec<identity>);

}  // namespace codec

RAFTKIT_NAMESPACE_END
