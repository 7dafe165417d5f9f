// expect: raftkit: the state machine lacks `apply(const Command&)` for a type
#include <raftkit/typed_commands.hpp>

struct add {};
struct reset {};
struct counter {
    using command_set =
        raftkit::typed::commands<raftkit::typed::id<1, add>, raftkit::typed::id<2, reset>>;
    void apply(const add&) {}
#ifdef FIXED
    void apply(const reset&) {}
#endif
    static int snapshot() { return 0; }
    void restore(int) {}
};
raftkit::result<void> run(raftkit::typed::adapter<counter>& adapted, raftkit::reply_sink& replies) {
    return adapted.apply({}, replies);
}
