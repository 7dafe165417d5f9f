// expect: raftkit: typed::binary needs a key_equal without state
#include <raftkit/typed/binary.hpp>

#include <unordered_set>

struct same_remainder {
    int divisor = 10;
    bool operator()(int a, int b) const { return a % divisor == b % divisor; }
};

#ifdef FIXED
using container = std::unordered_set<int>;
#else
using container = std::unordered_set<int, std::hash<int>, same_remainder>;
#endif

raftkit::result<void> check_value(const container& value) {
    return raftkit::typed::binary::check(value);
}
