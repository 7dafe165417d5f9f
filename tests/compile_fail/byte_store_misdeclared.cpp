// expect: a store of bytes lacks `result<std::string> get(u64 key)`
// expect: a store of bytes lacks `result<void> commit(const byte_log::transaction&)`
// expect: a byte store's optional `bytes` must be declared as `u64 bytes()`
#include <raftkit/storage/byte_log.hpp>

using namespace raftkit;

struct rows {
    result<std::string> get(u64);
    result<void> commit(const byte_log::transaction&);
    u64 bytes();
};

#ifdef FIXED
static_assert(sizeof(byte_log::adapter<rows>) != 0);
#else
struct wrong_get : rows {
    std::optional<std::string> get(u64);
};
struct wrong_commit : rows {
    bool commit(const byte_log::transaction&);
};
struct wrong_bytes : rows {
    result<u64> bytes();
};
byte_log::threaded<wrong_get> a{wrong_get()};
byte_log::adapter<wrong_commit> b{wrong_commit()};
byte_log::adapter<wrong_bytes> c{wrong_bytes()};
#endif
