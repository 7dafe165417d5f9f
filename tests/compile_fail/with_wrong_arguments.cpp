// expect: raftkit: an argument of with() satisfies no policy concept; check the name, signature and
// expect: noexcept of its member function against docs/reference/concepts.md
// expect: raftkit: an argument of with() satisfies more than one policy concept; declare it as a
// expect: named member of a struct that derives from default_policies instead
// expect: raftkit: with() was given two policies of the same kind; combine them into one, for
// expect: example with trigger::any_of or tee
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
