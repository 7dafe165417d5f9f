// Runs the pairwise combinations of the features of open() that use precompiled mode.

#include <adapters/support/combinations.hpp>

TEST_CASE("the features of open() combine in precompiled mode") {
    combination_tests::run_rows<true>();
}
