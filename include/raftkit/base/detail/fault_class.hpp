#pragma once
// Classifies the errors of stored data. The log, the snapshot stores and the engines decide about
// repair, quarantine and advice by the class, so that one fault gets one reaction everywhere.

#include <errno.h>

#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

enum class fault_class : u8 {
    other,         ///< No error, or an error that says nothing about the data.
    corrupt,       ///< The bytes are wrong. Quarantine them, and repair them if the policy allows.
    unreadable,    ///< Reread, then treat the bytes as corrupt, but never discard the only copy.
    missing,       ///< Correct the catalog, and save or fetch a replacement.
    newer_format,  ///< Quarantine nothing, back off, and advise an upgrade.
    shortage,      ///< Space or descriptors are lacking. The bytes are intact, so retry.
};

/// Returns the class of `why`. A write or a sync that the device fails is `unreadable` too, because
/// an error does not record its operation.
constexpr fault_class fault_of(const error& why) noexcept {
    if (!why) return fault_class::other;
    if (why.code == errc::corrupt) return fault_class::corrupt;
    if (why.code == errc::no_space || why.os == ENOSPC || why.os == EDQUOT || why.os == EMFILE ||
        why.os == ENFILE) {
        return fault_class::shortage;
    }
    if (why.os == EIO) return fault_class::unreadable;
    if (why.code == errc::not_found) return fault_class::missing;
    return why.code == errc::incompatible ? fault_class::newer_format : fault_class::other;
}

constexpr bool is_corrupt(const error& why) noexcept {
    return fault_of(why) == fault_class::corrupt;
}
constexpr bool is_unreadable(const error& why) noexcept {
    return fault_of(why) == fault_class::unreadable;
}
constexpr bool is_shortage(const error& why) noexcept {
    return fault_of(why) == fault_class::shortage;
}
/// Returns whether the bytes are corrupt or unreadable.
constexpr bool has_bad_bytes(const error& why) noexcept {
    return is_corrupt(why) || is_unreadable(why);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
