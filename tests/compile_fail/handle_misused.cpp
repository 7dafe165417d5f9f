// expect: raftkit: a read function must not modify the state machine, so declare its parameter as
// expect: raftkit: a read function must take one parameter, a const reference to the state machine
// expect: raftkit: a read function must return a copy instead of a reference, because the state
// expect: raftkit: a read function must return void or a movable type other than raftkit::error
// expect: raftkit: the callback must accept the result<T> that the same function returns
// expect: raftkit: async_execute() and the other async_ functions need #include
#include <raftkit/node/replicated.hpp>

struct words {
    std::string all;
    void apply(std::string_view word) { all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};

void use(raftkit::replicated<words>& node, raftkit::duration timeout) {
#ifdef FIXED
    (void)node.read([](const words& state) { return state.all; }, timeout);
    node.change_members({}, timeout, [](raftkit::result<void>) {});
#else
    (void)node.read([](words& state) { return state.all; }, timeout);
    (void)node.read_local([] { return 1; }, timeout);
    node.read([](const words& state) -> auto& { return state.all; }, timeout, [](auto) {});
    (void)node.read_recent([](const words&) { return raftkit::error{}; }, timeout, timeout);
    node.change_members({}, timeout, [](int) {});
    (void)node.async_members(timeout);
#endif
}
