#pragma once
// Reads one snapshot of a coded store (layout.hpp), each chunk by itself: where it is says an
// entry of the index, of which one slot is kept, and so is the last chunk that was read in part.

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/snapshot/detail/store/assemble_chunk.hpp>
#include <raftkit/snapshot/read_through.hpp>
#include <raftkit/snapshot/store/coded/layout.hpp>
#include <raftkit/snapshot/store/read_range.hpp>

RAFTKIT_NAMESPACE_BEGIN

// `Codecs`: coded_snapshot::codec_set. `Inner`: the reader of the store inside.
template <class Inner, class Codecs>
class coded_reader {
public:
    // `plain`: the manifest of the plain snapshot.
    static result<coded_reader> begin(Inner inner, snapshot_manifest plain, Codecs codecs) {
        coded_reader made(std::move(inner), std::move(plain), std::move(codecs));
        if (made.codec_id() == 0) return made;
        const result<coded_snapshot::head> head = coded_snapshot::head_of(made.inner_.manifest());
        if (!head) return head.why();
        made.head_ = *head;
        return made;
    }

    const snapshot_manifest& manifest() const noexcept { return manifest_; }
    result<chunk> read(u32 section, u64 offset, u32 bytes_max);
    result<void> digests(u32 section, u64 first, std::span<digest128> into);
    result<void> read_from_disk() noexcept
        requires doubting_reader<Inner>
    {
        slot_.clear();
        last_.bytes.clear();
        return inner_.read_from_disk();
    }

private:
    struct chunk_at {
        u32 section = 0;
        u64 number = 0;
        friend bool operator==(chunk_at, chunk_at) noexcept = default;
    };

    coded_reader(Inner inner, snapshot_manifest plain, Codecs codecs)
        : inner_(std::move(inner)), manifest_(std::move(plain)), codecs_(std::move(codecs)) {}

    // 0: it was stored without a codec, before there was one.
    u32 codec_id() const noexcept { return inner_.manifest().codec; }
    u32 bytes_of(chunk_at which) const noexcept {
        const u64 left =
            manifest_.sections[which.section].bytes - which.number * manifest_.chunk_bytes;
        return static_cast<u32>(std::min<u64>(left, manifest_.chunk_bytes));
    }

    // Requires: `into` has the size of what was encoded.
    result<void> decode(const chunk_place& at, u32 section, u64 place, u32 bytes,
                        mutable_byte_span into);
    result<coded_snapshot::entry> find(chunk_at which);
    result<void> fetch_slot(u64 number);
    result<void> fetch(chunk_at which, mutable_byte_span into);
    result<void> fetch_last(chunk_at which);

    Inner inner_;
    snapshot_manifest manifest_;
    Codecs codecs_;
    coded_snapshot::head head_;
    std::vector<std::byte> slot_;  // plain; empty: none
    u64 slot_number_ = 0;
    struct {
        chunk_at which;
        std::vector<std::byte> bytes;
    } last_;
};

template <class Inner, class Codecs>
result<chunk> coded_reader<Inner, Codecs>::read(u32 section, u64 offset, u32 bytes_max) {
    if (codec_id() == 0) return inner_.read(section, offset, bytes_max);
    const auto fill = [&](u64 at, mutable_byte_span rest) -> result<std::size_t> {
        const chunk_at which{section, at / manifest_.chunk_bytes};
        const std::size_t skipped = at % manifest_.chunk_bytes, whole = bytes_of(which);
        const std::size_t part = std::min(whole - skipped, rest.size());
        const result<void> got = part == whole ? fetch(which, rest.first(part)) : fetch_last(which);
        if (!got) return got.why();
        if (part != whole) std::memcpy(rest.data(), last_.bytes.data() + skipped, part);
        return part;
    };
    return detail::assemble_chunk(manifest_, section, offset, bytes_max, fill);
}

template <class Inner, class Codecs>
result<void> coded_reader<Inner, Codecs>::digests(u32 section, u64 first,
                                                  std::span<digest128> into) {
    if (const error why = check_digests(manifest_, section, first, into.size())) return why;
    if (codec_id() == 0) {
        if constexpr (digesting_reader<Inner>) return inner_.digests(section, first, into);
        return error{errc::not_found, 0, detail::store_errors.no_digests};
    }
    for (digest128& each : into) {
        const result<coded_snapshot::entry> entry = find({section, first++});
        if (!entry) return entry.why();
        each = entry->digest;
    }
    return {};
}

template <class Inner, class Codecs>
result<void> coded_reader<Inner, Codecs>::decode(const chunk_place& at, u32 section, u64 place,
                                                 u32 bytes, mutable_byte_span into) {
    const result<buffer> coded = read_whole(inner_, section, place, bytes);
    if (!coded) return coded.why();
    const result<u32> size = codecs_.decode(codec_id(), at, coded->bytes(), into);
    if (!size) return size.why();
    if (*size != into.size())
        return error{errc::corrupt, 0, detail::store_errors.coded_length, *size};
    return {};
}

template <class Inner, class Codecs>
result<void> coded_reader<Inner, Codecs>::fetch_slot(u64 number) {
    using namespace coded_snapshot;
    if (!slot_.empty() && slot_number_ == number) return {};
    const u64 entries = chunk_number(manifest_, static_cast<u32>(manifest_.sections.size()), 0);
    const u64 begin = number * head_.slot_bytes, count = entries - number * slot_entries;
    const error damaged{errc::corrupt, 0, detail::store_errors.coded_index, begin};
    const u64 stored = inner_.manifest().sections[1].bytes;
    if (begin > stored || stored - begin < 4) return damaged;
    const result<buffer> size = read_whole(inner_, 1, begin, 4);
    if (!size) return size.why();
    const u32 bytes = load_le<u32>(size->bytes().data());
    if (bytes > head_.slot_bytes - 4 || bytes > stored - begin - 4) return damaged;
    slot_.resize(static_cast<std::size_t>(std::min<u64>(count, slot_entries)) * entry_bytes);
    const result<void> read =
        decode({manifest_.meta.id, index_section, number, head_.key}, 1, begin + 4, bytes, slot_);
    if (!read) slot_.clear();
    slot_number_ = number;
    return read;
}

template <class Inner, class Codecs>
result<coded_snapshot::entry> coded_reader<Inner, Codecs>::find(chunk_at which) {
    using namespace coded_snapshot;
    const u64 number = chunk_number(manifest_, which.section, which.number);
    const result<void> fetched = fetch_slot(number / slot_entries);
    if (!fetched) return fetched.why();
    const entry found = entry_at(slot_.data() + number % slot_entries * entry_bytes);
    const u64 stored = inner_.manifest().sections[0].bytes;
    if (found.place > stored || found.bytes > stored - found.place)
        return error{errc::corrupt, 0, detail::store_errors.coded_index, number};
    return found;
}

template <class Inner, class Codecs>
result<void> coded_reader<Inner, Codecs>::fetch(chunk_at which, mutable_byte_span into) {
    const result<coded_snapshot::entry> entry = find(which);
    if (!entry) return entry.why();
    return decode({manifest_.meta.id, which.section, which.number, head_.key}, 0, entry->place,
                  entry->bytes, into);
}

template <class Inner, class Codecs>
result<void> coded_reader<Inner, Codecs>::fetch_last(chunk_at which) {
    if (!last_.bytes.empty() && last_.which == which) return {};
    last_.which = which;
    last_.bytes.resize(bytes_of(which));
    const result<void> read = fetch(which, last_.bytes);
    if (!read) last_.bytes.clear();
    return read;
}

RAFTKIT_NAMESPACE_END
