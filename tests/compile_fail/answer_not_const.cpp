// expect: raftkit: the state machine lacks `answer(const Query&) const`
#include <raftkit/remote/service.hpp>

struct count {
    using reply = int;
};
struct tables {
    std::string state_directory() const;
#ifdef FIXED
    int answer(const count&) const;
#else
    int answer(const count&);
#endif
};
auto ask(const tables& state) { return raftkit::remote::answer(state, count{}); }
