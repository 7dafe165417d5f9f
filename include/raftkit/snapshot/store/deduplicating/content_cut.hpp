#pragma once
// Where to cut a stream so that the same bytes are cut in the same places, wherever they stand: a
// byte that is inserted changes one chunk, maybe two, and not all that follow. A hash rolls over
// the last 64 bytes, and a chunk ends where it begins with enough zeros (gear hash and normalised
// chunking: FastCDC, Xia et al. 2016). Up to the average it takes more of them, beyond it fewer, so
// that most chunks are nearly as long as the average.

#include <array>
#include <bit>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct cut_options {
    u32 bytes_min = 16u << 10;
    u32 bytes_average = 64u << 10;
    u32 bytes_max = 256u << 10;

    result<void> validate() const noexcept {
        if (bytes_min < 64 || bytes_min >= bytes_average)
            return detail::option_errors.bytes_min.with(bytes_min, bytes_average);
        if (bytes_max <= bytes_average || bytes_max > 1u << 20)
            return detail::option_errors.bytes_max.with(bytes_max, bytes_average);
        return {};
    }
};

namespace detail {

// Part of the format: another table cuts elsewhere, and nothing that is stored would be found
// again.
inline constexpr std::array<u64, 256> gear_table = [] {
    std::array<u64, 256> made{};
    prng dice(0x67656172);
    for (u64& each : made) each = dice.next();
    return made;
}();

}  // namespace detail

// How long the chunk is that `bytes` begins with. Requires: bytes_max of them, or the rest of
// the stream. O(result).
inline std::size_t first_cut(byte_span bytes, const cut_options& options) noexcept {
    constexpr int steps = 2;  // bits more and less than the average needs
    const int bits = static_cast<int>(std::bit_width(options.bytes_average)) - 1;
    const std::size_t end = std::min<std::size_t>(bytes.size(), options.bytes_max);
    const std::size_t average = std::min<std::size_t>(end, options.bytes_average);
    std::size_t at = std::min<std::size_t>(end, options.bytes_min);
    u64 hash = 0;
    const auto roll = [&](std::size_t upto, int zeros) {
        for (; at < upto; ++at) {
            hash = (hash << 1) + detail::gear_table[static_cast<u8>(bytes[at])];
            if (hash >> (64 - zeros) == 0) return true;
        }
        return false;
    };
    if (roll(average, bits + steps) || roll(end, bits - steps)) ++at;
    return at;
}

RAFTKIT_NAMESPACE_END
