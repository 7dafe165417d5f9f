#pragma once
// The records of the shared log. Each record is the payload of one entry of the inner storage,
// whose checksum covers it. That entry's index is the record's sequence number. All integers are
// little-endian, and every section is a multiple of 8 bytes long.
//
//   header  u8 version | u8 kind | u8 flags (1 resets, 2 stripped) | u8 zero | u32 count
//           u64 group | u64 term, voted_for, commit_hint | u64 last index, last term | u64 first
//   state   u32 bytes | u32 flags (1 joined, 2 newcomer, 4 fenced, 8 acked_known, 16 was_removed)
//           u64 cluster, self, incarnation | u64 base index, base term
//           u64 acked index, acked term, at_damage | u32 peers | u32 configuration bytes
//           peers x (u64 node, u64 incarnation) | configuration | zeros
//   body    `count` entries from index `first` (core/record.hpp), or the items of an echo
//
// Only a `state` record has a state section. An echo has the group 0, and its items are the
// stripped records from sequence number `first` on. Its last index is a sequence number up to which
// the log is no longer needed.

#include <algorithm>
#include <optional>
#include <vector>

#include <raftkit/base/detail/errors/shared_log.hpp>
#include <raftkit/core/persist.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

inline constexpr u8 record_version = 1;
inline constexpr u32 header_bytes = 64;
inline constexpr u32 state_fixed_bytes = 80;
inline constexpr u8 flag_resets = 1, flag_stripped = 2;
// The space that a record takes besides its state and its entries, including its item in an echo.
inline constexpr u32 record_overhead_bytes = record_header_bytes + 2 * header_bytes;
// The term of every entry of the inner storage.
inline constexpr term_t inner_term{1};

enum class record_kind : u8 { append = 1, state, copy, remove, echo };

// A decoded record, which borrows its sections.
struct group_record {
    record_kind kind = record_kind::append;
    bool resets = false;    // The record discards the group's whole log.
    bool stripped = false;  // The body is omitted, but `first` and `count` still describe it.
    u32 count = 0;
    u64 group = 0;
    hard_state hard;
    log_id last;  // The end of the group's log after this record.
    index_t first;
    byte_span state, body;

    u64 bytes() const noexcept { return header_bytes + state.size() + body.size(); }
};

// The part of a group's state that only a `state` record contains.
struct group_metadata {
    identity self;
    log_base base;
    std::optional<fence_mark> fence;
    peer_book peers;
    bool was_removed = false;  // An earlier replica of this group was removed from the host.
};

inline error malformed() noexcept {
    return {errc::corrupt, 0, detail::shared_log_errors.bad_record};
}

// Writes the header and the state section of `record`.
inline void encode_head(const group_record& record, byte_writer& out) noexcept {
    out.put_u8(record_version);
    out.put_u8(static_cast<u8>(record.kind));
    out.put_u8(
        static_cast<u8>((record.resets ? flag_resets : 0) | (record.stripped ? flag_stripped : 0)));
    out.put_u8(0);
    out.put_u32(record.count);
    out.put_u64(record.group);
    out.put(record.hard.term);
    out.put(record.hard.voted_for);
    out.put(record.hard.commit_hint);
    out.put(record.last.index);
    out.put(record.last.term);
    out.put(record.first);
    out.put_bytes(record.state);
}

inline std::vector<std::byte> encode_state(const group_metadata& state) {
    const u32 members_bytes = encoded_bytes(state.base.members);
    const std::size_t peers = state.peers.incarnations.size();
    const fence_mark fence = state.fence.value_or(fence_mark{});
    std::vector<std::byte> bytes(state_fixed_bytes + 16 * peers);
    const u64 total = round_up(bytes.size() + members_bytes, 8);
    byte_writer out(bytes);
    out.put_u32(static_cast<u32>(total));
    out.put_u32((state.peers.joined ? 1U : 0U) | (state.peers.newcomer ? 2U : 0U) |
                (state.fence ? 4U : 0U) | (fence.acked_known ? 8U : 0U) |
                (state.was_removed ? 16U : 0U));
    for (const u64 each : {state.self.cluster, state.self.self.value, state.self.incarnation,
                           state.base.at.index.value, state.base.at.term.value,
                           fence.acked.index.value, fence.acked.term.value, fence.at_damage.value})
        out.put_u64(each);
    out.put_u32(static_cast<u32>(peers));
    out.put_u32(members_bytes);
    for (const auto& [peer, incarnation] : state.peers.incarnations) {
        out.put(peer);
        out.put_u64(incarnation);
    }
    encode(state.base.members, bytes);
    bytes.resize(total);
    return bytes;
}

inline result<group_metadata> decode_state(const group_record& record) {
    byte_reader in(record.state);
    group_metadata state;
    fence_mark fence;
    (void)in.take_u32();
    const u32 flags = in.take_u32();
    state.self.group = record.group;
    state.self.cluster = in.take_u64();
    in.take(state.self.self);
    state.self.incarnation = in.take_u64();
    in.take(state.base.at.index);
    in.take(state.base.at.term);
    in.take(fence.acked.index);
    in.take(fence.acked.term);
    in.take(fence.at_damage);
    const u64 peers = in.take_u32();
    const u64 members_bytes = in.take_u32();
    if (!in.ok() || flags > 31 || round_up(16 * peers + members_bytes, 8) != in.left())
        return malformed();
    state.peers.joined = (flags & 1) != 0;
    state.peers.newcomer = (flags & 2) != 0;
    fence.acked_known = (flags & 8) != 0;
    state.was_removed = (flags & 16) != 0;
    if ((flags & 4) != 0) state.fence = fence;
    if (!state.fence && (fence.acked_known || fence.acked != log_id{} || fence.at_damage))
        return malformed();
    state.peers.incarnations.resize(peers);
    for (auto& [peer, incarnation] : state.peers.incarnations) {
        in.take(peer);
        incarnation = in.take_u64();
    }
    result<configuration> members = decode_configuration(in.take_bytes(members_bytes));
    if (!members) return members.why();
    state.base.members = std::move(*members);
    while (!in.at_end()) {
        if (in.take_u8() != 0) return malformed();
    }
    return state;
}

// Decodes the header and the state section at the start of `from`. The body stays empty.
inline result<group_record> decode_head(byte_span from) noexcept {
    if (from.size() < header_bytes) return malformed();
    byte_reader in(from);
    if (const u8 version = in.take_u8(); version != record_version)
        return error{errc::incompatible, 0, detail::shared_log_errors.record_version, version};
    group_record record;
    record.kind = static_cast<record_kind>(in.take_u8());
    const u8 flags = in.take_u8();
    const u8 zero = in.take_u8();
    record.resets = (flags & flag_resets) != 0;
    record.stripped = (flags & flag_stripped) != 0;
    record.count = in.take_u32();
    record.group = in.take_u64();
    in.take(record.hard.term);
    in.take(record.hard.voted_for);
    in.take(record.hard.commit_hint);
    in.take(record.last.index);
    in.take(record.last.term);
    in.take(record.first);
    const bool has_state = record.kind == record_kind::state;
    if (record.kind < record_kind::append || record.kind > record_kind::echo || zero != 0 ||
        flags > (flag_resets | flag_stripped) || (record.resets && !has_state) ||
        (record.group == 0) != (record.kind == record_kind::echo) ||
        std::max(record.first, record.last.index) > index_max || record.hard.term > term_max ||
        (record.count != 0 && (!record.first || record.kind == record_kind::remove)))
        return malformed();
    if (!has_state) return record;
    const u32 state_bytes = in.take_u32();
    if (state_bytes < state_fixed_bytes || state_bytes % 8 != 0 ||
        state_bytes > from.size() - header_bytes)
        return malformed();
    record.state = from.subspan(header_bytes, state_bytes);
    return record;
}

// Checks that the body is `count` consecutive entries. Their own checksums are not verified,
// because the checksum of the enclosing entry covers them.
inline bool has_valid_entries(const group_record& record) noexcept {
    byte_span rest = record.body;
    term_t term;
    for (u32 i = 0; i < record.count; ++i) {
        if (rest.size() < record_header_bytes) return false;
        const record_header entry = load_record_header(rest.data());
        if (entry.payload_bytes > record_payload_max ||
            record_bytes(entry.payload_bytes) > rest.size() || !is_entry(entry.kind) ||
            entry.flags > record_flag_timed ||
            (entry.flags != 0 && entry.payload_bytes < record_stamp_bytes) ||
            entry.at.index.value != record.first.value + i || entry.at.term < term)
            return false;
        term = entry.at.term;
        rest = rest.subspan(record_bytes(entry.payload_bytes));
    }
    return rest.empty();
}

// Decodes a complete record. Any input is safe. for_each_echoed() checks the items of an echo, and
// decode_state() checks the state section.
inline result<group_record> decode_record(byte_span from) noexcept {
    result<group_record> record = decode_head(from);
    if (!record) return record;
    record->body = from.subspan(header_bytes + record->state.size());
    if (record->stripped ? !record->body.empty()
                         : record->kind != record_kind::echo && !has_valid_entries(*record))
        return malformed();
    if (record->kind == record_kind::echo || record->count == 0) return record;
    const index_t end{record->first.value + record->count - 1};
    if (record->kind == record_kind::copy ? end > record->last.index : end != record->last.index)
        return malformed();
    return record;
}

// Calls `visit(sequence, bytes)` for each stripped record in `echo`.
template <class Visit>
error for_each_echoed(const group_record& echo, Visit visit) {
    byte_span rest = echo.body;
    for (u32 i = 0; i < echo.count && !echo.stripped; ++i) {
        const result<group_record> item = decode_head(rest);
        if (!item) return item.why();
        if (!item->stripped) return malformed();
        visit(echo.first.value + i, rest.first(item->bytes()));
        rest = rest.subspan(item->bytes());
    }
    return rest.empty() ? error{} : malformed();
}

// Returns the bytes of `count` entries from index `first`. Requires: the valid `record` has them.
inline byte_span entries_of(const group_record& record, index_t first, u32 count) noexcept {
    const std::byte* begin = record.body.data();
    for (index_t index = record.first; index < first; index = index.next())
        begin += run_view::record_stride(begin);
    if (first.value + count == record.first.value + record.count)
        return {begin, record.body.data() + record.body.size()};
    const std::byte* end = begin;
    for (u32 left = count; left > 0; --left) end += run_view::record_stride(end);
    return {begin, end};
}

// Appends the entries in `pieces`, `bytes` in total, to `into`. They are copied into one new block,
// so that they do not keep the records of other groups in memory.
inline error copy_to_runs(std::span<const byte_span> pieces, u64 bytes, std::vector<run>& into) {
    block* const owner = allocate_block(static_cast<u32>(bytes));
    if (owner == nullptr) return {errc::busy, 0, detail::shared_log_errors.out_of_memory};
    byte_writer out({owner->bytes(), bytes});
    for (const byte_span piece : pieces) out.put_bytes(piece);
    for (u32 offset = 0; offset < bytes;) {
        const record_header header = load_record_header(owner->bytes() + offset);
        const run_view entry{owner,           offset,         record_bytes(header.payload_bytes),
                             header.at.index, header.at.term, 1};
        if (!into.empty() && into.back().continues(entry)) {
            into.back().extend(entry);
        } else {
            into.emplace_back(entry);
        }
        offset += entry.bytes;
    }
    release_block(owner);
    return {};
}

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
