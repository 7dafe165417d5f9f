// Runs the pairwise combinations of the features of open() that use header-only mode.

#include <adapters/support/combinations.hpp>

using namespace combination_tests;

TEST_CASE("the rows combine every two features in all four ways") {
    for (unsigned a = 0; a < feature_count; ++a) {
        for (unsigned b = 0; b < a; ++b) {
            unsigned seen = 0;
            for (const unsigned row : rows) seen |= 1U << ((row >> a & 1) * 2 + (row >> b & 1));
            CHECK_MESSAGE(seen == 0b1111, "features ", a, " and ", b);
        }
    }
}

TEST_CASE("the features of open() combine in header-only mode") { run_rows<false>(); }
