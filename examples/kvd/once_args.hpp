#pragma once
// Parses the arguments of ONCE. A session's name contains everything that a server needs, including
// its expiry. A server therefore does not have to remember a new session, and cannot extend its
// lifetime. The formats of the name and of the command are:
//
//   cluster - until - 128 random bits, in hexadecimal       until: log time, in milliseconds
//   ONCE session number [DONE number] command ... | EXEC | SETTLE
//
// With --groups, the name ends with '@' and the decimal number of the session's group.

#include <array>
#include <string>

#include <raftkit/port/request_key.hpp>

#include "commands.hpp"

namespace kvd {

/// `group` is 0 without --groups.
std::string once_session_name(raftkit::u64 cluster, raftkit::instant until, raftkit::u64 random,
                              raftkit::u64 more_random, raftkit::u64 group = 0);

struct once_key {
    std::array<char, 24> session{};  // the session's expiry time and its 128 random bits
    raftkit::u64 number = 0, acknowledged = 0;

    /// Returns the request id in the library's form. The result points into this object, and must
    /// not outlive it.
    raftkit::any_member::request_key to_request_key() const;
};

/// Tracks the latest run of consecutive request numbers of one session on a connection. The
/// deduplication table executes such a run in order, even if an attempt of an earlier request ended
/// with an unknown outcome.
class once_sequence {
public:
    /// Records a request. Returns true if the same connection also sent the preceding number of
    /// this session, in which case the two requests must be executed in order.
    bool record(const once_key& key);

private:
    std::array<char, 24> session_{};
    raftkit::u64 first_ = 0, last_ = 0;  // 0 before the first request
};

struct once_args {
    once_key key;
    words command;  // the command and its arguments; never empty
};

/// Parses the arguments of ONCE into `into`. `group` is the group to which the session must belong,
/// or 0 without --groups. Returns an error message or "".
std::string parse_once_args(words args, raftkit::u64 cluster, once_args& into,
                            raftkit::u64 group = 0);

}  // namespace kvd
