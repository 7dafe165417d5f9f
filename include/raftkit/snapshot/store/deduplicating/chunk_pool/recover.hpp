#pragma once
// Recovery of a chunk_pool: loads the key with which chunks are hashed, and the chunk table of each
// pack file. A corrupt pack is renamed and reported.

#include <raftkit/snapshot/store/deduplicating/chunk_pool.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Files>
result<void> chunk_pool<Files>::recover(std::vector<std::string>& aside) noexcept {
    using namespace chunk_pack;
    result<void> ready = snapshot_disk::make_durable_directory(files_, directory_);
    if (ready) ready = load_key();
    if (!ready) return ready;
    const result<std::vector<std::string>> names = files_.list(directory_);
    if (!names) return names.why();
    for (const std::string& name : *names) {
        for (const std::string_view prefix : {new_prefix, trash_prefix}) {
            const std::optional<u64> serial = serial_in(name, prefix);
            if (!serial) continue;
            snapshot_disk::shrink_file(files_, path_of(prefix, *serial));
            (void)files_.remove(path_of(prefix, *serial));
            last_serial_ = std::max(last_serial_, *serial);
        }
        const std::optional<u64> serial = serial_in(name, pack_prefix);
        if (!serial) continue;
        last_serial_ = std::max(last_serial_, *serial);
        const result<void> loaded = load_pack(*serial);
        if (loaded) continue;
        if (loaded.why().code != errc::corrupt) return loaded;
        const std::string path = path_of(pack_prefix, *serial);
        const result<void> moved = files_.rename(path, path + ".corrupt");
        if (!moved) return moved;
        aside.push_back(path + ".corrupt");
    }
    // Sync the directory, because an earlier process may have renamed a pack without doing so, and
    // new snapshots will now depend on that pack.
    return files_.sync_directory(directory_);
}

template <class Files>
result<void> chunk_pool<Files>::open_read_only() noexcept {
    const result<std::vector<std::string>> names = files_.list(directory_);
    if (!names) return names.why();
    for (const std::string& name : *names) {
        const std::optional<u64> serial = chunk_pack::serial_in(name, chunk_pack::pack_prefix);
        const error why = serial ? load_pack(*serial).why() : error{};
        // A running node may have removed the pack since it was listed.
        if (why && why.code != errc::corrupt && why.code != errc::not_found) return why;
    }
    return {};
}

// Loads the hash key, or generates one if it is missing or corrupt. Losing the key only wastes
// space: stored chunks keep their ids, but new chunks are no longer deduplicated against them.
template <class Files>
result<void> chunk_pool<Files>::load_key() noexcept {
    const std::string path = key_path(), fresh = path + ".new";
    std::array<std::byte, 20> bytes{};
    if (auto file = files_.open(path, {})) {
        const result<u64> got = files_.read_at(*file, 0, bytes);
        if (!got) return got.why();
        key_ = load_digest(bytes.data());
        const u32 crc = mask_crc(crc32c(byte_span(bytes).first(16)));
        if (*got == bytes.size() && load_le<u32>(bytes.data() + 16) == crc) return {};
    } else if (file.why().code != errc::not_found) {
        return file.why();
    }
    key_ = {os_random(), os_random()};
    store_digest(bytes.data(), key_);
    store_le(bytes.data() + 16, mask_crc(crc32c(byte_span(bytes).first(16))));
    result<void> written =
        snapshot_disk::write_file(files_, fresh, bytes, {.write = true, .create = true});
    if (written) written = files_.rename(fresh, path);
    if (written) written = files_.sync_directory(directory_);
    return written;
}

// Adds the chunks of a pack to the index. If a chunk is in two packs, the newer copy is used,
// because the older one may be corrupt.
template <class Files>
result<void> chunk_pool<Files>::load_pack(u64 serial) noexcept {
    auto file = files_.open(path_of(chunk_pack::pack_prefix, serial), {});
    if (!file) return file.why();
    const auto load = [&] { return chunk_pack::load_table(files_, *file); };
    const result<std::vector<chunk_pack::entry>> table = load();
    if (!table) return snapshot_disk::classify_read_error(files_, table.why(), 0, key_path(), load);
    u64 offset = 0;
    for (const chunk_pack::entry& each : *table) {
        places_.insert_or_assign(each.id, place{serial, offset, each.bytes, each.crc});
        offset += each.bytes;
    }
    packs_.insert_or_assign(serial, offset);
    return {};
}

RAFTKIT_NAMESPACE_END
