#pragma once
// Tracks the progress of a vectored write, of which the kernel may accept any prefix.

#include <sys/uio.h>

#include <array>
#include <span>

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Presents a span of buffers as iovecs, and consumes them from the front as bytes are written.
class piece_cursor {
public:
    explicit piece_cursor(std::span<const byte_span> pieces) noexcept : pieces_(pieces) {
        skip_empty();
    }

    bool at_end() const noexcept { return at_ == pieces_.size(); }
    // Fills `vectors` with the unwritten bytes, and returns the number of iovecs used. Unless
    // at_end() is true, that is at least one, and none is empty.
    template <std::size_t Count>
    int fill(std::array<iovec, Count>& vectors) const noexcept {
        std::size_t used = 0;
        u64 written = written_;
        for (std::size_t i = at_; i < pieces_.size() && used < Count; ++i, written = 0) {
            if (pieces_[i].empty()) continue;
            // The cast is safe, because writev() only reads the buffers.
            auto* from = const_cast<std::byte*>(pieces_[i].data()) + written;
            vectors[used++] = {from, pieces_[i].size() - static_cast<std::size_t>(written)};
        }
        return static_cast<int>(used);
    }
    void advance(u64 bytes) noexcept {
        while (bytes > 0) {
            const u64 left = pieces_[at_].size() - written_;
            if (bytes < left) {
                written_ += bytes;
                return;
            }
            bytes -= left;
            ++at_;
            written_ = 0;
            skip_empty();
        }
    }

private:
    void skip_empty() noexcept {
        while (at_ < pieces_.size() && pieces_[at_].empty()) ++at_;
    }

    std::span<const byte_span> pieces_;
    std::size_t at_ = 0;
    u64 written_ = 0;  // the bytes of pieces_[at_] that are already written
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
