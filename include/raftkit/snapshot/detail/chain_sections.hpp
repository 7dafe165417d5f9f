#pragma once
// Separates the application's sections of a chain from those of exactly_once and the timer adapter.
// Every link holds the wrappers' entire state, so a merge copies the newest of their sections, and
// the store's `Merge` sees only what the application wrote.
//
//   chain    [table][clock][state] [table'][clock'][changes]
//   merged   [table'][clock'][Merge of state and changes]

#include <span>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/port/detail/wrapper_sections.hpp>
#include <raftkit/snapshot/detail/section_check.hpp>
#include <raftkit/snapshot/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct chain_sections {
    explicit chain_sections(const snapshot_manifest& chain) : manifest(chain) {
        manifest.sections.clear();
        bool starts_delta = false;
        for (u32 number = 0; number < chain.sections.size(); ++number) {
            section_meta section = chain.sections[number];
            const bool is_marked = section.origin == section_origin::delta;
            if (is_marked) wrappers.clear();
            starts_delta |= is_marked;
            if (is_table_section(chain, number) || section.name == core::clock_section_name) {
                wrappers.push_back(number);
                continue;
            }
            if (std::exchange(starts_delta, false)) section.origin = section_origin::delta;
            manifest.sections.push_back(std::move(section));
            application.push_back(number);
        }
        manifest.meta.sections = static_cast<u32>(application.size());
        manifest.meta.bytes = bytes_of(manifest.sections);
        manifest.meta.digest = digest_of(manifest.sections);
    }

    snapshot_manifest manifest;    // The chain as it would be without wrappers.
    lean_vector<u32> application;  // The numbers that the sections of `manifest` have in the chain.
    lean_vector<u32> wrappers;     // The numbers of the wrappers' sections in the newest link.
};

/// Returns the manifest that `snapshot` would have if its state machine lacked exactly_once.
inline snapshot_manifest without_tables(const snapshot_manifest& snapshot) {
    snapshot_manifest plain = snapshot;
    plain.sections.clear();
    for (u32 number = 0; number < snapshot.sections.size(); ++number) {
        if (!is_table_section(snapshot, number))
            plain.sections.push_back(snapshot.sections[number]);
    }
    plain.meta.members.traits &= static_cast<u16>(~core::traits_of_exactly_once);
    plain.meta.sections = static_cast<u32>(plain.sections.size());
    plain.meta.bytes = bytes_of(plain.sections);
    plain.meta.digest = digest_of(plain.sections);
    return plain;
}

/// Reads only the application's sections of a chain. It verifies them, because the merged snapshot
/// gets new digests, which would hide any corruption.
template <class Reader>
class application_reader {
public:
    explicit application_reader(Reader chain)
        : chain_(std::move(chain)),
          sections_(chain_.manifest()),
          checks_(sections_.application.size()) {}

    const snapshot_manifest& manifest() const noexcept { return sections_.manifest; }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) noexcept {
        if (section >= sections_.application.size())
            return error{errc::invalid_option, 0, store_errors.chain_read_no_section, section};
        result<chunk> part = chain_.read(sections_.application[section], offset, bytes_max);
        if (!part) return part;
        part->section = section;
        if (!detail::matches_digests(chain_)) return part;
        const section_meta& described = manifest().sections[section];
        if (const error why = checks_[section].add(described, offset, part->bytes.bytes()))
            return why;
        return part;
    }
    result<void> read_from_disk() noexcept
        requires doubting_reader<Reader>
    {
        return chain_.read_from_disk();
    }
    result<void> digests(u32 section, u64 first, std::span<digest128> into)
        requires digesting_reader<Reader>
    {
        if (section >= sections_.application.size())
            return error{errc::invalid_option, 0, store_errors.chain_read_no_section, section};
        return chain_.digests(sections_.application[section], first, into);
    }

private:
    Reader chain_;
    chain_sections sections_;
    std::vector<section_check> checks_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
