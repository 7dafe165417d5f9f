// expect: raftkit: a codec must be copyable, because each snapshot reader gets its own copy; see
// expect: docs/reference/concepts.md
// expect: raftkit: a codec lacks `static constexpr u32 id`; see docs/reference/concepts.md
// expect: raftkit: a codec lacks `u32 room(u32 bytes) const noexcept`; see
// expect: docs/reference/concepts.md
// expect: raftkit: a codec lacks `result<u32> encode(const chunk_place&, byte_span plain,
// expect: mutable_byte_span) noexcept`; see docs/reference/concepts.md
// expect: raftkit: a codec lacks `result<u32> decode(const chunk_place&, byte_span coded,
// expect: mutable_byte_span) noexcept`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using raftkit::archetype::codec;
using raftkit::detail::diagnose_codec;

#ifdef FIXED
#define WITHOUT(member)
#else
#define WITHOUT(member) member
#endif
struct without_copies : codec {
    WITHOUT(without_copies(const without_copies&) = delete;)
};
struct without_id : codec {
    WITHOUT(void id();)
};
struct without_room : codec {
    WITHOUT(int room = 0;)
};
struct without_encode : codec {
    WITHOUT(int encode = 0;)
};
struct without_decode : codec {
    WITHOUT(int decode = 0;)
};
static_assert(diagnose_codec<without_copies>::checked && diagnose_codec<without_id>::checked);
static_assert(diagnose_codec<without_room>::checked && diagnose_codec<without_encode>::checked);
static_assert(diagnose_codec<without_decode>::checked);
