// warning: raftkit: `answer` returns another type than the query's `reply`
#include <raftkit/remote/service.hpp>

struct is_enabled {
    using reply = bool;
};
struct features {
#ifdef FIXED
    raftkit::result<bool> answer(const is_enabled&) const;
#else
    std::optional<bool> answer(const is_enabled&) const;
#endif
};
auto ask(const features& state) { return raftkit::remote::answer(state, is_enabled{}); }
