#pragma once
// A serializer of typed commands that uses Protocol Buffers 3.21. Link with `-lprotobuf`.
//
// A state machine selects it by declaring the alias `serializer` as typed::protobuf.
// docs/reference/serialization.md has the rules for changing a message.

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/message.h>

#include <climits>
#include <cstddef>
#include <type_traits>
#include <vector>

#include <raftkit/base/detail/errors/serialization.hpp>
#include <raftkit/typed/binary.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace typed {

/// Serializes generated protobuf messages, and passes every other type to typed::binary. One
/// executable always writes the same bytes for equal messages, but two different builds may not.
/// All functions are thread-safe.
class protobuf {
    template <class T>
    static constexpr bool is_message = std::is_base_of_v<google::protobuf::MessageLite, T>;

public:
    /// Returns the number of bytes that encode() writes for `value`.
    template <class T>
    static std::size_t size(const T& value) {
        if constexpr (is_message<T>) {
            return value.ByteSizeLong();
        } else {
            return binary::size(value);
        }
    }

    /// Writes `value` to `into`, which must have exactly `size(value)` bytes. Aborts if a message
    /// takes 2 GiB or more, which protobuf does not support.
    template <class T>
    static void encode(const T& value, mutable_byte_span into) {
        if constexpr (is_message<T>) {
            encode_message(value, into);
        } else {
            binary::encode(value, into);
        }
    }

    /// Replaces `value` with the value that `bytes` encode. Fails with `incompatible` if the bytes
    /// are malformed, lack a required field, or contain an unknown field at any depth.
    template <class T>
    static result<void> decode(byte_span bytes, T& value) {
        if constexpr (is_message<T>) {
            static_assert(std::is_base_of_v<google::protobuf::Message, T>,
                          "raftkit: typed::protobuf cannot find unknown fields in lite messages; "
                          "remove `optimize_for = LITE_RUNTIME` from the .proto file");
            return decode_message(bytes, value);
        } else {
            return binary::decode(bytes, value);
        }
    }

    /// Returns 0 for a message, whose version the state machine's `version_of` reports, and
    /// binary::version() for any other value.
    template <class T>
    static u32 version(const T& value) {
        if constexpr (is_message<T>) {
            return 0;
        } else {
            return binary::version(value);
        }
    }

    /// Fails if `value` cannot be encoded and then decoded again: with `too_large` if a message
    /// takes 2 GiB or more, and otherwise as decode() or binary::check() does. For a message, this
    /// function actually encodes and decodes the value.
    template <class T>
    static result<void>(check)(const T& value) {
        if constexpr (is_message<T>) {
            const std::size_t bytes = value.ByteSizeLong();
            if (bytes > INT_MAX) {
                return error{errc::too_large, 0, raftkit::detail::serialization_errors.huge_message,
                             bytes};
            }
            std::vector<std::byte> encoded(bytes);
            encode_message(value, encoded);
            T decoded;
            return decode(encoded, decoded);
        } else {
            return (binary::check)(value);
        }
    }

private:
    static void encode_message(const google::protobuf::MessageLite& message,
                               mutable_byte_span into) {
        RAFTKIT_ASSERT(into.size() <= INT_MAX);
        if (into.empty()) return;
        google::protobuf::io::ArrayOutputStream array(into.data(), static_cast<int>(into.size()));
        google::protobuf::io::CodedOutputStream stream(&array);
        stream.SetSerializationDeterministic(true);  // sorts the entries of maps
        // The partial variant leaves a missing required field to decode(), instead of aborting.
        const bool written = message.SerializePartialToCodedStream(&stream);
        RAFTKIT_ASSERT(written && static_cast<std::size_t>(stream.ByteCount()) == into.size());
    }

    static result<void> decode_message(byte_span bytes, google::protobuf::Message& message) {
        if (bytes.size() > INT_MAX ||
            !message.ParsePartialFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
            !message.IsInitialized()) {
            return error{errc::incompatible, 0,
                         raftkit::detail::serialization_errors.invalid_message};
        }
        // Every unknown field takes space, so the message shrinks exactly if it had one.
        const std::size_t parsed_size = message.ByteSizeLong();
        message.DiscardUnknownFields();
        if (message.ByteSizeLong() == parsed_size) return {};
        return error{errc::incompatible, 0,
                     raftkit::detail::serialization_errors.unknown_message_field};
    }
};

}  // namespace typed

RAFTKIT_NAMESPACE_END
