#pragma once
// Leaves out runs of zeros: for states that are mostly empty, such as a database's file with pages
// that nobody uses. It costs a fraction of what compression does, and bytes without such runs
// become 8 longer. A chunk is a sequence of
//
//   u32 zeros | u32 bytes | the bytes     an empty chunk has none
//
// and ends where the input ends.

#include <bit>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/concepts/codec.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace codec {

struct zero_runs {
    static constexpr u32 id = 1;
    static constexpr u32 head_bytes = 8;
    static constexpr std::size_t run_bytes_min = 32;  // a shorter run stays: its head is not free

    constexpr u32 room(u32 bytes) const noexcept { return bytes + head_bytes; }
    result<u32> encode(const chunk_place&, byte_span plain, mutable_byte_span into) const noexcept;
    result<u32> decode(const chunk_place&, byte_span coded, mutable_byte_span into) const noexcept;

private:
    // How many zeros `in` begins with.
    static std::size_t leading_zeros(byte_span in) noexcept {
        std::size_t at = 0;
        while (in.size() - at >= 8 && load_le<u64>(in.data() + at) == 0) at += 8;
        while (at < in.size() && in[at] == std::byte{}) ++at;
        return at;
    }
    // The first place from which run_bytes_min zeros follow one another, or the end. A window is
    // read from its back: behind its last other byte the next one begins.
    static std::size_t find_run(byte_span in) noexcept {
        std::size_t at = 0;
        while (in.size() - at >= run_bytes_min) {
            std::size_t back = run_bytes_min;
            while (back != 0 && load_le<u64>(in.data() + at + back - 8) == 0) back -= 8;
            if (back == 0) return at;
            const int zeros = std::countl_zero(load_le<u64>(in.data() + at + back - 8)) / 8;
            at += back - static_cast<std::size_t>(zeros);
        }
        return in.size();
    }
};

inline result<u32> zero_runs::encode(const chunk_place&, byte_span plain,
                                     mutable_byte_span into) const noexcept {
    byte_writer out(into);
    while (!plain.empty()) {
        const std::size_t zeros = leading_zeros(plain);
        plain = plain.subspan(zeros);
        const byte_span bytes = plain.first(find_run(plain));
        plain = plain.subspan(bytes.size());
        if (into.size() - out.position() < head_bytes + bytes.size())
            return error{errc::too_large, 0, detail::store_errors.zero_runs_no_space};
        out.put_u32(static_cast<u32>(zeros));
        out.put_u32(static_cast<u32>(bytes.size()));
        out.put_bytes(bytes);
    }
    return static_cast<u32>(out.position());
}

inline result<u32> zero_runs::decode(const chunk_place&, byte_span coded,
                                     mutable_byte_span into) const noexcept {
    byte_reader in(coded);
    byte_writer out(into);
    while (!in.at_end()) {
        const u32 zeros = in.take_u32(), count = in.take_u32();
        const byte_span bytes = in.take_bytes(count);
        const std::size_t left = into.size() - out.position();
        if (!in.ok() || zeros > left || count > left - zeros)
            return error{errc::corrupt, 0, detail::store_errors.zero_runs_corrupt, in.position()};
        out.put_zeros(zeros);
        out.put_bytes(bytes);
    }
    return static_cast<u32>(out.position());
}

static_assert(chunk_codec<zero_runs>);

}  // namespace codec

RAFTKIT_NAMESPACE_END
