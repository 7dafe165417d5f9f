// warning: raftkit: the node ignores `durable_index` unless
// warning: raftkit: the node ignores `cuts_log_at_durable_index` unless
// warning: raftkit: the node ignores `capture_delta` unless
// warning: raftkit: the node ignores `schema` unless
// warning: raftkit: the node ignores `section` unless
// warning: raftkit: the node ignores `at` unless
// modes: precompiled
// Header-only mode reports these mistakes as errors, as the machine_* and image_* cases show.
#include <raftkit/concepts/archetypes.hpp>
#include <raftkit/open.hpp>
#include <raftkit/typed_commands.hpp>

using namespace raftkit;

struct account : archetype::state_machine {
    using command_set = typed::commands<typed::id<1, int>>;
    struct frozen {
        result<image_step> next(std::span<std::byte>);
#ifdef FIXED
        section_meta section() const;
#else
        section_meta section();
        log_id at() const;
#endif
    };
    void apply(int);
    result<frozen> capture();
    result<frozen> capture_delta(const frozen&);
    static constexpr bool cuts_log_at_durable_index = true;
    static constexpr u32 schema = 1;
#ifdef FIXED
    static bool reads(u32) noexcept;
    log_id durable_index() const noexcept;
#else
    log_id durable_index() const;
#endif
};
auto start(account& machine) { return open<account>(open_options(), std::move(machine)); }
