#pragma once
// How far a write of many pieces has come: the kernel takes as many bytes as it likes.

#include <sys/uio.h>

#include <array>
#include <span>

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A span of pieces as iovecs, consumed from the front as the kernel takes bytes.
class piece_cursor {
public:
    explicit piece_cursor(std::span<const byte_span> pieces) noexcept : pieces_(pieces) {
        skip_empty();
    }

    bool at_end() const noexcept { return at_ == pieces_.size(); }
    // Ensures: at least one non-empty vector unless at_end().
    template <std::size_t Count>
    int fill(std::array<iovec, Count>& vectors) const noexcept {
        std::size_t used = 0;
        u64 taken = taken_;
        for (std::size_t i = at_; i < pieces_.size() && used < Count; ++i, taken = 0) {
            if (pieces_[i].empty()) continue;
            auto* from =
                const_cast<std::byte*>(pieces_[i].data()) + taken;  // writev does not write to it
            vectors[used++] = {from, pieces_[i].size() - static_cast<std::size_t>(taken)};
        }
        return static_cast<int>(used);
    }
    void advance(u64 bytes) noexcept {
        while (bytes > 0) {
            const u64 left = pieces_[at_].size() - taken_;
            if (bytes < left) {
                taken_ += bytes;
                return;
            }
            bytes -= left;
            ++at_;
            taken_ = 0;
            skip_empty();
        }
    }

private:
    void skip_empty() noexcept {
        while (at_ < pieces_.size() && pieces_[at_].empty()) ++at_;
    }

    std::span<const byte_span> pieces_;
    std::size_t at_ = 0;
    u64 taken_ = 0;  // of pieces_[at_]
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
