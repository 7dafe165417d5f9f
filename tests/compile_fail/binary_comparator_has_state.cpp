// expect: raftkit: typed::binary needs a comparator without state
#include <raftkit/typed/binary.hpp>

#include <set>

struct order {
    bool descending = false;
    bool operator()(int a, int b) const { return descending ? b < a : a < b; }
};

#ifdef FIXED
using container = std::set<int>;
#else
using container = std::set<int, order>;
#endif

raftkit::result<void> check_value(const container& value) {
    return raftkit::typed::binary::check(value);
}
