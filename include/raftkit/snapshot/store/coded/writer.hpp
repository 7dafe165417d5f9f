#pragma once
// Writes one snapshot through a codec (layout.hpp). The rules are those of every writer: a builder
// of the plain snapshot cuts, counts and compares; its whole chunks are encoded and go to the store
// inside one after the other. Chunks that come out of order are read back for the digests;
// a store inside that can't do that (rereading_writer) has up to 64 MiB of them kept in memory.
//
// The index comes last. So an install that is suspended publishes it with what is there, as a
// snapshot that the store around does not list; who goes on with it has its chunks coded anew. One
// that is killed begins again.

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/store/coded/layout.hpp>
#include <raftkit/snapshot/store/frame_builder.hpp>

RAFTKIT_NAMESPACE_BEGIN

// `Reader`: of what was suspended.
template <class Inner, class Codec, class Reader>
class coded_writer {
public:
    // `inner`: was created for what to_carry() says.
    coded_writer(Inner inner, detail::frame_builder builder, Codec codec,
                 std::optional<Reader> found) noexcept
        : inner_(std::move(inner)),
          builder_(std::move(builder)),
          codec_(std::move(codec)),
          found_(std::move(found)) {
        if constexpr (keyed_codec<Codec>) head_.key = codec_.key();
        head_.slot_bytes = 4 + codec_.room(coded_snapshot::slot_plain_bytes);
    }
    coded_writer(coded_writer&& other) noexcept
        : inner_(std::exchange(other.inner_, std::nullopt)),
          builder_(std::move(other.builder_)),
          codec_(std::move(other.codec_)),
          head_(other.head_),
          entries_(std::move(other.entries_)),
          place_(other.place_),
          blocks_(std::move(other.blocks_)),
          held_(std::move(other.held_)),
          held_bytes_(other.held_bytes_),
          found_(std::exchange(other.found_, std::nullopt)),
          next_(other.next_) {}
    coded_writer& operator=(coded_writer&& other) noexcept = default;

    result<void> begin() {
        return ended_with(
            inner_->begin_section({"coded", 0, {}, {}, {}, coded_snapshot::encode(head_)}));
    }

    result<void> begin_section(const section_meta& of) {
        return inner_ ? ended_with(builder_.begin_section(of)) : over();
    }
    result<void> write(const chunk& piece);
    result<snapshot_manifest> publish();
    void took(duration time) noexcept { builder_.took(time); }
    bool holds(u32 section, u64 offset, u64 bytes) const noexcept {
        return builder_.holds(section, offset, bytes);
    }
    result<u64> recheck() {
        if (!inner_) return over();
        result<u64> read = found_ ? take_over() : u64{0};
        if (read && *read == 0) read = builder_.catch_up(recheck_bytes, frames_back());
        if (!read) inner_.reset();
        return read;
    }
    result<void> suspend();

private:
    using chunk_key = std::pair<u32, u64>;  // section, number
    static constexpr u64 recheck_bytes = u64{1} << 20;
    static constexpr bool rereads = rereading_writer<Inner>;

    static error over() noexcept {
        return {errc::invalid_option, 0, detail::store_errors.coded_writer_ended};
    }
    // The first error is a writer's end.
    result<void> ended_with(result<void> how) noexcept {
        if (!how) inner_.reset();
        return how;
    }
    chunk_place place_of(u32 section, u64 number) const noexcept {
        return {builder_.manifest().meta.id, section, number, head_.key};
    }

    result<void> append(u32 section, u64 number, byte_span bytes, const digest128& digest);
    result<void> hold(chunk_key of, byte_span coded);
    auto frames_back() noexcept {
        return [this](u32 section, u64 number, mutable_byte_span into) {
            return read_back(section, number, into);
        };
    }
    result<void> read_back(u32 section, u64 number, mutable_byte_span into);
    result<u64> take_over();
    result<snapshot_manifest> publish_steps();
    result<void> finish(const snapshot_manifest& whole, const char* index);
    result<void> write_index(const char* name);
    result<buffer> slot(u64 number, std::size_t first) noexcept;

    std::optional<Inner> inner_;  // none after publish and after an error
    detail::frame_builder builder_;
    Codec codec_;
    coded_snapshot::head head_;
    flat_map<chunk_key, coded_snapshot::entry> entries_;  // as they come
    u64 place_ = 0;
    std::unique_ptr<block_pool> blocks_ = std::make_unique<block_pool>(2);
    std::vector<std::byte> scratch_;
    flat_map<chunk_key, buffer> held_;  // unless the inner store reads back
    u64 held_bytes_ = 0;
    std::optional<Reader> found_;  // not all of it looked at yet:
    struct {
        u32 section = 0;
        u64 offset = 0;
    } next_;
};

template <class Inner, class Codec, class Reader>
result<void> coded_writer<Inner, Codec, Reader>::write(const chunk& piece) {
    if (!inner_) return over();
    result<void> written = builder_.write(
        piece, [&](u32 section, u64 number, byte_span bytes, const digest128& digest) {
            return append(section, number, bytes, digest);
        });
    // What is held is let go as soon as the gap before it closes.
    if (written && !held_.empty()) written = builder_.catch_up(~u64{0}, frames_back()).why();
    return ended_with(written);
}

template <class Inner, class Codec, class Reader>
result<void> coded_writer<Inner, Codec, Reader>::append(u32 section, u64 number, byte_span bytes,
                                                        const digest128& digest) {
    const u32 room = codec_.room(static_cast<u32>(bytes.size()));
    buffer coded = buffer::allocate(room, *blocks_);
    if (!coded.valid())
        return error{errc::no_space, 0, "snapshot.write: no memory for a chunk", room};
    const result<u32> size = codec_.encode(place_of(section, number), bytes, {coded.data(), room});
    if (!size) return size.why();
    coded.shrink(*size);
    entries_.insert_or_assign({section, number}, {place_, *size, digest});
    if (!rereads && !builder_.digested(section, number)) {
        const result<void> kept = hold({section, number}, coded.bytes());
        if (!kept) return kept;
    }
    const u64 at = std::exchange(place_, place_ + *size);
    return inner_->write({0, at, std::move(coded), false, false});
}

template <class Inner, class Codec, class Reader>
result<void> coded_writer<Inner, Codec, Reader>::hold(chunk_key of, byte_span coded) {
    held_bytes_ += coded.size();
    if (held_bytes_ > gathered_bytes_max) {
        return error{errc::too_large, 0, detail::store_errors.too_many_unordered, held_bytes_};
    }
    buffer copy = buffer::copy_of(coded);
    if (!copy.valid()) return error{errc::no_space, 0, "snapshot.write: no memory for a chunk"};
    held_.insert_or_assign(of, std::move(copy));
    return {};
}

template <class Inner, class Codec, class Reader>
result<void> coded_writer<Inner, Codec, Reader>::read_back(u32 section, u64 number,
                                                           mutable_byte_span into) {
    const coded_snapshot::entry& entry = entries_.at({section, number});
    buffer held;
    byte_span coded;
    if constexpr (rereads) {
        scratch_.resize(entry.bytes);
        const result<void> read = inner_->read_back(0, entry.place, scratch_);
        if (!read) return read;
        coded = scratch_;
    } else {
        held = std::move(held_.at({section, number}));
        held_.erase(chunk_key{section, number});
        held_bytes_ -= held.size();
        coded = held.bytes();
    }
    const result<u32> size = codec_.decode(place_of(section, number), coded, into);
    if (!size) return size.why();
    if (*size != into.size())
        return error{errc::corrupt, 0, detail::store_errors.coded_length, *size};
    return {};
}

template <class Inner, class Codec, class Reader>
result<snapshot_manifest> coded_writer<Inner, Codec, Reader>::publish() {
    if (!inner_) return over();
    result<snapshot_manifest> whole = publish_steps();
    inner_.reset();
    return whole;
}

template <class Inner, class Codec, class Reader>
result<snapshot_manifest> coded_writer<Inner, Codec, Reader>::publish_steps() {
    result<snapshot_manifest> whole = builder_.finish(frames_back());
    if (!whole) return whole;
    const result<void> stored = finish(*whole, "index");
    return stored ? std::move(whole) : stored.why();
}

template <class Inner, class Codec, class Reader>
result<void> coded_writer<Inner, Codec, Reader>::finish(const snapshot_manifest& whole,
                                                        const char* index) {
    result<std::vector<std::byte>> manifest =
        coded_snapshot::encode_manifest(codec_, head_.key, whole);
    if (!manifest) return manifest.why();
    result<void> written = inner_->write({0, place_, {}, true, false});
    if (written) written = write_index(index);
    if (written) written = write_carried(*inner_, coded_snapshot::own_sections, *manifest);
    if (!written) return written;
    if constexpr (timed_writer<Inner>) inner_->took(whole.took);
    return inner_->publish().why();
}

template <class Inner, class Codec, class Reader>
result<void> coded_writer<Inner, Codec, Reader>::suspend() {
    if (!inner_) return over();
    const error save{errc::invalid_option, 0, detail::store_errors.cannot_suspend};
    if (!builder_.described()) return ended_with(save);
    const snapshot_manifest& whole = builder_.manifest();
    flat_map<chunk_key, coded_snapshot::entry> all;
    for (u32 section = 0; section < whole.sections.size(); ++section) {
        for (u64 at = 0; at * whole.chunk_bytes < whole.sections[section].bytes; ++at) {
            const coded_snapshot::entry* there = entries_.find({section, at});
            all.insert_or_assign({section, at}, there ? *there : coded_snapshot::never_came);
        }
    }
    entries_ = std::move(all);
    const result<void> kept = finish(whole, coded_snapshot::staged_name);
    inner_.reset();
    return kept;
}

// Chunks that were here before, one after the other. What is damaged, or never came, comes again.
template <class Inner, class Codec, class Reader>
result<u64> coded_writer<Inner, Codec, Reader>::take_over() {
    const snapshot_manifest& whole = builder_.manifest();
    u64 bytes = 0;
    while (found_ && bytes < recheck_bytes) {
        const u64 left = whole.sections[next_.section].bytes - next_.offset;
        const u32 size = static_cast<u32>(std::min<u64>(left, whole.chunk_bytes));
        if (size != 0) {
            const result<chunk> read = found_->read(next_.section, next_.offset, size);
            if (!read && read.why().code != errc::corrupt) return read.why();
            if (read) {
                if (const result<void> put = write(*read); !put) return put.why();
                bytes += size;
            }
        }
        next_.offset += size;
        if (size == left) next_ = {next_.section + 1, 0};
        if (next_.section == whole.sections.size()) found_.reset();
    }
    return bytes;
}

template <class Inner, class Codec, class Reader>
result<void> coded_writer<Inner, Codec, Reader>::write_index(const char* name) {
    using coded_snapshot::slot_entries;
    const result<void> begun = inner_->begin_section({name, 0, {}, {}, {}, {}});
    if (!begun) return begun;
    u64 offset = 0;
    for (std::size_t first = 0; first < entries_.size(); first += slot_entries) {
        result<buffer> next = slot(first / slot_entries, first);
        if (!next) return next.why();
        const u64 at = std::exchange(offset, offset + next->size());
        const result<void> written = inner_->write({1, at, std::move(*next), false, false});
        if (!written) return written;
    }
    return inner_->write({1, offset, {}, true, false});
}

template <class Inner, class Codec, class Reader>
result<buffer> coded_writer<Inner, Codec, Reader>::slot(u64 number, std::size_t first) noexcept {
    using namespace coded_snapshot;
    const std::size_t count = std::min<std::size_t>(slot_entries, entries_.size() - first);
    scratch_.resize(count * entry_bytes);
    for (std::size_t at = 0; at < count; ++at)
        put((entries_.begin() + static_cast<std::ptrdiff_t>(first + at))->second,
            scratch_.data() + at * entry_bytes);
    buffer made = buffer::allocate(head_.slot_bytes, *blocks_);
    if (!made.valid()) return error{errc::no_space, 0, "snapshot.publish: no memory for an index"};
    const mutable_byte_span room{made.data(), head_.slot_bytes};
    const result<u32> size =
        codec_.encode(place_of(index_section, number), scratch_, room.subspan(4));
    if (!size) return size.why();
    store_le(room.data(), *size);
    if (count < slot_entries) {
        made.shrink(4 + *size);
    } else {
        std::ranges::fill(room.subspan(4 + *size), std::byte{});
    }
    return made;
}

RAFTKIT_NAMESPACE_END
