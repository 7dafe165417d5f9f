#pragma once
// The format of sqlited's log entries:
//
//   u8 version | u8 kind | u8 step | u8 zero | u32 flags | i64 unix_ms | u64 seed | u64 steps_max |
//   body
//
// `step` marks the entries of a comparison (comparer.hpp), and has no influence on how an entry
// executes. 0.2 ignores the bytes of `flags`, so only the kinds added after 0.2 may use them.
//
// `version` is 1, or 2 for the rules of 0.4. These add limits on memory and on full-text searches,
// unistr() in dumps, and an integrity check of loaded files that works with every SQLite version.
//
// Once a release has written a kind, the effect of that kind never changes. New behaviour needs a
// new kind, flag or version, and a higher `database::commands`.

#include <optional>
#include <string>
#include <string_view>

#include "comparer.hpp"
#include "replay.hpp"

namespace sqlited {

enum class entry_kind : u8 {
    statements,   ///< A JSON list of statements (statements.hpp), executed under the rules of 0.2.
    load_piece,   ///< A chunk of an upload whose id is `seed`: u64 offset | bytes.
    load_end,     ///< The end of upload `seed`, checked under the rules of 0.2: u64 bytes.
    request,      ///< A JSON list of statements, executed under the rules of 0.3.
    load_commit,  ///< The end of an upload under the rules of 0.3: u64 upload id | u64 bytes.
    /// A `load_commit` that accepts rows which fail a CHECK constraint. A constraint may read the
    /// time or a random number, so a row that passed when it was written can fail later.
    load_ignoring_checks,
};

/// The options of a `request` entry. An entry has at most one of them.
enum class request_flags : u32 {
    none = 0,
    /// Each statement commits or fails by itself, and an error does not stop the later statements.
    independent = 1,
    /// The statements form one transaction that ignores foreign keys. The setting does not change.
    without_foreign_keys = 2,
};

/// A decoded log entry, whose `body` refers to the encoded bytes.
struct entry {
    entry_kind kind;
    comparison_step step;
    request_flags flags;
    surroundings around;
    raftkit::byte_span body;
    /// Whether this attempt begins its transaction with REINDEX. The log does not store this flag.
    bool rebuilds_indexes = false;

    /// Returns the command version that a node needs to execute the entry.
    u32 command_version() const noexcept {
        if (kind == entry_kind::load_ignoring_checks) return 3;
        if (around.rules_of_0_4) return 2;
        return kind < entry_kind::request ? 0 : 1;
    }
};

/// Returns nothing if a later release wrote the entry.
std::optional<entry> decode_entry(raftkit::byte_span bytes) noexcept;

/// Encodes an entry without flags.
std::string entry_of(entry_kind kind, const surroundings& around, std::string_view body,
                     comparison_step step = comparison_step::none);
/// Encodes a `request` entry.
std::string entry_of_request(const surroundings& around, std::string_view statements,
                             request_flags flags = request_flags::none);
/// Encodes a `load_piece` entry.
std::string entry_of_piece(u64 load, u64 offset, std::string_view bytes);
/// Encodes a `load_end` entry. The file's constraints are checked at `unix_ms`, unless it is 0.
std::string entry_of_end(u64 load, u64 bytes, raftkit::i64 unix_ms = 0);
/// Encodes the end of an upload, as a `load_commit` or a `load_ignoring_checks`. `around` supplies
/// the time and the random seed for a dump and for the file's constraints.
std::string entry_of_commit(const surroundings& around, u64 load, u64 bytes,
                            entry_kind kind = entry_kind::load_commit);

/// Returns the message that `feature` is unavailable until the feature level has been raised.
std::string needs_raised_level(std::string_view feature);

}  // namespace sqlited
