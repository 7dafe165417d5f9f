#pragma once
// typed::binary, the default serializer of typed commands, replies and snapshots.
// docs/reference/serialization.md specifies the format and lists the supported types.

#include <cstddef>
#include <string_view>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/typed/added.hpp>
#include <raftkit/typed/detail/binary_decoder.hpp>
#include <raftkit/typed/detail/binary_encoder.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::binary_format {
template <u32 Version, class T>
inline constexpr u32 added_in<typed::added<Version, T>> = Version;

/// Returns the reason why a value cannot be restored, given the outcome of decoding it as a trial.
inline error trial_result(error decoding, bool kept_capacities) noexcept {
    const error lossy{errc::incompatible, 0, serialization_errors.lossy_container};
    if (!decoding) return kept_capacities ? error{} : lossy;
    if (std::string_view(decoding.where) == lossy.where) return lossy;
    return {errc::incompatible, 0, serialization_errors.unreadable_keys};
}
}  // namespace detail::binary_format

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

    /// Fails if decode() would not restore `value` from its encoding: with `too_large` if it has
    /// more than 128 nested containers, and with `incompatible` if a container cannot be rebuilt.
    ///
    /// The function encodes and decodes the value, unless all of its containers are strings,
    /// vectors, deques, or sets and maps whose keys are integers, enums, strings, instants, or
    /// tuples of those, compared by std::less, std::greater or std::equal_to.
    template <class T>
    static result<void>(check)(const T& value) {
        using raftkit::detail::serialization_errors;
        const auto original = measure(value);
        if (original.too_deep()) return error{errc::too_large, 0, serialization_errors.too_deep};
        if (!original.needs_trial()) return {};
        std::vector<std::byte> bytes(original.size());
        encode(value, bytes);
        raftkit::detail::scratch<T> decoded;
        const error why = decode(bytes, *decoded).why();
        return raftkit::detail::binary_format::trial_result(
            why, !why && measure(*decoded).capacities() == original.capacities());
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
