// expect: raftkit: a state machine with `snapshot_schemas` also needs
// expect: raftkit: `snapshot_schemas` must list each schema only once
// expect: raftkit: the state machine lacks `restore(State&&)` for a type in its `snapshot_schemas`
#include <raftkit/typed_commands.hpp>

using namespace raftkit;

template <u32 Listed, class Old>
struct unversioned {
    using command_set = typed::commands<>;
    using snapshot_schemas = typed::schemas<typed::state_in<Listed, Old>>;
    int snapshot() const;
    void restore(int);
};
template <u32 Listed, class Old>
struct versioned : unversioned<Listed, Old> {
    static constexpr u32 schema = 1;
    static bool reads(u32) noexcept;
};

#ifdef FIXED
auto valid = typed::adapter<versioned<0, int>>().restore({});
#else
typed::adapter<unversioned<0, int>> without_schema;
auto lists_own = typed::adapter<versioned<1, int>>().restore({});
auto without_restore = typed::adapter<versioned<0, std::string>>().restore({});
#endif
