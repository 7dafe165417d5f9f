#pragma once
// The words of ONCE. A session's name holds all that a server needs, so none remembers who began
// one, and none can give it more time:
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

    // It points into this one.
    raftkit::any_member::request_key for_node() const;
};

// The newest run of consecutive numbers of one session that came over a connection. The table
// keeps them in order, also where a try of an earlier one has ended without deciding it.
class once_run {
public:
    // True: the number before it came over this connection.
    bool take(const once_key& key);

private:
    std::array<char, 24> session_{};
    raftkit::u64 first_ = 0, last_ = 0;  // 0: none came yet
};

struct once_line {
    once_key key;
    words command;  // not empty
};

// Why these are no such words, or empty.
std::string read_once_line(words args, raftkit::u64 cluster, once_line& into);

}  // namespace kvd
