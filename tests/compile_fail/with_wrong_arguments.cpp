// expect: raftkit: an argument of with() is no policy
// expect: raftkit: an argument of with() is a policy of two kinds
// expect: raftkit: with() has two policies of one kind
#include <raftkit/policy/with.hpp>

using namespace raftkit;

#ifdef FIXED
auto right = presets::with(trigger::entries{}, retention::newest{});
#else
struct both : trigger::entries, retention::newest {};
auto none = presets::with(10'000);
auto ambiguous = presets::with(both{});
auto twice = presets::with(trigger::entries{}, trigger::interval{});
#endif
