// warning: An object client has a function that resembles the optional `result<u64> free_bytes()`
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/concepts/diagnose.hpp>

using namespace raftkit;

struct client : archetype::object_client {
#ifdef FIXED
    result<u64> free_bytes();
#else
    result<u64> free_space();
#endif
};
static_assert(detail::diagnose_object_client<client>::checked);
