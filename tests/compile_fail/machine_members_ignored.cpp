// warning: raftkit: the node ignores `durable_index` unless
// warning: raftkit: the node ignores `capture_delta` in a state machine with
// warning: raftkit: the node ignores `cuts_log_at_durable_index` in a state machine with
// warning: raftkit: the node ignores `keeps_no_state` in a state machine with
// warning: raftkit: the node ignores `restores_in_place` in a state machine with
// warning: raftkit: the node ignores `applies_off_loop` unless
// warning: raftkit: the node ignores `commands` unless
// warning: raftkit: the node ignores `needs_time` unless
// warning: raftkit: the node ignores `on_membership` unless
// warning: raftkit: the node ignores `restores_in_place` unless
// warning: raftkit: the node ignores `snapshot_schemas` unless
// warning: raftkit: the node ignores `version_of` unless
// warning: raftkit: the node ignores `frees_space` unless
// warning: raftkit: the node ignores `digest` unless
// warning: raftkit: the node ignores `write` and `read`
// warning: raftkit: the node calls `on_membership` of a state machine with `snapshot` only if
// warning: raftkit: the state machine has `next_due` or `on_due`, but no timer fires
// warning: raftkit: the state machine declares a snapshot `schema`, but not the state types
// warning: raftkit: `restore` takes a state of more than 1 MiB by value
// warning: raftkit: the node ignores `check_storage` unless
// modes: header_only precompiled
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

using namespace raftkit;

struct simple {
    void apply(std::string_view);
    std::string snapshot() const;
    void restore(std::string&&);
    void on_membership(log_id, const configuration&);
    instant next_due() const;
#ifdef FIXED
    static constexpr bool receives_membership = true, restores_in_place = false;
    void on_due(const command&);
    int commands = 0;
    static bool frees_space(std::string_view) noexcept;
#else
    static constexpr bool restores_in_place = true, keeps_no_state = true;
    void on_due(instant);
    enum { commands = 1 };
    bool frees_space(std::string_view) const;
    using snapshot_schemas = typed::schemas<>;
    static result<void> write(const std::string&, byte_sink&);
#endif
};

struct with_types {
    using command_set = typed::commands<typed::id<1, int>>;
    using state = std::array<char, 2'000'000>;
    static constexpr u32 schema = 1;
    static bool reads(u32) noexcept;
    void apply(int);
    const state& snapshot() const;
#ifdef FIXED
    using snapshot_schemas = typed::schemas<>;
    void restore(const state&);
    static u32 version_of(const int&);
    log_id durable_index() const noexcept;
#else
    void restore(state);
    static u32 version_of(int&);
    log_id durable_index() const;
    static constexpr bool cuts_log_at_durable_index = true;
    state capture_delta(const state&);
#endif
};

struct full : archetype::state_machine {
#ifndef FIXED
    bool needs_time = true, applies_off_loop = true;
    static bool restores_in_place();
    void on_membership(const configuration&);
#endif
};

struct durable : archetype::state_machine {
    log_id durable_index() const noexcept;
#ifndef FIXED
    bool check_storage();
#endif
};

struct full_with_timers : archetype::state_machine {
    instant next_due() const;
    void on_due(const command&);
#ifndef FIXED
    u64 digest() const;
#endif
};

static_assert(sizeof(timers::adapter<simple>) != 0);
static_assert(sizeof(timers::adapter<full_with_timers>) != 0);
static_assert(detail::diagnose_state_machine<full>::checked);
static_assert(detail::diagnose_state_machine<durable>::checked);
bool load(typed::adapter<with_types>& machine) { return machine.reads(0) && machine.restore({}); }
