#pragma once
// Chunks of many snapshots, each kept once (deduplicating.hpp). A chunk's name is a hash of its
// bytes under a key that the pool draws for itself, so that nobody who writes to a state can make
// two of them that are taken for one. They stand in packs (chunk_pack.hpp); where, is in memory:
// 100 bytes for a chunk, a thousandth and a half of what is stored.
//
//   keep(name, bytes) ──▶ the open pack ── sync() ──▶ durable      before a snapshot names them
//   begin_marking(), mark(...), sweep() ──▶ packs without a marked chunk go; one that is mostly
//                                           unmarked, or many small ones, are written anew
//
// Damage heals: a chunk that does not read back is forgotten, and the next save that has its bytes
// stores them again, for older snapshots too.
//
// read() may come from any thread, everything else from the work thread.

#include <memory>
#include <mutex>
#include <span>
#include <unordered_map>

#include <raftkit/base/flat_map.hpp>
#include <raftkit/base/siphash.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/snapshot/store/deduplicating/chunk_pack.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u64 pack_bytes_max = u64{64} << 20;
// More packs below that size than these are made one: each save begins one of its own.
inline constexpr u64 small_pack_bytes = pack_bytes_max / 16;
inline constexpr std::size_t small_packs_max = 16;

struct named_chunk {
    digest128 id{};
    u32 bytes = 0;
};

template <class Files>
class chunk_pool {
public:
    chunk_pool(Files files, std::string directory) noexcept
        : files_(std::move(files)), directory_(std::move(directory)) {}

    // Once, first. `aside`: the packs that were damaged, under their new names.
    result<void> recover(std::vector<std::string>& aside) noexcept;
    /// Replaces recover() for a caller that only reads. A corrupt pack is skipped, so read() fails
    /// for its chunks.
    result<void> open_read_only() noexcept;

    digest128 name_of(byte_span bytes) const noexcept { return siphash128(key_, bytes); }
    bool has(const digest128& id) const noexcept {
        const std::lock_guard held(guard_);
        return places_.contains(id);
    }
    // Nothing happens if it has it. Durable after sync().
    result<void> keep(const digest128& id, byte_span bytes) noexcept;
    // An error: what was kept since the last one is lost, and has() says so.
    result<void> sync() noexcept;
    // Requires: `into` has its size. `corrupt` if it is not there, or damaged.
    result<void> read(const digest128& id, mutable_byte_span into, bool from_disk) noexcept;

    void begin_marking() noexcept;
    // `user`: counts from 0 and rises.
    void mark(std::span<const named_chunk> used, u32 user) noexcept;
    // Returns for each user the bytes that nobody else uses. What can't be given back now costs
    // space until a later call.
    std::vector<u64> sweep(u32 users) noexcept;
    // Returns true if a sweep has left packs that the next one must delete.
    bool has_trash() const noexcept { return !trash_.empty(); }

private:
    using builder = chunk_pack::builder<Files>;
    struct place {
        u64 pack = 0, offset = 0;
        u32 bytes = 0, crc = 0;
        u32 users = 0, last_user = 0;  // since begin_marking(); of the last, 1 more
    };
    struct by_name {
        std::size_t operator()(const digest128& id) const noexcept { return id[0]; }
    };

    std::string path_of(std::string_view prefix, u64 serial) const {
        return chunk_pack::path_of(directory_, prefix, serial);
    }
    std::string key_path() const { return directory_ + "/pool.key"; }
    result<void> load_key() noexcept;
    result<void> load_pack(u64 serial) noexcept;
    // Those with the lock held.
    result<void> finish_open_pack() noexcept;
    result<void> fetch(const place& of, mutable_byte_span into, bool from_disk) noexcept;
    void forget_pack(u64 serial) noexcept;
    void remove_pack(u64 serial) noexcept;
    void empty_trash() noexcept;
    void compact_packs(const std::vector<u64>& packs) noexcept;

    Files files_;
    std::string directory_;
    siphash_key key_{};
    mutable std::mutex guard_;  // of what follows: readers are elsewhere
    std::unordered_map<digest128, place, by_name> places_;
    flat_map<u64, u64> packs_;  // serial -> bytes of chunks
    std::vector<u64> trash_;    // The serials of the packs that await deletion.
    std::optional<builder> open_;
    u64 last_serial_ = 0;
    struct {
        std::optional<typename Files::handle> file;
        u64 pack = 0;
        bool from_disk = false;
    } reading_;  // the pack that was read last
};

RAFTKIT_NAMESPACE_END

#include <raftkit/snapshot/store/deduplicating/chunk_pool/collect.hpp>
#include <raftkit/snapshot/store/deduplicating/chunk_pool/keep.hpp>
#include <raftkit/snapshot/store/deduplicating/chunk_pool/recover.hpp>
