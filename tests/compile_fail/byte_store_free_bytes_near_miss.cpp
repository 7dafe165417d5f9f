// warning: A store of bytes has a function that resembles the optional `result<u64> free_bytes()`
#include <raftkit/storage/byte_log.hpp>

using namespace raftkit;

struct rows {
    result<std::string> get(u64);
    result<void> commit(const byte_log::transaction&);
#ifdef FIXED
    result<u64> free_bytes();
#else
    u64 free_bytes();
#endif
};
static_assert(sizeof(byte_log::adapter<rows>) != 0);
