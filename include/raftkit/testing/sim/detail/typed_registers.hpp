#pragma once
// The typed commands of the simulated state machine, as a node sees them: each has an id and a
// command version, and the leader validates it before it enters the log.
//
// The commands keep the encoding of register_command(). This header must not include the
// serializer, whose namespace `typed` could clash with names in programs for older releases.

#include <vector>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/testing/machine/register_map.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::detail {

struct typed_registers {
    /// The newest command version. Version 0 has only `add`, and version 1 also has `set`.
    static constexpr u32 commands = 1;

    /// Returns a command. Unless `always_valid` is set, it may need version 1 or be unknown.
    static std::vector<std::byte> generate(prng& random, u64 value, u64 padding,
                                           bool always_valid) {
        const auto key = static_cast<u32>(random.below(5));
        const bool is_newer = !always_valid && random.below(4) == 0;
        std::vector<std::byte> bytes = register_command(
            is_newer ? register_op::set : register_op::add, key, value, static_cast<u32>(padding));
        if (!always_valid && random.below(16) == 0) bytes[0] = std::byte{0xff};
        return bytes;
    }

    /// Returns an error unless every member of a cluster that has agreed on `version` knows `body`.
    static error check(byte_span body, u32 version) noexcept {
        using raftkit::detail::service_errors;
        const auto id = static_cast<register_op>(body[0]);
        if (id > register_op::add) return {errc::incompatible, 0, service_errors.unknown_command};
        if (id == register_op::add || version >= commands) return {};
        return {errc::incompatible, 0, service_errors.version_not_agreed, commands};
    }
};

}  // namespace testing::detail

RAFTKIT_NAMESPACE_END
