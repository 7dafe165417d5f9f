#pragma once
// A captured persistent_map as a stream of bytes, and back. Little-endian, in the order of the
// map's hash, which depends on its seed:
//
//   u32 magic | u32 version | u64 entries | u64 seed
//   an entry:  u32 key_bytes | u32 value_bytes | key | value
//
// Deltas may follow it. Each tells what has changed since, and how many entries there are then:
//
//   u32 delta's magic | u32 version | u64 entries | u64 seed | u64 changes
//   a change:  an entry, new or with another value, or u32 key_bytes | ~0 | key: one that is gone
//
// Chunks end anywhere, also inside a length. The reader believes nothing: lengths reserve no memory
// before their bytes are here, and the counts must come out (a key twice, an entry too few, a cut
// one: `corrupt`).

#include <algorithm>
#include <vector>

#include <raftkit/base/detail/errors/snapshot.hpp>
#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/snapshot/capture/persistent_map.hpp>
#include <raftkit/snapshot/detail/capture/map_delta.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u32 map_stream_magic = 0x70616d72;  // "rmap"
inline constexpr u32 map_delta_magic = 0x746c6472;   // "rdlt"
inline constexpr u32 map_stream_version = 1;
inline constexpr u32 map_stream_header_bytes = 24, map_delta_header_bytes = 32;
inline constexpr u32 map_value_erased = ~u32{0};
inline constexpr u32 map_entry_header_bytes = 8;
inline constexpr u64 map_entry_bytes_max = u64{1} << 30;

class persistent_map_image {
public:
    explicit persistent_map_image(const persistent_map& of) noexcept
        : root_(of.root_), size_(of.size_), bytes_(of.bytes_), seed_(of.seed_) {
        if (root_ != nullptr) root_->keep();
    }
    // What has changed since `earlier`, of the same map; or all of it, if that is less.
    persistent_map_image(const persistent_map& of, const persistent_map_image& earlier) noexcept
        : persistent_map_image(of) {
        since_ = earlier.root_;
        if (since_ != nullptr) since_->keep();
        compares_ = true;
    }
    persistent_map_image(persistent_map_image&& other) noexcept { swap(other); }
    persistent_map_image& operator=(persistent_map_image&& other) noexcept {
        swap(other);
        return *this;
    }
    ~persistent_map_image() {
        dead_.release(root_);
        dead_.release(since_);
    }

    u64 size() const noexcept { return size_; }    // of the map,
    u64 bytes() const noexcept { return bytes_; }  // as it was captured
    u64 stream_bytes() const noexcept { return is_delta() ? delta_bytes_ : whole_bytes(); }
    section_meta section() const {
        section_meta made;
        made.name = is_delta() ? "changes" : "state";
        if (is_delta()) made.origin = section_origin::delta;
        return made;
    }

    result<image_step> next(std::span<std::byte> chunk) noexcept;

private:
    void swap(persistent_map_image& other) noexcept;
    u64 whole_bytes() const noexcept {
        return map_stream_header_bytes + size_ * map_entry_header_bytes + bytes_;
    }
    bool is_delta() const noexcept;
    void begin() noexcept;
    // Copies what is left of the current header, key and value; false: no room for the rest.
    bool put_current(std::span<std::byte> chunk, std::size_t& filled) noexcept;
    bool put(byte_span piece, u64 piece_at, std::span<std::byte> chunk,
             std::size_t& filled) noexcept;
    bool advance() noexcept;
    detail::map_change next_entry() noexcept;

    detail::map_node *root_ = nullptr, *since_ = nullptr;
    detail::map_dead_nodes dead_;
    u64 size_ = 0, bytes_ = 0, seed_ = 0;
    bool compares_ = false;  // with `since_`
    // Measured when it is first asked for: on the work executor, not in the capture.
    mutable u64 delta_bytes_ = 0, changes_ = 0;
    detail::map_difference difference_;
    u64 hash_ = 0;                              // where the next shard is looked for
    const detail::map_shard* shard_ = nullptr;  // alive as long as root_ is ours
    std::size_t slot_ = 0;
    detail::map_change current_;  // without a record: the stream's header
    std::array<std::byte, map_delta_header_bytes> header_{};
    u32 header_bytes_ = 0;
    u64 written_ = 0;  // of header, key and value
};

inline persistent_map_image persistent_map::capture() const noexcept {
    return persistent_map_image(*this);
}
inline persistent_map_image persistent_map::capture_delta(
    const persistent_map_image& since) const noexcept {
    return persistent_map_image(*this, since);
}

inline void persistent_map_image::swap(persistent_map_image& other) noexcept {
    std::swap(root_, other.root_);
    std::swap(since_, other.since_);
    std::swap(dead_, other.dead_);
    std::swap(size_, other.size_);
    std::swap(bytes_, other.bytes_);
    std::swap(seed_, other.seed_);
    std::swap(compares_, other.compares_);
    std::swap(delta_bytes_, other.delta_bytes_);
    std::swap(changes_, other.changes_);
    std::swap(difference_, other.difference_);
    std::swap(hash_, other.hash_);
    std::swap(shard_, other.shard_);
    std::swap(slot_, other.slot_);
    std::swap(current_, other.current_);
    std::swap(header_, other.header_);
    std::swap(header_bytes_, other.header_bytes_);
    std::swap(written_, other.written_);
}

inline bool persistent_map_image::is_delta() const noexcept {
    if (!compares_) return false;
    if (delta_bytes_ == 0) {
        delta_bytes_ = map_delta_header_bytes;
        detail::map_difference all(since_, root_);
        for (detail::map_change one = all.next(); one.record != nullptr; one = all.next()) {
            ++changes_;
            delta_bytes_ += map_entry_header_bytes + one.record->key_bytes;
            if (!one.erased) delta_bytes_ += one.record->value_bytes;
        }
    }
    return delta_bytes_ < whole_bytes();
}

inline void persistent_map_image::begin() noexcept {
    const bool delta = is_delta();
    byte_writer head(header_);
    head.put_u32(delta ? map_delta_magic : map_stream_magic);
    head.put_u32(map_stream_version);
    head.put_u64(size_);
    head.put_u64(seed_);
    header_bytes_ = delta ? map_delta_header_bytes : map_stream_header_bytes;
    if (!delta) return;
    head.put_u64(changes_);
    difference_ = {since_, root_};
}

inline bool persistent_map_image::put(byte_span piece, u64 piece_at, std::span<std::byte> chunk,
                                      std::size_t& filled) noexcept {
    const u64 skipped = written_ - piece_at;
    if (skipped >= piece.size()) return true;
    const byte_span rest = piece.subspan(static_cast<std::size_t>(skipped));
    const std::size_t part = std::min(rest.size(), chunk.size() - filled);
    if (part != 0) std::memcpy(chunk.data() + filled, rest.data(), part);
    filled += part;
    written_ += part;
    return part == rest.size();
}

inline bool persistent_map_image::put_current(std::span<std::byte> chunk,
                                              std::size_t& filled) noexcept {
    if (!put(byte_span(header_).first(header_bytes_), 0, chunk, filled)) return false;
    const detail::map_record* const record = current_.record;
    if (record == nullptr) return true;
    return put(as_bytes(record->key()), header_bytes_, chunk, filled) &&
           (current_.erased ||
            put(record->value(), header_bytes_ + record->key_bytes, chunk, filled));
}

// Without a record: there is none left.
inline detail::map_change persistent_map_image::next_entry() noexcept {
    if (is_delta()) return difference_.next();
    while (shard_ == nullptr || slot_ == shard_->entries.size()) {
        if (hash_ >= detail::map_hash_end) return {};
        const detail::map_range range = detail::shard_of(root_, hash_);
        shard_ = range.shard;
        slot_ = 0;
        hash_ = range.end;
    }
    return {shard_->entries[slot_++].record, false};
}

// To the next entry; false: there is none.
inline bool persistent_map_image::advance() noexcept {
    const detail::map_change next = next_entry();
    if (next.record == nullptr) return false;
    current_ = next;
    byte_writer head(header_);
    head.put_u32(next.record->key_bytes);
    head.put_u32(next.erased ? map_value_erased : next.record->value_bytes);
    header_bytes_ = map_entry_header_bytes;
    written_ = 0;
    return true;
}

inline result<image_step> persistent_map_image::next(std::span<std::byte> chunk) noexcept {
    if (header_bytes_ == 0) begin();
    std::size_t filled = 0;
    while (put_current(chunk, filled)) {
        if (advance()) continue;
        return image_step{static_cast<u32>(filled), true, true};
    }
    return image_step{static_cast<u32>(filled), false, false};
}

namespace detail {

// How many bytes the entry, or change, has that begins there, or that its beginning has.
inline result<u64> map_entry_bytes(byte_span from, bool delta) noexcept {
    if (from.size() < map_entry_header_bytes) return u64{map_entry_header_bytes};
    const u32 value_bytes = load_le<u32>(from.data() + 4);
    const bool erased = delta && value_bytes == map_value_erased;
    const u64 size = u64{load_le<u32>(from.data())} + (erased ? 0 : value_bytes);
    if (size > map_entry_bytes_max)
        return error{errc::corrupt, 0, snapshot_errors.map_entry_too_large};
    return map_entry_header_bytes + size;
}

struct map_entry {
    std::string_view key;
    byte_span value;
    bool erased = false;
};
// Requires: all of its bytes are there.
inline map_entry map_entry_of(byte_span unit, bool delta) noexcept {
    byte_reader in(unit);
    const u32 key_bytes = in.take_u32(), value_bytes = in.take_u32();
    const std::string_view key = as_text(in.take_bytes(key_bytes));
    if (delta && value_bytes == map_value_erased) return {key, {}, true};
    return {key, in.take_bytes(value_bytes), false};
}

}  // namespace detail

// Takes the stream apart as it comes, and the deltas behind it, and fills a map.
class map_stream_reader {
public:
    explicit map_stream_reader(u64 seed) noexcept : map_(seed) {}

    // Requires: no error before.
    result<void> feed(byte_span bytes);
    // The stream is over: `corrupt` unless it is whole.
    result<void> finish() const noexcept;
    persistent_map& map() noexcept { return map_; }

private:
    static error damaged(const char* why) noexcept { return {errc::corrupt, 0, why}; }
    // How many bytes the unit that begins with `from` has, or that its beginning has.
    result<u64> unit_bytes(byte_span from) const noexcept;
    result<void> take_unit(byte_span unit);
    result<void> take_header(byte_span unit) noexcept;
    result<void> take_entry(byte_span unit);

    persistent_map map_;
    bool begun_ = false, delta_ = false;
    u64 entries_ = 0;              // that there must be
    u64 left_ = 0;                 // of this stream's; 0: a header comes next
    std::vector<std::byte> held_;  // a unit that is not whole yet
};

inline result<u64> map_stream_reader::unit_bytes(byte_span from) const noexcept {
    if (left_ == 0) {
        const bool delta = from.size() >= 4 && load_le<u32>(from.data()) == map_delta_magic;
        return u64{delta ? map_delta_header_bytes : map_stream_header_bytes};
    }
    return detail::map_entry_bytes(from, delta_);
}

inline result<void> map_stream_reader::take_header(byte_span unit) noexcept {
    byte_reader in(unit);
    delta_ = in.take_u32() == map_delta_magic;
    if (delta_ != begun_ || (!delta_ && load_le<u32>(unit.data()) != map_stream_magic))
        return damaged(detail::snapshot_errors.not_one_map);
    const u32 version = in.take_u32();
    if (version != map_stream_version) {
        return error{errc::incompatible, 0, detail::snapshot_errors.map_version, version};
    }
    begun_ = true;
    entries_ = in.take_u64();
    (void)in.take_u64();  // this map has a seed of its own
    left_ = delta_ ? in.take_u64() : entries_;
    return {};
}

inline result<void> map_stream_reader::take_entry(byte_span unit) {
    const detail::map_entry entry = detail::map_entry_of(unit, delta_);
    --left_;
    if (entry.erased) {
        if (!map_.erase(entry.key)) return damaged(detail::snapshot_errors.map_wrong_base);
    } else if (!map_.insert(entry.key, entry.value) && !delta_) {
        return damaged(detail::snapshot_errors.map_duplicate_key);
    }
    return {};
}

inline result<void> map_stream_reader::take_unit(byte_span unit) {
    const result<void> taken = left_ == 0 ? take_header(unit) : take_entry(unit);
    if (!taken || left_ != 0 || map_.size() == entries_) return taken;
    return damaged(detail::snapshot_errors.map_entry_count);
}

inline result<void> map_stream_reader::feed(byte_span bytes) {
    while (!bytes.empty()) {
        const byte_span from = held_.empty() ? bytes : byte_span(held_);
        const result<u64> wanted = unit_bytes(from);
        if (!wanted) return wanted.why();
        if (held_.empty() && *wanted <= bytes.size()) {  // whole, where it stands
            const result<void> taken = take_unit(bytes.first(static_cast<std::size_t>(*wanted)));
            if (!taken) return taken;
            bytes = bytes.subspan(static_cast<std::size_t>(*wanted));
            continue;
        }
        const std::size_t missing = static_cast<std::size_t>(*wanted) - held_.size();
        const byte_span part = bytes.first(std::min(missing, bytes.size()));
        held_.insert(held_.end(), part.begin(), part.end());
        bytes = bytes.subspan(part.size());
        const result<u64> whole = unit_bytes(held_);  // now that the lengths may be known
        if (!whole) return whole.why();
        if (held_.size() < *whole) continue;
        const result<void> taken = take_unit(held_);
        if (!taken) return taken;
        held_.clear();
    }
    return {};
}

inline result<void> map_stream_reader::finish() const noexcept {
    if (!begun_ || left_ != 0 || !held_.empty())
        return damaged(detail::snapshot_errors.map_truncated);
    return {};
}

// A restore writer: fills a new map beside the live one, with an image and then its deltas, a
// section each. commit() swaps, the old contents die with this writer. Requires: `live` outlives
// it.
class persistent_map_restore {
public:
    explicit persistent_map_restore(persistent_map& live) noexcept
        : live_(&live), staged_(live.seed()) {}

    result<void> write(const chunk& piece) noexcept {
        if (ended_ || piece.section != section_ || piece.offset != received_) {
            return error{errc::corrupt, 0, detail::snapshot_errors.map_out_of_order, piece.offset};
        }
        received_ += piece.bytes.size();
        const result<void> fed = staged_.feed(piece.bytes.bytes());
        if (!fed || !piece.end_of_section) return fed;
        ++section_;
        received_ = 0;
        const result<void> finished = staged_.finish();
        ended_ = finished && piece.end;
        return finished;
    }
    // Requires: the `end` chunk was written without an error. O(1).
    void commit() noexcept {
        RAFTKIT_ASSERT(ended_);
        live_->swap(staged_.map());
    }

private:
    persistent_map* live_;
    map_stream_reader staged_;
    u32 section_ = 0;
    u64 received_ = 0;
    bool ended_ = false;
};

static_assert(snapshot_image<persistent_map_image> && sectioned_image<persistent_map_image> &&
              restore_writer<persistent_map_restore>);

RAFTKIT_NAMESPACE_END
