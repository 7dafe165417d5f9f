// expect: raftkit: each id and each type may appear only once
#include <raftkit/typed_commands.hpp>

struct add {};
struct reset {};
struct counter {
#ifdef FIXED
    static constexpr int reset_id = 2;
#else
    static constexpr int reset_id = 1;
#endif
    using command_set =
        raftkit::typed::commands<raftkit::typed::id<1, add>, raftkit::typed::id<reset_id, reset>>;
    void apply(const add&) {}
    void apply(const reset&) {}
    static int snapshot() { return 0; }
    void restore(int) {}
};
raftkit::result<void> run(raftkit::typed::adapter<counter>& adapted, raftkit::reply_sink& replies) {
    return adapted.apply({}, replies);
}
