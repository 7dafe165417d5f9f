#include <raftkit/node/detail/startup/state_owner.hpp>

#include <doctest/doctest.h>

namespace state_owner_tests {

using namespace raftkit;
using raftkit::detail::state_owner;

constexpr u64 directory = 5U << 16, other_directory = 6U << 16;
constexpr state_owner stored{7, 100, directory};

TEST_CASE("a state stays with its data directory, its history and its recovered group") {
    CHECK(stored.admits({1, 0, directory + 1}, {}));
    CHECK(stored.admits({7, 100, other_directory}, {}));
    CHECK(stored.admits({7, 200, raftkit::detail::recovered_incarnation(directory)}, {}));
    CHECK(stored.admits({7, 0, other_directory}, {true, {{{2}, directory}}}));

    CHECK_FALSE(stored.admits({7, 200, other_directory}, {}));
    CHECK_FALSE(stored.admits({8, 100, other_directory}, {}));
    CHECK_FALSE(state_owner{7, 0, directory}.admits({7, 0, other_directory}, {}));
}

TEST_CASE("an owner record that is empty or has any changed byte counts as missing") {
    CHECK(state_owner::decode(stored.encode()) == stored);
    CHECK_FALSE(state_owner::decode({}));
    for (std::size_t at = 0; at < stored.encode().size(); ++at) {
        state_owner::bytes changed = stored.encode();
        changed[at] ^= std::byte{1};
        CHECK_FALSE(state_owner::decode(changed));
    }
}

}  // namespace state_owner_tests
