#pragma once
// Which file or address a failed call was about. An error has no room for a name: the newest names
// are kept here, for the whole process, and an error finds its own by its `detail`.

#include <string>
#include <string_view>

#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The number of a kept name stands where an error has no other number. No offset in a file is that
// large.
inline constexpr u64 subject_mark = u64{0xfa11'ed00} << 32;
constexpr bool is_subject(u64 number) noexcept { return number >> 32 == subject_mark >> 32; }
// The offset, index or id in `why`; 0 if there is none.
constexpr u64 number_in(const error& why) noexcept {
    return is_subject(why.detail) ? 0 : why.detail;
}

inline constexpr std::size_t subjects_kept = 64;
inline constexpr std::size_t subject_bytes_max = 240;  // of a longer name its end is kept

// `why`, which is about `subject` from now on.
error about(error why, std::string_view subject) noexcept;
// The same for an error whose `detail` is an offset, and stays one.
error about_numbered(error why, std::string_view subject) noexcept;
// Empty if it had none, if newer ones took its place, or if it might be one of several.
std::string subject_of(const error& why);

}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/base/impl/error_subject.hpp>
#endif
