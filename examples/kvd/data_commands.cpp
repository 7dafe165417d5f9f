#include "data_commands.hpp"

#include <algorithm>
#include <limits>
#include <optional>
#include <vector>

#include "database.hpp"

namespace kvd {

namespace {

void bulk_or_null(reply_writer& reply, const std::optional<std::string_view>& value) {
    if (value) {
        reply.bulk(*value);
    } else {
        reply.null();
    }
}

struct set_options {
    bool only_new = false, only_old = false, get = false;
};

// Accepts only NX, XX and GET, as the versions that wrote the stored entries of this code did.
bool parse(words args, set_options& options) {
    for (std::size_t k = 3; k < args.size(); ++k) {
        if (same_text(args[k], "nx") && !options.only_old) {
            options.only_new = true;
        } else if (same_text(args[k], "xx") && !options.only_new) {
            options.only_old = true;
        } else if (same_text(args[k], "get")) {
            options.get = true;
        } else {
            return false;
        }
    }
    return true;
}

void add(data_call& call, std::int64_t by) {
    const auto before = call.data.find(call.args[1]);
    std::int64_t value = 0;
    if (before && !parse_integer(*before, value)) return call.reply.error(not_an_integer);
    if (__builtin_add_overflow(value, by, &value)) {
        return call.reply.error("ERR increment or decrement would overflow");
    }
    call.data.update(call.args[1], std::to_string(value));
    call.reply.integer(value);
}

struct scan_options {
    std::uint64_t cursor = 0;
    std::int64_t count = 10;
    std::string_view pattern = "*";
    bool strings = true;  // TYPE of anything else finds nothing
};

const char* parse(words args, scan_options& options) {
    std::uint64_t cursor = 0;
    if (args[1].empty() || args[1].size() > 20) return "ERR invalid cursor";
    for (const char c : args[1]) {
        const bool digit = c >= '0' && c <= '9';
        if (!digit || __builtin_mul_overflow(cursor, 10u, &cursor) ||
            __builtin_add_overflow(cursor, static_cast<std::uint64_t>(c - '0'), &cursor))
            return "ERR invalid cursor";
    }
    options.cursor = cursor;
    for (std::size_t k = 2; k < args.size(); k += 2) {
        if (k + 1 == args.size()) return invalid_syntax;
        if (same_text(args[k], "count")) {
            if (!parse_integer(args[k + 1], options.count)) return not_an_integer;
            if (options.count < 1) return invalid_syntax;
        } else if (same_text(args[k], "match")) {
            options.pattern = args[k + 1];
        } else if (same_text(args[k], "type")) {
            options.strings = same_text(args[k + 1], "string");
        } else {
            return invalid_syntax;
        }
    }
    return nullptr;
}

bool flushall_fits(words args) {
    return args.size() == 1 ||
           (args.size() == 2 && (same_text(args[1], "sync") || same_text(args[1], "async")));
}

}  // namespace

std::string syntax_error(const command_row& row, words args) {
    if (row.code == set_code) {
        set_options options;
        return parse(args, options) ? std::string() : invalid_syntax;
    }
    const std::string_view name = row.name;
    std::int64_t number = 0;
    if (name == "mset" && args.size() % 2 == 0) return wrong_arity(name);
    if ((name == "incrby" || name == "decrby") && !parse_integer(args[2], number))
        return not_an_integer;
    if (name == "decrby" && number == std::numeric_limits<std::int64_t>::min()) {
        return "ERR decrement would overflow";
    }
    if (name == "scan") {
        scan_options options;
        const char* why = parse(args, options);
        return why != nullptr ? why : "";
    }
    if (name == "flushall" && !flushall_fits(args)) return invalid_syntax;
    return "";
}

void do_get(data_call& call) { bulk_or_null(call.reply, call.data.find(call.args[1])); }

void do_set(data_call& call) {
    set_options options;
    if (!parse(call.args, options)) return call.reply.error(invalid_syntax);
    const auto before = call.args.size() > 3 ? call.data.find(call.args[1]) : std::nullopt;
    const bool refused = (options.only_new && before) || (options.only_old && !before);
    if (options.get) {
        bulk_or_null(call.reply, before);
    } else if (refused) {
        call.reply.null();
    } else {
        call.reply.status("OK");
    }
    if (!refused) call.data.set(call.args[1], call.args[2]);
}

void do_setnx(data_call& call) {
    const bool fresh = !call.data.find(call.args[1]);
    if (fresh) call.data.set(call.args[1], call.args[2]);
    call.reply.integer(fresh ? 1 : 0);
}

void do_mget(data_call& call) {
    call.reply.array(call.args.size() - 1);
    for (const std::string_view key : call.args.subspan(1))
        bulk_or_null(call.reply, call.data.find(key));
}

void do_mset(data_call& call) {
    if (call.args.size() % 2 == 0) return call.reply.error(wrong_arity("mset"));
    for (std::size_t k = 1; k + 1 < call.args.size(); k += 2) {
        call.data.set(call.args[k], call.args[k + 1]);
    }
    call.reply.status("OK");
}

void do_del(data_call& call) {
    std::int64_t gone = 0;
    for (const std::string_view key : call.args.subspan(1)) gone += call.data.erase(key) ? 1 : 0;
    call.reply.integer(gone);
}

void do_exists(data_call& call) {
    std::int64_t found = 0;
    for (const std::string_view key : call.args.subspan(1)) found += call.data.find(key) ? 1 : 0;
    call.reply.integer(found);
}

void do_incr(data_call& call) { add(call, 1); }
void do_decr(data_call& call) { add(call, -1); }

void do_incrby(data_call& call) {
    std::int64_t by = 0;
    if (!parse_integer(call.args[2], by)) return call.reply.error(not_an_integer);
    add(call, by);
}

void do_decrby(data_call& call) {
    std::int64_t by = 0;
    if (!parse_integer(call.args[2], by)) return call.reply.error(not_an_integer);
    if (by == std::numeric_limits<std::int64_t>::min())
        return call.reply.error("ERR decrement would overflow");
    add(call, -by);
}

void do_append(data_call& call) {
    std::string value(call.data.find(call.args[1]).value_or(""));
    value += call.args[2];
    call.data.update(call.args[1], value);
    call.reply.integer(static_cast<std::int64_t>(value.size()));
}

void do_strlen(data_call& call) {
    const auto value = call.data.find(call.args[1]);
    call.reply.integer(value ? static_cast<std::int64_t>(value->size()) : 0);
}

void do_scan(data_call& call) {
    scan_options options;
    if (const char* why = parse(call.args, options)) return call.reply.error(why);
    std::vector<std::string_view> keys;
    const auto count = static_cast<raftkit::u32>(std::min<std::int64_t>(options.count, 10'000));
    const std::uint64_t next = call.data.values().scan(
        options.cursor, count, [&](std::string_view key, raftkit::byte_span) {
            if (options.strings && glob_matches(options.pattern, key) &&
                !call.data.has_expired(key))
                keys.push_back(key);
        });
    call.reply.array(2);
    call.reply.bulk(std::to_string(next));
    call.reply.array(keys.size());
    for (const std::string_view key : keys) call.reply.bulk(key);
}

void do_flushall(data_call& call) {
    if (!flushall_fits(call.args)) return call.reply.error(invalid_syntax);
    call.data.clear();
    call.reply.status("OK");
}

// As in Redis, the count includes expired keys until their memory is freed.
void do_dbsize(data_call& call) {
    call.reply.integer(static_cast<std::int64_t>(call.data.values().size()));
}

void do_ping(data_call& call) {
    if (call.args.size() > 2) return call.reply.error(wrong_arity("ping"));
    if (call.args.size() == 2) return call.reply.bulk(call.args[1]);
    call.reply.status("PONG");
}

void do_echo(data_call& call) { call.reply.bulk(call.args[1]); }

void do_select(data_call& call) {
    std::int64_t number = 0;
    if (!parse_integer(call.args[1], number)) return call.reply.error(not_an_integer);
    if (number != 0) return call.reply.error("ERR SELECT is not allowed in cluster mode");
    call.reply.status("OK");
}

}  // namespace kvd
