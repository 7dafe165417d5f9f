// Tests of which file in a directory is the current state, including after the directory was
// copied.

#include <iterator>

#include "member.hpp"

using namespace sqlited;
using namespace sqlited::testing;

namespace {

auto files_of(const folder& place) {
    return std::distance(fs::directory_iterator(place.path), fs::directory_iterator());
}

// Runs a member that writes one row and shuts down.
void write_row_and_shut_down(const folder& place) {
    member here(place.path);
    here.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(5)");
}

}  // namespace

TEST_CASE("the state is recovered if a copying tool omitted its symbolic link") {
    folder place("link-lost");
    write_row_and_shut_down(place);
    fs::remove(place.path + "/state.sqlite");
    member here(place.path);
    CHECK(here.last.index.value == 1);
    CHECK(rows(*here.machine, "SELECT a FROM t").find("[[5]]") != std::string::npos);
    CHECK(fs::read_symlink(place.path + "/state.sqlite") == "state-1.sqlite");
}

TEST_CASE("ambiguous state files are kept, and the error says what to do") {
    folder two("link-two"), copied("link-copied");
    write_row_and_shut_down(two);
    fs::remove(two.path + "/state.sqlite");
    fs::copy_file(two.path + "/state-1.sqlite", two.path + "/state-2.sqlite");
    write_row_and_shut_down(copied);
    fs::remove(copied.path + "/state.sqlite");
    fs::copy_file(copied.path + "/state-1.sqlite", copied.path + "/state.sqlite");
    for (const folder* each : {&two, &copied}) {
        CAPTURE(each->path);
        const auto before = files_of(*each);
        const auto opened = database::open(each->path);
        REQUIRE(!opened);
        CHECK(std::string(opened.why().where).find("link state.sqlite to the state-N") !=
              std::string::npos);
        CHECK(files_of(*each) == before);
    }
}

TEST_CASE("following the advice about a state.sqlite that is not a link keeps the data") {
    for (const bool only_copy : {false, true}) {
        CAPTURE(only_copy);
        folder place("link-advice"), aside("link-aside");
        write_row_and_shut_down(place);
        const std::string link = place.path + "/state.sqlite",
                          file = place.path + "/state-1.sqlite";
        fs::remove(link);
        fs::copy_file(file, link);
        if (only_copy) fs::remove(file);
        const auto opened = database::open(place.path);
        REQUIRE(!opened);
        CHECK(std::string(opened.why().where).find("remove") == std::string::npos);
        fs::rename(link, only_copy ? file : aside.path + "/state.sqlite");
        if (!only_copy) fs::create_symlink("state-1.sqlite", link);
        CHECK(rows(*member(place.path).machine, "SELECT a FROM t").find("[[5]]") !=
              std::string::npos);
    }
}
