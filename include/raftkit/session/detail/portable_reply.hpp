#pragma once
// Defines the portable form of a reply, which does not depend on the process that produced it. This
// form is forwarded to other members, stored in the deduplication table and covered by the table's
// digest. It consists of the bytes of the C++ object, which version 0.2 uses unchanged, with these
// differences:
//
//   padding, and the unused part of an optional or a result    zero
//   error::where of an `error` or a failed `result<T>`         zero; its text and a NUL follow the
//                                                              object, unless the code is `ok`
//   any other pointer or view                                  there is no portable form
//
// A version 0.2 node can therefore read every portable reply except a failure. The appended text
// makes a failure longer than the node expects, so it reports `reply_lost`.
// docs/reference/exactly-once.md lists the types whose padding and pointers cannot be detected.

#include <cstddef>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include <raftkit/base/error_text.hpp>
#include <raftkit/port/detail/reply_codec.hpp>
#include <raftkit/session/detail/reply_layout.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr std::size_t portable_error_text_max = 255;

/// Describes how the bytes of a T are made portable, that is, free of pointers and of padding with
/// arbitrary contents.
template <class T>
struct portable_value {
    /// True if a T can contain a pointer, so that sanitize() rejects some or all values.
    static constexpr bool dropped = contains_pointer<T>();
    /// True if a T might contain padding that sanitize() cannot locate and therefore cannot zero.
    static constexpr bool opaque =
        !dropped && !known_layout<T> && !std::has_unique_object_representations_v<T>;
    /// True if sanitize() might change or reject the bytes of a T, so that it cannot be skipped.
    static constexpr bool converted =
        dropped || (known_layout<T> && !std::has_unique_object_representations_v<T> &&
                    !std::is_same_v<T, float> && !std::is_same_v<T, double>);

    /// Zeroes the padding in `object`, which holds the bytes of a T. Returns false if T contains a
    /// pointer, which another process could not use.
    static bool sanitize([[maybe_unused]] char* object) noexcept {
        if constexpr (converted && !dropped) clear_padding<T>(object);
        return !dropped;
    }
};

/// Zeroes the unused bytes of an optional or a result, which is `Size` bytes long. The object
/// begins with a union whose active member has the type `Active`, and has a bool at offset `Flag`.
/// The active member is left unchanged, and the bool is normalized to 0 or 1.
template <class Active, std::size_t Flag, std::size_t Size>
void clear_around(char* object) noexcept {
    const bool flag = object[Flag] != 0;
    std::memset(object + sizeof(Active), 0, Size - sizeof(Active));
    object[Flag] = flag ? 1 : 0;
}

// This specialization depends on the layout of std::optional. libstdc++ and libc++ both place the
// has-value flag directly after the value.
template <class T>
    requires(sizeof(std::optional<T>) == sizeof(T) + alignof(T))
struct portable_value<std::optional<T>> {
    using value = portable_value<std::remove_cv_t<T>>;
    static constexpr bool dropped = value::dropped, opaque = value::opaque, converted = true;

    static bool sanitize(char* object) noexcept {
        clear_around<T, sizeof(T), sizeof(std::optional<T>)>(object);
        if (object[sizeof(T)] != 0) return value::sanitize(object);
        std::memset(object, 0, sizeof(T));
        return true;
    }
};

/// Extends portable_value for the type of a whole reply. If the reply itself is an `error` or a
/// failed `result`, the text of error::where is sent with it. An error nested in another type does
/// not get this treatment.
template <class Reply>
struct portable_reply : portable_value<Reply> {
    /// Returns true if the object begins with an `error`.
    static bool holds_error(const char* /*object*/) noexcept { return false; }
};

template <>
struct portable_reply<error> {
    static constexpr bool dropped = false, opaque = false, converted = true;

    static bool holds_error(const char* /*object*/) noexcept { return true; }
    static bool sanitize(char* object) noexcept {
        std::memset(object + sizeof(errc), 0, offsetof(error, os) - sizeof(errc));
        std::memset(object + offsetof(error, where), 0, sizeof(const char*));
        return true;
    }
};

template <>
struct portable_reply<result<void>> : portable_reply<error> {
    static_assert(sizeof(result<void>) == sizeof(error));
};

template <class T>
struct portable_reply<result<T>> {
    using value = portable_value<std::remove_cv_t<T>>;
    static constexpr bool dropped = value::dropped, opaque = value::opaque, converted = true;
    // A result<T> is laid out as a union of the value and the error, followed by a bool that is
    // true if it holds a value. `flag` is the offset of that bool.
    static constexpr std::size_t size = sizeof(result<T>), flag = size - alignof(result<T>);

    static bool holds_error(const char* object) noexcept { return object[flag] == 0; }
    static bool sanitize(char* object) noexcept {
        if (holds_error(object)) {
            clear_around<error, flag, size>(object);
            return portable_reply<error>::sanitize(object);
        }
        clear_around<T, flag, size>(object);
        return value::sanitize(object);
    }
};

/// Implements the functions of a reply_codec for the type `Reply`. They leave a reply of an
/// unexpected size unchanged. Such a reply comes from an application version with another reply
/// type, and decode_reply() rejects it later.
template <class Reply>
struct reply_conversions {
    using form = portable_reply<Reply>;

    static bool sanitize(std::string& reply) {
        return reply.size() != sizeof(Reply) || form::sanitize(reply.data());
    }

    static bool to_portable(std::string& reply) {
        if (reply.size() != sizeof(Reply)) return true;
        error why;
        if (form::holds_error(reply.data())) std::memcpy(&why, reply.data(), sizeof why);
        if (!form::sanitize(reply.data())) return false;
        if (!why) return true;
        if (why.where != nullptr)
            reply.append(std::string_view(why.where).substr(0, portable_error_text_max));
        reply.push_back('\0');
        return true;
    }

    static bool to_local(std::string& reply) {
        if (reply.size() < sizeof(Reply) || !form::holds_error(reply.data()))
            return sanitize(reply);
        // An error from a version 0.2 node has no text appended, and its `where` pointer is not
        // valid in this process. Its `where` therefore becomes "".
        const char* where = "";
        if (reply.size() > sizeof(Reply)) {
            const std::string_view text(reply.c_str() + sizeof(Reply));
            if (sizeof(Reply) + text.size() + 1 != reply.size()) return true;
            where = intern_text(text);
            reply.resize(sizeof(Reply));
        }
        form::sanitize(reply.data());
        std::memcpy(reply.data() + offsetof(error, where), &where, sizeof where);
        return true;
    }

    static constexpr reply_codec codec{&to_portable, &to_local, &sanitize, form::dropped};
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
