#pragma once
// A snapshot store that keeps its data in memory.

#include <limits>
#include <memory>
#include <utility>
#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/detail/store/assemble_chunk.hpp>
#include <raftkit/snapshot/detail/store/catalog.hpp>
#include <raftkit/snapshot/store/frame_builder.hpp>
#include <raftkit/snapshot/store/read_range.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// Stores snapshots in memory, for tests, simulations, and nodes that may lose all of their state
/// when the process exits. It validates writes like the disk-based stores (frame_builder.hpp).
///
/// The store and its writers must be used from one thread. Published data is immutable and shared
/// with readers, so removing a snapshot does not disturb them.
class memory_snapshots {
    using frames = detail::lean_vector<buffer>;
    using section_frames = detail::lean_vector<frames>;
    struct catalog : detail::snapshot_catalog<const section_frames> {
        u64 capacity_bytes = 0, used_bytes = 0;
    };

public:
    class writer;
    class reader;

    /// Creates a store without a size limit.
    memory_snapshots() : memory_snapshots(std::numeric_limits<u64>::max()) {}
    /// Creates a store whose writers fail with `no_space` when the total size of the snapshots
    /// would exceed `capacity_bytes`.
    explicit memory_snapshots(u64 capacity_bytes) : catalog_(std::make_shared<catalog>()) {
        catalog_->capacity_bytes = capacity_bytes;
    }

    /// Reports the number of published snapshots. It cannot fail.
    result<store_report> recover(const identity& who) noexcept;
    /// Returns a writer for a new snapshot. If `asked` has no sections, the writer saves a local
    /// snapshot. Otherwise it installs the received snapshot that `asked` describes. Fails with
    /// `invalid_option` if the id is already published.
    result<writer> create(const snapshot_manifest& asked) noexcept;
    /// Returns a reader of the snapshot, or fails with `not_found`.
    result<reader> open(snapshot_id id) noexcept;
    /// Returns the manifests of the published snapshots, newest first.
    result<std::vector<snapshot_manifest>> list() noexcept { return catalog_->manifests(); }
    /// Removes the snapshot, or fails with `not_found`. Open readers remain usable.
    result<void> remove(snapshot_id id) noexcept;
    /// Clears the `installing` flag, which a received snapshot carries until the durable log has
    /// reached its index. Fails with `not_found` if the snapshot does not exist.
    result<void> settle(snapshot_id id) noexcept;
    /// Removes a corrupt snapshot. This store keeps no copy for inspection.
    result<void> quarantine(snapshot_id id) noexcept { return remove(id); }
    /// Returns the capacity minus the size of the published snapshots.
    result<u64> free_bytes() noexcept { return catalog_->capacity_bytes - catalog_->used_bytes; }

private:
    std::shared_ptr<catalog> catalog_;
};

/// Writes one snapshot. After publish() or a failed write, further calls fail with
/// `invalid_option`.
class memory_snapshots::writer {
public:
    writer(std::shared_ptr<catalog> to, detail::frame_builder builder) noexcept
        : catalog_(std::move(to)), builder_(std::move(builder)) {
        sections_.resize(builder_.manifest().sections.size());
    }

    /// Starts the next section of a snapshot that this node is saving.
    result<void> begin_section(const section_meta& of) noexcept {
        if (catalog_ == nullptr) return closed_error();
        const result<void> begun = builder_.begin_section(of);
        if (!begun) catalog_.reset();
        sections_.resize(builder_.manifest().sections.size());
        return begun;
    }
    /// Stores a chunk. Chunks must be in order when this node saves a snapshot, but may be in any
    /// order when it installs a received one.
    result<void> write(const chunk& piece) noexcept;
    /// Makes the snapshot visible, and returns its complete manifest. Fails with `corrupt` if the
    /// data of an install does not match its manifest.
    result<snapshot_manifest> publish() noexcept;
    /// Fills `into` with bytes that were already written to `section` at `offset`.
    result<void> read_back(u32 section, u64 offset, mutable_byte_span into) noexcept;
    /// Records in the manifest how long the save took.
    void took(duration time) noexcept { builder_.took(time); }
    /// Returns whether the writer already has the given range of `section`.
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return builder_.holds(section, offset, bytes);
    }

private:
    static error closed_error() noexcept {
        return {errc::invalid_option, 0, detail::store_errors.memory_writer_ended};
    }
    result<void> store_frame(u32 section, u64 place, byte_span bytes) noexcept;
    // Returns the callback with which the builder reads back the chunks that this writer has
    // stored.
    auto frame_read_callback() noexcept {
        return [this](u32 section, u64 place, mutable_byte_span into) -> result<void> {
            const byte_span kept = sections_[section].at(place).bytes();
            RAFTKIT_ASSERT(kept.size() == into.size());
            std::memcpy(into.data(), kept.data(), kept.size());
            return {};
        };
    }

    std::shared_ptr<catalog> catalog_;  // null after publish and after an error
    detail::frame_builder builder_;
    detail::lean_vector<flat_map<u64, buffer>> sections_;  // each section's frames, by number
    u64 bytes_ = 0;
};

/// Reads one published snapshot. A reader may be used on any thread, and may outlive the store.
class memory_snapshots::reader {
public:
    explicit reader(catalog::entry snapshot) noexcept : snapshot_(std::move(snapshot)) {}

    /// Returns the manifest of the snapshot.
    const snapshot_manifest& manifest() const noexcept { return snapshot_.manifest; }
    /// Returns up to `bytes_max` bytes of `section`, starting at `offset`.
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) const noexcept;
    /// Fills `into` with the digests of consecutive chunks, starting at chunk number `first`.
    result<void> digests(u32 section, u64 first, std::span<digest128> into) const noexcept;

private:
    catalog::entry snapshot_;
};

inline result<store_report> memory_snapshots::recover(const identity&) noexcept {
    store_report seen;
    seen.published = static_cast<u32>(catalog_->published().size());
    return seen;
}

inline result<memory_snapshots::writer> memory_snapshots::create(
    const snapshot_manifest& asked) noexcept {
    result<detail::frame_builder> builder = catalog_->builder_for(asked);
    if (!builder) return builder.why();
    return writer(catalog_, std::move(*builder));
}

inline result<memory_snapshots::reader> memory_snapshots::open(snapshot_id id) noexcept {
    catalog::entry* const found = catalog_->find(id);
    if (found == nullptr)
        return error{errc::not_found, 0, detail::store_errors.open_not_found, id.at.index.value};
    return reader(*found);
}

inline result<void> memory_snapshots::remove(snapshot_id id) noexcept {
    catalog::entry* const found = catalog_->find(id);
    if (found == nullptr)
        return error{errc::not_found, 0, detail::store_errors.remove_not_found, id.at.index.value};
    catalog_->used_bytes -= found->manifest.meta.bytes;
    catalog_->erase(found);
    return {};
}

inline result<void> memory_snapshots::settle(snapshot_id id) noexcept {
    catalog::entry* const found = catalog_->find(id);
    if (found == nullptr)
        return error{errc::not_found, 0, detail::store_errors.settle_not_found, id.at.index.value};
    found->manifest.meta.installing = false;
    return {};
}

inline result<void> memory_snapshots::writer::store_frame(u32 section, u64 place,
                                                          byte_span bytes) noexcept {
    if (bytes_ + bytes.size() > catalog_->capacity_bytes - catalog_->used_bytes) {
        return error{errc::no_space, 0, detail::store_errors.memory_write_full, bytes_};
    }
    buffer copy = buffer::copy_of(bytes);
    if (!copy.valid())
        return error{errc::no_space, 0, detail::store_errors.memory_write_full, bytes_};
    sections_[section].insert_or_assign(place, std::move(copy));
    bytes_ += bytes.size();
    return {};
}

inline result<void> memory_snapshots::writer::write(const chunk& piece) noexcept {
    if (catalog_ == nullptr) return closed_error();
    const result<void> written =
        builder_.write(piece, [&](u32 section, u64 place, byte_span bytes, const digest128&) {
            return store_frame(section, place, bytes);
        });
    if (!written) catalog_.reset();
    return written;
}

inline result<void> memory_snapshots::writer::read_back(u32 section, u64 offset,
                                                        mutable_byte_span into) noexcept {
    if (catalog_ == nullptr) return closed_error();
    return builder_.read_back(section, offset, into, frame_read_callback());
}

inline result<snapshot_manifest> memory_snapshots::writer::publish() noexcept {
    if (catalog_ == nullptr) return closed_error();
    const std::shared_ptr<catalog> to = std::move(catalog_);
    result<snapshot_manifest> whole = builder_.finish(frame_read_callback());
    if (!whole) return whole;
    if (to->find(whole->meta.id) != nullptr) {
        return error{errc::invalid_option, 0, detail::store_errors.publish_exists};
    }
    if (whole->meta.bytes > to->capacity_bytes - to->used_bytes) {  // another writer used the space
        return error{errc::no_space, 0, detail::store_errors.memory_publish_full,
                     whole->meta.bytes};
    }
    section_frames sections;
    sections.resize(sections_.size());
    for (std::size_t at = 0; at < sections_.size(); ++at) {
        for (auto& [number, bytes] : sections_[at]) sections[at].push_back(std::move(bytes));
    }
    to->used_bytes += whole->meta.bytes;
    to->insert(*whole, std::make_shared<const section_frames>(std::move(sections)));
    return whole;
}

inline result<chunk> memory_snapshots::reader::read(u32 section, u64 offset,
                                                    u32 bytes_max) const noexcept {
    const u32 frame_bytes = manifest().chunk_bytes;
    const auto fill = [&](u64 at, mutable_byte_span rest) -> result<std::size_t> {
        const buffer& frame = (*snapshot_.place)[section][at / frame_bytes];
        return detail::copy_prefix(frame.bytes().subspan(at % frame_bytes), rest);
    };
    return detail::assemble_chunk(manifest(), section, offset, bytes_max, fill);
}

inline result<void> memory_snapshots::reader::digests(u32 section, u64 first,
                                                      std::span<digest128> into) const noexcept {
    if (const error why = check_digests(manifest(), section, first, into.size())) return why;
    for (digest128& each : into) each = digest_of((*snapshot_.place)[section][first++].bytes());
    return {};
}

static_assert(snapshot_store<memory_snapshots> && quarantining_store<memory_snapshots> &&
              measured_store<memory_snapshots> && reusing_store<memory_snapshots>);

RAFTKIT_NAMESPACE_END
