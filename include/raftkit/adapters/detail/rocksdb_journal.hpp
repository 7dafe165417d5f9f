#pragma once
// The encoding of the journal in rocksdb_records.hpp. This header does not depend on RocksDB.
//
//   change   u32 size | key | u32 size | value (empty if the record is erased)

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

using journal_changes = std::unordered_map<std::string_view, std::string_view>;

inline void append_to_journal(std::string& journal, std::string_view key, std::string_view value) {
    for (const std::string_view field : {key, value}) {
        std::array<std::byte, sizeof(u32)> size{};
        store_le(size.data(), static_cast<u32>(field.size()));
        journal.append(as_text(size)).append(field);
    }
}

/// Returns views of the latest value of each key, or nullopt if a change is truncated.
inline std::optional<journal_changes> decode_journal(std::string_view journal) {
    journal_changes changes;
    for (byte_reader from(as_bytes(journal)); !from.at_end();) {
        const std::string_view key = as_text(from.take_bytes(from.take_u32()));
        changes[key] = as_text(from.take_bytes(from.take_u32()));
        if (!from.ok()) return std::nullopt;
    }
    return changes;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
