#include <raftkit/open.hpp>

#include "headers_found.hpp"

TEST_CASE("open.hpp still includes the standard headers that it included in 0.1") {
    check_headers_found();
    std::this_thread::yield();
    CHECK(std::chrono::seconds(1) > std::chrono::milliseconds(1));
    int number = 0;
    const char text[] = "17";
    CHECK(std::from_chars(text, text + 2, number).ptr == text + 2);
    CHECK(std::ostringstream("a word").str() == "a word");
}
