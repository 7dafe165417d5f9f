// expect: raftkit: a cipher must be copyable, because each snapshot reader gets its own copy; see
// expect: docs/reference/concepts.md
// expect: raftkit: a cipher lacks `static constexpr u32 id`; see docs/reference/concepts.md
// expect: raftkit: a cipher lacks `static constexpr u32 overhead`; see docs/reference/concepts.md
// expect: raftkit: a cipher lacks `u64 key() const noexcept`; see docs/reference/concepts.md
// expect: raftkit: a cipher lacks `bool seal(u64 key, byte_span bound, byte_span plain,
// expect: mutable_byte_span sealed) noexcept`; see docs/reference/concepts.md
// expect: raftkit: a cipher lacks `bool open(u64 key, byte_span bound, byte_span sealed,
// expect: mutable_byte_span plain) noexcept`; see docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using raftkit::archetype::cipher;
using raftkit::detail::diagnose_cipher;

#ifdef FIXED
#define WITHOUT(member)
#else
#define WITHOUT(member) member
#endif
struct without_copies : cipher {
    WITHOUT(without_copies(const without_copies&) = delete;)
};
struct without_id : cipher {
    WITHOUT(void id();)
};
struct without_overhead : cipher {
    WITHOUT(void overhead();)
};
struct without_key : cipher {
    WITHOUT(int key = 0;)
};
struct without_seal : cipher {
    WITHOUT(int seal = 0;)
};
struct without_open : cipher {
    WITHOUT(int open = 0;)
};
static_assert(diagnose_cipher<without_copies>::checked && diagnose_cipher<without_id>::checked);
static_assert(diagnose_cipher<without_overhead>::checked && diagnose_cipher<without_key>::checked);
static_assert(diagnose_cipher<without_seal>::checked && diagnose_cipher<without_open>::checked);
