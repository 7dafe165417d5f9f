#pragma once
// Mark-and-sweep garbage collection for chunk_pool, which stores chunks in files called packs. The
// sweep deletes packs that hold no marked chunk, and compacts packs that are small or mostly
// unmarked.

#include <raftkit/snapshot/store/deduplicating/chunk_pool.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Files>
void chunk_pool<Files>::begin_marking() noexcept {
    const std::lock_guard held(guard_);
    for (auto& [id, each] : places_) each.users = each.last_user = 0;
}

template <class Files>
void chunk_pool<Files>::mark(std::span<const named_chunk> used, u32 user) noexcept {
    const std::lock_guard held(guard_);
    for (const named_chunk& each : used) {
        const auto found = places_.find(each.id);
        if (found == places_.end() || found->second.last_user == user + 1) continue;
        ++found->second.users;
        found->second.last_user = user + 1;
    }
}

template <class Files>
std::vector<u64> chunk_pool<Files>::sweep(u32 users) noexcept {
    const std::lock_guard held(guard_);
    std::vector<u64> alone(users);
    flat_map<u64, u64> used;  // the bytes of marked chunks in each pack
    for (const auto& [id, each] : places_) {
        if (each.users == 0) continue;
        used[each.pack] += each.bytes;
        if (each.users == 1) alone[each.last_user - 1] += each.bytes;
    }
    std::vector<u64> unused, sparse, small;
    for (const auto& [serial, bytes] : packs_) {
        const u64* left = used.find(serial);
        if (left == nullptr) {
            unused.push_back(serial);
        } else {
            // Rewriting a pack is slow, so each sweep compacts at most one mostly unused pack.
            if (*left < bytes / 2) sparse = {serial};
            if (bytes < small_pack_bytes) small.push_back(serial);
        }
    }
    empty_trash();
    for (const u64 serial : unused) remove_pack(serial);
    if (open_ && !used.contains(open_->serial())) {
        const u64 serial = open_->serial();
        open_.reset();
        forget_pack(serial);
        (void)files_.remove(path_of(chunk_pack::new_prefix, serial));
    }
    if (small.size() > small_packs_max) sparse.swap(small);
    if (!sparse.empty()) compact_packs(sparse);
    return alone;
}

template <class Files>
void chunk_pool<Files>::forget_pack(u64 serial) noexcept {
    std::erase_if(places_, [&](const auto& each) { return each.second.pack == serial; });
    packs_.erase(serial);
    if (reading_.pack == serial) reading_.file.reset();
}

// Deletes a pack file by renaming it to a trash name, shrinking it gradually and removing it. The
// file is shrunk only after the rename is durable, because recovery would report a truncated pack
// as corrupt.
template <class Files>
void chunk_pool<Files>::remove_pack(u64 serial) noexcept {
    const std::string trash = path_of(chunk_pack::trash_prefix, serial);
    if (!files_.rename(path_of(chunk_pack::pack_prefix, serial), trash)) return;
    forget_pack(serial);
    trash_.push_back(serial);
    empty_trash();
}

// If the sync fails, for example for lack of a descriptor, the next sweep repeats it.
template <class Files>
void chunk_pool<Files>::empty_trash() noexcept {
    if (trash_.empty() || !files_.sync_directory(directory_)) return;
    for (const u64 serial : std::exchange(trash_, {})) {
        const std::string trash = path_of(chunk_pack::trash_prefix, serial);
        snapshot_disk::shrink_file(files_, trash);
        (void)files_.remove(trash);
    }
}

// Copies the marked chunks of `packs` into one new pack, and deletes the old packs. Lookups switch
// to the new pack only after it is durable.
template <class Files>
void chunk_pool<Files>::compact_packs(const std::vector<u64>& packs) noexcept {
    result<builder> fresh = builder::begin(files_, directory_, ++last_serial_);
    if (!fresh) return;
    std::vector<std::pair<digest128, place>> moved;
    for (const auto& [id, each] : places_) {
        if (each.users != 0 && std::ranges::count(packs, each.pack) != 0)
            moved.emplace_back(id, each);
    }
    std::ranges::sort(moved, {}, [](const auto& each) {  // read them in disk order
        return std::pair(each.second.pack, each.second.offset);
    });
    result<void> written;
    std::vector<std::byte> bytes;
    for (auto& [id, each] : moved) {
        bytes.resize(each.bytes);
        written = fetch(each, bytes, false);
        if (written.why().code == errc::corrupt) {
            places_.erase(id);  // reading a snapshot that needs this chunk will report corruption
            written = {};
            continue;
        }
        if (!written) break;
        const result<u64> at = fresh->append(files_, {id, each.bytes, each.crc}, bytes);
        written = at.why();
        if (!written) break;
        each.pack = fresh->serial();
        each.offset = *at;
    }
    if (written) written = fresh->finish(files_, directory_);
    if (!written) {
        (void)files_.remove(path_of(chunk_pack::new_prefix, fresh->serial()));
        return;
    }
    for (const auto& [id, each] : moved) {
        if (const auto found = places_.find(id); found != places_.end()) found->second = each;
    }
    packs_.insert_or_assign(fresh->serial(), fresh->bytes());
    for (const u64 serial : packs) remove_pack(serial);
}

RAFTKIT_NAMESPACE_END
