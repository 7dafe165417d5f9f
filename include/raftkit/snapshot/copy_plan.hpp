#pragma once
// What of an offered snapshot need not be fetched: snapshots that are stored here may hold the same
// bytes. For each section, the first row that holds:
//
//   a stored section has its length and digest           copy       all of it
//   the newest snapshot here has one of that name, cut   compare    chunk by chunk, by the digests
//      into chunks of the same size                                 that the leader tells
//   so has what an install of another one had staged      compare    the same
//   otherwise                                            fetch
//
// Sections are copied rather than linked, so that the older snapshot survives corruption of the
// newer one. Only the immutable files of a directory snapshot are linked (jobs/chunk_reuse.hpp).
// Such a file is never compared by name, because replicas use the same names for unrelated files.

#include <algorithm>
#include <optional>
#include <string_view>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/port/detail/file_sections.hpp>
#include <raftkit/snapshot/bounds.hpp>

RAFTKIT_NAMESPACE_BEGIN

enum class copy_way : u8 { fetch, compare, copy };

struct section_plan {
    copy_way way = copy_way::fetch;
    snapshot_id base;                   // stored here; of `compare` and `copy`
    u32 section = 0;                    // of that one
    std::optional<u32> left_section{};  // of `compare`: in what another install had staged
};

// One a section of `offered`, in their order; none if all must be fetched. O(n log n).
inline detail::lean_vector<section_plan> plan_copies(const snapshot_manifest& offered,
                                                     const kept_snapshots& kept) {
    struct known {
        const section_meta* of;
        section_plan place;
        u32 rank = 0;  // of those that are alike the first one is taken, which is of the newest
    };
    detail::lean_vector<known> by_digest, by_name;
    u32 rank = 0;
    for (const kept_snapshots::entry& each : kept.entries()) {
        const snapshot_manifest& base = each.manifest;
        if (each.leaving || base.codec != offered.codec || base.meta.id == offered.meta.id)
            continue;
        for (u32 section = 0; section < base.sections.size(); ++section) {
            const section_meta& one = base.sections[section];
            if (one.bytes == 0 || one.origin == section_origin::delta) continue;
            by_digest.push_back({&one, {copy_way::copy, base.meta.id, section}, rank++});
            if (base.chunk_bytes == offered.chunk_bytes && &each == kept.newest())
                by_name.push_back({&one, {copy_way::compare, base.meta.id, section}, rank++});
        }
    }
    const auto digest = [](const known& one) { return one.of->digest; };
    const auto name = [](const known& one) { return std::string_view(one.of->name); };
    // One comparison for both lists, because the sort is compiled anew for each.
    const auto sort = [&](detail::lean_vector<known>& all) {
        detail::heap_sort(all.data(), all.size(), [&](const known& a, const known& b) {
            const auto order = &all == &by_name ? name(a) <=> name(b) : digest(a) <=> digest(b);
            return order < 0 || (order == 0 && a.rank < b.rank);
        });
    };
    const auto found = [](const detail::lean_vector<known>& in, const auto& key,
                          const auto& wanted) {
        const auto at = std::partition_point(in.begin(), in.end(),
                                             [&](const known& each) { return key(each) < wanted; });
        return at != in.end() && key(*at) == wanted ? &*at : nullptr;
    };
    sort(by_digest);
    sort(by_name);
    detail::lean_vector<section_plan> plan;
    plan.resize(offered.sections.size());
    bool helps = false;
    for (u32 section = 0; section < plan.size(); ++section) {
        const section_meta& wanted = offered.sections[section];
        if (wanted.bytes == 0) continue;
        const known* same = found(by_digest, digest, wanted.digest);
        if (same != nullptr && same->of->bytes != wanted.bytes) same = nullptr;
        if (same == nullptr && !detail::is_immutable_file(wanted))
            same = found(by_name, name, std::string_view(wanted.name));
        if (same == nullptr) continue;
        plan[section] = same->place;
        helps = true;
    }
    if (!helps) plan.clear();
    return plan;
}

namespace detail {

// Snapshots of one machine have their sections in one order, so only those at the same place from
// the beginning or from the end are looked at. Immutable files are found by their digests.
inline void plan_leftover(detail::lean_vector<section_plan>& plan, const snapshot_manifest& offered,
                          const snapshot_manifest& left) {
    const std::size_t count = offered.sections.size();
    plan.resize(count);
    lean_vector<u32> files;
    for (u32 old = 0; old < left.sections.size(); ++old) {
        if (is_immutable_file(left.sections[old])) files.push_back(old);
    }
    const auto digest = [&](u32 old) { return left.sections[old].digest; };
    heap_sort(files.data(), files.size(), [&](u32 a, u32 b) { return digest(a) < digest(b); });
    for (std::size_t section = 0; section < count; ++section) {
        if (const section_meta& wanted = offered.sections[section]; is_immutable_file(wanted)) {
            const u32* same = std::partition_point(
                files.begin(), files.end(), [&](u32 old) { return digest(old) < wanted.digest; });
            if (same != files.end() && digest(*same) == wanted.digest &&
                plan[section].way != copy_way::copy)
                plan[section] = {copy_way::compare, {}, 0, *same};
            continue;
        }
        for (const std::size_t old : {section + left.sections.size() - count, section}) {
            const bool fits = old < left.sections.size() && left.sections[old].bytes != 0 &&
                              left.sections[old].name == offered.sections[section].name;
            if (!fits || plan[section].way == copy_way::copy) continue;
            plan[section].way = copy_way::compare;
            plan[section].left_section = static_cast<u32>(old);
        }
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
