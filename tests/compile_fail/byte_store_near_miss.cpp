// warning: resembles the optional `bool ready_for(u64 bytes) const noexcept`
#include <raftkit/storage/byte_log.hpp>

using namespace raftkit;

struct rows {
    result<std::string> get(u64);
    result<void> commit(const byte_log::transaction&);
#ifdef FIXED
    bool ready_for(u64);
#else
    bool ready_for();
#endif
};
byte_log::adapter<rows> my_log{rows()};
