#pragma once
// How the files of a published snapshot are read: by whole frames, each checked. Read-ahead is left
// to the kernel, because explicit hints fill the page cache page by page, at twice the CPU time.

#include <memory>
#include <optional>
#include <utility>

#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/store/file/catalog.hpp>
#include <raftkit/snapshot/store/file/reference.hpp>
#include <raftkit/snapshot/store/read_range.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace snapshot_disk {

inline constexpr u32 spare_blocks_max = 8;  // of a reader

// `from_disk`: what memory still has of it does not count.
template <class Files>
result<std::vector<std::byte>> load_manifest_bytes(Files& files, const std::string& directory,
                                                   bool from_disk) noexcept {
    auto file = files.open(directory + "/" + manifest_name, {});
    if (!file) return file.why();
    if constexpr (requires { files.forget_cached(*file); }) {
        if (from_disk) files.forget_cached(*file);
    }
    const result<u64> size = files.size(*file);
    if (!size) return size.why();
    if (*size > manifest_bytes_max)
        return error{errc::corrupt, 0, detail::store_errors.manifest_too_large, *size};
    std::vector<std::byte> bytes(static_cast<std::size_t>(*size));
    const auto load = [&] { return files.read_at(*file, 0, bytes); };
    const result<u64> got = load();
    if (!got)
        return classify_read_error(files, got.why(), 0, directory + "/" + section_file_name(0),
                                   load);
    if (*got != *size)
        return error{errc::corrupt, 0, detail::store_errors.manifest_truncated, *got};
    return bytes;
}

template <class Files>
class published_snapshot {
public:
    published_snapshot(Files files, std::shared_ptr<stored_place> place,
                       snapshot_manifest manifest) noexcept
        : files_(std::move(files)), place_(std::move(place)), manifest_(std::move(manifest)) {
        place_->readers.fetch_add(1, std::memory_order_relaxed);
    }
    published_snapshot(published_snapshot&&) = delete;
    // Any thread. Gives no space back itself: the store's next call does, on the work thread.
    ~published_snapshot() {
        file_.reset();
        place_->readers.fetch_sub(1, std::memory_order_release);
    }

    const snapshot_manifest& manifest() const noexcept { return manifest_; }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max) noexcept;
    // Requires: the section has `size` bytes at `offset`. All of `into` may be overwritten.
    result<void> read_into(u32 section, u64 offset, mutable_byte_span into, u32 size) noexcept;
    // For who checks the disk: memory may still have what the disk lost. Begins with the manifest.
    result<void> read_from_disk() noexcept;
    // digesting_reader
    result<void> digests(u32 section, u64 first, std::span<digest128> into) noexcept;
    std::string shared_file(u32 section) const {
        return place_->stays_for([section](const std::string& directory) {
            return shared_data_path(directory, section);
        });
    }

private:
    result<void> use(u32 section) noexcept;
    result<void> fill(u32 section, u64 offset, mutable_byte_span into, u32 size) noexcept;
    result<byte_span> cached(u32 section, u64 frame, u32 size) noexcept;
    error classify(error why, u64 offset, const auto& reread) noexcept {
        const std::string other_file = place_->stays_for(
            [](const std::string& directory) { return directory + "/" + manifest_name; });
        return classify_read_error(files_, why, offset, other_file, reread);
    }

    Files files_;
    std::shared_ptr<stored_place> place_;
    snapshot_manifest manifest_;
    detail::lean_optional<section_file<Files>> file_;
    u32 file_section_ = 0;
    bool from_disk_ = false;
    block_pool blocks_{spare_blocks_max};
    buffer cached_;  // the last frame of file_section_ of which a part was asked for
    u64 cached_frame_ = 0;
};

template <class Files>
result<chunk> published_snapshot<Files>::read(u32 section, u64 offset, u32 bytes_max) noexcept {
    const result<read_range> range = read_range_of(manifest_, section, offset, bytes_max);
    if (!range) return range.why();
    const u32 size = range->size;
    const u32 room = size + frame_tail_bytes;
    const bool small = room < block_bytes / 2;  // who keeps it must not keep a whole block
    chunk out{section, offset, small ? buffer::allocate(room) : buffer::allocate(room, blocks_),
              range->end_of_section, range->end};
    if (!out.bytes.valid())
        return error{errc::no_space, 0, "snapshot.read: no memory for a chunk", size};
    if (const error why = read_into(section, offset, {out.bytes.data(), room}, size).why())
        return why;
    out.bytes.shrink(size);
    return out;
}

template <class Files>
result<void> published_snapshot<Files>::read_into(u32 section, u64 offset, mutable_byte_span into,
                                                  u32 size) noexcept {
    if (size == 0) return {};
    result<void> filled = use(section);
    if (filled) {
        const auto load = [&] { return fill(section, offset, into, size); };
        filled = load();
        if (!filled) filled = classify(filled.why(), offset, load);
    }
    if (filled.why().code == errc::corrupt && detail::is_shared_file(manifest_.sections[section]))
        place_->corrupt_section.store(section, std::memory_order_relaxed);
    return filled;
}

// Believed unchecked: what is damaged differs from everything, and is fetched.
template <class Files>
result<void> published_snapshot<Files>::digests(u32 section, u64 first,
                                                std::span<digest128> into) noexcept {
    if (section >= manifest_.sections.size())
        return error{errc::invalid_option, 0, detail::store_errors.digests_no_section, section};
    const result<void> used = use(section);
    if (!used) return used;
    const u32 frame_bytes = manifest_.chunk_bytes;
    for (digest128& each : into) {
        const u64 offset = first * frame_bytes, end = manifest_.sections[section].bytes;
        if (offset >= end)
            return error{errc::invalid_option, 0, detail::store_errors.digests_past_end, first};
        std::array<std::byte, frame_digest_bytes> bytes;
        const u64 at =
            file_->place_of_tail(first, frame_bytes, std::min<u64>(frame_bytes, end - offset));
        const auto load = [&] { return files_.read_at(file_->own, at, bytes); };
        const result<u64> got = load();
        if (!got) return classify(got.why(), at, load);
        if (*got != bytes.size())
            return error{errc::corrupt, 0, detail::store_errors.file_section_truncated, offset};
        each = load_digest(bytes.data());
        ++first;
    }
    return {};
}

template <class Files>
result<void> published_snapshot<Files>::read_from_disk() noexcept {
    from_disk_ = true;
    const auto bytes = place_->stays_for([this](const std::string& directory) {
        return load_manifest_bytes(files_, directory, true);
    });
    if (!bytes && bytes.why().code != errc::not_found) return bytes.why();
    const result<snapshot_manifest> stored =
        bytes ? decode_manifest(*bytes) : result<snapshot_manifest>(bytes.why());
    if (!stored || stored->meta.id != manifest_.meta.id || stored->sections != manifest_.sections)
        return error{errc::corrupt, 0, detail::store_errors.file_manifest_corrupt};
    return {};
}

template <class Files>
result<void> published_snapshot<Files>::use(u32 section) noexcept {
    if (file_ && file_section_ == section) return {};
    file_.reset();
    cached_.reset();
    result<section_file<Files>> opened = place_->stays_for([&](const std::string& directory) {
        return open_section(files_, directory, manifest_.sections[section], section);
    });
    if (!opened) return opened.why();
    file_.emplace(std::move(*opened));
    file_section_ = section;
    if constexpr (requires { files_.forget_cached(file_->own); }) {
        if (from_disk_) files_.forget_cached(file_->own);
        if (from_disk_ && file_->referenced) files_.forget_cached(*file_->referenced);
    }
    return {};
}

// Whole frames are read where they belong: the tail lands on the place of the bytes that come
// next.
template <class Files>
result<void> published_snapshot<Files>::fill(u32 section, u64 offset, mutable_byte_span into,
                                             u32 size) noexcept {
    const u32 frame_bytes = manifest_.chunk_bytes;
    const u64 section_bytes = manifest_.sections[section].bytes;
    for (u32 done = 0; done < size;) {
        const u64 frame = (offset + done) / frame_bytes;
        const u32 skipped = static_cast<u32>((offset + done) % frame_bytes);
        const u32 whole =
            static_cast<u32>(std::min<u64>(frame_bytes, section_bytes - frame * frame_bytes));
        if (skipped == 0 && whole <= size - done) {
            const result<void> read = read_frame(files_, *file_, manifest_.meta.id, section, frame,
                                                 frame_bytes, into.subspan(done), whole);
            if (!read) return read;
            done += whole;
            continue;
        }
        const result<byte_span> bytes = cached(section, frame, whole);
        if (!bytes) return bytes.why();
        const u32 part = std::min(whole - skipped, size - done);
        std::memcpy(into.data() + done, bytes->data() + skipped, part);
        done += part;
    }
    return {};
}

template <class Files>
result<byte_span> published_snapshot<Files>::cached(u32 section, u64 frame, u32 size) noexcept {
    if (!cached_.valid() || cached_frame_ != frame) {
        cached_ = buffer::allocate(size + frame_tail_bytes);
        if (!cached_.valid())
            return error{errc::no_space, 0, "snapshot.read: no memory for a chunk", size};
        const result<void> read =
            read_frame(files_, *file_, manifest_.meta.id, section, frame, manifest_.chunk_bytes,
                       {cached_.data(), cached_.size()}, size);
        if (!read) {
            cached_.reset();
            return read.why();
        }
        cached_frame_ = frame;
    }
    return cached_.bytes().first(size);
}

}  // namespace snapshot_disk

RAFTKIT_NAMESPACE_END
