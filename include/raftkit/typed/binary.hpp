#pragma once
// typed::binary, the default serializer of typed commands, replies and snapshots.
// docs/reference/serialization.md specifies the format and lists the supported types.

#include <cstddef>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/typed/added.hpp>
#include <raftkit/typed/detail/binary_decoder.hpp>
#include <raftkit/typed/detail/binary_encoder.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace typed {

/// Serializes plain structs, numbers, strings and the standard containers. Equal values give equal
/// bytes on every platform. All functions are thread-safe, and none allocates memory for a value
/// without strings or containers. An unsupported type fails to compile.
struct binary {
    /// Returns the number of bytes that encode() writes for `value`.
    template <class T>
    static std::size_t size(const T& value) {
        return measure(value).size();
    }

    /// Writes `value` to `into`, which must have exactly `size(value)` bytes.
    template <class T>
    static void encode(const T& value, mutable_byte_span into) {
        raftkit::detail::binary_format::encoder<true> encoder(into);
        encoder.put(value);
        RAFTKIT_ASSERT(encoder.size() == into.size());
    }

    /// Replaces `value` with the value that `bytes` encode.
    ///
    /// Fails with `incompatible` unless `bytes` are exactly what encode() writes for some T. The
    /// error's `detail` is then the offset at which decoding stopped, and `value` is valid but
    /// unspecified.
    template <class T>
    static result<void> decode(byte_span bytes, T& value) {
        return raftkit::detail::binary_format::decoder(bytes).decode(value);
    }

    /// Returns the highest version among the typed::added fields that are set anywhere in `value`,
    /// or 0 if none is set.
    template <class T>
    static u32 version(const T& value) {
        return measure(value).version();
    }

    /// Fails with `too_large` if decode() would reject the encoding of `value`, which happens if it
    /// has more than 128 nested containers.
    template <class T>
    static result<void> check(const T& value) {
        if (!measure(value).too_deep()) return {};
        return error{errc::too_large, 0, raftkit::detail::serialization_errors.too_deep};
    }

private:
    template <class T>
    static raftkit::detail::binary_format::encoder<false> measure(const T& value) {
        raftkit::detail::binary_format::encoder<false> encoder;
        encoder.put(value);
        return encoder;
    }
};

}  // namespace typed

RAFTKIT_NAMESPACE_END
