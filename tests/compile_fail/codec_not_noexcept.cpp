// expect: raftkit: a codec has `u32 room(u32 bytes)`, but it is not const noexcept; see
// expect: docs/reference/concepts.md
// expect: raftkit: a codec has `result<u32> encode(const chunk_place&, byte_span plain,
// expect: mutable_byte_span)`, but it is not noexcept; see docs/reference/concepts.md
// expect: raftkit: a codec has `result<u32> decode(const chunk_place&, byte_span coded,
// expect: mutable_byte_span)`, but it is not noexcept; see docs/reference/concepts.md
// expect: raftkit: a codec's optional `key` must be declared as `u64 key() const noexcept`; see
// expect: docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

#ifdef FIXED
#define QUALIFIED const noexcept
#else
#define QUALIFIED
#endif
struct room_may_throw : archetype::codec {
    u32 room(u32 bytes) QUALIFIED;
};
struct encode_may_throw : archetype::codec {
    result<u32> encode(const chunk_place&, byte_span, mutable_byte_span) QUALIFIED;
};
struct decode_may_throw : archetype::codec {
    result<u32> decode(const chunk_place&, byte_span, mutable_byte_span) QUALIFIED;
};
struct key_may_throw : archetype::codec {
    u64 key() QUALIFIED;
};
static_assert(detail::diagnose_codec<room_may_throw>::checked);
static_assert(detail::diagnose_codec<encode_may_throw>::checked);
static_assert(detail::diagnose_codec<decode_may_throw>::checked);
static_assert(detail::diagnose_codec<key_may_throw>::checked);
