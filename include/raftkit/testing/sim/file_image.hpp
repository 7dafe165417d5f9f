#pragma once
// The contents of one simulated file: what programs read (the page cache) beside what a power cut
// leaves (the medium). A sector of 512 bytes is old or new, unless damaged; what was not synced
// survives in any subset, in any of the versions that were written since.
//
// Only the page cache is stored in full. A sector of the medium is copied when it is about to
// differ from the cache, so most writes and syncs copy nothing else.

#include <algorithm>
#include <bit>
#include <cstring>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/prng.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace testing {

inline constexpr u64 sector_bytes = 512;

// How unsynced sectors fare in a power cut. What does neither survive nor turn to garbage is lost:
// the old content.
struct power_cut_odds {
    u32 survive_per_million = 500'000;
    u32 garbage_per_million = 0;  // of those that do not survive: torn inside the sector
    // Unsynced changes of names: a prefix of them that the seed draws, none, or all.
    enum class names_fate : u8 { drawn, lost, kept } names = names_fate::drawn;
};

// Sectors by number: a bit each, for what is touched by every write.
class sector_set {
public:
    static constexpr u64 none = ~u64{0};

    u64 size() const noexcept { return size_; }
    bool empty() const noexcept { return size_ == 0; }
    bool contains(u64 sector) const noexcept {
        return sector / 64 < words_.size() && (words_[word_of(sector)] >> sector % 64 & 1) != 0;
    }
    void insert(u64 sector) {
        if (contains(sector)) return;
        if (sector / 64 >= words_.size()) words_.resize(word_of(sector) + 1);
        words_[word_of(sector)] |= u64{1} << sector % 64;
        ++size_;
    }
    void erase(u64 sector) noexcept {
        if (!contains(sector)) return;
        words_[word_of(sector)] &= ~(u64{1} << sector % 64);
        --size_;
    }
    void erase_from(u64 first) noexcept {
        for (u64 each = next(first); each != none; each = next(each + 1)) erase(each);
    }
    void clear() noexcept {
        words_.clear();
        size_ = 0;
    }
    // The first one at or behind `from`; `none` if there is none.
    u64 next(u64 from) const noexcept {
        if (size_ == 0) return none;
        u64 mask = ~u64{0} << from % 64;
        for (std::size_t word = word_of(from); word < words_.size(); ++word, mask = ~u64{0}) {
            const u64 here = words_[word] & mask;
            if (here != 0) return word * 64 + static_cast<u64>(std::countr_zero(here));
        }
        return none;
    }

private:
    static std::size_t word_of(u64 sector) noexcept {
        return static_cast<std::size_t>(sector / 64);
    }

    std::vector<u64> words_;
    u64 size_ = 0;
};

class file_image {
public:
    using contents = std::vector<std::byte>;

    u64 size() const noexcept { return cache_.size(); }
    byte_span cached() const noexcept { return cache_; }
    // What a power cut leaves when it spares nothing that was not synced.
    contents durable() const {
        contents left = cache_;
        turn_into_medium(left);
        return left;
    }
    bool clean() const noexcept { return dirty_.empty() && !size_dirty_; }
    u64 allocated_bytes() const noexcept {
        return (allocated_.size() + copied_.size()) * sector_bytes;
    }
    // How much a write would add to allocated_bytes(). `copies`: copy() comes before it.
    u64 bytes_to_allocate(u64 offset, u64 count, bool copies = false) const {
        u64 added = 0;
        for (u64 sector = offset / sector_bytes; sector * sector_bytes < offset + count; ++sector) {
            if (!allocated_.contains(sector) || (copies && !copied_.contains(sector)))
                added += sector_bytes;
        }
        return added;
    }
    // A block that is to be written again stays beside the new one until the next sync.
    void copy(u64 offset) {
        const u64 sector = offset / sector_bytes;
        if (allocated_.contains(sector)) copied_.insert(sector);
    }

    u64 read(u64 offset, mutable_byte_span into) const noexcept {
        if (offset >= cache_.size()) return 0;
        const u64 count = std::min<u64>(into.size(), cache_.size() - offset);
        if (count != 0)
            std::memcpy(into.data(), cache_.data() + offset, static_cast<std::size_t>(count));
        return count;
    }

    // These bytes are there already, on the medium as in the cache.
    bool holds(u64 offset, byte_span bytes) const noexcept {
        const u64 end = offset + bytes.size();
        if (!allocated_.contains(offset / sector_bytes) || end > std::min(size(), medium_end_) ||
            std::memcmp(cache_.data() + offset, bytes.data(), bytes.size()) != 0)
            return false;
        for (u64 each = detached_.next(offset / sector_bytes); each < sectors_of(end);
             each = detached_.next(each + 1)) {
            const u64 from = std::max(offset, each * sector_bytes);
            const u64 count = std::min(end, (each + 1) * sector_bytes) - from;
            const std::byte* const stored = bytes_of(medium_, each) + from % sector_bytes;
            if (std::memcmp(stored, cache_.data() + from, count) != 0) return false;
        }
        return true;
    }

    // The kernel may write any version of a page back before the next one: which, the seed decides.
    void write(u64 offset, byte_span bytes, prng& random) {
        if (bytes.empty()) return;
        const u64 end = offset + bytes.size();
        if (end > cache_.size()) resize(end);
        for (u64 sector = offset / sector_bytes; sector * sector_bytes < end; ++sector) {
            if (dirty_.contains(sector) && random.below(2) == 0) write_back(sector);
            detach(sector);
            dirty_.insert(sector);
            allocated_.insert(sector);
            const bool whole =
                sector * sector_bytes >= offset && (sector + 1) * sector_bytes <= end;
            if (whole) broken_.erase(sector);  // the device puts it elsewhere
        }
        std::memcpy(cache_.data() + offset, bytes.data(), bytes.size());
    }
    // The kernel wrote this sector back by itself.
    void write_out(u64 offset) {
        write_back(offset / sector_bytes);
        dirty_.erase(offset / sector_bytes);
    }

    void resize(u64 bytes) {
        if (bytes == cache_.size()) return;
        const u64 kept = std::min<u64>(bytes, cache_.size());
        // What the medium holds beyond the cut must read as zeros when the file grows again.
        for (u64 sector = kept / sector_bytes; sector * sector_bytes < medium_end_; ++sector) {
            dirty_.insert(sector);
        }
        for (u64 sector = bytes / sector_bytes; sector < sectors_of(size()); ++sector)
            detach(sector);
        allocated_.erase_from(sectors_of(kept));
        copied_.erase_from(sectors_of(kept));
        broken_.erase_from(sectors_of(kept));
        reserve_bytes(cache_, bytes);
        cache_.resize(static_cast<std::size_t>(bytes));
        size_dirty_ = true;
    }

    void sync() {
        for (u64 each = dirty_.next(0); each != sector_set::none; each = dirty_.next(each + 1))
            write_back(each);
        dirty_.clear();
        copied_.clear();
        medium_end_ = medium_size_ = cache_.size();
        detached_.erase_from(sectors_of(size()));
        if (detached_.contains(size() / sector_bytes)) {
            std::byte* const last = medium_sector(size() / sector_bytes);
            std::fill(last + size() % sector_bytes, last + sector_bytes, std::byte{});
        }
        size_dirty_ = false;
    }
    // As ext4 does: the error is told once, then the pages count as clean. They are still read
    // until they are evicted.
    void fail_sync() noexcept {
        dirty_.clear();
        size_dirty_ = false;
    }
    // Memory pressure: clean pages are read from the medium again.
    void evict() {
        for (u64 each = detached_.next(0); each != sector_set::none;
             each = detached_.next(each + 1)) {
            if (!dirty_.contains(each)) read_medium(each, cache_);
        }
    }

    void power_cut(prng& random, power_cut_odds odds) {
        for (u64 each = dirty_.next(0); each != sector_set::none; each = dirty_.next(each + 1)) {
            if (random.chance(odds.survive_per_million)) {
                write_back(each);
            } else if (random.chance(odds.garbage_per_million)) {
                medium_end_ = std::max(medium_end_, (each + 1) * sector_bytes);
                fill_random(medium_sector(each), sector_bytes, random);
            }
        }
        if (size_dirty_) medium_size_ = size_after_cut(random);
        turn_into_medium(cache_);
        medium_end_ = medium_size_;
        detached_.clear();
        dirty_.clear();
        copied_.clear();
        size_dirty_ = false;
        allocated_.erase_from(sectors_of(medium_size_));
    }

    // Damage done to the medium, seen by the next read. False: no such place.
    bool flip(u64 offset, u8 bits) {
        if (offset >= cache_.size()) return false;
        std::byte* const stored = medium_sector(offset / sector_bytes);
        cache_[static_cast<std::size_t>(offset)] ^= std::byte{bits};
        if (offset < medium_end_) stored[offset % sector_bytes] ^= std::byte{bits};
        return true;
    }
    bool garble(u64 offset, prng& random) {
        contents garbage(sector_at(offset).size());
        fill_random(garbage.data(), garbage.size(), random);
        return put_sector(offset, garbage);
    }
    // A write that the device acknowledged and lost: the sector is as it was before its last synced
    // change.
    bool make_stale(u64 offset) {
        const u64 sector = offset / sector_bytes;
        return replaced_.contains(sector) &&
               put_sector(offset, {bytes_of(before_, sector), sector_bytes});
    }
    // A write that went astray: this sector now holds what belongs elsewhere.
    bool put_sector(u64 offset, byte_span sector) {
        if (offset >= cache_.size()) return false;
        const u64 from = offset / sector_bytes * sector_bytes;
        const u64 count = std::min<u64>(sector.size(), cache_.size() - from);
        for (u64 each = from / sector_bytes; each < sectors_of(from + count); ++each) detach(each);
        std::byte* const stored = medium_sector(offset / sector_bytes);
        std::memcpy(cache_.data() + from, sector.data(), static_cast<std::size_t>(count));
        for (u64 at = from; at < std::min(from + sector_bytes, medium_end_); ++at)
            stored[at - from] = at < size() ? cache_[at] : std::byte{};
        return true;
    }
    bool break_sector(u64 offset) {
        if (offset >= cache_.size()) return false;
        broken_.insert(offset / sector_bytes);
        return true;
    }
    bool broken(u64 offset, u64 count) const noexcept {
        const u64 first = broken_.next(offset / sector_bytes);
        return count != 0 && first != sector_set::none && first * sector_bytes < offset + count;
    }
    byte_span sector_at(u64 offset) const noexcept {
        if (offset >= cache_.size()) return {};
        const u64 from = offset / sector_bytes * sector_bytes;
        return byte_span(cache_).subspan(
            static_cast<std::size_t>(from),
            static_cast<std::size_t>(std::min(sector_bytes, cache_.size() - from)));
    }

private:
    // Sectors by number. A missing or empty element stands for a sector of zeros.
    using sector_table = std::vector<contents>;
    static constexpr std::byte zeros[sector_bytes] = {};

    static u64 sectors_of(u64 bytes) noexcept { return (bytes + sector_bytes - 1) / sector_bytes; }
    static void fill_random(std::byte* bytes, u64 count, prng& random) {
        for (u64 at = 0; at < count; ++at) bytes[at] = static_cast<std::byte>(random.next());
    }
    // Leaves spare capacity, because most files grow in many small writes.
    static void reserve_bytes(contents& image, u64 bytes) {
        if (bytes > image.capacity())
            image.reserve(std::max(bytes + sector_bytes, u64{image.size()} * 4));
    }
    static const std::byte* bytes_of(const sector_table& table, u64 sector) noexcept {
        return sector < table.size() && !table[sector].empty() ? table[sector].data() : zeros;
    }
    static contents& slot_of(sector_table& table, u64 sector) {
        if (sector >= table.size()) table.resize(sector + 1);
        return table[sector];
    }
    // Gives the medium its own copy of a sector. Call this before changing either version.
    void detach(u64 sector) {
        if (detached_.contains(sector)) return;
        detached_.insert(sector);
        if (sector < medium_.size()) medium_[sector].clear();
        const u64 start = sector * sector_bytes;
        const byte_span now = start < medium_end_ ? sector_at(start) : byte_span();
        if (now.empty() || std::memcmp(now.data(), zeros, now.size()) == 0) return;
        contents& kept = slot_of(medium_, sector);
        kept.assign(now.begin(), now.end());
        kept.resize(sector_bytes);
    }
    // Returns a sector of the medium for modification.
    std::byte* medium_sector(u64 sector) {
        detach(sector);
        slot_of(medium_, sector).resize(sector_bytes);
        return medium_[sector].data();
    }
    // Copies a detached sector of the medium to its place in `image`, as far as it fits.
    void read_medium(u64 sector, contents& image) const noexcept {
        const u64 start = sector * sector_bytes;
        if (start >= image.size()) return;
        std::memcpy(&image[start], bytes_of(medium_, sector),
                    std::min<u64>(sector_bytes, image.size() - start));
    }
    // Requires that `image` equals the cache.
    void turn_into_medium(contents& image) const {
        image.resize(static_cast<std::size_t>(medium_size_));
        for (u64 each = detached_.next(0); each != sector_set::none;
             each = detached_.next(each + 1))
            read_medium(each, image);
    }
    void write_back(u64 sector) {
        if (sector * sector_bytes >= cache_.size()) return;
        detach(sector);
        if (bytes_of(medium_, sector) != zeros) {
            slot_of(before_, sector).swap(medium_[sector]);
        } else if (sector < before_.size()) {
            before_[sector].clear();
        }
        detached_.erase(sector);
        replaced_.insert(sector);
        medium_end_ = std::max(medium_end_, (sector + 1) * sector_bytes);
    }
    // A growing file may have grown to any of its sectors; a cut one is cut or not.
    u64 size_after_cut(prng& random) const noexcept {
        const u64 dice = random.below(3);
        if (dice == 0) return medium_size_;
        if (dice == 1 || cache_.size() <= medium_size_) return cache_.size();
        const u64 between = medium_size_ + random.below(cache_.size() - medium_size_);
        return std::max(medium_size_, between / sector_bytes * sector_bytes);
    }

    contents cache_;
    sector_table medium_;  // Valid for the sectors in `detached_`. The others equal the cache.
    sector_set detached_;
    u64 medium_size_ = 0;  // The durable size of the file.
    u64 medium_end_ = 0;   // The medium holds only zeros from this offset on.
    bool size_dirty_ = false;
    sector_set dirty_, allocated_, broken_;
    sector_set copied_;    // of allocated_, those that hold an old block, too
    sector_table before_;  // of each sector that was replaced on the medium, the last version
    sector_set replaced_;  // those
};

}  // namespace testing
RAFTKIT_NAMESPACE_END
