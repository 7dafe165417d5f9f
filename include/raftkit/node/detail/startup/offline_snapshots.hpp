#pragma once
// Finds and copies the snapshots that recover_offline() needs, without changing the old store.
//
// Compressed and encrypted snapshots are copied as they are stored. Only their codec could tell
// whether they are deltas, so each of them is assumed to need all older snapshots.

#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/io/files.hpp>
#include <raftkit/snapshot/chain.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/deduplicating.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/file_published.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Files>
class offline_snapshots {
public:
    /// Reads every snapshot of the store in `directory`. Blocks.
    offline_snapshots(Files files, std::string directory)
        : files_(std::move(files)), directory_(std::move(directory)) {
        if (files_.list(directory_ + "/recipes")) directory_ += "/recipes";
        const result<std::vector<std::string>> paths = published_in(files_, directory_);
        if (!paths) return;
        for (const std::string& path : *paths) {
            if (!add_if_readable(path)) newer_than_unusable_ = readable_.size();
        }
    }

    /// Returns the usable snapshots, best first, each preceded by the snapshots that it needs.
    /// The result refers to this object.
    std::vector<snapshot_chain> candidates() const {
        std::vector<snapshot_chain> preferred, others;
        for (std::size_t number = 0; number < readable_.size(); ++number) {
            const snapshot_manifest& snapshot = readable_[number];
            snapshot_chain links = chain_of(readable_, snapshot.meta.id);
            if (links.empty()) continue;
            const bool is_encoded = snapshot.codec != 0;
            for (std::size_t base = number + 1; is_encoded && base < readable_.size(); ++base)
                links.insert(links.begin(), &readable_[base]);
            const bool may_lack_base = is_encoded && number < newer_than_unusable_.value_or(0);
            (is_delta(snapshot) || may_lack_base ? others : preferred).push_back(std::move(links));
        }
        preferred.insert(preferred.end(), others.begin(), others.end());
        return preferred;
    }
    /// Returns whether a snapshot is corrupt, lacks its base, or comes from a witness.
    bool has_unusable() const {
        return newer_than_unusable_ || candidates().size() != readable_.size();
    }

    /// Creates a store of the same kind in `directory`, and copies `links` into it. Blocks.
    /// `on_progress(bytes)` returns false to cancel.
    error copy(const snapshot_chain& links, const std::string& directory, const identity& owner,
               auto&& on_progress) {
        const auto copy_into = [&](auto store) -> error {
            if (const error why = store.recover(owner).why()) return why;
            u64 copied = 0;
            const auto report = [&](u64 bytes, u64) { return on_progress(copied + bytes); };
            for (const snapshot_manifest* link : links) {
                auto from = open(directory_ + "/" + std::string(snapshot_disk::published_prefix) +
                                 snapshot_disk::name_of(link->meta.id));
                if (!from) return from.why();
                auto into = store.create(to_import(*link));
                if (!into) return into.why();
                if (const error why = copy_snapshot(*from, std::move(*into), report).why())
                    return why;
                copied += link->meta.bytes;
            }
            return {};
        };
        if constexpr (reads_recipes) {
            if (is_deduplicating_) return copy_into(deduplicating<Files>(directory));
        }
        return copy_into(basic_file_snapshots<Files>(directory, files_));
    }

private:
    static constexpr bool reads_recipes = std::is_same_v<Files, posix_files>;

    auto open(const std::string& path) {
        auto stored = open_published(files_, path);
        if constexpr (reads_recipes) {
            is_deduplicating_ |= stored && stored->manifest().codec == recipe_codec;
            return deduplicating<Files>::decode_backup(std::move(stored), path);
        } else {
            return stored;
        }
    }

    // Returns false if the snapshot is unusable. The remains of an interrupted install are ignored.
    bool add_if_readable(const std::string& path) {
        auto opened = open(path);
        if (!opened) return false;
        const snapshot_manifest& snapshot = opened->manifest();
        if (coded_snapshot::is_staged(snapshot)) return true;
        if (snapshot.codec == stateless_codec || snapshot.codec == recipe_codec) return false;
        for (read_place at; !at.ended;) {
            if (!read_on(*opened, at, snapshot.chunk_bytes)) return false;
        }
        readable_.push_back(snapshot);
        return true;
    }

    Files files_;
    std::string directory_;
    std::vector<snapshot_manifest> readable_;  // Newest first.
    // The number of readable snapshots that are newer than the oldest unusable one, if any.
    std::optional<std::size_t> newer_than_unusable_;
    bool is_deduplicating_ = false;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
