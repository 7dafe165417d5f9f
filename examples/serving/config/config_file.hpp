#pragma once
// Parses a configuration file into its `name = value` lines. The table of options interprets them.

#include <string>
#include <vector>

namespace serving {

struct config_line {
    int number = 0;  ///< The line number, starting at 1.
    std::string name, value;
    /// The value including its quotes, as earlier versions of the servers read it.
    std::string raw_value;
    std::string why;  ///< Why the value is invalid, or empty.
};

struct config_file {
    std::vector<config_line> lines;
    std::string why;  ///< Why the file is invalid, with its path and line number, or empty.
};

config_file read_config(const std::string& path);

}  // namespace serving
