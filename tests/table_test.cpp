// Compares the rows of tests/scenarios.md with the comments in which tests name the rows that they
// cover. Every row needs a test or a remark, and every number in a comment needs a row.
#include "support/coverage.hpp"

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <utility>

namespace {

namespace fs = std::filesystem;
using namespace coverage;

std::string read(const fs::path& path) {
    std::ifstream file(path, std::ios::binary);
    REQUIRE_MESSAGE(file.is_open(), path.string());
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

// Returns the claims of all tests.
std::vector<claim> all_claims() {
    const fs::path root = RAFTKIT_SOURCE_DIRECTORY "/tests";
    std::vector<claim> all;
    fs::recursive_directory_iterator walk(root);
    for (; walk != fs::recursive_directory_iterator(); ++walk) {
        const fs::path& path = walk->path();
        if (walk->is_directory() && path.filename() == "node_modules")
            walk.disable_recursion_pending();
        const std::string file = fs::relative(path, root).generic_string();
        const bool script =
            path.extension() == ".txt" && path.parent_path().filename() == "scripts";
        const bool cpp = file.ends_with("_test.cpp"), python = path.extension() == ".py";
        if (!walk->is_regular_file() || (!cpp && !python && !script)) continue;
        const language in = cpp ? language::cpp : python ? language::python : language::script;
        for (claim& each : claims_in(file, read(path), in)) all.push_back(std::move(each));
    }
    return all;
}

std::vector<std::string> numbers_of(const std::vector<claim>& claims) {
    std::vector<std::string> numbers;
    for (const claim& each : claims) numbers.push_back(each.number + " " + each.test);
    return numbers;
}

}  // namespace

TEST_CASE("every row of scenarios.md has a test or a remark, and every claimed number has a row") {
    const std::vector<claim> claims = all_claims();
    CHECK(claims.size() > 300);
    std::set<std::string> claimed;
    for (const claim& each : claims) claimed.insert(each.number);
    const std::vector<row> rows = rows_in(read(RAFTKIT_SOURCE_DIRECTORY "/tests/scenarios.md"));

    std::set<std::string> known;
    int scenarios = 0, bugs = 0;
    for (const row& each : rows) {
        CAPTURE(each.number);
        CHECK(known.insert(each.number).second);
        (is_number(each.number, true) ? scenarios : bugs) += 1;
        CHECK_FALSE(each.description.empty());
        CHECK_MESSAGE((claimed.contains(each.number) || !each.remark.empty()),
                      "no test names this row, and the row has no remark that explains why");
    }
    // These counts detect a row that was deleted or is malformed.
    CHECK(scenarios == 117);
    CHECK(known.contains("A1"));
    CHECK(known.contains("L158"));
    CHECK(bugs == 100);
    for (int bug = 1; bug <= 100; ++bug) CHECK_MESSAGE(known.contains(std::to_string(bug)), bug);
    for (const claim& each : claims) {
        CAPTURE(each.file);
        CAPTURE(each.test);
        CHECK_MESSAGE(known.contains(each.number), each.number << " has no row in scenarios.md");
        CHECK_MESSAGE(each.test != "?", each.number << ": the comment belongs to no test");
    }
}

TEST_CASE("a comment belongs to the test that it stands in, or before which it stands") {
    const std::string text =
        "// Scenario A1; known bugs 2,\n"
        "// 3 and 4: so it is. S001-5, known bug\n"
        "// 6\n"
        "TEST_CASE(\n    \"one \"\n    \"thing\") {  // scenario B7\n"
        "    f(\"// scenario C8\");  // scenarios C9 and C10, I-11, 12\n"
        "}\n"
        "// The scenario 13 and the bug 14 are none.\n"
        "TEST_CASE(\"an \\\"other\\\"\") {\n    // known bugs 15\n}\n// known bug 16\n";
    const std::vector<std::string> expected{
        "A1 one thing", "2 one thing",  "3 one thing",   "4 one thing",     "6 one thing",
        "B7 one thing", "C9 one thing", "C10 one thing", "15 an \"other\"", "16 ?"};
    CHECK(numbers_of(claims_in("a_test.cpp", text, language::cpp)) == expected);
    CHECK(numbers_of(claims_in("a.py",
                               "def f():  # scenario A1\n\ndef test_a():  # scenario A2\n"
                               "    '''scenario A3'''\n    g()  # known bug 4\n# scenario A5\n"
                               "def test_b():\n    pass\n",
                               language::python)) ==
          std::vector<std::string>{"A2 test_a", "4 test_a", "A5 test_b"});
    CHECK(numbers_of(claims_in("scripts/a.txt", "# Scenario A1.\nstart\n----\nscenario A2\n",
                               language::script)) == std::vector<std::string>{"A1 "});
}

TEST_CASE("a row has a number, a description and a remark") {
    const auto rows = rows_in(
        "| No. | Behaviour | Remark |\n|---|---|---|\n| D4 | first | |\n"
        "| 17 | second | a reason |\nD5 | no leading bar | |\n| D6 | too | many | cells |\n");
    REQUIRE(rows.size() == 2);
    CHECK(rows[0].number == "D4");
    CHECK(rows[0].description == "first");
    CHECK(rows[0].remark.empty());
    CHECK(rows[1].number == "17");
    CHECK(rows[1].remark == "a reason");
}
