#pragma once
// Recognizes the snapshot sections that exactly_once and the timer adapter put before the
// application's own (node/detail/machines/leading_section.hpp).
//
// An application may also name a section "once". The name therefore identifies the deduplication
// table only if the snapshot's configuration has enabled request ids. A snapshot that is given
// another configuration records that fact in the section's `user_meta` instead.

#include <string_view>

#include <raftkit/base/bytes.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr std::string_view table_section_name = "once", table_mark = "raftkit exactly_once";

inline void mark_as_table(section_meta& section) {
    const byte_span mark = as_bytes(table_mark);
    section.user_meta.assign(mark.begin(), mark.end());
}

inline bool starts_with_table_name(const snapshot_manifest& snapshot) noexcept {
    return snapshot.sections.size() > 1 && snapshot.sections[0].name == table_section_name;
}

inline bool has_table_section(const snapshot_manifest& snapshot) noexcept {
    return starts_with_table_name(snapshot) &&
           ((snapshot.meta.members.traits & core::trait_keyed) != 0 ||
            as_text(snapshot.sections[0].user_meta) == table_mark);
}

/// Returns whether section `number` is a deduplication table. Each link of a chain starts with one.
inline bool is_table_section(const snapshot_manifest& snapshot, u32 number) noexcept {
    const section_meta& section = snapshot.sections[number];
    return (number == 0 || section.origin == section_origin::delta) &&
           number + 1 < snapshot.sections.size() && section.name == table_section_name &&
           has_table_section(snapshot);
}

inline bool has_typed_delta(const snapshot_manifest& snapshot) noexcept {
    bool found = false;
    for (const section_meta& each : snapshot.sections)
        found |= each.name == core::typed_delta_section_name;
    return found;
}

inline bool has_clock_section(const snapshot_manifest& snapshot) noexcept {
    bool found = false;
    for (const section_meta& each : snapshot.sections)
        found |= each.name == core::clock_section_name;
    return found;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
