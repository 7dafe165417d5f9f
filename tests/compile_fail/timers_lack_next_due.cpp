// expect: raftkit: a state machine with `on_due` also needs `instant next_due() const`
#include <raftkit/timers.hpp>

struct alarm_clock {
    void apply(std::string_view) {}
    void on_due(const raftkit::command&) {}
#ifdef FIXED
    static raftkit::instant next_due() { return raftkit::never; }
#endif
    static std::string snapshot() { return {}; }
    void restore(std::string&&) {}
};
static_assert(sizeof(raftkit::timers::adapter<alarm_clock>) != 0);
