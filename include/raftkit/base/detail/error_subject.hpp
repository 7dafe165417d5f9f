#pragma once
// The subject of an error is the file, the address or the option values that the error is about.
// An `error` has no space for text, so a process-wide table keeps the most recent subjects, and the
// error's `detail` identifies its entry. All functions in this header are thread-safe.

#include <string>
#include <string_view>

#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// If the upper 32 bits of `error::detail` have this value, the field holds the id of a subject (the
// text that names the error's file, address or options). No file offset is this large.
inline constexpr u64 subject_mark = u64{0xfa11'ed00} << 32;
constexpr bool is_subject(u64 number) noexcept { return number >> 32 == subject_mark >> 32; }
// Returns the offset, index or node id in `why.detail`, or 0 if that field refers to a subject.
constexpr u64 number_in(const error& why) noexcept {
    return is_subject(why.detail) ? 0 : why.detail;
}

inline bool is_caused_by(const error& why, const char* where) noexcept {
    return why && why.where != nullptr && std::string_view(why.where) == where;
}

inline constexpr std::size_t subjects_kept = 64;
inline constexpr std::size_t subject_bytes_max = 240;  // a longer subject loses its beginning

// Stores `subject`, such as a file name, in the process-wide table of subjects. Returns `why` with
// the id of the table entry in `detail`.
error about(error why, std::string_view subject) noexcept;
// Stores `subject`, such as a file name, for an error whose `detail` already holds a number.
// Returns `why` unchanged; subject_of() finds the subject by that number, `where` and errno.
error about_numbered(error why, std::string_view subject) noexcept;
// Returns the subject that was stored for `why`, such as a file name. Returns "" if there is none,
// if newer subjects have overwritten it, or if several different subjects match the error.
std::string subject_of(const error& why);
// Acts like subject_of(), but returns a pattern such as "/srv/data/wal-*" if several files with a
// common directory match the error. The result is meant for people, and is not a file name.
std::string subject_or_pattern_of(const error& why);

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/base/impl/error_subject.hpp>
#endif
