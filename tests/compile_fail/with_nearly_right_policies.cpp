// expect: a snapshot trigger lacks `trigger_verdict due(const growth&, instant now) noexcept`
// expect: a compaction policy has `index_t keep_from(const log_shape&)`, but it is not noexcept
// expect: a retention policy has `bool keeps(const kept_snapshot&, instant now)`, but it is not
// expect: a throttle lacks `instant admit(const bulk_request&, instant now) noexcept`
// expect: an executor has `void run(operation& job)`, but it is not noexcept
// expect: each event handler of an observer must be declared as `void on(const Event&) noexcept`
// expect: a corruption policy lacks `static constexpr bool repairs`
// expect: an install conflict policy lacks `clash_verdict decide(const install_clash&) const
// expect: the optional `quota` policy must have a type `slot`
// expect: Policies lacks the member `compaction`
#include <raftkit/node/open_options.hpp>

using namespace raftkit;

#ifdef FIXED
struct my_trigger {
    trigger_verdict due(const growth&, instant) noexcept;
};
auto chosen = open_options().with(my_trigger());
#else
struct my_trigger {
    bool due(const auto&, instant) noexcept;
};
struct my_compaction {
    index_t keep_from(const log_shape&);
};
struct my_retention {
    bool keeps(const kept_snapshot&, instant) noexcept;
};
struct my_throttle {
    duration admit(const bulk_request&, instant) noexcept;
    duration admit(u64 bytes) noexcept;
};
struct my_executor {
    void run(operation&);
};
struct my_observer {
    void on(const compacted&) noexcept;
    void on(const log_persisted&);
};
struct my_corruption {
    damage_verdict decide(const damage&) const noexcept;
};
struct my_conflict {
    bool decide(const install_clash&) const noexcept;
};
struct my_quota {
    struct slot {};
};
struct my_preset {
    raftkit::trigger::entries trigger;
};
auto a = open_options().with(my_trigger());
auto b = presets::with(my_compaction());
auto c = presets::with(my_retention());
auto d = presets::with(my_throttle());
auto e = presets::with(my_executor());
auto f = presets::with(my_observer());
auto g = presets::with(my_corruption());
auto h = presets::with(my_conflict());
auto i = presets::with(my_quota());
auto j = open_options().with(my_preset());
#endif
