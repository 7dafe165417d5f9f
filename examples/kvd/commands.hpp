#pragma once
// The command table: one row a command. From it come arity errors, COMMAND, what MULTI may queue,
// where a command runs (through the log, as a linearizable read, or on this node at once) and what
// a log entry calls it.

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include <raftkit/base/error.hpp>
#include <serving/security/role.hpp>

#include "resp.hpp"

namespace kvd {

class database;
class session;

using words = std::span<const std::string_view>;

// A data command runs inside apply (writes) or after a read barrier (reads): on entry and state
// alone.
struct data_call {
    database& data;
    words args;
    reply_writer& reply;
};

enum command_flag : unsigned {
    write_flag = 1,    // goes through the log
    read_flag = 2,     // linearizable read
    denyoom_flag = 4,  // refused beyond --max-memory
    fast_flag = 8,
    admin_flag = 16,
    stale_flag = 32,    // answered by every node at once
    loading_flag = 64,  // also before the node serves
    no_multi_flag = 128,
    clock_flag = 256  // a read whose reply depends on the current time
};

struct command_row {
    std::uint8_t code;  // in log entries: never changes meaning
    const char* name;
    int arity;  // negative: at least
    unsigned flags;
    int first_key, last_key, step;
    const char* group;
    void (*data)(data_call&);
    void (*local)(session&, words);
    serving::role needs;  // a subcommand has its own
};

// The codes that need special treatment. `watch_check_code` has no row (see keyspace.hpp).
inline constexpr std::uint8_t get_code = 1, set_code = 2, mget_code = 4, append_code = 12,
                              extended_set_code = 20, watch_code = 35, unwatch_code = 36,
                              watch_check_code = 37;

/// Returns true if the command belongs to command version 1, which older nodes cannot execute.
inline bool needs_agreement(const command_row& row) { return row.code >= extended_set_code; }
/// Returns the row that executes `args`, which must have a valid arity. This is `row` itself,
/// except for a SET with an option that command version 0 lacks.
const command_row& variant_for(const command_row& row, words args);

std::span<const command_row> command_table();
const command_row* find_command(std::string_view name);
const command_row* find_command(std::uint8_t code);
bool arity_fits(int arity, std::size_t count);
bool arity_fits(const command_row& row, std::size_t count);
// The same of a container's subcommands, in Redis's words; empty if these words fit.
// `hints`: also what may have been meant. To look for that takes time, which strangers don't get.
std::string subcommand_error(const command_row& row, words args, bool hints = true);
struct permission {
    serving::role role;
    std::string_view command, subcommand;
    std::string name() const {
        return std::string(command) + (subcommand.empty() ? "" : "|") + std::string(subcommand);
    }
};
permission permission_for(const command_row& row, words args);
// The reply to CONFIG HELP and its like; empty: these words are something else.
std::string help_of(const command_row& row, words args, int protocol, bool sharded = false);

// Redis's words for what can't be run, and what may be run instead.
std::string unknown_command(words args, bool hints = true);
std::string wrong_arity(std::string_view name);
/// Returns the error reply for a write that a full disk or the host's log budget has rejected.
std::string no_log_space(const raftkit::error& why);

// COMMAND, COMMAND INFO: all rows, or one.
void describe(const command_row& row, reply_writer& reply);

unsigned key_slot(std::string_view key);               // CRC16 of the key or its {tag}, mod 16384
unsigned slot_of(const command_row& row, words args);  // of the first key; 0 without one
std::string lower(std::string_view text);
// Ignoring case, as Redis compares words.
inline bool same_text(std::string_view a, std::string_view b) {
    const auto fold = [](char c) {
        return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    };
    return a.size() == b.size() && std::equal(a.begin(), a.end(), b.begin(),
                                              [&](char x, char y) { return fold(x) == fold(y); });
}
bool parse_integer(std::string_view text, std::int64_t& value);
bool glob_matches(std::string_view pattern, std::string_view text);

}  // namespace kvd
