#pragma once
// What stands in an entry of kind `digest`, and what a machine has to say where it stands:
//
//   mark     nothing                                everybody takes the digest of his state here
//   claim    u64 index | u64 digest | u64 node      what that node had at an earlier mark
//
// Unless machine_capabilities::digest_kind is 0, it follows the claim as a u64. Older releases
// ignore such a claim.

#include <array>

#include <raftkit/base/bytes.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/core/record.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct state_digest {
    index_t at;  // of the mark: the state after everything before it; 0: says nothing
    u64 value = 0;
    node_id by;  // 0: taken here
};

using digest_claim = std::array<std::byte, 24>;

inline digest_claim encode_claim(const state_digest& of) noexcept {
    digest_claim made;
    byte_writer out(made);
    out.put(of.at);
    out.put_u64(of.value);
    out.put(of.by);
    return made;
}

// Of another length, or by nobody: a later version's, which says nothing here.
inline state_digest decode_claim(byte_span body) noexcept {
    state_digest said;
    if (body.size() != std::tuple_size_v<digest_claim>) return said;
    byte_reader in(body);
    in.take(said.at);
    said.value = in.take_u64();
    in.take(said.by);
    return said.by ? said : state_digest{};
}

// Apply context. Requires: `machine` has applied all that is before the entry, and nothing else.
template <class Machine>
state_digest digest_at(const entry_view& entry, const Machine& machine) noexcept {
    if (entry.body.empty()) return {entry.at.index, machine.digest(), {}};
    const u64 kind = detail::capabilities_of(machine).digest_kind;
    if (kind == 0) return decode_claim(entry.body);
    byte_reader in(entry.body);
    const state_digest claim = decode_claim(in.take_bytes(std::tuple_size_v<digest_claim>));
    return in.take_u64() == kind && in.at_end() ? claim : state_digest{};
}

RAFTKIT_NAMESPACE_END
