// expect: raftkit: typed::binary needs a hasher that works when default-constructed
#include <raftkit/typed/binary.hpp>

#include <unordered_set>

#ifdef FIXED
using container = std::unordered_set<int>;
#else
using container = std::unordered_set<int, std::size_t (*)(int)>;
#endif

raftkit::result<void> check_value(const container& value) {
    return raftkit::typed::binary::check(value);
}
