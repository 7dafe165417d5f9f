#pragma once
// Packs forwarded requests with consecutive numbers, or their successful replies, into the payload
// of one `pass_ask` or `pass_tell`. The message has the first number, with `range_bit` set.
//
//   payload:  u32 "many" | items          item:  u32 value | u32 size | bytes
//
// The value of a request is its timeout. The value of a reply is the distance of its log index from
// the index in the message.

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/note.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline constexpr u64 range_bit = u64{1} << 63;

/// Iterates over the items of a payload. It stops at an item that is truncated.
class range_reader {
public:
    static constexpr u32 magic = 0x796e616d, magic_bytes = 4, header_bytes = 8;

    static bool is_range(byte_span payload) noexcept {
        return payload.size() >= magic_bytes && load_le<u32>(payload.data()) == magic;
    }
    /// `payload` has no items unless is_range() accepts it.
    range_reader(u64 first, byte_span payload) noexcept
        : number_(first & ~range_bit),
          rest_(is_range(payload) ? payload.subspan(magic_bytes) : byte_span()) {}

    bool has_item() const noexcept {
        return rest_.size() >= header_bytes && size() <= rest_.size() - header_bytes;
    }
    u64 number() const noexcept { return number_; }
    u32 value() const noexcept { return load_le<u32>(rest_.data()); }
    byte_span bytes() const noexcept { return rest_.subspan(header_bytes, size()); }
    void next() noexcept {
        rest_ = rest_.subspan(header_bytes + size());
        ++number_;
    }

private:
    std::size_t size() const noexcept { return load_le<u32>(rest_.data() + 4); }

    u64 number_;
    byte_span rest_;
};

/// Gathers the items for one peer.
class range_writer {
public:
    /// Returns whether the next item may have the given peer, number and size.
    bool accepts(node_id peer, u64 number, std::size_t size) const noexcept {
        return count_ == 0 ||
               (peer == peer_ && number == first_ + count_ &&
                !is_large_payload(payload_.size() + range_reader::header_bytes + size));
    }
    /// Adds the concatenation of `head` and `tail`. Requires accepts().
    void add(node_id peer, u64 number, u32 value, byte_span head, byte_span tail = {}) {
        std::byte header[range_reader::magic_bytes + range_reader::header_bytes];
        store_le(header, range_reader::magic);
        store_le(header + 4, value);
        store_le(header + 8, static_cast<u32>(head.size() + tail.size()));
        if (count_++ == 0) {
            peer_ = peer;
            first_ = number;
            payload_.append(header, header + range_reader::magic_bytes);
        }
        payload_.append(header + range_reader::magic_bytes, header + sizeof header);
        payload_.append(head.data(), head.data() + head.size());
        payload_.append(tail.data(), tail.data() + tail.size());
    }
    bool empty() const noexcept { return count_ == 0; }

    /// Calls `send(peer, number, first_value, payload)` unless the writer is empty, and empties it.
    /// A single item is passed as it is, in the form that every version reads.
    void flush(auto send) noexcept {
        if (count_ == 0) return;
        const byte_span all(payload_.data(), payload_.size());
        const range_reader first(first_, all);
        const bool is_single = std::exchange(count_, 0) == 1;
        send(peer_, is_single ? first_ : first_ | range_bit, first.value(),
             core::passed_bytes{bytes_view::of(is_single ? first.bytes() : all)});
        payload_.clear();
    }

private:
    lean_vector<std::byte> payload_;
    node_id peer_;
    u64 first_ = 0;
    u32 count_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
