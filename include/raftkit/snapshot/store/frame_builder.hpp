#pragma once
// A snapshot on its way into a store: the rules of a writer, the same for every store. Chunks are
// cut into frames of chunk_bytes, the unit that a store keeps and checks; lengths and digests are
// counted as the bytes pass.
//
//   captured    a save: sections one after the other, chunks in order; the `end` chunk ends it
//   described   an install: the manifest names sections, lengths and digests; chunks in any order,
//               cut anywhere, repeated; complete when every byte is here and every digest agrees
//
//   chunk ─▶ check ─▶ whole frame? ─yes─▶ sink(section, frame, bytes) ─▶ digest, while in order
//                          └──no──▶ gathered until it is whole
//
// What did not come in order is read back for the digests: a bounded part a call by catch_up(),
// whatever is left by finish(). An error is final: the store then drops what it has.

#include <algorithm>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/store.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/flat_map.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/store/byte_ranges.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u32 stored_chunk_bytes = 256u << 10;  // when the manifest does not say
inline constexpr u64 gathered_bytes_max = u64{64}
                                          << 20;  // of frames that are not whole yet, beside one

namespace detail {

class frame_builder {
public:
    // `wanted`: id, members, origin, and sections for a described one. chunk_bytes 0: the default.
    static result<frame_builder> of(snapshot_manifest wanted) noexcept;

    bool described() const noexcept { return described_; }
    const snapshot_manifest& manifest() const noexcept { return manifest_; }
    u32 chunk_bytes() const noexcept { return manifest_.chunk_bytes; }

    void took(duration time) noexcept { manifest_.took = time; }
    // `refers`: the store does not keep the bytes of referenced sections.
    result<void> begin_section(const section_meta& of, bool refers = false) noexcept;
    // sink(u32 section, u64 frame, byte_span, digest128) -> result<void>; every frame once, the
    // last of a section may be short.
    template <class Sink>
    result<void> write(const chunk& piece, Sink&& sink) noexcept;
    // Requires: described. A whole frame that an earlier life stored, read back and checked.
    void adopt(u32 section, u64 frame, byte_span bytes) noexcept;
    // Records that the store has all of a section, and knows its digest. Requires: !has_bytes_of().
    void adopt_section(u32 section, u64 bytes, const digest128& digest) noexcept {
        RAFTKIT_ASSERT(!has_bytes_of(section));
        if (bytes != 0) states_[section].held.add(0, bytes);
        states_[section].digested = bytes;
        states_[section].adopted = true;
        manifest_.sections[section].digest = digest;
    }
    bool has_bytes_of(u32 section) const noexcept { return states_[section].held.total() != 0; }
    bool is_adopted(u32 section) const noexcept { return states_[section].adopted; }
    // Marks the immutable files from section `first` on as shared files (file/shared_files.hpp).
    void share_immutable_files(std::size_t first) noexcept {
        for (section_meta& each : std::span(manifest_.sections).subspan(first)) {
            if (is_immutable_file(each) && each.external_id.empty())
                each.origin = section_origin::referenced;
        }
    }
    // Whether these bytes need not come any more.
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return section < states_.size() && states_[section].held.covers(offset, offset + bytes);
    }
    // Whether a frame that came needs not be read back.
    bool digested(u32 section, u64 frame) const noexcept {
        return states_[section].digested > frame * chunk_bytes();
    }
    // read(u32 section, u64 frame, mutable_byte_span) -> result<void> gives a frame back. Returns
    // the bytes read, less than a frame above `bytes_max`; 0: nothing is left that could be read.
    template <class Source>
    result<u64> catch_up(u64 bytes_max, Source&& read) noexcept;
    // What was written so far, also of frames that are not whole yet.
    template <class Source>
    result<void> read_back(u32 section, u64 offset, mutable_byte_span into, Source&& read) noexcept;
    // The manifest of the whole, or `corrupt`.
    template <class Source>
    result<snapshot_manifest> finish(Source&& read) noexcept;

private:
    struct section_state {
        byte_ranges held;
        digest128_builder digest;
        u64 digested = 0;
        bool ended = false, adopted = false;
    };
    struct frame_key {
        u32 section;
        u64 frame;
        friend bool operator==(const frame_key&, const frame_key&) noexcept = default;
        friend auto operator<=>(const frame_key&, const frame_key&) noexcept = default;
    };

    explicit frame_builder(snapshot_manifest wanted) noexcept
        : manifest_(std::move(wanted)), described_(!manifest_.sections.empty()) {
        states_.resize(manifest_.sections.size());
    }

    error check_piece(const chunk& piece) const noexcept;
    u64 limit_of(u32 section) const noexcept {
        return described_ ? manifest_.sections[section].bytes : section_bytes_max;
    }
    template <class Sink>
    result<void> put(u32 section, u64 from, byte_span part, Sink& sink) noexcept;
    template <class Sink>
    result<void> complete(u32 section, u64 frame, byte_span bytes, Sink& sink) noexcept;
    template <class Sink>
    result<void> end_section(u32 section, Sink& sink) noexcept;
    template <class Source>
    result<u64> digest_on(u32 section, u64 bytes_max, Source& read) noexcept;
    template <class Source>
    result<void> digest_rest(u32 section, Source& read) noexcept;

    snapshot_manifest manifest_;
    bool described_;
    bool ended_ = false;
    lean_vector<section_state> states_;
    flat_map<frame_key, buffer> gathered_;
    u64 gathered_bytes_ = 0;
    u64 manifest_bytes_ = encoded_bytes(manifest_);
};

inline result<frame_builder> frame_builder::of(snapshot_manifest wanted) noexcept {
    if (!wanted.meta.id.at.index) return error{errc::invalid_option, 0, snapshot_errors.no_index};
    if (wanted.meta.format != snapshot_format) {
        return error{errc::incompatible, 0, snapshot_errors.unsupported_format, wanted.meta.format};
    }
    if (wanted.chunk_bytes == 0) wanted.chunk_bytes = stored_chunk_bytes;
    if (wanted.chunk_bytes > stored_chunk_bytes_max) {
        return error{errc::too_large, 0, snapshot_errors.chunk_bytes_too_large, wanted.chunk_bytes};
    }
    wanted = without_references(std::move(wanted));
    if (!wanted.sections.empty()) {
        if (const error why = check_manifest(wanted)) return why;
        if (encoded_bytes(wanted) > manifest_bytes_max)
            return error{errc::too_large, 0, snapshot_errors.manifest_too_large};
    }
    return frame_builder(std::move(wanted));
}

inline result<void> frame_builder::begin_section(const section_meta& of, bool refers) noexcept {
    if (described_) return {};  // the manifest said it already
    if (const error why = check_section(of)) return why;
    if (ended_ || (!states_.empty() && !states_.back().ended)) {
        return error{errc::invalid_option, 0, snapshot_errors.nested_section};
    }
    if (!may_have_number(of, states_.size()))
        return error{errc::too_large, 0, snapshot_errors.too_many_sections};

    manifest_.sections.push_back(of);
    section_meta& begun = manifest_.sections.back();
    begun.bytes = 0;
    begun.digest = {};
    if (of.origin == section_origin::referenced && !refers) {
        begun.origin = section_origin::owned;
        begun.external_id.clear();
    }
    manifest_bytes_ += encoded_section_bytes(begun);
    if (manifest_bytes_ > manifest_bytes_max)
        return error{errc::too_large, 0, snapshot_errors.manifest_too_large};
    states_.emplace_back();
    return {};
}

inline error frame_builder::check_piece(const chunk& piece) const noexcept {
    const auto wrong = [&](const char* why) { return error{errc::corrupt, 0, why, piece.offset}; };
    if (piece.section >= states_.size()) return wrong(store_errors.write_no_section);
    const u64 limit = limit_of(piece.section);
    if (piece.offset > limit || piece.bytes.size() > limit - piece.offset) {
        return wrong(store_errors.write_past_section);
    }
    if (described_) {
        const bool at_end = piece.offset + piece.bytes.size() == limit;
        return piece.end_of_section && !at_end ? wrong(store_errors.wrong_section_end) : error{};
    }
    if (ended_) return wrong(store_errors.write_after_end);
    if (piece.section + 1 != states_.size() || states_.back().ended)
        return wrong(store_errors.write_wrong_section);
    if (piece.offset != states_.back().held.total()) return wrong(store_errors.write_wrong_offset);
    if (piece.end && !piece.end_of_section) return wrong(store_errors.end_inside_section);
    return {};
}

template <class Sink>
result<void> frame_builder::write(const chunk& piece, Sink&& sink) noexcept {
    if (const error why = check_piece(piece)) return why;
    byte_span rest = piece.bytes.bytes();
    for (u64 from = piece.offset; !rest.empty();) {
        const u64 room = chunk_bytes() - from % chunk_bytes();
        const byte_span part =
            rest.first(static_cast<std::size_t>(std::min<u64>(room, rest.size())));
        const result<void> stored = put(piece.section, from, part, sink);
        if (!stored) return stored;
        from += part.size();
        rest = rest.subspan(part.size());
    }
    if (described_) return {};
    if (piece.end_of_section) {
        const result<void> ended = end_section(piece.section, sink);
        if (!ended) return ended;
    }
    ended_ = piece.end;
    return {};
}

// Requires: `part` lies within one frame.
template <class Sink>
result<void> frame_builder::put(u32 section, u64 from, byte_span part, Sink& sink) noexcept {
    byte_ranges& held = states_[section].held;
    const u64 to = from + part.size();
    if (held.covers(from, to)) return {};  // sent again
    const u64 frame = from / chunk_bytes();
    const u64 frame_begin = frame * chunk_bytes();
    const u64 frame_end = std::min(frame_begin + chunk_bytes(), limit_of(section));
    buffer* gathered = gathered_.find({section, frame});
    if (gathered == nullptr && from == frame_begin && to == frame_end) {
        held.add(from, to);
        return complete(section, frame, part, sink);
    }
    if (gathered == nullptr) {
        const u64 size = frame_end - frame_begin;
        if (gathered_bytes_ != 0 && gathered_bytes_ + size > gathered_bytes_max) {
            return error{errc::too_large, 0, store_errors.too_many_partial, gathered_bytes_};
        }
        buffer made = buffer::allocate(static_cast<u32>(size));
        if (!made.valid())
            return error{errc::no_space, 0, "snapshot.write: no memory for a chunk", size};
        gathered = &gathered_.insert_or_assign({section, frame}, std::move(made));
        gathered_bytes_ += size;
    }
    std::memcpy(gathered->data() + (from - frame_begin), part.data(), part.size());
    held.add(from, to);
    if (!held.covers(frame_begin, frame_end)) return {};

    const buffer whole = std::move(*gathered);
    gathered_.erase(frame_key{section, frame});
    gathered_bytes_ -= whole.size();
    return complete(section, frame, whole.bytes(), sink);
}

template <class Sink>
result<void> frame_builder::complete(u32 section, u64 frame, byte_span bytes, Sink& sink) noexcept {
    section_state& state = states_[section];
    digest128_builder own;
    if (frame * chunk_bytes() == state.digested) {
        digest128_builder::update_both(own, state.digest, bytes);
        state.digested += bytes.size();
    } else {  // out of order: read back later
        own.update(bytes);
    }
    return sink(section, frame, bytes, own.finish());
}

inline void frame_builder::adopt(u32 section, u64 frame, byte_span bytes) noexcept {
    RAFTKIT_ASSERT(described_);
    const u64 from = frame * chunk_bytes(), to = from + bytes.size();
    section_state& state = states_[section];
    if (state.held.covers(from, to) || gathered_.contains(frame_key{section, frame})) return;
    state.held.add(from, to);
    if (from != state.digested) return;
    state.digest.update(bytes);
    state.digested = to;
}

// Only now is the length of a captured section known: what was gathered is its last frame.
template <class Sink>
result<void> frame_builder::end_section(u32 section, Sink& sink) noexcept {
    section_state& state = states_[section];
    const u64 bytes = state.held.total();
    if (!gathered_.empty()) {
        const u64 frame = bytes / chunk_bytes();
        const buffer last = std::move(gathered_.at({section, frame}));
        gathered_.clear();
        gathered_bytes_ = 0;
        const byte_span filled =
            last.bytes().first(static_cast<std::size_t>(bytes % chunk_bytes()));
        const result<void> stored = complete(section, frame, filled, sink);
        if (!stored) return stored;
    }
    RAFTKIT_ASSERT(state.digested == bytes);
    manifest_.sections[section].bytes = bytes;
    if (!state.adopted) manifest_.sections[section].digest = state.digest.finish();
    state.ended = true;
    return {};
}

template <class Source>
result<void> frame_builder::read_back(u32 section, u64 offset, mutable_byte_span into,
                                      Source&& read) noexcept {
    if (!holds(section, offset, into.size()))
        return error{errc::invalid_option, 0, store_errors.not_written_yet, offset};
    const u64 end = described_ ? limit_of(section) : states_[section].held.total();
    std::vector<std::byte> whole;
    while (!into.empty()) {
        const u64 frame = offset / chunk_bytes(), begin = frame * chunk_bytes();
        byte_span bytes;
        if (const buffer* gathered = gathered_.find({section, frame})) {
            bytes = gathered->bytes();
        } else {
            whole.resize(static_cast<std::size_t>(std::min<u64>(chunk_bytes(), end - begin)));
            const result<void> got = read(section, frame, mutable_byte_span(whole));
            if (!got) return got;
            bytes = whole;
        }
        bytes = bytes.subspan(static_cast<std::size_t>(offset - begin));
        const std::size_t part = std::min(bytes.size(), into.size());
        std::memcpy(into.data(), bytes.data(), part);
        into = into.subspan(part);
        offset += part;
    }
    return {};
}

// Requires: described. Reads frames back that follow what is digested, up to the first gap.
template <class Source>
result<u64> frame_builder::digest_on(u32 section, u64 bytes_max, Source& read) noexcept {
    section_state& state = states_[section];
    const u64 end = manifest_.sections[section].bytes;
    buffer frame;
    u64 bytes = 0;
    while (state.digested < end && bytes < bytes_max) {
        const u64 size = std::min<u64>(chunk_bytes(), end - state.digested);
        if (!state.held.covers(state.digested, state.digested + size)) break;
        if (!frame.valid()) frame = buffer::allocate(static_cast<u32>(size));  // none is larger
        if (!frame.valid())
            return error{errc::no_space, 0, "snapshot.publish: no memory for a chunk", size};
        const mutable_byte_span into{frame.data(), static_cast<std::size_t>(size)};
        const result<void> got = read(section, state.digested / chunk_bytes(), into);
        if (!got) return got.why();
        state.digest.update(into);
        state.digested += size;
        bytes += size;
    }
    return bytes;
}

template <class Source>
result<u64> frame_builder::catch_up(u64 bytes_max, Source&& read) noexcept {
    u64 bytes = 0;
    for (u32 section = 0; described_ && section < states_.size() && bytes < bytes_max; ++section) {
        const result<u64> more = digest_on(section, bytes_max - bytes, read);
        if (!more) return more;
        bytes += *more;
    }
    return bytes;
}

template <class Source>
result<void> frame_builder::digest_rest(u32 section, Source& read) noexcept {
    section_state& state = states_[section];
    const section_meta& wanted = manifest_.sections[section];
    if (state.held.total() != wanted.bytes) {
        return error{errc::corrupt, 0, store_errors.section_incomplete, section};
    }
    const result<u64> rest = digest_on(section, wanted.bytes, read);
    if (!rest) return rest.why();
    if (!state.adopted && state.digest.finish() != wanted.digest) {
        return error{errc::corrupt, 0, store_errors.section_digest, section};
    }
    return {};
}

template <class Source>
result<snapshot_manifest> frame_builder::finish(Source&& read) noexcept {
    if (!described_) {
        if (!ended_)
            return error{errc::corrupt, 0, store_errors.publish_before_end};  // known bug 62
        manifest_.meta.sections = static_cast<u32>(manifest_.sections.size());
        manifest_.meta.bytes = bytes_of(manifest_.sections);
        manifest_.meta.digest = digest_of(manifest_.sections);
        return manifest_;
    }
    for (u32 section = 0; section < states_.size(); ++section) {
        const result<void> same = digest_rest(section, read);
        if (!same) return same.why();
    }
    return manifest_;
}

}  // namespace detail

// For stores of your own.
using snapshot_draft = detail::frame_builder;

RAFTKIT_NAMESPACE_END
