#pragma once
// Unpacks data directories that an earlier release wrote. Each test gets its own copy, which is
// deleted afterwards.

#include <doctest/doctest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

namespace compat {

class unpacked_data {
public:
    // Unpacks tests/compat/data/NAME.tar.zst.
    explicit unpacked_data(const std::string& name)
        : directory_(std::filesystem::temp_directory_path() /
                     ("raftkit-compat-" + std::to_string(::getpid()) + "-" + name)) {
        std::filesystem::remove_all(directory_);
        std::filesystem::create_directories(directory_);
        const std::string archive = RAFTKIT_SOURCE_DIRECTORY "/tests/compat/data/" + name;
        const std::string unpack =
            "cd '" + directory_.string() + "' && cmake -E tar xf '" + archive + ".tar.zst'";
        REQUIRE(std::system(unpack.c_str()) == 0);
    }
    unpacked_data(unpacked_data&&) = delete;
    ~unpacked_data() { std::filesystem::remove_all(directory_); }

    std::string operator/(const std::string& name) const { return (directory_ / name).string(); }

private:
    std::filesystem::path directory_;
};

}  // namespace compat
