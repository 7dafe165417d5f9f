// expect: raftkit: an object client must be copyable, because each snapshot reader gets its own
// expect: copy; see docs/reference/concepts.md
// expect: raftkit: an object client lacks `result<void> put(const std::string& name, byte_span)`;
// expect: see docs/reference/concepts.md
// expect: raftkit: an object client lacks `result<u64> get(const std::string& name, u64 offset,
// expect: mutable_byte_span into)`; see docs/reference/concepts.md
// expect: raftkit: an object client lacks `result<std::vector<std::string>> list(const std::string&
// expect: prefix, const std::string& after)`; see docs/reference/concepts.md
// expect: raftkit: an object client lacks `result<void> erase(const std::string& name)`; see
// expect: docs/reference/concepts.md
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using raftkit::archetype::object_client;
using raftkit::detail::diagnose_object_client;

#ifdef FIXED
#define WITHOUT(member)
#else
#define WITHOUT(member) member
#endif
struct without_copies : object_client {
    WITHOUT(without_copies(const without_copies&) = delete;)
};
struct without_put : object_client {
    WITHOUT(int put = 0;)
};
struct without_get : object_client {
    WITHOUT(int get = 0;)
};
struct without_list : object_client {
    WITHOUT(int list = 0;)
};
struct without_erase : object_client {
    WITHOUT(int erase = 0;)
};
static_assert(diagnose_object_client<without_copies>::checked &&
              diagnose_object_client<without_put>::checked);
static_assert(diagnose_object_client<without_get>::checked &&
              diagnose_object_client<without_list>::checked);
static_assert(diagnose_object_client<without_erase>::checked);
