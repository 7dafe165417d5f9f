#pragma once
// What makes a request the same one, however often it is sent; and how it stands in the log. Once
// a list of members has core::trait_keyed, every command behind it has this frame. Little-endian:
//
//   u32 mark | u8 1 | u8 flags (1: in order, 2: settles) | u8 key_bytes | u8 0     plain: only this
//   u64 number | u64 answered | i64 until | key, padded to 8 | the command

#include <string_view>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace any_member {

inline constexpr u32 key_bytes_max = 64;

struct request_key {
    std::string_view session;  // 1 to 64 bytes that no other client has
    u64 number = 1;            // of the request in its session, from 1 on
    u64 answered = 0;          // no number below this one is asked for again
    // The log time up to which it may be executed: the machine's latest_until() at the first try,
    // and the same in every later one.
    instant until{};
    bool in_order = false;  // `busy` while number - 1 is neither executed nor given up
    bool settles = false;   // executes nothing: it ends as the request did, or that never will be
};

}  // namespace any_member

namespace detail {

inline constexpr u32 keyed_mark = 0x65636e6f;  // "once"
inline constexpr u32 plain_frame_bytes = 8, keyed_fixed_bytes = 32;
inline constexpr u32 keyed_frame_max = keyed_fixed_bytes + any_member::key_bytes_max;

constexpr u32 frame_bytes_for(std::size_t key_bytes) noexcept {
    return key_bytes == 0 ? plain_frame_bytes
                          : keyed_fixed_bytes + static_cast<u32>(round_up(key_bytes, 8));
}

constexpr bool is_sound(const any_member::request_key& key) noexcept {
    return !key.session.empty() && key.session.size() <= any_member::key_bytes_max &&
           key.number != 0 && key.until.ns >= 0;
}

class command_frame {
public:
    // Without a session: that of a plain command. Requires: else it is sound.
    explicit command_frame(const any_member::request_key& key = {}) noexcept
        : size_(frame_bytes_for(key.session.size())) {
        const u64 flags = (key.in_order ? 1 : 0) | (key.settles ? 2 : 0);
        store_le(bytes_, keyed_mark | u64{1} << 32 | flags << 40 | u64{key.session.size()} << 48);
        if (key.session.empty()) return;
        store_le(bytes_ + 8, key.number);
        store_le(bytes_ + 16, key.answered);
        store_le(bytes_ + 24, key.until.ns);
        store_le(bytes_ + size_ - 8, u64{0});
        std::memcpy(bytes_ + keyed_fixed_bytes, key.session.data(), key.session.size());
    }
    byte_span bytes() const noexcept { return {bytes_, size_}; }

private:
    std::byte bytes_[keyed_frame_max];
    u32 size_;
};

// Requires: read_command_frame() took it.
inline byte_span behind_frame(byte_span entry) noexcept {
    return entry.subspan(frame_bytes_for(load_le<u8>(entry.data() + 6)));
}

// Requires: the frame is whole. The key points into `entry`.
inline any_member::request_key key_in_frame(byte_span entry) noexcept {
    const u8 flags = load_le<u8>(entry.data() + 5), key_bytes = load_le<u8>(entry.data() + 6);
    if (key_bytes == 0) return {};
    return {as_text(entry.subspan(keyed_fixed_bytes, key_bytes)),
            load_le<u64>(entry.data() + 8),
            load_le<u64>(entry.data() + 16),
            {load_le<i64>(entry.data() + 24)},
            (flags & 1) != 0,
            (flags & 2) != 0};
}

// False: it has no frame that this program knows. `key` points into `entry`; that of a plain
// command has no session.
inline bool read_command_frame(byte_span entry, any_member::request_key& key) noexcept {
    if (entry.size() < plain_frame_bytes) return false;
    const u64 word = load_le<u64>(entry.data());
    const u64 flags = word >> 40 & 0xff, key_bytes = word >> 48;
    const bool known = (word & 0xff'ffff'ffff) == (keyed_mark | u64{1} << 32) && flags <= 3;
    key = {};
    if (!known || key_bytes == 0) return known && flags == 0;
    if (key_bytes > any_member::key_bytes_max || entry.size() < frame_bytes_for(key_bytes))
        return false;
    key = key_in_frame(entry);
    return is_sound(key);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
