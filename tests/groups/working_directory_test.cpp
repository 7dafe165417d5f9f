// A relative data directory keeps its meaning when the application changes its working directory.

#include <doctest/doctest.h>

#include <filesystem>
#include <string>

#include <groups/support/hosts.hpp>

using namespace group_tests;

namespace {

namespace fs = std::filesystem;

class working_directory {
public:
    explicit working_directory(const fs::path& path) {
        fs::create_directory(path);
        fs::current_path(path);
    }
    ~working_directory() { fs::current_path(previous_); }

private:
    fs::path previous_ = fs::current_path();
};

void fill_segments_and_save(replicated<words>& node) {
    for (const char letter : {'a', 'b', 'c', 'd'})
        must(node.execute(std::string(600'000, letter), hang_timeout));
    must(node.snapshot(hang_timeout));
}

}  // namespace

TEST_CASE("a node and a host keep their relative directories after chdir") {
    hosts site(1);
    site.use_long_election_timeouts();
    const working_directory first(site.directory(8));
    open_options options;
    options.node = site.common.node;
    options.self(1).member(1, "127.0.0.1:0").data_in("node").log = false;
    options.storage = &site.disk;
    replicated<words> node = must(open<words>(options));
    group_host host = must(open_host(site.options(1).data_in("host")));

    const working_directory second(site.directory(9));
    replicated<words> group = must(host.open<words>(group_options(1).members({1})));
    fill_segments_and_save(node);
    fill_segments_and_save(group);
    CHECK(fs::is_empty("."));
}
