// expect: raftkit: the state machine needs `static constexpr u32 commands`
#include <raftkit/typed_commands.hpp>

struct add {};
struct reset {};
struct counter {
    using command_set = raftkit::typed::commands<raftkit::typed::id<1, add, 2>>;
#ifdef FIXED
    static constexpr raftkit::u32 commands = 2;
#endif
    void apply(const add&) {}
    static int snapshot() { return 0; }
    void restore(int) {}
};
raftkit::result<void> run(raftkit::typed::adapter<counter>& adapted, raftkit::reply_sink& replies) {
    return adapted.apply({}, replies);
}
