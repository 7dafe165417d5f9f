#pragma once
// What a reader gives, the same for every store. read(): as many bytes as were asked for, unless
// the section ends before (known bug 61), and at most 64 MiB. digests(): one a chunk of
// chunk_bytes.

#include <algorithm>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/snapshot/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct read_range {
    u32 size = 0;
    bool end_of_section = false, end = false;
};

inline result<read_range> read_range_of(const snapshot_manifest& in, u32 section, u64 offset,
                                        u32 bytes_max) noexcept {
    if (section >= in.sections.size() || bytes_max == 0 || offset > in.sections[section].bytes)
        return error{errc::invalid_option, 0, detail::store_errors.read_out_of_range, offset};
    const u64 left = in.sections[section].bytes - offset;
    read_range made{static_cast<u32>(std::min<u64>({left, bytes_max, stored_chunk_bytes_max}))};
    made.end_of_section = made.size == left;
    made.end = made.end_of_section && section + 1 == in.sections.size();
    return made;
}

inline u64 chunks_in(const snapshot_manifest& of, u32 section) noexcept {
    return round_up(of.sections[section].bytes, of.chunk_bytes) / of.chunk_bytes;
}
// The number of a section's chunk among those of all sections.
inline u64 chunk_number(const snapshot_manifest& of, u32 section, u64 chunk) noexcept {
    for (u32 before = 0; before < section; ++before) chunk += chunks_in(of, before);
    return chunk;
}
inline error check_digests(const snapshot_manifest& of, u32 section, u64 first,
                           std::size_t count) noexcept {
    const bool there = section < of.sections.size() && first <= chunks_in(of, section) &&
                       count <= chunks_in(of, section) - first;
    if (there) return {};
    return {errc::invalid_option, 0, detail::store_errors.digests_out_of_range, first};
}

RAFTKIT_NAMESPACE_END
