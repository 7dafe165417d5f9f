#pragma once
// Configurations as bytes. Entries, snapshots, base and reset records hold full configurations with
// addresses, so that membership never depends on an entry that was compacted (known bug 37).
// Little-endian:
//
//   u16 version | u8 joint | u8 count | u32 zero | u64 index, then per member, sorted by id:
//   u64 id | u64 incarnation | u8 role | u8 old_role | u16 address_bytes | address
//
// At most 32 members; decoding checks every bound and trusts nothing.

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u16 configuration_version = 1;
inline constexpr u32 configuration_header_bytes = 16;
inline constexpr u32 configuration_member_bytes = 20;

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
