#include <raftkit/base/detail/lean_optional.hpp>

#include <memory>

#include <doctest/doctest.h>

using namespace raftkit;

TEST_CASE("a lean_optional destroys its value when it is replaced, reset or destroyed") {
    const auto counted = std::make_shared<int>(7);
    {
        detail::lean_optional<std::shared_ptr<int>> held;
        CHECK_FALSE(held);
        held.emplace(counted);
        held.emplace(counted);
        CHECK(counted.use_count() == 2);
        CHECK(**held == 7);
        held.reset();
        CHECK_FALSE(held);
        CHECK(counted.use_count() == 1);
        held.emplace(counted);
    }
    CHECK(counted.use_count() == 1);
}
