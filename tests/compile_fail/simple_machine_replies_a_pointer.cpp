// expect: raftkit: the state machine's `apply` must return void, a string, or a trivially copyable
// expect: value that is not a pointer or a view; see docs/guides/state-machines.md
#include <raftkit/node/simple_machine.hpp>

struct words {
    std::string all;
#ifdef FIXED
    int apply(std::string_view word) { return static_cast<int>(word.size()); }
#else
    int* apply(std::string_view) { return nullptr; }
#endif
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};
raftkit::simple_adapter<words> made;
