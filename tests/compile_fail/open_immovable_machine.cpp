// expect: raftkit: the state machine cannot be moved, for example because it contains a mutex.
// modes: precompiled
#include <mutex>

#include <raftkit/open.hpp>

struct guarded {
    int limit = 0;
    std::mutex mutex{};
    void apply(std::string_view) {}
    std::string snapshot() const { return {}; }
    void restore(std::string&&) {}
};
#ifdef FIXED
auto node = raftkit::open<guarded>(raftkit::open_options(), {std::in_place, 5});
#else
auto node = raftkit::open<guarded>(raftkit::open_options(), guarded{5});
#endif
