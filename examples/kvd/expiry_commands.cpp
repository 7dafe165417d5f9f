#include "expiry_commands.hpp"

#include <algorithm>
#include <limits>
#include <optional>

#include "data_commands.hpp"
#include "database.hpp"

namespace kvd {

namespace {

using raftkit::i64;

// How a command expresses an expiry time. The name is that of the matching option of SET.
struct time_unit {
    std::string_view option;
    i64 milliseconds;
    bool is_unix_time;
};
constexpr time_unit relative_seconds{"ex", 1000, false}, relative_milliseconds{"px", 1, false},
    unix_seconds{"exat", 1000, true}, unix_milliseconds{"pxat", 1, true};

const time_unit* find_time_unit(std::string_view option) {
    for (const time_unit* unit :
         {&relative_seconds, &relative_milliseconds, &unix_seconds, &unix_milliseconds}) {
        if (same_text(unit->option, option)) return unit;
    }
    return nullptr;
}

// Converts `text` to an expiry time, or writes an error reply and returns nothing. A Unix time is
// converted to the replicated clock here, once, with the timestamp that the leader gave the entry.
std::optional<expiry> parse_expiry(data_call& call, std::string_view text, const time_unit& unit,
                                   i64 minimum = 1) {
    std::int64_t number = 0;
    if (!parse_integer(text, number)) {
        call.reply.error(not_an_integer);
        return std::nullopt;
    }
    const command_time& now = call.data.now;
    expiry when;
    if (number < minimum || __builtin_mul_overflow(number, unit.milliseconds, &when.unix_ms) ||
        __builtin_add_overflow(when.unix_ms, unit.is_unix_time ? 0 : now.unix_ms, &when.unix_ms)) {
        call.reply.error("ERR invalid expire time in '" + lower(call.args[0]) + "' command");
        return std::nullopt;
    }
    if (__builtin_add_overflow(when.unix_ms, now.clock_ms - now.unix_ms, &when.deadline_ms))
        when.deadline_ms = when.unix_ms;  // Either value is millions of years away.
    return when;
}

bool is_reached(const data_call& call, const expiry& when) {
    return when.deadline_ms <= call.data.now.clock_ms;
}

struct extended_set_options {
    enum class condition : unsigned char { none, missing, exists, equals };
    condition only_if = condition::none;
    std::string_view expected;
    bool get = false, keep_ttl = false;
    const time_unit* unit = nullptr;
    std::string_view time;
};

std::optional<extended_set_options> parse_extended_set(words args) {
    using enum extended_set_options::condition;
    extended_set_options out;
    for (std::size_t k = 3; k < args.size(); ++k) {
        const bool has_value = k + 1 < args.size();
        const time_unit* unit = has_value ? find_time_unit(args[k]) : nullptr;
        if (unit != nullptr && !out.keep_ttl && (out.unit == nullptr || out.unit == unit)) {
            out.unit = unit;
            out.time = args[++k];
        } else if (same_text(args[k], "nx") && (out.only_if == none || out.only_if == missing)) {
            out.only_if = missing;
        } else if (same_text(args[k], "xx") && (out.only_if == none || out.only_if == exists)) {
            out.only_if = exists;
        } else if (same_text(args[k], "ifeq") && has_value && out.only_if == none) {
            out.only_if = equals;
            out.expected = args[++k];
        } else if (same_text(args[k], "keepttl") && out.unit == nullptr) {
            out.keep_ttl = true;
        } else if (same_text(args[k], "get")) {
            out.get = true;
        } else {
            return std::nullopt;
        }
    }
    return out;
}

bool condition_holds(const extended_set_options& options, std::optional<std::string_view> value) {
    switch (options.only_if) {
        using enum extended_set_options::condition;
        case missing: return !value;
        case exists: return value.has_value();
        case equals: return value == options.expected;
        case none: break;
    }
    return true;
}

void set_with_expiry(data_call& call, std::string_view value, const expiry& when) {
    if (is_reached(call, when)) {
        call.data.erase(call.args[1]);
        return;
    }
    call.data.update(call.args[1], value);
    call.data.set_expiry(call.args[1], when);
}

void setex_in_unit(data_call& call, const time_unit& unit) {
    const std::optional<expiry> when = parse_expiry(call, call.args[2], unit);
    if (!when) return;
    set_with_expiry(call, call.args[3], *when);
    call.reply.status("OK");
}

struct expire_options {
    bool nx = false, xx = false, gt = false, lt = false;
};

// Parses the options of EXPIRE into `out`. Returns an error message or "".
std::string parse_expire_options(words args, expire_options& out) {
    for (const std::string_view option : args.subspan(3)) {
        bool* const flag = same_text(option, "nx")   ? &out.nx
                           : same_text(option, "xx") ? &out.xx
                           : same_text(option, "gt") ? &out.gt
                           : same_text(option, "lt") ? &out.lt
                                                     : nullptr;
        if (flag == nullptr) return "ERR Unsupported option " + std::string(option.substr(0, 128));
        *flag = true;
    }
    if (out.nx && (out.xx || out.gt || out.lt))
        return "ERR NX and XX, GT or LT options at the same time are not compatible";
    return out.gt && out.lt ? "ERR GT and LT options at the same time are not compatible" : "";
}

void expire_in_unit(data_call& call, const time_unit& unit) {
    expire_options options;
    if (const std::string why = parse_expire_options(call.args, options); !why.empty())
        return call.reply.error(why);
    const std::optional<expiry> when =
        parse_expiry(call, call.args[2], unit, std::numeric_limits<i64>::min());
    if (!when) return;
    const std::string_view key = call.args[1];
    const std::optional<expiry> old = call.data.expiries().find(key);
    // The two clocks drift apart, so GT and LT compare on the clock that the client has used.
    const auto time = unit.is_unix_time ? &expiry::unix_ms : &expiry::deadline_ms;
    const bool later = old && (*when).*time > (*old).*time;
    const bool earlier = !old || (*when).*time < (*old).*time;
    if (!call.data.find(key) || (options.nx && old) || (options.xx && !old) ||
        (options.gt && !later) || (options.lt && !earlier))
        return call.reply.integer(0);
    if (is_reached(call, *when)) {
        call.data.erase(key);
    } else {
        call.data.set_expiry(key, *when);
    }
    call.reply.integer(1);
}

void reply_with_expiry(data_call& call, const time_unit& unit) {
    if (!call.data.find(call.args[1])) return call.reply.integer(-2);
    const std::optional<expiry> when = call.data.expiries().find(call.args[1]);
    if (!when) return call.reply.integer(-1);
    const i64 ms = unit.is_unix_time ? when->unix_ms : when->deadline_ms - call.data.now.clock_ms;
    const bool rounds_up = ms % unit.milliseconds * 2 >= unit.milliseconds;
    call.reply.integer(ms / unit.milliseconds + (rounds_up ? 1 : 0));
}

}  // namespace

bool has_extended_set_option(words args) {
    return std::any_of(args.begin() + 3, args.end(), [](std::string_view option) {
        return find_time_unit(option) != nullptr || same_text(option, "keepttl") ||
               same_text(option, "ifeq");
    });
}

void do_extended_set(data_call& call) {
    const std::optional<extended_set_options> options = parse_extended_set(call.args);
    if (!options) return call.reply.error(invalid_syntax);
    std::optional<expiry> when;
    if (options->unit != nullptr) {
        when = parse_expiry(call, options->time, *options->unit);
        if (!when) return;
    }
    const std::optional<std::string_view> before = call.data.find(call.args[1]);
    const bool allowed = condition_holds(*options, before);
    if (options->get && before) {
        call.reply.bulk(*before);
    } else if (options->get || !allowed) {
        call.reply.null();
    } else {
        call.reply.status("OK");
    }
    if (!allowed) return;
    if (when) return set_with_expiry(call, call.args[2], *when);
    if (options->keep_ttl) return call.data.update(call.args[1], call.args[2]);
    call.data.set(call.args[1], call.args[2]);
}

void do_setex(data_call& call) { setex_in_unit(call, relative_seconds); }
void do_psetex(data_call& call) { setex_in_unit(call, relative_milliseconds); }

void do_delifeq(data_call& call) {
    const bool equal = call.data.find(call.args[1]) == call.args[2];
    if (equal) call.data.erase(call.args[1]);
    call.reply.integer(equal ? 1 : 0);
}

void do_expire(data_call& call) { expire_in_unit(call, relative_seconds); }
void do_pexpire(data_call& call) { expire_in_unit(call, relative_milliseconds); }
void do_expireat(data_call& call) { expire_in_unit(call, unix_seconds); }
void do_pexpireat(data_call& call) { expire_in_unit(call, unix_milliseconds); }
void do_persist(data_call& call) { call.reply.integer(call.data.persist(call.args[1]) ? 1 : 0); }

void do_ttl(data_call& call) { reply_with_expiry(call, relative_seconds); }
void do_pttl(data_call& call) { reply_with_expiry(call, relative_milliseconds); }
void do_expiretime(data_call& call) { reply_with_expiry(call, unix_seconds); }
void do_pexpiretime(data_call& call) { reply_with_expiry(call, unix_milliseconds); }

void do_type(data_call& call) {
    call.reply.status(call.data.find(call.args[1]) ? "string" : "none");
}

void do_watch(data_call& call) {
    for (const std::string_view key : call.args.subspan(1)) call.data.watch(key);
    call.reply.integer(static_cast<std::int64_t>(call.data.now.index));
}

void do_unwatch(data_call& call) { call.reply.status("OK"); }

}  // namespace kvd
