#pragma once
// What is staged of a snapshot: its frames as they come, a life of it that was cut short, and how
// it becomes visible.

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
#include <raftkit/snapshot/store/frame_builder.hpp>
#include <raftkit/snapshot/store/steady_writes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

inline constexpr u64 recheck_bytes = u64{1} << 20;  // a step

inline error ended_writer() noexcept {
    return {errc::invalid_option, 0, "snapshot/store/file: the writer ended"};
}

template <class Files>
class staged_snapshot {
public:
    // Requires: `builder` may be stored; nobody stages its id.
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
        return builder_.read_back(number, offset, into, frames_back());
    }
    // resumable_writer
    result<u64> recheck() noexcept;
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return builder_.holds(section, offset, bytes);
    }
    result<void> suspend() noexcept;

private:
    using handle = typename Files::handle;

    staged_snapshot(std::shared_ptr<file_catalog<Files>> catalog, detail::frame_builder builder,
                    std::string directory) noexcept
        : catalog_(std::move(catalog)),
          builder_(std::move(builder)),
          directory_(std::move(directory)) {}

    static constexpr file_mode new_file{.write = true, .create = true, .exclusive = true};
    snapshot_id id() const noexcept { return builder_.manifest().meta.id; }
    Files& files() noexcept { return catalog_->files; }

    result<void> start_afresh() noexcept;
    result<void> take_over() noexcept;
    result<u64> recheck_frame() noexcept;
    result<void> store_frame(u32 number, u64 frame, byte_span bytes,
                             const digest128& digest) noexcept;
    result<void> store_part(const chunk& piece) noexcept;
    result<void> end_section(u32 number) noexcept;
    // How the builder gets frames back: one is read with its tail, for which `into` has no room.
    auto frames_back() noexcept {
        return [this, whole = std::vector<std::byte>()](
                   u32 number, u64 frame, mutable_byte_span into) mutable -> result<void> {
            const result<handle*> file = section(number, section_use::reads);
            if (!file) return file.why();
            whole.resize(into.size() + frame_tail_bytes);
            const result<void> read =
                read_frame(files(), **file, id(), number, frame, builder_.chunk_bytes(), whole);
            if (read) std::memcpy(into.data(), whole.data(), into.size());
            return read;
        };
    }
    result<handle*> section(u32 number, section_use use) noexcept {
        return sections_.get(files(), directory_, number, use);
    }
    result<snapshot_manifest> publish_steps() noexcept;
    result<void> make_visible(const snapshot_manifest& whole) noexcept;
    void discard() noexcept;

    std::shared_ptr<file_catalog<Files>> catalog_;  // null after publish and after an error
    detail::frame_builder builder_;
    std::string directory_;
    open_sections<Files> sections_;
    // By the section that is being saved.
    detail::lean_optional<referenced_file<Files>> referenced_;
    steady_writes writes_;
    std::size_t early_bytes_ = 0;  // of a saved frame that is not whole yet, but written
    struct {
        bool due = false;
        bool unproven = false;  // what is found is written again
        u32 section = 0;
        u64 frame = 0;
    } recheck_;  // the frame of an earlier life that is looked at next
};

template <class Files>
result<detail::owned<staged_snapshot<Files>>> staged_snapshot<Files>::begin(
    std::shared_ptr<file_catalog<Files>> catalog, detail::frame_builder builder) noexcept {
    const snapshot_manifest& wanted = builder.manifest();
    const bool resumes = builder.described() && catalog->suspended && *catalog->suspended == wanted;
    // One at a time: what is not gone on with makes room, also for a save that is newer.
    const bool in_place = catalog->suspended && catalog->suspended->meta.id == wanted.meta.id;
    if (in_place) catalog->suspended.reset();
    const bool outdated = catalog->suspended && older(catalog->suspended->meta.id, wanted.meta.id);
    if (builder.described() || outdated) catalog->drop_suspended();

    std::string directory = catalog->path(staging_prefix, wanted.meta.id);
    catalog->trash.erase_if([&](const auto& each) { return each->directory() == directory; });
    catalog->reserve(wanted.meta.id);
    detail::owned made(
        new staged_snapshot(std::move(catalog), std::move(builder), std::move(directory)));
    const result<void> ready = resumes ? made->take_over() : made->start_afresh();
    if (!ready) return ready.why();
    return made;
}

template <class Files>
result<void> staged_snapshot<Files>::start_afresh() noexcept {
    const result<void> cleared = remove_tree(files(), directory_);  // of an earlier one
    if (!cleared) return cleared;
    const result<void> created = files().make_directory(directory_);
    if (!created || !builder_.described()) return created;
    std::vector<std::byte> encoded;
    encode(builder_.manifest(), encoded);
    return write_file(files(), directory_ + "/" + manifest_name, encoded, new_file);
}

// The last life may have died while it published, or before it had synced anything, or because a
// sync failed: then pages count as clean that the disk never had, and only what is written again is
// written by the next sync (fsyncgate).
template <class Files>
result<void> staged_snapshot<Files>::take_over() noexcept {
    const result<void> removed = files().remove(directory_ + "/" + installing_name);
    if (!removed && removed.why().code != errc::not_found) return removed;
    recheck_.due = true;
    recheck_.unproven = catalog_->suspended_unproven;
    std::vector<std::byte> encoded;
    encode(builder_.manifest(), encoded);
    return write_file(files(), directory_ + "/" + manifest_name, encoded, {.write = true});
}

template <class Files>
result<u64> staged_snapshot<Files>::recheck() noexcept {
    if (catalog_ == nullptr) return ended_writer();
    u64 bytes = 0;
    while (recheck_.due && bytes < recheck_bytes) {
        const result<u64> looked = recheck_frame();
        if (!looked) discard();
        if (!looked) return looked;
        bytes += *looked;
    }
    if (bytes != 0) return bytes;
    // publish() would read back all that came out of order, and nobody could stop it.
    const result<u64> digested = builder_.catch_up(recheck_bytes, frames_back());
    if (!digested) discard();
    return digested;
}

// One frame, or the step to the next section: 0 bytes.
template <class Files>
result<u64> staged_snapshot<Files>::recheck_frame() noexcept {
    const snapshot_manifest& whole = builder_.manifest();
    if (recheck_.section == whole.sections.size()) {
        recheck_.due = false;
        return u64{0};
    }
    const result<handle*> file = section(recheck_.section, section_use::reads);
    if (!file) return file.why();
    const result<u64> stored = files().size(**file);
    if (!stored) return stored;
    const u64 from = recheck_.frame * builder_.chunk_bytes();
    const u64 at = place_of_frame(recheck_.frame, builder_.chunk_bytes());
    const u64 section_bytes = whole.sections[recheck_.section].bytes;
    if (from >= section_bytes || at >= *stored) {
        ++recheck_.section;
        recheck_.frame = 0;
        return u64{0};
    }
    const u64 size = std::min<u64>(builder_.chunk_bytes(), section_bytes - from);
    buffer frame = buffer::allocate(static_cast<u32>(size + frame_tail_bytes));
    if (!frame.valid()) return error{errc::no_space, 0, "snapshot.recheck: no memory for a chunk"};
    const result<void> read = read_frame(files(), **file, id(), recheck_.section, recheck_.frame,
                                         builder_.chunk_bytes(), {frame.data(), frame.size()});
    if (!read && read.why().code != errc::corrupt) return read.why();
    if (read) {
        const byte_span bytes = frame.bytes().first(static_cast<std::size_t>(size));
        const result<void> again = recheck_.unproven ? store_frame(recheck_.section, recheck_.frame,
                                                                   bytes, digest_of(bytes))
                                                     : result<void>();
        if (!again) return again.why();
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
        return error{errc::invalid_option, 0, "snapshot.suspend: a save begins anew"};
    }
    const bool synced = bool(sections_.close(files()));
    directory_.clear();  // it stays
    catalog_->drop_suspended();
    catalog_->suspended = builder_.manifest();
    catalog_->suspended_unproven = !synced || (recheck_.due && recheck_.unproven);
    discard();
    return {};
}

template <class Files>
result<void> staged_snapshot<Files>::begin_section(const section_meta& of) noexcept {
    if (catalog_ == nullptr) return ended_writer();
    result<void> begun = builder_.begin_section(of, true);
    if (begun && !builder_.described() && of.origin == section_origin::referenced) {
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
    if (written && !ends && !builder_.described() && !referenced_) written = store_part(piece);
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
        frame_tail(id(), number, frame, bytes, digest);
    if (referenced_) {
        const std::array<byte_span, 1> piece{byte_span(tail)};
        const result<void> same =
            referenced_->compare(files(), frame * builder_.chunk_bytes(), bytes);
        return same ? files().write_at(**file, frame * frame_tail_bytes, piece) : same;
    }
    const std::size_t early = std::exchange(early_bytes_, 0);
    const std::array<byte_span, 2> pieces{bytes.subspan(early), byte_span(tail)};
    return writes_.write(files(), **file, place_of_frame(frame, builder_.chunk_bytes()) + early,
                         pieces);
}

// The end of a piece that fills no frame: it goes to its place at once, for whoever saves little at
// a time does not want it all to be written with the last of it.
template <class Files>
result<void> staged_snapshot<Files>::store_part(const chunk& piece) noexcept {
    const u64 end = piece.offset + piece.bytes.size(), frame = end / builder_.chunk_bytes();
    const auto part = static_cast<std::size_t>(end % builder_.chunk_bytes());
    if (part == early_bytes_) return {};
    const result<handle*> file = section(piece.section, section_use::writes);
    if (!file) return file.why();
    const std::size_t fresh = part - std::exchange(early_bytes_, part);
    const std::array<byte_span, 1> pieces{piece.bytes.bytes().last(fresh)};
    return writes_.write(files(), **file,
                         place_of_frame(frame, builder_.chunk_bytes()) + part - fresh, pieces);
}

// All of it is durable, and closed.
template <class Files>
result<void> staged_snapshot<Files>::end_section(u32 number) noexcept {
    const result<handle*> file = section(number, section_use::writes);
    return file ? sections_.close(files()) : file.why();
}

template <class Files>
result<snapshot_manifest> staged_snapshot<Files>::publish() noexcept {
    if (catalog_ == nullptr) return ended_writer();
    result<snapshot_manifest> whole = publish_steps();
    discard();  // of what was published, only the reservation of its name
    return whole;
}

template <class Files>
result<snapshot_manifest> staged_snapshot<Files>::publish_steps() noexcept {
    result<snapshot_manifest> whole = builder_.finish(frames_back());
    if (!whole) return whole;
    // An empty section has its file, too, and nobody wrote to it.
    for (u32 number = 0; number < whole->sections.size() && builder_.described(); ++number) {
        if (whole->sections[number].bytes != 0) continue;
        const result<handle*> made = section(number, section_use::writes);
        if (!made) return made.why();
    }
    const result<void> synced = sections_.close(files());
    if (!synced) return synced.why();
    const result<void> visible = make_visible(*whole);
    if (!visible) return visible.why();
    return whole;
}

// manifest, marker -> names in the directory -> rename -> its name.
template <class Files>
result<void> staged_snapshot<Files>::make_visible(const snapshot_manifest& whole) noexcept {
    if (whole.meta.installing) {
        const result<void> marked =
            write_file(files(), directory_ + "/" + installing_name, {}, new_file);
        if (!marked) return marked;
    }
    if (!builder_.described()) {  // else it has been there from the beginning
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
        // Perhaps it is durable, perhaps not: it must not be listed now and gone after a power cut.
        (void)catalog_->move_to_trash(std::make_shared<stored_place>(published), id());
        return synced;
    }
    catalog_->insert(whole, std::make_shared<stored_place>(published));
    // What was being fetched is of no use below a snapshot that is here.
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
        // First what makes it look worth going on with: the disk may not do more.
        (void)files().remove(directory_ + "/" + manifest_name);
        (void)remove_tree(files(), directory_);  // else the next recover() does
    }
    catalog_->release(id());
    catalog_.reset();
}

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
