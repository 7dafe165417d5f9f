#pragma once
// A custom snapshot store that does not notice when its bytes change.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/snapshot/store/memory.hpp>

namespace unchecked {

struct defects {
    std::vector<raftkit::snapshot_id> flipped;  // These snapshots have one wrong bit.
    bool flips_all = false;
    raftkit::u32 section = 0;  // The first byte of this section has the wrong bit.
    std::optional<raftkit::digest128> reported_digest;  // Replaces the digest of every section.
};

class store : public raftkit::memory_snapshots {
public:
    store(const memory_snapshots& stored, const defects& planned)
        : memory_snapshots(stored), defects_(&planned) {}

    class reader {
    public:
        reader(memory_snapshots::reader inner, const defects& planned)
            : inner_(std::move(inner)), manifest_(inner_.manifest()), defects_(&planned) {
            for (raftkit::section_meta& each : manifest_.sections)
                each.digest = planned.reported_digest.value_or(each.digest);
        }
        const raftkit::snapshot_manifest& manifest() const noexcept { return manifest_; }
        raftkit::result<raftkit::chunk> read(raftkit::u32 section, raftkit::u64 offset,
                                             raftkit::u32 bytes_max) {
            raftkit::result<raftkit::chunk> part = inner_.read(section, offset, bytes_max);
            const bool is_corrupt =
                defects_->flips_all || std::ranges::count(defects_->flipped, manifest_.meta.id) > 0;
            if (!part || !is_corrupt || section != defects_->section || offset != 0) return part;
            part->bytes = raftkit::buffer::copy_of(part->bytes.bytes());
            *part->bytes.data() ^= std::byte{1};
            return part;
        }

    private:
        memory_snapshots::reader inner_;
        raftkit::snapshot_manifest manifest_;
        const defects* defects_;
    };

    raftkit::result<reader> open(raftkit::snapshot_id id) {
        raftkit::result<memory_snapshots::reader> inner = memory_snapshots::open(id);
        if (!inner) return inner.why();
        return reader(std::move(*inner), *defects_);
    }
    void leftover(const raftkit::snapshot_manifest&) = delete;

private:
    const defects* defects_;
};

}  // namespace unchecked
