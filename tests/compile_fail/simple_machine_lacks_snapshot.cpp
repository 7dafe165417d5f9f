// expect: raftkit: the state machine lacks `std::string snapshot() const`; see
// expect: docs/guides/state-machines.md
#include <raftkit/node/simple_machine.hpp>

struct words {
    std::string all;
    std::string apply(std::string_view word) { return all += word; }
#ifdef FIXED
    std::string snapshot() const { return all; }
#endif
    void restore(std::string&& copy) { all = std::move(copy); }
};
raftkit::simple_adapter<words> made;
