#pragma once
// Field lists of messages. Each message type has one `message_schema`, next to its struct. The
// encoder, the decoder and the code that copies, compares, prints and parses messages are all
// visitors of that list.
//
// A schema derives from `with_kind`, and has these members:
//
//   fields(m, list)   calls list() once with all fields of `m` in wire order; `m` may be const
//   names             only for an alternative of `message`: the names that test scripts use for the
//                     type and for each field, in the same order
//
// The type of a field determines its encoding (transport/wire/encode.hpp), unless the field is
// wrapped in `encoded`. The list of a released message is its wire format and must never change.

#include <type_traits>
#include <variant>

#include <raftkit/base/buffer.hpp>
#include <raftkit/base/detail/dispatch.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// Encodes an integer in a single byte.
struct as_byte {};
/// Encodes a constant, such as a magic number. Decoding fails if the message has another value.
struct as_constant {};
/// Encodes a byte string with its size, so that a second byte string can follow it in the
/// variable-length tail of the message.
struct with_size {};
/// Encodes a one-byte value as an optional, tagged record in the variable-length tail of an
/// extension message (core/note.hpp).
struct as_record {
    u16 tag = 0;
    u8 default_value = 0;  // The record is omitted for this value.
};

/// A field together with its encoding: `as_byte`, `as_constant`, `with_size` or `as_record`.
template <class Field, class Encoding>
struct encoded {
    Field& field;
    Encoding encoding;
};
template <class Field, class Encoding>
encoded(Field&, Encoding) -> encoded<Field, Encoding>;

/// Gives a schema its kind: the number that identifies the message type on the wire.
template <auto Kind>
struct with_kind {
    static constexpr u8 kind = static_cast<u8>(Kind);
};

template <class Body>
struct message_schema {
    static_assert(sizeof(Body) == 0, "raftkit: this message type has no message_schema");
};

template <class Body>
inline constexpr u8 kind_of = message_schema<Body>::kind;

// These helpers are always inlined, so that the state of a visitor can stay in registers.
[[gnu::always_inline]] inline void visit_field(auto& field, auto& visit) noexcept { visit(field); }
template <class Field, class Encoding>
[[gnu::always_inline]] inline void visit_field(encoded<Field, Encoding>& wrapped,
                                               auto& visit) noexcept {
    visit(wrapped.field, wrapped.encoding);
}

/// Calls visit(field), or visit(field, encoding), for each field of a message in wire order. `body`
/// is a message or a variant of messages.
template <class Body, class Visitor>
[[gnu::always_inline]] inline void for_each_field(Body& body, Visitor&& visit) noexcept {
    if constexpr (requires { body.index(); }) {
        dispatch(body, [&](auto& m) { for_each_field(m, visit); });
    } else {
        message_schema<std::remove_const_t<Body>>::fields(
            body, [&](auto&&... fields)
                      __attribute__((always_inline)) { (visit_field(fields, visit), ...); });
    }
}

/// Returns whether `kind` is the wire number of one of the message types in `Variant`.
template <class Variant, std::size_t Index = 0>
constexpr bool has_kind(u8 kind) noexcept {
    if constexpr (Index + 1 < std::variant_size_v<Variant>) {
        if (has_kind<Variant, Index + 1>(kind)) return true;
    }
    return kind == kind_of<std::variant_alternative_t<Index, Variant>>;
}

/// Calls `visitor` with a default-constructed message of the type in `Variant` whose wire number is
/// `kind`, and returns the visitor's result. Requires has_kind<Variant>(kind).
template <class Variant, std::size_t Index = 0, class Visitor>
auto dispatch_on_kind(u8 kind, const Visitor& visitor) noexcept {
    using body = std::variant_alternative_t<Index, Variant>;
    if constexpr (Index + 1 < std::variant_size_v<Variant>) {
        if (kind != kind_of<body>) return dispatch_on_kind<Variant, Index + 1>(kind, visitor);
    }
    return visitor(body{});
}

/// Copies two byte strings into one buffer. The buffer is invalid if memory is exhausted.
inline buffer concatenate(bytes_view first, bytes_view second) noexcept {
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the returned buffer owns the block.
    buffer both = buffer::allocate(first.size + second.size);
    if (!both.valid()) return both;
    byte_writer out({both.data(), both.size()});
    out.put_bytes(first.bytes());
    out.put_bytes(second.bytes());
    return both;
}

/// A visitor that does nothing for the listed types. Unlike a generic lambda, it does not accept
/// a type that is added to the variant later.
template <class... Types>
struct ignoring {
    template <class Type>
        requires(std::is_same_v<Type, Types> || ...)
    void operator()(const Type&) const noexcept {}
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
