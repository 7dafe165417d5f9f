#pragma once
// Presents a full snapshot and its deltas as one snapshot, which has the sections of all of them in
// order. A follower receives a chain in the same form.

#include <utility>
#include <vector>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Returns the manifest of a chain. `links` starts with the full snapshot, and must not be empty.
inline snapshot_manifest join_manifests(const std::vector<const snapshot_manifest*>& links) {
    snapshot_manifest whole = *links.back();
    whole.made_from = {};
    if (links.size() == 1) return whole;
    whole.sections.clear();
    whole.took = {};
    for (const snapshot_manifest* each : links) {
        for (const section_meta& section : each->sections) whole.sections.push_back(section);
        whole.took = whole.took + each->took;
    }
    whole.meta.sections = static_cast<u32>(whole.sections.size());
    whole.meta.bytes = bytes_of(whole.sections);
    whole.meta.digest = digest_of(whole.sections);
    return whole;
}

template <class Reader>
class chain_reader {
public:
    /// `links` starts with the full snapshot, and ends with the newest delta.
    explicit chain_reader(std::vector<Reader> links) : links_(std::move(links)) {
        std::vector<const snapshot_manifest*> manifests;
        manifests.reserve(links_.size());
        for (const Reader& link : links_) manifests.push_back(&link.manifest());
        manifest_ = join_manifests(manifests);
    }
    chain_reader(chain_reader&&) noexcept = default;
    chain_reader& operator=(chain_reader&&) noexcept = default;

    const snapshot_manifest& manifest() const noexcept { return manifest_; }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) {
        std::size_t link = 0, within = section;
        for (; link + 1 < links_.size() && within >= sections_of(link); ++link)
            within -= sections_of(link);
        result<chunk> part = links_[link].read(static_cast<u32>(within), offset, bytes_max);
        if (!part) return part;
        part->section = section;
        part->end = part->end && link + 1 == links_.size();
        return part;
    }
    result<void> read_from_disk() noexcept {
        for (Reader& link : links_) {
            if (const result<void> done = link.read_from_disk(); !done) return done;
        }
        return {};
    }

private:
    std::size_t sections_of(std::size_t link) const {
        return links_[link].manifest().sections.size();
    }

    std::vector<Reader> links_;
    snapshot_manifest manifest_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
