#pragma once
// Converts between the calls of a Storage and rows of bytes. These functions keep no state and
// write nothing, so a custom Storage can use them with any way of committing.
//
// Each entry is one row, whose key is its index and whose value is its record (core/record.hpp).
// The header is a `state` record of the shared log (storage/shared/detail/record.hpp), inside a
// record at index 0 that supplies the checksum.

#include <string>
#include <string_view>
#include <vector>

#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/storage/shared/detail/record.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace byte_log {

/// Everything that a Storage must keep, except for the entries.
struct header {
    identity owner;
    hard_state hard;
    fence_mark fence;
    peer_book peers;
    log_base base;
    log_id last;
};

/// A value that is to be stored under a key. The value is borrowed.
struct row {
    u64 key = 0;
    std::string_view value;
};

/// An atomic change: erase the keys from `erase_begin` up to but excluding `erase_end`, and then
/// store `puts`. Every key in that range exists, and `puts` is sorted by key.
struct transaction {
    u64 erase_begin = 0, erase_end = 0;
    std::vector<row> puts;
};

/// Updates `head` for `batch`, and returns the change to the entries, which borrows their bytes.
inline transaction apply_batch(header& head, const persist_batch& batch) {
    if (batch.hard != nullptr) head.hard = *batch.hard;
    if (batch.fence != nullptr) head.fence = *batch.fence;
    if (batch.peers != nullptr) head.peers = *batch.peers;
    if (batch.incarnation != 0) head.owner.incarnation = batch.incarnation;
    transaction change{head.last.index.value + 1, head.last.index.value + 1, {}};
    if (batch.reset != nullptr) {
        change.erase_begin = head.base.at.index.value + 1;
        head.base = *batch.reset;
        head.last = head.base.at;
    }
    for (const run_view& entries : batch.append) {
        for (auto each = entries.begin(); each != entries.end(); ++each) {
            const byte_span record{each.record(), run_view::record_stride(each.record())};
            head.last = (*each).at;
            if (batch.reset == nullptr)
                change.erase_begin = std::min(change.erase_begin, head.last.index.value);
            change.puts.push_back({head.last.index.value, as_text(record)});
        }
    }
    return change;
}

/// Moves the base of `head` forward to `upto`, and returns the change that erases the entries.
inline transaction apply_compaction(header& head, const log_base& upto) {
    if (upto.at.index <= head.base.at.index) return {};
    RAFTKIT_ASSERT(upto.at.index <= head.last.index);
    const index_t old_base = std::exchange(head.base, upto).at.index;
    return {old_base.value + 1, upto.at.index.value + 1, {}};
}

/// Serializes `head` with a checksum. Later versions of raftkit can read the result.
inline std::string encode_header(const header& head) {
    namespace disk = raftkit::detail::shared_disk;
    disk::group_metadata state{head.owner, head.base, {}, head.peers};
    if (head.fence.at_damage) state.fence = head.fence;
    const std::vector<std::byte> section = disk::encode_state(state);
    const disk::group_record record{disk::record_kind::state,
                                    false,
                                    false,
                                    0,
                                    head.owner.group,
                                    head.hard,
                                    head.last,
                                    {},
                                    section,
                                    {}};
    const auto payload_bytes = static_cast<u32>(record.bytes());
    std::vector<std::byte> bytes(record_bytes(payload_bytes));
    byte_writer out(mutable_byte_span(bytes).subspan(record_header_bytes));
    disk::encode_head(record, out);
    seal_record(bytes.data(), {}, 0, 0, payload_bytes);
    return std::string(as_text(bytes));
}

namespace detail {

// Returns the entry in `value`, if that is exactly one intact record with the index `key`.
inline result<entry_view> parse_row(u64 key, std::string_view value) noexcept {
    using raftkit::detail::storage_errors;
    const byte_span bytes = as_bytes(value);
    const record_check seen = check_record(bytes);
    if (seen == record_check::incompatible ||
        (seen == record_check::good && !is_entry(load_record_header(bytes.data()).kind)))
        return error{errc::incompatible, 0, storage_errors.row_version, key};
    if (seen != record_check::good || run_view::record_stride(bytes.data()) != bytes.size() ||
        view_record(bytes.data()).at.index.value != key)
        return error{errc::corrupt, 0, storage_errors.row_corrupt, key};
    return view_record(bytes.data());
}

// Reads an entry that must exist. The result points into `value`.
template <class Store>
result<entry_view> read_entry(Store& store, index_t index, std::string& value) {
    result<std::string> found = store.get(index.value);
    if (found.why().code == errc::not_found)
        return error{errc::corrupt, 0, raftkit::detail::storage_errors.row_missing, index.value};
    if (!found) return found.why();
    value = std::move(*found);
    return parse_row(index.value, value);
}

}  // namespace detail

/// Parses the result of encode_header(). Any input is safe. Fails with `corrupt`, or with
/// `incompatible` if a later version wrote the bytes in a format that this version cannot read.
inline result<header> decode_header(std::string_view bytes) {
    namespace disk = raftkit::detail::shared_disk;
    const result<entry_view> outer = detail::parse_row(0, bytes);
    if (!outer) return outer.why();
    const result<disk::group_record> record = disk::decode_record(outer->body);
    result<disk::group_metadata> state = record ? disk::decode_state(*record) : record.why();
    if (!state) return error{errc::incompatible, 0, raftkit::detail::storage_errors.row_version};
    return header{state->self,  record->hard, state->fence.value_or(fence_mark{}),
                  state->peers, state->base,  record->last};
}

/// Reads and verifies every entry with `result<std::string> store.get(u64 index)`, and returns the
/// result of a Storage's open(). Fails with the error of get(), with `corrupt` if an entry is
/// missing or altered, or with `incompatible`.
template <class Store>
result<recovered_log> recover(const header& head, Store& store) {
    recovered_log log;
    log.self = head.owner;
    log.hard = head.hard;
    if (head.fence.at_damage) log.fence = head.fence;
    log.peers = head.peers;
    log.base = head.base;
    log.highest_level = head.base.members.level;
    std::string value;
    for (log.last = head.base.at; log.last.index < head.last.index;) {
        const result<entry_view> entry = detail::read_entry(store, log.last.index.next(), value);
        if (!entry) return entry.why();
        const log_id at = entry->at;
        // An entry that should have been overwritten has a valid checksum, but the wrong term.
        if (at.term < log.last.term || (at.index == head.last.index && at != head.last))
            return error{errc::corrupt, 0, raftkit::detail::storage_errors.row_corrupt,
                         at.index.value};
        if (log.term_runs.empty() || at.term != log.last.term) log.term_runs.push_back(at);
        log.last = at;
        if (entry->kind != entry_kind::membership) continue;
        result<configuration> members = decode_configuration(entry->body);
        if (!members) return members.why();
        members->index = at.index;
        log.highest_level = std::max(log.highest_level, members->level);
        log.members.push_back(std::move(*members));
    }
    return log;
}

/// Reads and verifies the requested entries as recover() does, and returns the event that a
/// Storage's load() must post.
template <class Store>
loaded load(const header& head, Store& store, const load_request& request) {
    using raftkit::detail::storage_errors;
    const auto fail = [&](error why) { return loaded{request.id, why, {}}; };
    if (request.first <= head.base.at.index)
        return fail({errc::compacted, 0, storage_errors.row_compacted, head.base.at.index.value});
    if (request.first > head.last.index)
        return fail({errc::not_found, 0, storage_errors.row_past_end, head.last.index.value});
    std::string value, records;
    const index_t last = std::min(request.last, head.last.index);
    for (index_t index = request.first; index <= last; index = index.next()) {
        if (const auto entry = detail::read_entry(store, index, value); !entry)
            return fail(entry.why());
        if (!records.empty() && records.size() + value.size() > request.bytes_max) break;
        records += value;
        if (records.size() >= request.bytes_max) break;
    }
    loaded answer{request.id, {}, {}};
    const byte_span all = as_bytes(records);
    answer.status =
        raftkit::detail::shared_disk::copy_to_runs({&all, 1}, all.size(), answer.entries);
    return answer;
}

}  // namespace byte_log
RAFTKIT_NAMESPACE_END
