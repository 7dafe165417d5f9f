#pragma once
// Codecs one after the other, in the order of writing: chain<zstd, sealed<...>> compresses, then
// encrypts. Its id names them all, a byte each, the first lowest: two chains of the same codecs
// read each other's snapshots.

#include <array>
#include <tuple>
#include <utility>
#include <vector>

#include <raftkit/concepts/codec.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace codec {

template <chunk_codec... Codecs>
class chain {
    static constexpr std::size_t count = sizeof...(Codecs);
    static_assert(count >= 1 && count <= 4, "raftkit: codec::chain needs one to four codecs");
    static_assert(((Codecs::id >= 1 && Codecs::id <= 255) && ...),
                  "raftkit: each codec in a codec::chain must have an id from 1 to 255, so chains "
                  "cannot be nested");
    static constexpr std::size_t keyed = (std::size_t{0} + ... + keyed_codec<Codecs>);
    static_assert(keyed <= 1, "raftkit: at most one codec in a codec::chain may use a key");

public:
    static constexpr u32 id = [] {
        u32 all = 0, shift = 0;
        ((all |= Codecs::id << shift, shift += 8), ...);
        return all;
    }();

    chain() = default;
    explicit chain(Codecs... each) : codecs_(std::move(each)...) {}

    u64 key() const noexcept
        requires(keyed == 1)
    {
        u64 found = 0;
        const auto ask = [&](const auto& each) {
            if constexpr (keyed_codec<std::remove_cvref_t<decltype(each)>>) found = each.key();
        };
        std::apply([&](const auto&... each) { (ask(each), ...); }, codecs_);
        return found;
    }
    u32 room(u32 bytes) const noexcept { return room_before(count, bytes); }
    result<u32> encode(const chunk_place& at, byte_span plain, mutable_byte_span into) noexcept {
        return encode_from<0>(at, plain, into);
    }
    result<u32> decode(const chunk_place& at, byte_span coded, mutable_byte_span into) noexcept {
        return decode_from<count - 1>(at, coded, into);
    }

private:
    // What `bytes` may be in front of that codec.
    u32 room_before(std::size_t number, u32 bytes) const noexcept {
        std::size_t at = 0;
        const auto grow = [&](const auto& each) {
            if (at++ < number) bytes = each.room(bytes);
        };
        std::apply([&](const auto&... each) { (grow(each), ...); }, codecs_);
        return bytes;
    }
    template <std::size_t Number>
    result<u32> encode_from(const chunk_place& at, byte_span from,
                            mutable_byte_span into) noexcept {
        auto& codec = std::get<Number>(codecs_);
        if constexpr (Number + 1 == count) {
            return codec.encode(at, from, into);
        } else {
            std::vector<std::byte>& between = between_[Number];
            between.resize(codec.room(static_cast<u32>(from.size())));
            const result<u32> size = codec.encode(at, from, between);
            if (!size) return size;
            return encode_from<Number + 1>(at, byte_span(between).first(*size), into);
        }
    }
    template <std::size_t Number>
    result<u32> decode_from(const chunk_place& at, byte_span from,
                            mutable_byte_span into) noexcept {
        auto& codec = std::get<Number>(codecs_);
        if constexpr (Number == 0) {
            return codec.decode(at, from, into);
        } else {
            std::vector<std::byte>& between = between_[Number - 1];
            between.resize(room_before(Number, static_cast<u32>(into.size())));
            const result<u32> size = codec.decode(at, from, between);
            if (!size) return size;
            return decode_from<Number - 1>(at, byte_span(between).first(*size), into);
        }
    }

    std::tuple<Codecs...> codecs_;
    std::array<std::vector<std::byte>, count> between_;  // kept: chunks have one size
};

}  // namespace codec

RAFTKIT_NAMESPACE_END
