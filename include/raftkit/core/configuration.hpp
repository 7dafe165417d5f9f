#pragma once
// Configurations as bytes. Entries, snapshots, base and reset records hold full configurations with
// addresses, so that membership never depends on an entry that was compacted (known bug 37).
// Little-endian:
//
//   level 1   u16 1 | u8 joint | u8 count | u32 zero | u64 index
//   above     u16 2 | u8 joint | u8 count | u16 level | u16 traits | u64 index
//             u32 commands | u32 away
//   then per member, sorted by id, and in the same way for those who are away:
//   u64 id | u64 incarnation | u8 role | u8 old_role | u16 address_bytes | address
//
// At most 32 members; decoding checks every bound and trusts nothing. A program refuses a list of
// a level that it does not know, wherever it stands: that keeps it away from the rest of it.

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u16 configuration_version = 1;
inline constexpr u32 configuration_header_bytes = 16;
inline constexpr u32 configuration_member_bytes = 20;

namespace core {
inline constexpr u32 level_newest = 2;
inline constexpr u16 levelled_configuration_version = 2;
inline constexpr u32 levelled_header_bytes = configuration_header_bytes + 8;

inline void copy_level(const configuration& from, configuration& to) noexcept {
    to.level = from.level;
    to.commands = from.commands;
    to.traits = from.traits;
}
inline bool same_level(const configuration& a, const configuration& b) noexcept {
    return a.level == b.level && a.commands == b.commands && a.traits == b.traits;
}
}  // namespace core

u32 encoded_bytes(const configuration& of) noexcept;

// Appends to `into`. Requires: valid(of) or empty.
void encode(const configuration& of, std::vector<std::byte>& into);

// Why a list of members can't be a configuration, or ok. An empty one is fine only before
// bootstrap.
error check_configuration(const configuration& of) noexcept;

result<configuration> decode_configuration(byte_span bytes) noexcept;

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/core/impl/configuration.hpp>
#endif
