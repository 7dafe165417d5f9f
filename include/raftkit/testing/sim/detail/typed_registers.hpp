#pragma once
// The typed commands of the simulated state machine, as a node sees them: each has an id and a
// command version, and the leader validates it before it enters the log.
//
// A command is a u16 id and a struct in the format of typed::binary. This header includes only that
// serializer's encoder and decoder, because the namespace `typed` could clash with names in
// programs for older releases.

#include <optional>
#include <string>
#include <vector>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/typed/detail/binary_decoder.hpp>
#include <raftkit/typed/detail/binary_encoder.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::detail {

struct typed_registers {
    /// The newest command version. Version 0 has only `add`, and version 1 also has `set`.
    static constexpr u32 commands = 1;

    /// Returns a command. Unless `always_valid` is set, it may need version 1 or be invalid.
    static std::vector<std::byte> generate(prng& random, u64 value, u64 padding,
                                           bool always_valid) {
        const operands fields{static_cast<u32>(random.below(5)), value, std::string(padding, ' ')};
        const bool is_newer = !always_valid && random.below(4) == 0;
        raftkit::detail::binary_format::encoder<false> counter;
        counter.put(fields);
        std::vector<std::byte> bytes(sizeof(u16) + counter.size());
        store_le(bytes.data(), is_newer ? set_id : add_id);
        raftkit::detail::binary_format::encoder<true>(mutable_byte_span(bytes).subspan(sizeof(u16)))
            .put(fields);
        if (always_valid || random.below(16) != 0) return bytes;
        if (value % 2 == 0) {
            bytes[0] = std::byte{0xff};
        } else {
            bytes.pop_back();
        }
        return bytes;
    }

    /// Returns an error unless every member of a cluster that has agreed on `version` knows `body`.
    static error check(byte_span body, u32 version) noexcept {
        using raftkit::detail::service_errors;
        if (!decode(body)) return {errc::incompatible, 0, service_errors.unknown_command};
        if (load_le<u16>(body.data()) == add_id || version >= commands) return {};
        return {errc::incompatible, 0, service_errors.version_not_agreed, commands};
    }

    /// Changes the register that `body` names, unless the command is invalid.
    static void apply(register_hash::hashed_registers& state, byte_span body) {
        const std::optional<operands> fields = decode(body);
        if (!fields) return;
        const bool adds = load_le<u16>(body.data()) == add_id;
        state.update(adds ? register_op::add : register_op::set, fields->key, fields->value);
    }

private:
    // The ids are not values of register_op, so apply_register() only hashes these commands.
    static constexpr u16 add_id = 2, set_id = 3;
    struct operands {
        u32 key = 0;
        u64 value = 0;
        std::string padding;
    };

    static std::optional<operands> decode(byte_span body) {
        if (body.size() < sizeof(u16)) return std::nullopt;
        const u16 id = load_le<u16>(body.data());
        if (id != add_id && id != set_id) return std::nullopt;
        operands fields;
        if (!raftkit::detail::binary_format::decoder(body.subspan(sizeof(u16))).decode(fields))
            return std::nullopt;
        return fields;
    }
};

}  // namespace testing::detail

RAFTKIT_NAMESPACE_END
