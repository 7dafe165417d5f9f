#pragma once
// The image of a persistent_map out of a stored one and its deltas: for a store of chains, which
// makes one whole snapshot of them without the machine. It needs a chunk of each at a time.
//
//   image   a ── c ── d ──── k       all by the hash of the key, so each is read once, in order
//   delta     b ───── d' ─── ✗
//   merged  a  b  c   d'

#include <algorithm>
#include <utility>
#include <vector>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Reader>
class merged_map_image {
public:
    // `from`: of a snapshot whose sections are an image and its deltas.
    explicit merged_map_image(Reader from) : from_(std::move(from)) {}

    // `incompatible` if they were not made with one seed: then only the machine can.
    result<image_step> next(std::span<std::byte> chunk) noexcept;

private:
    struct source {
        u32 section = 0;
        bool delta = false;
        u64 left = 0;  // entries behind the current one
        u64 offset = 0;
        std::vector<std::byte> held;
        std::size_t used = 0;  // of it; the current entry is behind that
        bool ended = false;
        u64 hash = 0;
        detail::map_entry entry;
    };

    error damaged() const noexcept {
        return {errc::corrupt, 0, detail::snapshot_errors.maps_not_a_chain};
    }
    error begin() noexcept;
    error need(source& of, std::size_t bytes) noexcept;
    error advance(source& of) noexcept;
    void put(std::string_view key, byte_span value);
    result<bool> put_next() noexcept;  // false: there is none
    error put_together(u64 hash) noexcept;

    Reader from_;
    std::vector<source> sources_;  // the image, then its deltas
    u64 seed_ = 0, entries_ = 0, put_ = 0;
    std::vector<std::byte> made_;
    std::size_t given_ = 0;  // of it
    bool begun_ = false;
};

// The next `bytes` bytes of that section are in memory, or it is damaged.
template <class Reader>
error merged_map_image<Reader>::need(source& of, std::size_t bytes) noexcept {
    while (of.held.size() - of.used < bytes) {
        if (of.used != 0) {
            of.held.erase(of.held.begin(), of.held.begin() + static_cast<std::ptrdiff_t>(of.used));
            of.used = 0;
        }
        const result<chunk> more = from_.read(of.section, of.offset, from_.manifest().chunk_bytes);
        if (!more) return more.why();
        const byte_span read = more->bytes.bytes();
        if (read.empty()) return damaged();
        of.held.insert(of.held.end(), read.begin(), read.end());
        of.offset += read.size();
    }
    return {};
}

template <class Reader>
error merged_map_image<Reader>::advance(source& of) noexcept {
    of.ended = of.left == 0;
    if (of.ended) return {};
    --of.left;
    if (const error why = need(of, map_entry_header_bytes)) return why;
    const result<u64> bytes =
        detail::map_entry_bytes(byte_span(of.held).subspan(of.used), of.delta);
    if (!bytes) return bytes.why();
    const std::size_t size = static_cast<std::size_t>(*bytes);
    if (const error why = need(of, size)) return why;
    of.entry = detail::map_entry_of(byte_span(of.held).subspan(of.used, size), of.delta);
    of.used += size;
    const u64 before = std::exchange(of.hash, detail::map_hash(of.entry.key, seed_));
    return before <= of.hash ? error{} : damaged();
}

template <class Reader>
error merged_map_image<Reader>::begin() noexcept {
    begun_ = true;
    const u32 sections = static_cast<u32>(from_.manifest().sections.size());
    for (u32 section = 0; section < sections; ++section) {
        source& of = sources_.emplace_back();
        of.section = section;
        of.delta = section != 0;
        const u32 header = of.delta ? map_delta_header_bytes : map_stream_header_bytes;
        if (const error why = need(of, header)) return why;
        byte_reader in(of.held);
        if (in.take_u32() != (of.delta ? map_delta_magic : map_stream_magic)) return damaged();
        const u32 version = in.take_u32();
        entries_ = in.take_u64();
        const u64 seed = in.take_u64();
        if (version != map_stream_version || (of.delta && seed != seed_))
            return {errc::incompatible, 0, detail::snapshot_errors.maps_differ};
        seed_ = seed;
        of.left = of.delta ? in.take_u64() : entries_;
        of.used = header;
    }
    if (sources_.empty()) return damaged();
    made_.resize(map_stream_header_bytes);
    byte_writer out(made_);
    out.put_u32(map_stream_magic);
    out.put_u32(map_stream_version);
    out.put_u64(entries_);
    out.put_u64(seed_);
    for (source& each : sources_) {
        if (const error why = advance(each)) return why;
    }
    return {};
}

template <class Reader>
void merged_map_image<Reader>::put(std::string_view key, byte_span value) {
    const std::size_t start = made_.size();
    made_.resize(start + map_entry_header_bytes + key.size() + value.size());
    byte_writer out(mutable_byte_span(made_).subspan(start));
    out.put_u32(static_cast<u32>(key.size()));
    out.put_u32(static_cast<u32>(value.size()));
    out.put_bytes(as_bytes(key));
    out.put_bytes(value);
    ++put_;
}

// What several sources say of keys of one hash: the newest word counts.
template <class Reader>
error merged_map_image<Reader>::put_together(u64 hash) noexcept {
    std::vector<std::pair<std::string, std::vector<std::byte>>> all;
    for (source& each : sources_) {
        while (!each.ended && each.hash == hash) {
            const detail::map_entry& said = each.entry;
            std::erase_if(all, [&](const auto& known) { return known.first == said.key; });
            if (!said.erased)
                all.emplace_back(said.key,
                                 std::vector<std::byte>(said.value.begin(), said.value.end()));
            if (const error why = advance(each)) return why;
        }
    }
    for (const auto& [key, value] : all) put(key, value);
    return {};
}

template <class Reader>
result<bool> merged_map_image<Reader>::put_next() noexcept {
    source* first = nullptr;
    bool alone = true;
    for (source& each : sources_) {
        if (each.ended || (first != nullptr && each.hash > first->hash)) continue;
        alone = first == nullptr || each.hash < first->hash;
        first = &each;
    }
    if (first == nullptr) return put_ == entries_ ? result<bool>(false) : damaged();
    if (alone && first->entry.erased) return damaged();  // nobody had it
    if (alone) put(first->entry.key, first->entry.value);
    const error why = alone ? advance(*first) : put_together(first->hash);
    return why ? result<bool>(why) : result<bool>(true);
}

template <class Reader>
result<image_step> merged_map_image<Reader>::next(std::span<std::byte> chunk) noexcept {
    if (!begun_) {
        if (const error why = begin()) return why;
    }
    std::size_t filled = 0;
    while (filled < chunk.size()) {
        if (given_ == made_.size()) {
            made_.clear();
            given_ = 0;
            const result<bool> more = put_next();
            if (!more) return more.why();
            if (!*more) return image_step{static_cast<u32>(filled), true, true};
            continue;
        }
        const std::size_t part = std::min(chunk.size() - filled, made_.size() - given_);
        std::memcpy(chunk.data() + filled, made_.data() + given_, part);
        filled += part;
        given_ += part;
    }
    return image_step{static_cast<u32>(filled), false, false};
}

// For chained<Store, merge_maps>.
struct merge_maps {
    template <class Reader>
    using image = merged_map_image<Reader>;
};

RAFTKIT_NAMESPACE_END
