#include "commands.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include "data_commands.hpp"
#include "expiry_commands.hpp"
#include "local_commands.hpp"

namespace kvd {

namespace {

using serving::role;

constexpr unsigned rf = read_flag | fast_flag, wm = write_flag | denyoom_flag;
constexpr unsigned wf = write_flag | fast_flag;
constexpr unsigned any = stale_flag | loading_flag;  // every node, always
constexpr unsigned con = any | no_multi_flag;

// code, name, arity, flags, first key, last key, step, group, data handler, local handler, role
constexpr command_row table[] = {
    {1, "get", 2, rf, 1, 1, 1, "string", do_get, nullptr, role::read},
    {2, "set", -3, wm, 1, 1, 1, "string", do_set, nullptr, role::write},
    {3, "setnx", 3, wm | fast_flag, 1, 1, 1, "string", do_setnx, nullptr, role::write},
    {4, "mget", -2, rf, 1, -1, 1, "string", do_mget, nullptr, role::read},
    {5, "mset", -3, wm, 1, -1, 2, "string", do_mset, nullptr, role::write},
    {6, "del", -2, write_flag, 1, -1, 1, "generic", do_del, nullptr, role::write},
    {7, "exists", -2, rf, 1, -1, 1, "generic", do_exists, nullptr, role::read},
    {8, "incr", 2, wm | fast_flag, 1, 1, 1, "string", do_incr, nullptr, role::write},
    {9, "decr", 2, wm | fast_flag, 1, 1, 1, "string", do_decr, nullptr, role::write},
    {10, "incrby", 3, wm | fast_flag, 1, 1, 1, "string", do_incrby, nullptr, role::write},
    {11, "decrby", 3, wm | fast_flag, 1, 1, 1, "string", do_decrby, nullptr, role::write},
    {12, "append", 3, wm | fast_flag, 1, 1, 1, "string", do_append, nullptr, role::write},
    {13, "strlen", 2, rf, 1, 1, 1, "string", do_strlen, nullptr, role::read},
    {14, "scan", -2, read_flag | no_multi_flag, 0, 0, 0, "generic", do_scan, nullptr, role::read},
    {15, "flushall", -1, write_flag, 0, 0, 0, "server", do_flushall, nullptr, role::write},
    {16, "dbsize", 1, rf, 0, 0, 0, "server", do_dbsize, nullptr, role::read},
    {17, "ping", -1, any | fast_flag, 0, 0, 0, "connection", do_ping, nullptr, role::read},
    {18, "echo", 2, any | fast_flag, 0, 0, 0, "connection", do_echo, nullptr, role::read},
    {19, "select", 2, any | fast_flag, 0, 0, 0, "connection", do_select, nullptr, role::read},

    // Command version 1. Code 20 is `extended_set`.
    {21, "setex", 4, wm, 1, 1, 1, "string", do_setex, nullptr, role::write},
    {22, "psetex", 4, wm, 1, 1, 1, "string", do_psetex, nullptr, role::write},
    {23, "delifeq", 3, wf, 1, 1, 1, "string", do_delifeq, nullptr, role::write},
    {24, "expire", -3, wf, 1, 1, 1, "generic", do_expire, nullptr, role::write},
    {25, "pexpire", -3, wf, 1, 1, 1, "generic", do_pexpire, nullptr, role::write},
    {26, "expireat", -3, wf, 1, 1, 1, "generic", do_expireat, nullptr, role::write},
    {27, "pexpireat", -3, wf, 1, 1, 1, "generic", do_pexpireat, nullptr, role::write},
    {28, "persist", 2, wf, 1, 1, 1, "generic", do_persist, nullptr, role::write},
    {29, "ttl", 2, rf | clock_flag, 1, 1, 1, "generic", do_ttl, nullptr, role::read},
    {30, "pttl", 2, rf | clock_flag, 1, 1, 1, "generic", do_pttl, nullptr, role::read},
    {31, "expiretime", 2, rf, 1, 1, 1, "generic", do_expiretime, nullptr, role::read},
    {32, "pexpiretime", 2, rf, 1, 1, 1, "generic", do_pexpiretime, nullptr, role::read},
    {33, "type", 2, rf, 1, 1, 1, "generic", do_type, nullptr, role::read},
    {34, "unlink", -2, wf, 1, -1, 1, "generic", do_del, nullptr, role::write},
    {35, "watch", -2, fast_flag, 1, -1, 1, "transactions", do_watch, nullptr, role::write},
    {36, "unwatch", 1, any | fast_flag, 0, 0, 0, "transactions", do_unwatch, nullptr, role::read},

    {0, "quit", -1, con | fast_flag, 0, 0, 0, "connection", nullptr, do_quit, role::none},
    {0, "reset", 1, con | fast_flag, 0, 0, 0, "connection", nullptr, do_reset, role::none},
    {0, "hello", -1, con | fast_flag, 0, 0, 0, "connection", nullptr, do_hello, role::none},
    {0, "auth", -2, con | fast_flag, 0, 0, 0, "connection", nullptr, do_auth, role::none},
    {0, "acl", -2, con, 0, 0, 0, "server", nullptr, do_acl, role::read},
    {0, "readonly", 1, con | fast_flag, 0, 0, 0, "cluster", nullptr, do_readonly, role::read},
    {0, "readwrite", 1, con | fast_flag, 0, 0, 0, "cluster", nullptr, do_readwrite, role::read},
    {0, "client", -2, con | admin_flag, 0, 0, 0, "connection", nullptr, do_client, role::read},
    {0, "command", -1, con, 0, 0, 0, "server", nullptr, do_command, role::read},
    {0, "config", -2, con | admin_flag, 0, 0, 0, "server", nullptr, do_config, role::read},
    {0, "info", -1, con, 0, 0, 0, "server", nullptr, do_info, role::read},
    {0, "role", 1, con | admin_flag, 0, 0, 0, "server", nullptr, do_role, role::read},
    {0, "shutdown", -1, con | admin_flag, 0, 0, 0, "server", nullptr, do_shutdown, role::admin},
    {0, "multi", 1, con | fast_flag, 0, 0, 0, "transactions", nullptr, do_multi, role::read},
    {0, "exec", 1, con, 0, 0, 0, "transactions", nullptr, do_exec, role::read},
    {0, "discard", 1, con | fast_flag, 0, 0, 0, "transactions", nullptr, do_discard, role::read},
    {0, "once", -2, con, 0, 0, 0, "transactions", nullptr, do_once, role::write},
    {0, "cluster", -2, con, 0, 0, 0, "cluster", nullptr, do_cluster, role::read},
    {0, "sentinel", -2, con | admin_flag, 0, 0, 0, "sentinel", nullptr, do_sentinel, role::read},
    {0, "subscribe", -2, con, 0, 0, 0, "pubsub", nullptr, do_subscribe, role::read},
    {0, "psubscribe", -2, con, 0, 0, 0, "pubsub", nullptr, do_subscribe, role::read},
    {0, "unsubscribe", -1, con, 0, 0, 0, "pubsub", nullptr, do_subscribe, role::read},
    {0, "punsubscribe", -1, con, 0, 0, 0, "pubsub", nullptr, do_subscribe, role::read},
    {0, "raft", -2, con | admin_flag, 0, 0, 0, "raft", nullptr, do_raft, role::read},
    {0, "snapshot", 1, con | admin_flag, 0, 0, 0, "raft", nullptr, do_snapshot, role::admin},
};

// SET with an expiry option or IFEQ has its own code. Logs of earlier versions can contain such
// arguments under code 2, inside a transaction, and those commands must keep failing on replay.
constexpr command_row extended_set{extended_set_code, "set",           -3,      wm,         1, 1, 1,
                                   "string",          do_extended_set, nullptr, role::write};

constexpr std::array<const command_row*, 256> rows_by_code = [] {
    std::array<const command_row*, 256> rows{};
    for (const command_row& row : table) rows[row.code] = &row;
    rows[0] = nullptr;
    rows[extended_set_code] = &extended_set;
    return rows;
}();

constexpr std::array<std::string_view, std::size(table)> row_names = [] {
    std::array<std::string_view, std::size(table)> names;
    for (std::size_t k = 0; k < names.size(); ++k) names[k] = table[k].name;
    return names;
}();

constexpr std::array<std::uint16_t, 256> make_crc16() {
    std::array<std::uint16_t, 256> made{};
    for (unsigned byte = 0; byte < 256; ++byte) {
        unsigned crc = byte << 8;
        for (int bit = 0; bit < 8; ++bit) crc = (crc & 0x8000) != 0 ? crc << 1 ^ 0x1021 : crc << 1;
        made[byte] = static_cast<std::uint16_t>(crc);
    }
    return made;
}
constexpr std::array<std::uint16_t, 256> crc16_table = make_crc16();

}  // namespace

std::span<const command_row> command_table() { return table; }

const command_row* find_command(std::string_view name) {
    // SET and GET are most of all traffic, and the rows are few: a scan that looks at the length
    // first is enough.
    for (std::size_t k = 0; k < row_names.size(); ++k) {
        if (same_text(row_names[k], name)) return &table[k];
    }
    return nullptr;
}

const command_row* find_command(std::uint8_t code) { return rows_by_code[code]; }

const command_row& variant_for(const command_row& row, words args) {
    const bool extended = row.code == set_code && args.size() > 3 && has_extended_set_option(args);
    return extended ? extended_set : row;
}

bool arity_fits(int arity, std::size_t count) {
    const auto have = static_cast<long>(count);
    return arity >= 0 ? have == arity : have >= -arity;
}

bool arity_fits(const command_row& row, std::size_t count) { return arity_fits(row.arity, count); }

// Both replies start with the text that clients of earlier releases recognize.
std::string no_log_space(const raftkit::error& why) {
    if (std::string_view(why.where) != "group: over the log's budget")
        return "ERR no space for the log";
    return "ERR no space for the log: the group has used up its share of the node's log budget. "
           "Try again. If this lasts, check the node for failing snapshots and for a nearly full "
           "disk";
}

std::string wrong_arity(std::string_view name) {
    return "ERR wrong number of arguments for '" + lower(name) + "' command";
}

void describe(const command_row& row, reply_writer& reply) {
    static constexpr std::pair<unsigned, const char*> names[] = {
        {write_flag, "write"},     {read_flag, "readonly"},    {denyoom_flag, "denyoom"},
        {fast_flag, "fast"},       {admin_flag, "admin"},      {stale_flag, "stale"},
        {loading_flag, "loading"}, {no_multi_flag, "no_multi"}};
    reply.array(10);
    reply.bulk(row.name);
    reply.integer(row.arity);
    reply.set(
        static_cast<std::size_t>(std::count_if(std::begin(names), std::end(names), [&](auto& each) {
            return (row.flags & each.first) != 0;
        })));
    for (const auto& [flag, name] : names) {
        if ((row.flags & flag) != 0) reply.status(name);
    }
    reply.integer(row.first_key);
    reply.integer(row.last_key);
    reply.integer(row.step);
    reply.set(1);
    reply.status("@" + std::string(row.group));
    // These tips make a cluster client send the command to every master, as with Redis.
    const bool sums = row.data == do_dbsize, covers_all_shards = sums || row.data == do_flushall;
    reply.set(covers_all_shards ? 2 : 0);
    if (covers_all_shards) {
        reply.bulk("request_policy:all_shards");
        reply.bulk(sums ? "response_policy:agg_sum" : "response_policy:all_succeeded");
    }
    reply.set(0);  // key specifications
    reply.set(0);  // subcommands
}

unsigned key_slot(std::string_view key) {
    if (const std::size_t open = key.find('{'); open != std::string_view::npos) {
        const std::size_t close = key.find('}', open + 1);
        if (close != std::string_view::npos && close != open + 1)
            key = key.substr(open + 1, close - open - 1);
    }
    unsigned crc = 0;
    for (const char c : key) {
        crc =
            ((crc << 8) & 0xffff) ^ crc16_table[(crc >> 8 ^ static_cast<unsigned char>(c)) & 0xff];
    }
    return crc % 16384;
}

unsigned slot_of(const command_row& row, words args) {
    const auto first = static_cast<std::size_t>(row.first_key);
    return first != 0 && first < args.size() ? key_slot(args[first]) : 0;
}

std::string lower(std::string_view text) {
    std::string made(text);
    for (char& c : made) {
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    }
    return made;
}

// Redis's rule: the whole text, no sign '+', no leading zeros, no spaces.
bool parse_integer(std::string_view text, std::int64_t& value) {
    if (text.empty() || text.size() > 20) return false;
    const std::string_view digits = text[0] == '-' ? text.substr(1) : text;
    if (digits.empty() || (digits[0] == '0' && text.size() > 1)) return false;
    const auto [end, why] = std::from_chars(text.data(), text.data() + text.size(), value);
    return why == std::errc{} && end == text.data() + text.size();
}

bool glob_matches(std::string_view pattern, std::string_view text) {
    // A star remembers where to go on from; only the last one ever needs to be tried again.
    std::size_t p = 0, t = 0, star = std::string_view::npos, star_text = 0;
    const auto one = [&](std::size_t& at,
                         char c) {  // does the element at `at` match c? moves behind it
        if (pattern[at] == '?') return ++at, true;
        if (pattern[at] == '[') {
            std::size_t k = at + 1;
            const bool negated = k < pattern.size() && pattern[k] == '^';
            if (negated) ++k;
            bool found = false;
            for (; k < pattern.size() && pattern[k] != ']'; ++k) {
                if (pattern[k] == '\\' && k + 1 < pattern.size()) ++k;
                if (k + 2 < pattern.size() && pattern[k + 1] == '-' && pattern[k + 2] != ']') {
                    const char low = std::min(pattern[k], pattern[k + 2]),
                               high = std::max(pattern[k], pattern[k + 2]);
                    found |= c >= low && c <= high;
                    k += 2;
                } else {
                    found |= pattern[k] == c;
                }
            }
            at = k < pattern.size() ? k + 1 : k;
            return found != negated;
        }
        if (pattern[at] == '\\' && at + 1 < pattern.size()) ++at;
        return pattern[at++] == c;
    };
    while (t < text.size()) {
        if (p < pattern.size() && pattern[p] == '*') {
            star = ++p;
            star_text = t;
            continue;
        }
        std::size_t behind = p;
        if (p < pattern.size() && one(behind, text[t])) {
            p = behind;
            ++t;
            continue;
        }
        if (star == std::string_view::npos) return false;
        p = star;
        t = ++star_text;
    }
    while (p < pattern.size() && pattern[p] == '*') ++p;
    return p == pattern.size();
}

}  // namespace kvd
