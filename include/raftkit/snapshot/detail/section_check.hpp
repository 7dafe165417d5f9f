#pragma once
// Compares the bytes that a snapshot store returns with the digests in the snapshot's manifest.

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/errors/snapshot.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Returns false for a section of a custom store that records no digests, or a shorter checksum in
/// their place. Such a section cannot be verified, and must not be mistaken for a corrupt one.
inline bool has_digest(const section_meta& section) noexcept {
    return section.bytes == 0 || (section.digest[0] != 0 && section.digest[1] != 0);
}
/// A store records digests for all sections or for none, so the first with any bytes decides.
inline bool has_digests(const snapshot_manifest& snapshot) noexcept {
    for (const section_meta& section : snapshot.sections) {
        if (section.bytes != 0) return has_digest(section);
    }
    return true;
}

/// Verifies one section at a time, provided that all of it is read in order.
class section_check {
public:
    /// Adds the `bytes` that were read at `offset`. If they complete a section that differs from
    /// its digest, returns `corrupt`. The caller must not use those last bytes.
    error add(const section_meta& section, u64 offset, byte_span bytes) noexcept {
        if (offset == 0) *this = {};
        if (offset != added_ || bytes.empty() || !has_digest(section)) return {};
        digest128_builder extended = digest_;
        extended.update(bytes);
        if (offset + bytes.size() == section.bytes && extended.finish() != section.digest)
            return {errc::corrupt, 0, snapshot_errors.verify_digest};
        digest_ = extended;
        added_ += bytes.size();
        return {};
    }

private:
    digest128_builder digest_;
    u64 added_ = 0;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
