#pragma once
// The serialized form of a once::table, which is the section `once` of a snapshot. Equal tables
// have identical bytes. All integers are little-endian:
//
//   16 bytes of magic | u32 version | u32 sessions | i64 log time | i64 last stamp
//   a session:  u8 key_bytes | key | u64 answered | i64 expires | u32 runs
//   a run:      u64 first | u64 last | u8 end | u32 reply_bytes | reply
//
// The tombstone of a released session is a session in which `answered` and `runs` are 0.

#include <raftkit/session/table.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace any_member::once {

inline constexpr std::string_view section_name = "once";
inline constexpr std::string_view table_magic = "\x89raftkit once\r\n\x1a";
inline constexpr u32 table_version = 1;

inline std::vector<std::byte> table::encode() const { return encode(root_.get(), clock_); }

inline std::vector<std::byte> table::encode(const root* all, log_clock clock) {
    std::vector<const bucket*> used;  // A small table has mostly null buckets, so scan them once.
    if (all != nullptr) {
        for (const auto& each : all->buckets) {
            if (each != nullptr) used.push_back(each.get());
        }
    }
    const auto each_record = [&used](auto&& take) {
        for (const bucket* each : used) {
            for (const auto& [session, one] : each->records) take(session, *one);
        }
    };
    std::size_t size = table_magic.size() + 24;
    u32 sessions = 0;
    each_record([&](const std::string& session, const record& one) {
        ++sessions;
        size += 21 + session.size();
        for (const auto& run : one.runs()) size += 21 + run.reply.size();
    });
    for (const bucket* each : used) {
        sessions += static_cast<u32>(each->released.size());
        size += (21 + raftkit::detail::releasable_session_bytes) * each->released.size();
    }
    std::vector<std::byte> bytes(size);
    byte_writer out(bytes);
    out.put_bytes(as_bytes(table_magic));
    out.put_u32(table_version);
    out.put_u32(sessions);
    out.put(clock.now.ns);
    out.put(clock.last_stamp);
    const auto put_session = [&](std::string_view name, u64 answered, instant expires, u64 runs) {
        out.put_u8(static_cast<u8>(name.size()));
        out.put_bytes(as_bytes(name));
        out.put_u64(answered);
        out.put(expires.ns);
        out.put_u32(static_cast<u32>(runs));
    };
    each_record([&](const std::string& session, const record& one) {
        put_session(session, one.answered(), one.expires, one.runs().size());
        for (const auto& run : one.runs()) {
            out.put_u64(run.first);
            out.put_u64(run.last);
            out.put_u8(static_cast<u8>(run.end));
            out.put_u32(static_cast<u32>(run.reply.size()));
            out.put_bytes(as_bytes(run.reply.text()));
        }
    });
    for (const bucket* each : used) {
        for (const tombstone& one : each->released) put_session(one.name(), 0, one.expires, 0);
    }
    return bytes;
}

inline bool table::decode_record(byte_reader& from) {
    using raftkit::detail::request_outcome;
    const std::string_view session = as_text(from.take_bytes(from.take_u8()));
    const u64 answered = from.take_u64();
    if (!from.ok() || find(session) != nullptr || is_released(session)) return false;
    if (answered == 0) {
        if (session.size() != raftkit::detail::releasable_session_bytes) return false;
        add_tombstone({session, {from.take<i64>()}});
        return from.take_u32() == 0 && from.ok();
    }
    record& one = mutable_record(session);
    one.expires = {from.take<i64>()};
    expiries_.insert({one.expires, last_session_});
    one.forget_below(answered);
    for (u32 left = from.take_u32(); left > 0 && bytes_ <= bounds_.table_bytes; --left) {
        const u64 first = from.take_u64(), last = from.take_u64();
        const auto end = static_cast<request_outcome>(from.take_u8());
        const std::string_view reply = as_text(from.take_bytes(from.take_u32()));
        const bool sound = first > one.highest() && first <= last &&
                           end <= request_outcome::settled &&
                           (end == request_outcome::replied || reply.empty());
        if (!from.ok() || !sound) return false;
        update_record(one, [&] { one.append({first, last, end, reply}); });
    }
    return from.ok();
}

inline result<table> table::decode(byte_span bytes, const bounds& of) {
    const error damaged{errc::corrupt, 0, detail::request_errors.table_corrupt};
    byte_reader from(bytes);
    const bool ours = as_text(from.take_bytes(table_magic.size())) == table_magic;
    const u32 version = from.take_u32();
    if (!ours || !from.ok()) return damaged;
    if (version != table_version)
        return error{errc::incompatible, 0, detail::request_errors.table_version, version};
    table made(of);
    u32 left = from.take_u32();
    made.clock_ = {{from.take<i64>()}, from.take<i64>()};
    if (made.clock_.now.ns < 0 || made.clock_.now.ns > never.ns / 2) return damaged;
    for (; left > 0; --left) {
        const bool sound = made.decode_record(from);
        if (made.bytes_ > of.table_bytes)
            return error{errc::incompatible, 0, detail::request_errors.table_too_large,
                         of.table_bytes};
        if (!sound) return damaged;
    }
    if (!from.ok() || !from.at_end()) return damaged;
    return made;
}

}  // namespace any_member::once

RAFTKIT_NAMESPACE_END
