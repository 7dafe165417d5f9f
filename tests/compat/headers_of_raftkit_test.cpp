#include <raftkit/raftkit.hpp>

#include "headers_found.hpp"

TEST_CASE("raftkit.hpp still includes the standard headers that it included in 0.1") {
    check_headers_found();
}
