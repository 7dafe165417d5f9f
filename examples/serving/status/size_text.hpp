#pragma once
// Formats a size for people, such as "1.2 GiB".

#include <cstdio>
#include <iterator>
#include <string>

#include <raftkit/core/types.hpp>

namespace serving {

inline std::string size_text(raftkit::u64 bytes) {
    constexpr const char* units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB"};
    double value = static_cast<double>(bytes);
    std::size_t unit = 0;
    for (; value >= 1024 && unit + 1 < std::size(units); ++unit) value /= 1024;
    char text[40];
    std::snprintf(text, sizeof text, unit == 0 ? "%.0f %s" : "%.1f %s", value, units[unit]);
    return text;
}

}  // namespace serving
