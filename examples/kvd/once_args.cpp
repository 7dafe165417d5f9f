#include "once_args.hpp"

#include <algorithm>
#include <charconv>
#include <cstdio>

namespace kvd {

namespace {

using raftkit::u64;

constexpr std::size_t name_bytes = 8 + 1 + 10 + 1 + 32;
constexpr raftkit::i64 millisecond = 1'000'000;

// Folds a cluster id into 32 bits. Both halves matter: the upper half is a hash of the cluster's
// name, and the lower half is a hash of its initial members.
constexpr u64 short_id(u64 cluster) { return (cluster ^ cluster >> 32) & 0xffff'ffff; }

bool parse_hex(std::string_view text, u64& into) {
    const char* const end = text.data() + text.size();
    const auto [read, why] = std::from_chars(text.data(), end, into, 16);
    return why == std::errc{} && read == end;
}

std::string quoted(std::string_view text) { return "'" + std::string(text.substr(0, 128)) + "'"; }

std::string group_suffix(u64 group) { return group == 0 ? "" : "@" + std::to_string(group); }

std::string parse_session_name(std::string_view name, u64 cluster, u64 group, once_key& into) {
    u64 session_cluster = 0;
    std::array<u64, 3> parts{};
    const bool valid =
        name.size() >= name_bytes && name.substr(name_bytes) == group_suffix(group) &&
        name[8] == '-' && name[19] == '-' && parse_hex(name.substr(0, 8), session_cluster) &&
        parse_hex(name.substr(9, 10), parts[0]) && parse_hex(name.substr(20, 16), parts[1]) &&
        parse_hex(name.substr(36, 16), parts[2]);
    if (!valid)
        return "ERR " + quoted(name) +
               " is not a valid session: use the value that ONCE BEGIN returns";
    if (session_cluster != short_id(cluster)) {
        return "ERR the session belongs to another cluster or predates a restore, so the outcome "
               "of its requests is unknown. Start a new session with ONCE BEGIN";
    }
    std::memcpy(into.session.data(), parts.data(), into.session.size());
    return {};
}

}  // namespace

std::string once_session_name(u64 cluster, raftkit::instant until, u64 random, u64 more_random,
                              u64 group) {
    using number = unsigned long long;
    char name[64];
    std::snprintf(name, sizeof name, "%08llx-%010llx-%016llx%016llx", number{short_id(cluster)},
                  static_cast<number>(until.ns / millisecond), number{random}, number{more_random});
    return name + group_suffix(group);
}

raftkit::any_member::request_key once_key::to_request_key() const {
    const std::string_view name(session.data(), session.size());
    const auto until_ms = raftkit::load_le<raftkit::i64>(raftkit::as_bytes(name).data());
    return {name, number, acknowledged + 1, {until_ms * millisecond}};
}

bool once_sequence::record(const once_key& key) {
    const bool continues =
        first_ != 0 && key.session == session_ && key.number >= first_ && key.number <= last_ + 1;
    if (!continues) {
        session_ = key.session;
        first_ = last_ = key.number;
    }
    last_ = std::max(last_, key.number);
    return key.number != first_;
}

std::string parse_once_args(words args, u64 cluster, once_args& into, u64 group) {
    const bool has_done = args.size() > 3 && same_text(args[3], "done");
    const std::size_t command_at = has_done ? 5 : 3;
    if (args.size() <= command_at) return wrong_arity("once");
    if (std::string why = parse_session_name(args[1], cluster, group, into.key); !why.empty())
        return why;
    std::int64_t number = 0, done = 0;
    if (!parse_integer(args[2], number) || number < 1)
        return "ERR the request number must be a positive integer, not " + quoted(args[2]);
    if (has_done && (!parse_integer(args[4], done) || done < 0 || done >= number)) {
        return "ERR DONE must be followed by a number that is at least 0 and below the request "
               "number, not " +
               quoted(args[4]);
    }
    into.key.number = static_cast<u64>(number);
    into.key.acknowledged = static_cast<u64>(done);
    into.command = args.subspan(command_at);
    return {};
}

}  // namespace kvd
