#pragma once
// Presents a full snapshot and its deltas as one snapshot, which has the sections of all of them in
// order. A follower receives a chain in the same form.

#include <utility>
#include <vector>

#include <raftkit/snapshot/chain.hpp>

#include "reader.hpp"

namespace inspect {

class chain_reader {
public:
    /// `links` starts with the full snapshot, and ends with the newest delta.
    explicit chain_reader(std::vector<snapshot_reader_t> links) : links_(std::move(links)) {
        snapshot_chain manifests;
        for (const snapshot_reader_t& link : links_) manifests.push_back(&link.manifest());
        manifest_ = resolve(manifests);
    }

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
        for (snapshot_reader_t& link : links_) {
            if (const result<void> done = link.read_from_disk(); !done) return done;
        }
        return {};
    }

private:
    std::size_t sections_of(std::size_t link) const {
        return links_[link].manifest().sections.size();
    }

    std::vector<snapshot_reader_t> links_;
    snapshot_manifest manifest_;
};

}  // namespace inspect
