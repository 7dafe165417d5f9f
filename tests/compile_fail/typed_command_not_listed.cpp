// expect: raftkit: this type is not in the state machine's `command_set`
#include <raftkit/typed_commands.hpp>

struct add {};
struct reset {};
struct counter {
#ifdef FIXED
    using command_set = raftkit::typed::commands<raftkit::typed::id<1, add>>;
#else
    using command_set = raftkit::typed::commands<raftkit::typed::id<1, reset>>;
#endif
    void apply(const add&) {}
    static int snapshot() { return 0; }
    void restore(int) {}
};
std::string encoded() { return raftkit::typed::encode<counter>(add{}); }
