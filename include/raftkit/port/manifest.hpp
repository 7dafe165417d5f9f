#pragma once
// What a stored snapshot consists of, as a value. Its encoding is snapshot/manifest.hpp.

#include <string>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

// referenced: the bytes of a file that never changes; a store may refer to it instead of keeping
// them (snapshot/store/file/reference.hpp). delta: what has changed since the state that the
// sections before it say.
enum class section_origin : u8 { owned, referenced, delta };

struct section_meta {
    std::string name;  // "state", or the file's name
    u64 bytes = 0;     // 0 until the section ends
    digest128 digest{};
    section_origin origin = section_origin::owned;
    std::string external_id;           // of a referenced one: where the file is
    std::vector<std::byte> user_meta;  // at most 64 KiB
    friend bool operator==(const section_meta&, const section_meta&) = default;
};

// The `codec` of a snapshot that has nothing of its state: a witness's (node/witness.hpp).
inline constexpr u32 stateless_codec = 62;

struct snapshot_manifest {
    snapshot_meta meta;
    u32 codec = 0, chunk_bytes = 0;
    u32 schema = 0;              // of the state, in words of its machine (versioned_machine)
    i64 created_at_unix_ms = 0;  // for people; never ordered by
    duration took;
    // In a store of chains (snapshot/chain.hpp). If the first section is a delta: the snapshot that
    // it changes, and is nothing without. Else: the one whose place it takes. None for everybody
    // else.
    snapshot_id made_from;
    std::vector<section_meta> sections;

    /// Returns the argument for a state machine's restore(), which is `meta` with its schema set.
    snapshot_meta meta_for_restore() const {
        snapshot_meta described = meta;
        described.schema = schema;
        return described;
    }
    friend bool operator==(const snapshot_manifest&, const snapshot_manifest&) = default;
};

RAFTKIT_NAMESPACE_END
