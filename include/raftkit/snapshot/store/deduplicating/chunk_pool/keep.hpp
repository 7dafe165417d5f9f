#pragma once
// The functions of chunk_pool that append chunks to the pack file that is currently being written,
// and that read chunks from any pack file.

#include <raftkit/snapshot/store/deduplicating/chunk_pool.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Files>
result<void> chunk_pool<Files>::keep(const digest128& id, byte_span bytes) noexcept {
    const std::lock_guard held(guard_);
    if (places_.contains(id)) return {};
    if (open_ && open_->bytes() + bytes.size() > pack_bytes_max) {
        const result<void> finished = finish_open_pack();
        if (!finished) return finished;
    }
    if (!open_) {
        result<builder> begun = builder::begin(files_, directory_, ++last_serial_);
        if (!begun) return begun.why();
        open_.emplace(std::move(*begun));
    }
    const chunk_pack::entry entry{id, static_cast<u32>(bytes.size()), chunk_pack::crc_of(bytes)};
    const result<u64> at = open_->append(files_, entry, bytes);
    if (!at && open_->is_lost()) (void)finish_open_pack();
    if (!at) return at.why();
    places_.emplace(id, place{open_->serial(), *at, entry.bytes, entry.crc});
    return {};
}

template <class Files>
result<void> chunk_pool<Files>::sync() noexcept {
    const std::lock_guard held(guard_);
    return open_ ? finish_open_pack() : result<void>();
}

// Makes the pack file that is being written durable. If that fails, the pack and its chunks are
// discarded, because after a failed fsync the data may be missing on disk even though it can still
// be read from the page cache.
template <class Files>
result<void> chunk_pool<Files>::finish_open_pack() noexcept {
    const u64 serial = open_->serial();
    const result<void> done = open_->finish(files_, directory_);
    const u64 bytes = open_->bytes();
    open_.reset();
    if (done) {
        packs_.insert_or_assign(serial, bytes);
        return done;
    }
    forget_pack(serial);
    (void)files_.remove(path_of(chunk_pack::new_prefix, serial));
    (void)files_.remove(path_of(chunk_pack::pack_prefix, serial));
    return done;
}

template <class Files>
result<void> chunk_pool<Files>::read(const digest128& id, mutable_byte_span into,
                                     bool from_disk) noexcept {
    const std::lock_guard held(guard_);
    const auto found = places_.find(id);
    if (found == places_.end() || found->second.bytes != into.size())
        return error{errc::corrupt, 0, detail::store_errors.chunk_missing, into.size()};
    const result<void> read = fetch(found->second, into, from_disk);
    if (!read && read.why().code == errc::corrupt) places_.erase(found);
    return read;
}

template <class Files>
result<void> chunk_pool<Files>::fetch(const place& of, mutable_byte_span into,
                                      bool from_disk) noexcept {
    typename Files::handle* file = nullptr;
    if (open_ && open_->serial() == of.pack) {
        file = &open_->file();
    } else {
        if (!reading_.file || reading_.pack != of.pack || reading_.from_disk != from_disk) {
            reading_.file.reset();
            auto opened = files_.open(path_of(chunk_pack::pack_prefix, of.pack), {});
            if (!opened && opened.why().code == errc::not_found)
                return error{errc::corrupt, 0, detail::store_errors.pack_missing, of.pack};
            if (!opened) return opened.why();
            reading_.file.emplace(std::move(*opened));
            reading_.pack = of.pack;
            reading_.from_disk = from_disk;
            if constexpr (requires { files_.forget_cached(*reading_.file); }) {
                if (from_disk) files_.forget_cached(*reading_.file);
            }
        }
        file = &*reading_.file;
    }
    const auto load = [&] { return files_.read_at(*file, of.offset, into); };
    const result<u64> got = load();
    if (!got)
        return snapshot_disk::classify_read_error(files_, got.why(), of.offset, key_path(), load);
    if (*got != into.size() || chunk_pack::crc_of(into) != of.crc)
        return error{errc::corrupt, 0, detail::store_errors.chunk_corrupt, of.offset};
    return {};
}

RAFTKIT_NAMESPACE_END
