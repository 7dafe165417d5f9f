// expect: raftkit: the state machine lacks `void restore(Copy&&)`, where Copy is the return type of
// expect: `snapshot`; see docs/guides/state-machines.md
#include <raftkit/node/simple_machine.hpp>

struct words {
    std::string all;
    std::string apply(std::string_view word) { return all += word; }
    std::string snapshot() const { return all; }
#ifdef FIXED
    void restore(std::string&& copy) { all = std::move(copy); }
#endif
};
raftkit::simple_adapter<words> made;
