// Checks which overloads of `restore` make a typed state machine reject unlisted schemas.
#include <raftkit/typed_commands.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

namespace schemas_test {

using namespace raftkit;
using detail::restores_other_state;

struct item {
    std::string name;
    i64 size;
};

template <class... Ids>
struct shelf {
    struct state {
        std::vector<item> items;
        u64 balance;
    };
    using command_set = typed::commands<Ids...>;
    state snapshot() const { return {}; }
    void restore(state&&) {}
    void restore(const item&) {}
};

struct migrating_shelf : shelf<typed::id<1, item>> {
    struct state_0 {
        std::vector<item> items;
        i64 balance;
    };
    using shelf::restore;
    void restore(state_0&&) {}
};

TEST_CASE("an overload of restore that takes a command is not taken for a second state type") {
    CHECK_FALSE(restores_other_state<shelf<typed::id<1, item>>>);
    CHECK(restores_other_state<shelf<>>);
}

TEST_CASE("an overload of restore that takes a command does not hide a second state type") {
    CHECK(restores_other_state<migrating_shelf>);
}

}  // namespace schemas_test
