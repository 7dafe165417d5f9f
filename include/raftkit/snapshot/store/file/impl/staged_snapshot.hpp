#pragma once
// The implementation of file_snapshot_writer. It writes checksummed chunks (frames, see
// snapshot/store/frames.hpp) into a temporary staging directory, and publishes the snapshot by
// renaming that directory. It can also resume an interrupted install.

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/snapshot/store/file/catalog.hpp>
#include <raftkit/snapshot/store/file/open_sections.hpp>
#include <raftkit/snapshot/store/file/reference.hpp>
#include <raftkit/snapshot/store/file/shared_files.hpp>
#include <raftkit/snapshot/store/frame_builder.hpp>
#include <raftkit/snapshot/store/steady_writes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

inline constexpr u64 recheck_bytes = u64{1} << 20;  // bounds the work of one recheck() call

inline error ended_writer() noexcept {
    return {errc::invalid_option, 0, detail::store_errors.file_writer_ended};
}

template <class Files>
class staged_snapshot {
public:
    // Creates the staging directory, or adopts that of a suspended install of the same snapshot.
    // The caller must have checked that the id is neither published nor reserved by another writer.
    static result<detail::owned<staged_snapshot>> begin(
        std::shared_ptr<file_catalog<Files>> catalog, detail::frame_builder builder) noexcept;

    staged_snapshot(staged_snapshot&&) = delete;
    ~staged_snapshot() { discard(); }

    result<void> begin_section(const section_meta& of) noexcept;
    result<void> write(const chunk& piece) noexcept;
    result<snapshot_manifest> publish() noexcept;
    void took(duration time) noexcept { builder_.took(time); }
    result<void> read_back(u32 number, u64 offset, mutable_byte_span into) noexcept {
        if (catalog_ == nullptr) return ended_writer();
        return builder_.read_back(number, offset, into, frame_read_callback());
    }
    // The next three functions implement the resumable_writer concept.
    result<u64> recheck() noexcept;
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return builder_.holds(section, offset, bytes);
    }
    result<void> suspend() noexcept;
    // The next two functions are defined in staged_links.hpp.
    result<bool> link_file(const std::string& path) noexcept;
    result<bool> link_section(u32 number, snapshot_id base, u32 base_section) noexcept;

private:
    using handle = typename open_sections<Files>::open_file;

    staged_snapshot(std::shared_ptr<file_catalog<Files>> catalog, detail::frame_builder builder,
                    std::string directory) noexcept
        : catalog_(std::move(catalog)),
          builder_(std::move(builder)),
          directory_(std::move(directory)) {}

    static constexpr file_mode new_file{.write = true, .create = true, .exclusive = true};
    snapshot_id id() const noexcept { return builder_.manifest().meta.id; }
    Files& files() noexcept { return catalog_->files; }

    result<void> create_staging_directory() noexcept;
    result<void> adopt_staging_directory() noexcept;
    result<void> create_shared_directory() noexcept;
    result<bool> link_checkpoint_file(const std::string& path) noexcept;
    result<void> check_expected_digest(u32 number) noexcept;
    bool is_shared(u32 number) const noexcept {
        return detail::is_shared_file(builder_.manifest().sections[number]);
    }
    result<u64> recheck_frame() noexcept;
    result<void> store_frame(u32 number, u64 frame, byte_span bytes,
                             const digest128& digest) noexcept;
    result<void> store_partial_frame(const chunk& piece) noexcept;
    result<void> end_section(u32 number) noexcept;
    // Returns the callback with which the builder reads back stored chunks. The callback needs a
    // temporary buffer, because a chunk is verified together with the digest and checksum that
    // follow it in the file, and `into` has no space for those.
    auto frame_read_callback() noexcept {
        return [this, whole = std::vector<std::byte>()](
                   u32 number, u64 frame, mutable_byte_span into) mutable -> result<void> {
            const result<handle*> file = section(number, section_use::reads);
            if (!file) return file.why();
            whole.resize(into.size() + frame_tail_bytes);
            const result<void> read = read_frame<Files>(files(), **file, id(), number, frame,
                                                        builder_.chunk_bytes(), whole, into.size());
            if (read) std::memcpy(into.data(), whole.data(), into.size());
            return read;
        };
    }
    result<handle*> section(u32 number, section_use use) noexcept {
        return sections_.get(files(), directory_, number, use, is_shared(number));
    }
    result<snapshot_manifest> publish_steps() noexcept;
    result<void> make_visible(const snapshot_manifest& whole) noexcept;
    void discard() noexcept;

    std::shared_ptr<file_catalog<Files>> catalog_;  // null after publish, suspend or an error
    detail::frame_builder builder_;
    std::string directory_;
    open_sections<Files> sections_;
    // If the section being saved refers to an external file instead of storing its bytes, that
    // file.
    detail::lean_optional<referenced_file<Files>> referenced_;
    bool has_shared_directory_ = false;
    detail::lean_optional<known_files> known_;
    struct {
        const known_files::file* file = nullptr;
        std::string path;
    } expected_;  // set if an earlier snapshot has the digest of the file that is being read
    steady_writes writes_;
    // During a save, the number of bytes of the current, incomplete chunk that are already in the
    // file.
    std::size_t partial_frame_bytes_ = 0;
    struct {
        bool due = false;  // true while frames of a resumed install remain to be verified
        // True if even intact chunks must be rewritten, because an earlier fsync may have failed.
        bool needs_rewrite = false;
        u32 section = 0;
        u64 frame = 0;
    } recheck_;  // the position of the next frame to verify in a resumed install
};

template <class Files>
result<detail::owned<staged_snapshot<Files>>> staged_snapshot<Files>::begin(
    std::shared_ptr<file_catalog<Files>> catalog, detail::frame_builder builder) noexcept {
    builder.share_immutable_files(0);
    const snapshot_manifest& wanted = builder.manifest();
    const bool resumes = builder.described() && catalog->suspended && *catalog->suspended == wanted;
    // The store keeps at most one unfinished install for resumption. Its data is discarded when any
    // other install begins, or when a newer snapshot is saved.
    const bool in_place = catalog->suspended && catalog->suspended->meta.id == wanted.meta.id;
    if (in_place) catalog->suspended.reset();
    const bool outdated = catalog->suspended && older(catalog->suspended->meta.id, wanted.meta.id);
    if (builder.described() || outdated) catalog->drop_suspended();

    std::string directory = catalog->path(staging_prefix, wanted.meta.id);
    catalog->trash.erase_if([&](const auto& each) { return each->directory() == directory; });
    catalog->reserve(wanted.meta.id);
    detail::owned made(
        new staged_snapshot(std::move(catalog), std::move(builder), std::move(directory)));
    result<void> ready =
        resumes ? made->adopt_staging_directory() : made->create_staging_directory();
    if (ready && has_shared_files(made->builder_.manifest()))
        ready = made->create_shared_directory();
    if (!ready) return ready.why();
    return made;
}

template <class Files>
result<void> staged_snapshot<Files>::create_staging_directory() noexcept {
    const result<void> cleared = remove_tree(files(), directory_);  // left by an earlier writer
    if (!cleared) return cleared;
    const result<void> created = files().make_directory(directory_);
    if (!created || !builder_.described()) return created;
    std::vector<std::byte> encoded;
    encode(builder_.manifest(), encoded);
    return write_file(files(), directory_ + "/" + manifest_name, encoded, new_file);
}

// Adopts the staging directory of an earlier writer. That writer may have crashed while publishing,
// before syncing anything, or after a failed fsync. After a failed fsync, the kernel marks pages as
// clean although they never reached the disk, so they become durable only if they are rewritten.
template <class Files>
result<void> staged_snapshot<Files>::adopt_staging_directory() noexcept {
    const result<void> removed = files().remove(directory_ + "/" + installing_name);
    if (!removed && removed.why().code != errc::not_found) return removed;
    if constexpr (detail::links_files<Files>) {
        const result<void> unlinked = remove_linked_files(files(), directory_, builder_.manifest());
        if (!unlinked) return unlinked;
    }
    recheck_.due = true;
    recheck_.needs_rewrite = catalog_->suspended_unproven;
    std::vector<std::byte> encoded;
    encode(builder_.manifest(), encoded);
    return write_file(files(), directory_ + "/" + manifest_name, encoded, {.write = true});
}

template <class Files>
result<u64> staged_snapshot<Files>::recheck() noexcept {
    if (catalog_ == nullptr) return ended_writer();
    u64 bytes = 0;
    while (recheck_.due && bytes < recheck_bytes) {
        const result<u64> checked_bytes = recheck_frame();
        if (!checked_bytes) discard();
        if (!checked_bytes) return checked_bytes;
        bytes += *checked_bytes;
    }
    if (bytes != 0) return bytes;
    // Add chunks that arrived out of order to their section's digest, a bounded amount per call.
    // Otherwise publish() would read all of them back in one long call that cannot be cancelled.
    const result<u64> digested = builder_.catch_up(recheck_bytes, frame_read_callback());
    if (!digested) discard();
    return digested;
}

// Verifies the next stored chunk (frame) of a resumed install, and keeps it if it is intact.
// Returns the chunk's size, or 0 if the call only advanced past the end of a section.
template <class Files>
result<u64> staged_snapshot<Files>::recheck_frame() noexcept {
    const snapshot_manifest& whole = builder_.manifest();
    if (recheck_.section == whole.sections.size()) {
        recheck_.due = false;
        return u64{0};
    }
    const result<handle*> file = section(recheck_.section, section_use::reads);
    if (!file) return file.why();
    const result<u64> stored = files().size((*file)->bytes());
    if (!stored) return stored;
    const u64 from = recheck_.frame * builder_.chunk_bytes();
    const u64 at = (*file)->place_of_frame(recheck_.frame, builder_.chunk_bytes());
    const u64 section_bytes = whole.sections[recheck_.section].bytes;
    if (from >= section_bytes || at >= *stored) {
        ++recheck_.section;
        recheck_.frame = 0;
        return u64{0};
    }
    const u64 size = std::min<u64>(builder_.chunk_bytes(), section_bytes - from);
    buffer frame = buffer::allocate(static_cast<u32>(size + frame_tail_bytes));
    if (!frame.valid()) return error{errc::no_space, 0, "snapshot.recheck: no memory for a chunk"};
    const result<void> read =
        read_frame(files(), **file, id(), recheck_.section, recheck_.frame, builder_.chunk_bytes(),
                   {frame.data(), frame.size()}, size);
    if (!read && read.why().code != errc::corrupt) return read.why();
    if (read) {
        const byte_span bytes = frame.bytes().first(static_cast<std::size_t>(size));
        const result<void> rewritten =
            recheck_.needs_rewrite
                ? store_frame(recheck_.section, recheck_.frame, bytes, digest_of(bytes))
                : result<void>();
        if (!rewritten) return rewritten.why();
        builder_.adopt(recheck_.section, recheck_.frame, bytes);
    }
    ++recheck_.frame;
    return size;
}

template <class Files>
result<void> staged_snapshot<Files>::suspend() noexcept {
    if (catalog_ == nullptr) return ended_writer();
    if (!builder_.described()) {
        discard();
        return error{errc::invalid_option, 0, detail::store_errors.cannot_suspend};
    }
    const bool synced = bool(sections_.close(files()));
    directory_.clear();  // keeps discard() from deleting the directory
    catalog_->drop_suspended();
    catalog_->suspended = builder_.manifest();
    catalog_->suspended_unproven = !synced || (recheck_.due && recheck_.needs_rewrite);
    discard();
    return {};
}

template <class Files>
result<void> staged_snapshot<Files>::begin_section(const section_meta& of) noexcept {
    if (catalog_ == nullptr) return ended_writer();
    result<void> begun = builder_.begin_section(of, true);
    const bool saves = begun && !builder_.described();
    if (saves && detail::is_immutable_file(of) && of.external_id.empty()) {
        builder_.share_immutable_files(builder_.manifest().sections.size() - 1);
        begun = create_shared_directory();
    } else if (saves && of.origin == section_origin::referenced) {
        auto file = referenced_file<Files>::open(files(), catalog_->root, of.external_id);
        begun = file.why();
        if (file) referenced_.emplace(std::move(*file));
    }
    if (!begun) discard();
    return begun;
}

template <class Files>
result<void> staged_snapshot<Files>::write(const chunk& piece) noexcept {
    if (catalog_ == nullptr) return ended_writer();
    writes_.expect(piece.bytes.size());
    result<void> written =
        builder_.write(piece, [&](u32 number, u64 frame, byte_span bytes, const digest128& digest) {
            return store_frame(number, frame, bytes, digest);
        });
    const bool ends = piece.end_of_section && !builder_.described();
    if (written && !ends && !builder_.described() && !referenced_)
        written = store_partial_frame(piece);
    if (written && ends && referenced_) {
        written = referenced_->finish(files(), builder_.manifest().sections[piece.section].bytes);
        referenced_.reset();
    }
    if (written && ends) written = end_section(piece.section);
    if (!written) discard();
    return written;
}

template <class Files>
result<void> staged_snapshot<Files>::store_frame(u32 number, u64 frame, byte_span bytes,
                                                 const digest128& digest) noexcept {
    const result<handle*> file = section(number, section_use::writes);
    if (!file) return file.why();
    const std::array<std::byte, frame_tail_bytes> tail =
        is_shared(number) ? frame_tail({}, 0, frame, bytes, digest)
                          : frame_tail(id(), number, frame, bytes, digest);
    const std::size_t already_written = std::exchange(partial_frame_bytes_, 0);
    const std::array<byte_span, 2> pieces{bytes.subspan(already_written), byte_span(tail)};
    const u64 at = (*file)->place_of_frame(frame, builder_.chunk_bytes()) + already_written;
    result<void> done;
    if (referenced_) {
        done = referenced_->compare(files(), frame * builder_.chunk_bytes(), bytes);
    } else if (!is_shared(number)) {
        return writes_.write(files(), (*file)->own, at, pieces);
    } else if (!(*file)->is_link) {
        done = writes_.write(files(), (*file)->bytes(), at, std::span(pieces).first(1));
    }
    if (!done) return done;
    return files().write_at((*file)->own, frame * frame_tail_bytes, std::span(pieces).last(1));
}

// Writes the trailing bytes of `piece` that do not yet fill a frame, which is the checksummed unit
// of storage. Writing them at once spreads out the I/O of a caller that writes small chunks,
// instead of concentrating it in the call that completes the frame.
template <class Files>
result<void> staged_snapshot<Files>::store_partial_frame(const chunk& piece) noexcept {
    const u64 end = piece.offset + piece.bytes.size(), frame = end / builder_.chunk_bytes();
    const auto part = static_cast<std::size_t>(end % builder_.chunk_bytes());
    if (part == partial_frame_bytes_) return {};
    const result<handle*> file = section(piece.section, section_use::writes);
    if (!file) return file.why();
    if ((*file)->is_link) return {};
    const std::size_t fresh = part - std::exchange(partial_frame_bytes_, part);
    const std::array<byte_span, 1> pieces{piece.bytes.bytes().last(fresh)};
    return writes_.write(files(), (*file)->bytes(),
                         (*file)->place_of_frame(frame, builder_.chunk_bytes()) + part - fresh,
                         pieces);
}

// Syncs and closes the section's file, and creates it first if the section is empty.
template <class Files>
result<void> staged_snapshot<Files>::end_section(u32 number) noexcept {
    if (builder_.is_adopted(number)) return {};
    if (const error why = check_expected_digest(number).why()) return why;
    const result<handle*> file = section(number, section_use::writes);
    return file ? sections_.close(files()) : file.why();
}

template <class Files>
result<snapshot_manifest> staged_snapshot<Files>::publish() noexcept {
    if (catalog_ == nullptr) return ended_writer();
    result<snapshot_manifest> whole = publish_steps();
    discard();  // after a success, this only releases the id
    return whole;
}

template <class Files>
result<snapshot_manifest> staged_snapshot<Files>::publish_steps() noexcept {
    result<snapshot_manifest> whole = builder_.finish(frame_read_callback());
    if (!whole) return whole;
    // Create the files of an install's empty sections, for which no chunk was written.
    for (u32 number = 0; number < whole->sections.size() && builder_.described(); ++number) {
        if (whole->sections[number].bytes != 0) continue;
        const result<handle*> made = section(number, section_use::writes);
        if (!made) return made.why();
    }
    result<void> synced = sections_.close(files());
    if (synced && has_shared_directory_)
        synced = files().sync_directory(shared_directory(directory_));
    if (!synced) return synced.why();
    const result<void> visible = make_visible(*whole);
    if (!visible) return visible.why();
    return whole;
}

// Publishes the snapshot in four steps: write the manifest or the `installing` flag file, sync the
// staging directory, rename it, and sync its parent.
template <class Files>
result<void> staged_snapshot<Files>::make_visible(const snapshot_manifest& whole) noexcept {
    if (whole.meta.installing) {
        const result<void> marked =
            write_file(files(), directory_ + "/" + installing_name, {}, new_file);
        if (!marked) return marked;
    }
    if (!builder_.described()) {  // an install wrote its manifest when it started
        std::vector<std::byte> encoded;
        encode(whole, encoded);
        const result<void> written =
            write_file(files(), directory_ + "/" + manifest_name, encoded, new_file);
        if (!written) return written;
    }
    const result<void> named = files().sync_directory(directory_);
    if (!named) return named;

    const std::string published = catalog_->path(published_prefix, id());
    const result<void> renamed = move_directory(files(), directory_, published);
    if (!renamed) return renamed;
    directory_.clear();
    const result<void> synced = files().sync_directory(catalog_->root);
    if (!synced) {
        // The rename may not be durable. Withdraw the snapshot, because a listed snapshot must not
        // vanish after a power failure.
        (void)catalog_->move_to_trash(std::make_shared<stored_place>(published), id());
        return synced;
    }
    catalog_->insert(whole, std::make_shared<stored_place>(published));
    // A suspended install is obsolete once a snapshot that is at least as new is published.
    if (catalog_->suspended && !older(id(), catalog_->suspended->meta.id))
        catalog_->drop_suspended();
    return {};
}

template <class Files>
void staged_snapshot<Files>::discard() noexcept {
    if (catalog_ == nullptr) return;
    sections_.drop();
    referenced_.reset();
    if (!directory_.empty()) {
        // Remove the manifest first, so that no later writer resumes from this directory if
        // deleting the other files fails.
        (void)files().remove(directory_ + "/" + manifest_name);
        // The cause of the writer's failure, such as a lack of descriptors, may also fail this.
        if (!remove_tree(files(), directory_))
            catalog_->trash.push_back(std::make_shared<stored_place>(std::move(directory_)));
    }
    catalog_->release(id());
    catalog_.reset();
}

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END

#include <raftkit/snapshot/store/file/impl/staged_links.hpp>
