// expect: raftkit: a state machine with `on_due` needs #include <raftkit/timers.hpp>
#include <raftkit/exactly_once.hpp>
#ifdef FIXED
#include <raftkit/timers.hpp>
#endif

struct alarm_clock {
    void apply(std::string_view) {}
    void on_due(const raftkit::command&) {}
    static raftkit::instant next_due() { return raftkit::never; }
    static std::string snapshot() { return {}; }
    void restore(std::string&&) {}
};
auto wrapped() { return raftkit::any_member::exactly_once<alarm_clock>(alarm_clock{}); }
