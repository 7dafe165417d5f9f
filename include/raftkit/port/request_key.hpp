#pragma once
// The request id, which identifies all attempts of one request, and its encoding in a log entry.
//
// Once a configuration in the log has enabled request ids (core::trait_keyed), every later command
// starts with the little-endian header below, which the code calls its frame. A command without a
// request id has only the first line of the header, with key_bytes set to 0.
//
//   u32 mark | u8 1 | u8 flags (1: in_order, 2: settles) | u8 key_bytes | u8 0
//   u64 number | u64 answered | i64 until | session, padded to 8 bytes | the command

#include <string_view>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace any_member {

/// The maximum length of request_key::session.
inline constexpr u32 key_bytes_max = 64;

/// The id of an idempotent request. See docs/guides/exactly-once.md.
struct request_key {
    /// Identifies the client with 1 to 64 bytes that no other client uses.
    std::string_view session;
    /// The sequence number of the request within its session, starting at 1.
    u64 number = 1;
    /// The client's promise not to retry any request whose number is below this value.
    u64 answered = 0;
    /// The time after which the request must not be executed, on the clock that all members derive
    /// from the timestamps in the log. Take it from latest_until() before the first attempt, and
    /// keep it unchanged for every retry.
    instant until{};
    /// If true, the request fails with `busy` until request `number - 1` has been executed or
    /// cancelled, or is below `answered`.
    bool in_order = false;
    /// If true, the attempt executes nothing, and only establishes the request's outcome. If an
    /// earlier attempt was executed, its result is returned. Otherwise the request is cancelled, so
    /// that it can never be executed.
    bool settles = false;
};

}  // namespace any_member

namespace detail {

inline constexpr u32 request_header_magic = 0x65636e6f;  // "once"
inline constexpr u32 plain_frame_bytes = 8, keyed_fixed_bytes = 32;
inline constexpr u32 keyed_frame_max = keyed_fixed_bytes + any_member::key_bytes_max;

constexpr u32 frame_bytes_for(std::size_t key_bytes) noexcept {
    return key_bytes == 0 ? plain_frame_bytes
                          : keyed_fixed_bytes + static_cast<u32>(round_up(key_bytes, 8));
}

constexpr bool is_valid_request_key(const any_member::request_key& key) noexcept {
    return !key.session.empty() && key.session.size() <= any_member::key_bytes_max &&
           key.number != 0 && key.until.ns >= 0;
}

// A remote client, whose session has 16 bytes, releases it with an attempt that settles the last
// possible request and has expired. Every version can store and forward that attempt. Without
// core::trait_session_release, it only frees the session's replies and ends its other requests.
inline constexpr std::size_t releasable_session_bytes = 16;
inline constexpr u64 release_number = ~u64{0};

constexpr any_member::request_key release_key(std::string_view session) noexcept {
    return {session, release_number, release_number, {}, false, true};
}
constexpr bool is_release(const any_member::request_key& key) noexcept {
    return key.settles && key.number == release_number && key.answered == release_number &&
           key.until.ns == 0 && key.session.size() == releasable_session_bytes;
}

class command_frame {
public:
    // Encodes the request id `key` as the header that precedes a command in the log. `key` must
    // satisfy is_valid_request_key(), or have an empty session for a command without a request id.
    explicit command_frame(const any_member::request_key& key = {}) noexcept
        : size_(frame_bytes_for(key.session.size())) {
        const u64 flags = (key.in_order ? 1 : 0) | (key.settles ? 2 : 0);
        store_le(bytes_,
                 request_header_magic | u64{1} << 32 | flags << 40 | u64{key.session.size()} << 48);
        if (key.session.empty()) return;
        store_le(bytes_ + 8, key.number);
        store_le(bytes_ + 16, key.answered);
        store_le(bytes_ + 24, key.until.ns);
        store_le(bytes_ + size_ - 8, u64{0});
        std::memcpy(bytes_ + keyed_fixed_bytes, key.session.data(), key.session.size());
    }
    byte_span bytes() const noexcept { return {bytes_, size_}; }
    // Turns the header into that of another request of the same session.
    void set_number(u64 number) noexcept { store_le(bytes_ + 8, number); }

private:
    std::byte bytes_[keyed_frame_max];
    u32 size_;
};

// Returns the command in `entry` without its request-id header. read_command_frame() must have
// accepted `entry`.
inline byte_span command_after_header(byte_span entry) noexcept {
    return entry.subspan(frame_bytes_for(load_le<u8>(entry.data() + 6)));
}

// Decodes the request id without validation, so `entry` must start with a complete request-id
// header. The returned session points into `entry`.
inline any_member::request_key decode_request_key(byte_span entry) noexcept {
    const u8 flags = load_le<u8>(entry.data() + 5), key_bytes = load_le<u8>(entry.data() + 6);
    if (key_bytes == 0) return {};
    return {as_text(entry.subspan(keyed_fixed_bytes, key_bytes)),
            load_le<u64>(entry.data() + 8),
            load_le<u64>(entry.data() + 16),
            {load_le<i64>(entry.data() + 24)},
            (flags & 1) != 0,
            (flags & 2) != 0};
}

// Validates the request-id header at the start of `entry`, and decodes it into `key`. Returns false
// if the header is malformed or of an unknown version. `key.session` points into `entry`, and is
// empty for a command without a request id.
inline bool read_command_frame(byte_span entry, any_member::request_key& key) noexcept {
    if (entry.size() < plain_frame_bytes) return false;
    const u64 word = load_le<u64>(entry.data());
    const u64 flags = word >> 40 & 0xff, key_bytes = word >> 48;
    const bool known =
        (word & 0xff'ffff'ffff) == (request_header_magic | u64{1} << 32) && flags <= 3;
    if (!known || key_bytes == 0) {
        key = {};
        return known && flags == 0;
    }
    if (key_bytes > any_member::key_bytes_max || entry.size() < frame_bytes_for(key_bytes))
        return false;
    key = decode_request_key(entry);
    return is_valid_request_key(key);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
