#pragma once
// The portable form of a reply: the bytes that are forwarded to another member, stored in the
// session table and covered by its digest. It has the layout of the C++ object, as in 0.2, with
// these differences:
//
//   padding, and the unused part of an optional or a result    zero
//   error::where of an `error` or a failed `result<T>`         zero; its text and a NUL follow the
//                                                              object, unless the code is `ok`
//   any other pointer or view                                  there is no portable form
//
// A 0.2 node can therefore read every portable reply except a failure, which it reports as
// `reply_lost` because of its size. docs/guides/exactly-once.md lists the types that cannot be
// inspected.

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

/// Describes how the bytes of a T are made portable.
template <class T>
struct portable_value {
    /// sanitize() rejects some or all values.
    static constexpr bool dropped = contains_pointer<T>();
    /// The bytes may contain padding that sanitize() cannot find.
    static constexpr bool opaque =
        !dropped && !known_layout<T> && !std::has_unique_object_representations_v<T>;
    /// The portable form may differ from the bytes of the object.
    static constexpr bool converted =
        dropped || (known_layout<T> && !std::has_unique_object_representations_v<T> &&
                    !std::is_same_v<T, float> && !std::is_same_v<T, double>);

    /// Clears every byte that is not part of the value. Returns false if it contains a pointer.
    static bool sanitize([[maybe_unused]] char* object) noexcept {
        if constexpr (converted && !dropped) clear_padding<T>(object);
        return !dropped;
    }
};

/// Clears an object of `Size` bytes except for the flag at offset `Flag`, and for the `Active`
/// member of the union with which the object begins.
template <class Active, std::size_t Flag, std::size_t Size>
void clear_around(char* object) noexcept {
    const bool flag = object[Flag] != 0;
    std::memset(object + sizeof(Active), 0, Size - sizeof(Active));
    object[Flag] = flag ? 1 : 0;
}

// libstdc++ and libc++ both place the flag directly after the value.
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

/// Extends portable_value for a top-level reply, the only place where an error keeps its text.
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
    // A result is a union of the value and the error, followed by a flag.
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

/// The functions of a reply_codec. They leave bytes of an unexpected size unchanged: those belong
/// to an application with another reply type, and decode_reply() rejects them.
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
        // The raw bytes of 0.2 have no text, and their pointer belongs to another process.
        const char* where = "";
        if (reply.size() > sizeof(Reply)) {
            const std::string_view text(reply.c_str() + sizeof(Reply));
            if (sizeof(Reply) + text.size() + 1 != reply.size()) return true;
            where = kept_text(text);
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
