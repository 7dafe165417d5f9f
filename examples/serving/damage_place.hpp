#pragma once
// Where something is damaged, for the last line of a server and for inspect.

#include <filesystem>
#include <string>
#include <string_view>

#include <raftkit/base/ordinal.hpp>

namespace serving {

// "PATH", or "PATH at offset N". The kit reports 0 where there is no offset, so that counts only of
// what can lie at the start of a file; and the number that comes with a missing file is none.
inline std::string damage_place(const std::string& path, raftkit::u64 offset,
                                std::string_view what) {
    const auto is_of = [&](std::string_view part) {
        return what.find(part) != std::string_view::npos;
    };
    std::error_code ignored;
    const bool has_offset = (offset != 0 || is_of("header") || is_of("chunk")) &&
                            std::filesystem::exists(path, ignored);
    return has_offset ? path + " at offset " + std::to_string(offset) : path;
}

}  // namespace serving
