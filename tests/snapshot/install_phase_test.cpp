#include <raftkit/snapshot/install_rules.hpp>

#include <doctest/doctest.h>

#include <vector>

using namespace raftkit;
using detail::install_phase;

namespace {

constexpr install_phase last_phase = install_phase::committed;

std::vector<install_phase> successors_of(install_phase now) {
    std::vector<install_phase> found;
    for (u8 next = 0; next <= static_cast<u8>(last_phase); ++next) {
        if (detail::is_valid_transition(static_cast<install_phase>(next), now))
            found.push_back(static_cast<install_phase>(next));
    }
    return found;
}

}  // namespace

TEST_CASE("an install passes through its phases in order and can be abandoned in each") {
    using phase = install_phase;
    using phases = std::vector<phase>;
    CHECK(successors_of(phase::none) == phases{phase::asking});
    CHECK(successors_of(phase::asking) == phases{phase::none, phase::probing, phase::creating});
    CHECK(successors_of(phase::probing) == phases{phase::none, phase::creating, phase::deciding});
    CHECK(successors_of(phase::fetching) == phases{phase::none, phase::publishing});
    CHECK(successors_of(phase::deciding) == phases{phase::none, phase::restoring});
    CHECK(successors_of(phase::restoring) == phases{phase::none, phase::gated, phase::filled});
    CHECK(successors_of(phase::gated) == phases{phase::none, phase::overwriting});
    CHECK(successors_of(phase::filled) == phases{phase::none, phase::committed});
    CHECK(successors_of(phase::committed) == phases{phase::none});
}

TEST_CASE("an install replaces the state only after the entire snapshot is stored") {
    detail::install one;
    CHECK_FALSE(one.runs());
    for (const install_phase next :
         {install_phase::asking, install_phase::creating, install_phase::comparing,
          install_phase::fetching, install_phase::publishing}) {
        one.enter(next);
        CHECK_FALSE(one.stored());
        CHECK_FALSE(one.is_irreversible());
    }
    one.enter(install_phase::deciding);
    CHECK(one.stored());
    one.enter(install_phase::restoring);
    CHECK_FALSE(one.is_irreversible());
    one.enter(install_phase::filled);
    CHECK(one.is_irreversible());
}
