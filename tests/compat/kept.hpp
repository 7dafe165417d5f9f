#pragma once
// Unpacks data directories that an earlier release wrote. Each test gets its own copy, which is
// deleted afterwards.

#include <doctest/doctest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

namespace compat {

class kept {
public:
    // Unpacks tests/compat/data/NAME.tar.zst.
    explicit kept(const std::string& name)
        : place_(std::filesystem::temp_directory_path() /
                 ("raftkit-compat-" + std::to_string(::getpid()) + "-" + name)) {
        std::filesystem::remove_all(place_);
        std::filesystem::create_directories(place_);
        const std::string archive = RAFTKIT_SOURCE_DIRECTORY "/tests/compat/data/" + name;
        const std::string unpack =
            "cd '" + place_.string() + "' && cmake -E tar xf '" + archive + ".tar.zst'";
        REQUIRE(std::system(unpack.c_str()) == 0);
    }
    kept(kept&&) = delete;
    ~kept() { std::filesystem::remove_all(place_); }

    std::string operator/(const std::string& name) const { return (place_ / name).string(); }

private:
    std::filesystem::path place_;
};

}  // namespace compat
