#pragma once
// Converts replies that leave or enter a process. A state machine with the simple interface replies
// with the bytes of a C++ object (the local form), which may contain padding and pointers. A reply
// that is forwarded to another member or stored in the deduplication table has the portable form,
// in which padding is zeroed and no pointer remains. session/detail/portable_reply.hpp defines that
// form and provides the codec for each reply type.

#include <string>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// The conversions for one reply type. Each function is thread-safe and converts in place. It
/// returns false if the reply contains a pointer and must therefore be dropped.
struct reply_codec {
    /// Prepares a reply that this process produced for use by other processes: zeroes its padding,
    /// and replaces an error's `where` pointer with the text. The result is the "portable form".
    bool (*to_portable)(std::string& reply);
    /// Converts a forwarded or stored reply back to the bytes of a C++ object that is valid in this
    /// process. Accepts the output of to_portable, and the raw object bytes that version 0.2 sends.
    bool (*to_local)(std::string& reply);
    /// Zeroes the padding, and an error's `where` pointer, in the raw bytes of a reply object. It
    /// never follows a pointer, so the bytes may come from another process. Unlike to_portable, it
    /// does not append the error's text, so the size stays the same.
    bool (*sanitize)(std::string& reply);
    /// True if replies of this type can contain a pointer, so that the conversions reject some or
    /// all of them.
    bool drops_replies;
};

/// The error for a request that was executed, but whose reply contains a pointer and therefore
/// could not be stored or forwarded.
inline constexpr error reply_has_pointer{errc::reply_lost, 0, request_errors.reply_has_pointer};

}  // namespace detail

RAFTKIT_NAMESPACE_END
