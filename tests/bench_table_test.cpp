// Numbers that the kit publishes come from its own programs: who doubts one can run it.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <string>

#include "support/source_text.hpp"

namespace {

const std::string bench = RAFTKIT_SOURCE_DIRECTORY "/bench/";

std::string read_page(const std::string& name) {
    std::ifstream file(bench + name, std::ios::binary);
    REQUIRE(file.is_open());
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

// What stands between two headings.
std::string part(const std::string& of, const std::string& heading) {
    const std::size_t from = of.find("\n## " + heading);
    REQUIRE(from != std::string::npos);
    return of.substr(from + 1, of.find("\n## ", from + 1) - from - 1);
}

}  // namespace

TEST_CASE("every measured number names a program that is here, and the page says how to run it") {
    const std::string how = part(read_page("methods.md"), "How to run");
    const std::string measured = read_page("README.md");
    std::set<std::string> programs;
    for (const std::string_view line : tidy::lines_of(measured)) {
        // Rows that begin with a digit or a capital are headers, or belong to durable_cluster.
        if (!line.starts_with("| ") || line[2] < 'a' || line[2] > 'z') continue;
        programs.emplace(line.substr(2, line.find(' ', 2) - 2));
    }
    CHECK(programs.size() > 5);
    CHECK(programs.count("snapshot_targets") == 1);
    for (const std::string& each : programs) {
        CAPTURE(each);
        const bool script = each.ends_with(".sh") || each.ends_with(".py");
        CHECK(std::filesystem::exists(bench + each + (script ? "" : ".cpp")));
        CHECK(how.find((script ? "bench/" : "$B/") + each) != std::string::npos);
    }
}
