#pragma once
// Compile-time messages for a type that is not a valid codec or cipher (concepts/diagnose.hpp).

#include <raftkit/concepts/codec.hpp>
#include <raftkit/concepts/diagnose/say.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace lax {

template <class C>
concept room = requires(C& c, u32 bytes) {
    { c.room(bytes) } -> std::same_as<u32>;
};
template <class C>
concept encode = requires(C& c, const chunk_place& at, byte_span from, mutable_byte_span into) {
    { c.encode(at, from, into) } -> std::same_as<result<u32>>;
};
template <class C>
concept decode = requires(C& c, const chunk_place& at, byte_span from, mutable_byte_span into) {
    { c.decode(at, from, into) } -> std::same_as<result<u32>>;
};
template <class C>
concept key = requires(C& c) { c.key(); };
template <class C>
concept seal = requires(C& c, u64 key, byte_span bytes, mutable_byte_span into) {
    { c.seal(key, bytes, bytes, into) } -> std::same_as<bool>;
};
template <class C>
concept open = requires(C& c, u64 key, byte_span bytes, mutable_byte_span into) {
    { c.open(key, bytes, bytes, into) } -> std::same_as<bool>;
};

}  // namespace lax

template <class C>
struct diagnose_codec {
    RAFTKIT_SAY(std::copyable<C>,
                "a codec must be copyable, because each snapshot reader gets its own copy");
    RAFTKIT_SAY(need::codec_id<C>, "a codec lacks `static constexpr u32 id`");
    RAFTKIT_SAY_BOTH(lax::room<C>, need::codec_room<C>, "a codec", "u32 room(u32 bytes)",
                     "const noexcept");
    RAFTKIT_SAY_BOTH(lax::encode<C>, need::codec_encodes<C>, "a codec",
                     "result<u32> encode(const chunk_place&, byte_span plain, mutable_byte_span)",
                     "noexcept");
    RAFTKIT_SAY_BOTH(lax::decode<C>, need::codec_decodes<C>, "a codec",
                     "result<u32> decode(const chunk_place&, byte_span coded, mutable_byte_span)",
                     "noexcept");
    RAFTKIT_SAY(!lax::key<C> || !chunk_codec<C> || keyed_codec<C>,
                "a codec's optional `key` must be declared as `u64 key() const noexcept`");
    static constexpr bool checked = true;
};
template <class C>
struct diagnose_cipher {
    RAFTKIT_SAY(std::copyable<C>,
                "a cipher must be copyable, because each snapshot reader gets its own copy");
    RAFTKIT_SAY(need::codec_id<C>, "a cipher lacks `static constexpr u32 id`");
    RAFTKIT_SAY(need::cipher_overhead<C>, "a cipher lacks `static constexpr u32 overhead`");
    RAFTKIT_SAY_BOTH(lax::key<C>, need::cipher_key<C>, "a cipher", "u64 key()", "const noexcept");
    RAFTKIT_SAY_BOTH(
        lax::seal<C>, need::cipher_seals<C>, "a cipher",
        "bool seal(u64 key, byte_span bound, byte_span plain, mutable_byte_span sealed)",
        "noexcept");
    RAFTKIT_SAY_BOTH(
        lax::open<C>, need::cipher_opens<C>, "a cipher",
        "bool open(u64 key, byte_span bound, byte_span sealed, mutable_byte_span plain)",
        "noexcept");
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
