#pragma once
// What kvd is told beside what every server is (serving/options.hpp).

#include <serving/options.hpp>

namespace kvd {

enum class follower_reads : unsigned char { redirect, stale, linearizable };

struct options : serving::options {
    raftkit::u64 max_memory = 0;  // 0: no limit
    raftkit::u64 value_bytes_max = 4u << 20;
    follower_reads follower = follower_reads::redirect;
    raftkit::u64 staleness_ms = 0;
    raftkit::u64 groups = 0;  ///< The value of --groups, or 0 if the flag was not given.
    bool repair = false;      ///< The value of --repair.

    /// Returns the limit for a log entry, which holds a value, an MSET or a transaction.
    raftkit::u64 command_bytes_max() const { return value_bytes_max + (1u << 20); }
    std::string log_directory() const { return groups == 0 ? data : data + "/log"; }
};

using serving::wish;
struct parsed : serving::parsed {
    options values;
};

extern const serving::program program;
parsed parse_options(int count, char** arguments);

}  // namespace kvd
