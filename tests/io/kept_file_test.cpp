// Tests the reloading of small files, such as certificates and keys.

#include <raftkit/io/detail/kept_file.hpp>

#include <doctest/doctest.h>

#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <string>

TEST_CASE("a file with a relative path is reloaded from the same directory after chdir") {
    namespace fs = std::filesystem;
    const fs::path previous = fs::current_path();
    const fs::path root = fs::temp_directory_path() / ("raftkit-kept-" + std::to_string(getpid()));
    fs::create_directories(root / "other");
    raftkit::detail::kept_file file;
    const auto text_of = [&](const char* path) {
        CHECK(file.read(path, raftkit::detail::readers::anybody, 100).empty());
        return std::string(file.text().reveal());
    };
    fs::current_path(root);
    std::ofstream("ca.pem") << "first";
    CHECK(text_of("ca.pem") == "first");
    std::ofstream("ca.pem") << "renewed";
    fs::current_path("other");
    std::ofstream("ca.pem") << "unrelated";
    CHECK(text_of("ca.pem") == "renewed");
    CHECK(text_of("./ca.pem") == "unrelated");
    fs::current_path(previous);
    fs::remove_all(root);
}
