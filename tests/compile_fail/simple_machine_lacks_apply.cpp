// expect: raftkit: the state machine lacks `std::string apply(std::string_view)`; see
// expect: docs/guides/state-machines.md
#include <raftkit/node/simple_machine.hpp>

struct words {
    std::string all;
#ifdef FIXED
    std::string apply(std::string_view word) { return all += word; }
#endif
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};
raftkit::simple_adapter<words> made;
