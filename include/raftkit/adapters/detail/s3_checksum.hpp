#pragma once
// Computes the Content-MD5 header. S3 checks it against the uploaded bytes, and a bucket with
// Object Lock rejects uploads without a checksum. MD5 is used because S3-compatible services
// support it too. It detects corruption in transit, but does not protect against an attacker.

#include <algorithm>
#include <array>
#include <bit>
#include <string>

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

using md5_sum = std::array<u32, 4>;

// The constants of RFC 1321: the integer part of 2^32 * abs(sin(i)) for i from 1 to 64.
inline constexpr u32 md5_sines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391,
};

inline void add_md5_block(md5_sum& sum, const std::byte* block) noexcept {
    constexpr int rotations[4][4] = {
        {7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};
    u32 words[16];
    for (std::size_t at = 0; at < 16; ++at) words[at] = load_le<u32>(block + 4 * at);
    auto [a, b, c, d] = sum;
    const auto step = [&](u32 mixed, std::size_t word, std::size_t at) {
        const u32 rotated =
            std::rotl(a + mixed + md5_sines[at] + words[word % 16], rotations[at / 16][at % 4]);
        a = d;
        d = c;
        c = b;
        b += rotated;
    };
    for (std::size_t at = 0; at < 16; ++at) step((b & c) | (~b & d), at, at);
    for (std::size_t at = 16; at < 32; ++at) step((d & b) | (~d & c), 5 * at + 1, at);
    for (std::size_t at = 32; at < 48; ++at) step(b ^ c ^ d, 3 * at + 5, at);
    for (std::size_t at = 48; at < 64; ++at) step(c ^ (b | ~d), 7 * at, at);
    sum = {sum[0] + a, sum[1] + b, sum[2] + c, sum[3] + d};
}

inline md5_sum md5_of(byte_span bytes) noexcept {
    md5_sum sum = {0x67452301, 0xefcdab89, 0x98badcfe, 0x10325476};
    const u64 bits = u64{bytes.size()} * 8;
    for (; bytes.size() >= 64; bytes = bytes.subspan(64)) add_md5_block(sum, bytes.data());
    // The final blocks hold the remaining bytes, a 1 bit, zero padding, and the 8-byte length.
    std::array<std::byte, 128> end{};
    std::copy(bytes.begin(), bytes.end(), end.begin());
    end[bytes.size()] = std::byte{0x80};
    const std::size_t size = bytes.size() < 56 ? 64 : 128;
    store_le(end.data() + size - 8, bits);
    for (std::size_t at = 0; at < size; at += 64) add_md5_block(sum, end.data() + at);
    return sum;
}

// Returns the value of the Content-MD5 header: the 16-byte digest in Base64 (RFC 1864).
inline std::string content_md5(byte_span bytes) {
    constexpr char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    const md5_sum sum = md5_of(bytes);
    const auto byte = [&](std::size_t at) {
        return at < 16 ? sum[at / 4] >> (8 * (at % 4)) & 0xff : 0;
    };
    std::string text;
    for (std::size_t at = 0; at < 16; at += 3) {
        const u32 group = byte(at) << 16 | byte(at + 1) << 8 | byte(at + 2);
        for (const int shift : {18, 12, 6, 0}) text += alphabet[group >> shift & 63];
    }
    return text.replace(22, 2, "==");
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
