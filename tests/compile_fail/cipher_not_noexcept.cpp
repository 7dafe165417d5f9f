// expect: raftkit: a cipher has `u64 key()`, but it is not const noexcept; see
// expect: docs/reference/concepts.md
// expect: raftkit: a cipher has `bool seal(u64 key, byte_span bound, byte_span plain,
// expect: mutable_byte_span sealed)`, but it is not noexcept; see docs/reference/concepts.md
// expect: raftkit: a cipher has `bool open(u64 key, byte_span bound, byte_span sealed,
// expect: mutable_byte_span plain)`, but it is not noexcept; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

#ifdef FIXED
#define QUALIFIED const noexcept
#else
#define QUALIFIED
#endif
struct key_may_throw : archetype::cipher {
    u64 key() QUALIFIED;
};
struct seal_may_throw : archetype::cipher {
    bool seal(u64, byte_span, byte_span, mutable_byte_span) QUALIFIED;
};
struct open_may_throw : archetype::cipher {
    bool open(u64, byte_span, byte_span, mutable_byte_span) QUALIFIED;
};
static_assert(detail::diagnose_cipher<key_may_throw>::checked);
static_assert(detail::diagnose_cipher<seal_may_throw>::checked);
static_assert(detail::diagnose_cipher<open_may_throw>::checked);
