#pragma once
// The items of a heartbeat batch and of its reply. A host repeats thousands of them in every
// heartbeat interval, so they use variable-length integers (LEB128) and take about 10 bytes each:
//
//   varint group | varint term | varint value | u32 digest of the sender's incarnation

#include <array>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The heartbeat of one group, or the reply to it.
struct heartbeat_item {
    u64 group = 0;
    term_t term;
    /// In a heartbeat, the leader's commit index. In a reply, 1 for "yes" and 0 for "no".
    u64 value = 0;
    u32 sender = 0;  ///< The digest_of_incarnation() of the sending node.
    friend bool operator==(const heartbeat_item&, const heartbeat_item&) = default;
};

/// Returns 32 bits that depend on all bits of `incarnation`.
constexpr u32 digest_of_incarnation(u64 incarnation) noexcept {
    return static_cast<u32>(incarnation ^ (incarnation >> 32U));
}

/// Collects encoded items. It keeps its memory when it is cleared.
class heartbeat_writer {
public:
    void add(const heartbeat_item& item) {
        if (bytes_.size() < size_ + item_bytes_max) bytes_.resize(2 * size_ + item_bytes_max);
        std::byte* at = bytes_.data() + size_;
        for (u64 number : {item.group, item.term.value, item.value}) {
            for (; number >= 0x80; number >>= 7U) *at++ = static_cast<std::byte>(number | 0x80U);
            *at++ = static_cast<std::byte>(number);
        }
        store_le(at, item.sender);
        size_ = static_cast<std::size_t>(at - bytes_.data()) + sizeof item.sender;
        ++count_;
    }
    void clear() noexcept { size_ = count_ = 0; }
    u32 count() const noexcept { return count_; }
    byte_span bytes() const noexcept { return {bytes_.data(), size_}; }

private:
    static constexpr std::size_t item_bytes_max = 3 * 10 + 4;

    lean_vector<std::byte> bytes_;
    std::size_t size_ = 0;
    u32 count_ = 0;
};

/// Decodes items. It is safe on any input.
class heartbeat_reader {
public:
    explicit heartbeat_reader(byte_span items) noexcept
        : at_(items.data()), end_(items.data() + items.size()) {}

    bool at_end() const noexcept { return at_ == end_; }
    /// Decodes the next item. Returns false if it is truncated or a number exceeds 64 bits.
    bool read(heartbeat_item& into) noexcept {
        if (!read(into.group) || !read(into.term.value) || !read(into.value) || end_ - at_ < 4)
            return false;
        into.sender = load_le<u32>(at_);
        at_ += sizeof into.sender;
        return true;
    }

private:
    bool read(u64& into) noexcept {
        into = 0;
        for (u32 shift = 0; at_ != end_; shift += 7) {
            const auto next = static_cast<u64>(*at_++);
            if (shift == 63 && next > 1) return false;
            into |= (next & 0x7fU) << shift;
            if (next < 0x80) return true;
        }
        return false;
    }

    const std::byte *at_, *end_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
