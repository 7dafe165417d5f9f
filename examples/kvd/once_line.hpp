#pragma once
// Parses the arguments of ONCE. A session's name contains everything that a server needs, including
// its expiry. No server therefore has to remember a new session, and none can extend it:
//
//   cluster - until - 128 random bits, in hexadecimal       until: log time, in milliseconds
//   ONCE session number [DONE number] command ... | EXEC | SETTLE

#include <array>
#include <string>

#include <raftkit/port/request_key.hpp>

#include "commands.hpp"

namespace kvd {

std::string once_session_name(raftkit::u64 cluster, raftkit::instant until, raftkit::u64 random,
                              raftkit::u64 more_random);

struct once_key {
    std::array<char, 24> session{};  // `until`, and the random bits
    raftkit::u64 number = 0, done = 0;

    /// Returns the library's request key, which refers to this object's memory.
    raftkit::any_member::request_key for_node() const;
};

/// Tracks the latest run of consecutive request numbers of one session on a connection. The
/// deduplication table executes such a run in order, even if an attempt of an earlier request ended
/// with an unknown outcome.
class once_run {
public:
    /// Records a request. Returns whether the preceding number arrived on this connection.
    bool take(const once_key& key);

private:
    std::array<char, 24> session_{};
    raftkit::u64 first_ = 0, last_ = 0;  // 0 before the first request
};

struct once_line {
    once_key key;
    words command;  // not empty
};

/// Parses the arguments of ONCE into `into`. Returns an error message or "".
std::string read_once_line(words args, raftkit::u64 cluster, once_line& into);

}  // namespace kvd
