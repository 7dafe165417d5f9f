#pragma once
// A state machine whose state can have any size and takes no memory.

#include <algorithm>
#include <span>

#include <raftkit/concepts/state_machine.hpp>

namespace node_tests {

using namespace raftkit;

// Its snapshot has `bytes` bytes, and its commands have no effect.
struct pattern_machine {
    struct image {
        u64 at, end;
        result<image_step> next(std::span<std::byte> into) noexcept {
            const u64 size = std::min<u64>(end - at, into.size());
            std::fill_n(into.begin(), size, mark_of(at));
            at += size;
            return image_step{static_cast<u32>(size), at == end, at == end};
        }
    };
    struct writer {
        pattern_machine* into;
        u64 seen = 0;
        result<void> write(const chunk& piece) noexcept {
            const byte_span got = piece.bytes.bytes();
            if (!got.empty() && got.front() != mark_of(piece.offset))
                return error{errc::corrupt, 0, "another chunk"};
            seen += got.size();
            return {};
        }
        void commit() noexcept { into->bytes = seen; }
    };
    static std::byte mark_of(u64 offset) noexcept { return std::byte(offset / 4096 % 251); }
    void apply(command_range, reply_sink&) noexcept {}
    result<image> capture() noexcept { return image{0, bytes}; }
    result<writer> restore(const snapshot_meta&) noexcept { return writer{this}; }
    u64 bytes = 0;
};

}  // namespace node_tests
