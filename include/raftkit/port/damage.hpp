#pragma once
// Describes corruption that was found on disk.

#include <string>
#include <utility>

#include <raftkit/base/error.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The part of a node's stored data that is corrupt or missing.
enum class damaged_part : u8 { log, hard_state, snapshot, log_behind_snapshot, no_snapshot };

/// Returns the name of the enumerator, for log output.
constexpr const char* name_of(damaged_part part) noexcept {
    switch (part) {
        case damaged_part::log: return "log";
        case damaged_part::hard_state: return "hard_state";
        case damaged_part::snapshot: return "snapshot";
        case damaged_part::log_behind_snapshot: return "log_behind_snapshot";
        case damaged_part::no_snapshot: return "no_snapshot";
    }
    return "?";
}

/// The location of corrupt data.
struct damage {
    damaged_part part{};
    index_t first, last;     ///< The range of affected log indexes.
    u64 offset = 0;          ///< The byte offset of the corruption, if it is known.
    const char* where = "";  ///< The check that failed, as in error::where.
    std::string file;        ///< The file or object that is corrupt.
};
/// Describes the error `why` that occurred while reading `file` of the snapshot `id`.
inline damage damage_in(snapshot_id id, error why, std::string file) {
    return {damaged_part::snapshot, id.at.index, id.at.index, why.detail, why.where,
            std::move(file)};
}

RAFTKIT_NAMESPACE_END
