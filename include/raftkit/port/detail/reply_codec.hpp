#pragma once
// Converts replies at the boundary of a process. A simple state machine replies with the bytes of a
// C++ object (the local form), which may contain padding and pointers. A reply that is forwarded to
// another member or stored in the session table has the portable form, which contains neither.
// session/detail/portable_reply.hpp defines that form and provides the codec for each reply type.

#include <string>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// The conversions for one reply type. Each function is thread-safe and converts in place. It
/// returns false if the reply contains a pointer and must therefore be dropped.
struct reply_codec {
    /// Converts a reply that this process produced to the portable form.
    bool (*to_portable)(std::string& reply);
    /// Converts a portable reply, or the raw bytes that 0.2 forwards and stores, to the local form.
    bool (*to_local)(std::string& reply);
    /// Converts raw bytes that any process produced to the portable form. Never follows a pointer,
    /// and never changes the size.
    bool (*sanitize)(std::string& reply);
    /// True if the conversions reject some or all replies of this type.
    bool drops_replies;
};

/// The outcome of an executed request whose reply was dropped by a reply_codec.
inline constexpr error reply_has_pointer{errc::reply_lost, 0, request_errors.reply_has_pointer};

}  // namespace detail

RAFTKIT_NAMESPACE_END
