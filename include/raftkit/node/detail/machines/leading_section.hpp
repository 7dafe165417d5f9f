#pragma once
// Adds the state of a wrapper, such as the deduplication table or the replicated clock, to the
// snapshots of a state machine, and removes it again on restore. The wrapper's section precedes the
// state machine's sections, and the state machine never sees it. Every incremental snapshot
// contains the wrapper's entire state.
//
//   full    [wrapper][state ...]       chain   [wrapper][state ...][wrapper][changes ...]
//
// A `Format` describes the wrapper's section. It has the section's `name`, the `magic` bytes with
// which the section starts, a type `frozen` with `std::vector<std::byte> encode() const`, a type
// `decoded`, `result<decoded> decode(byte_span)`, and `error check_size(std::size_t)`.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/refinements.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A snapshot image that yields the wrapper's section, followed by the sections of `Image`.
template <class Format, class Image>
class image_with_section {
public:
    // If `state` is empty, the output is identical to that of the state machine's own image.
    image_with_section(std::optional<typename Format::frozen> state, Image inner)
        : has_section_(state.has_value()), state_(std::move(state)), inner_(std::move(inner)) {}

    bool has_section() const noexcept { return has_section_; }
    const Image& inner() const noexcept { return inner_; }
    /// Returns an image that can only be the base of a delta, because it lacks the wrapper's state.
    image_with_section next_delta_base() const noexcept
        requires requires(const Image& own) { own.next_delta_base(); }
    {
        image_with_section base(std::nullopt, inner_.next_delta_base());
        base.has_section_ = has_section_;
        return base;
    }

    section_meta section() const {
        section_meta own;
        own.name = sections_ == 0 ? "state" : "state-" + std::to_string(sections_);
        if constexpr (sectioned_image<Image>) own = inner_.section();
        if (!state_) return own;
        section_meta leading;
        leading.name = Format::name;
        if (own.origin == section_origin::delta) leading.origin = own.origin;
        return leading;
    }
    result<image_step> next(std::span<std::byte> chunk) {
        if (state_) return next_of_leading_section(chunk);
        result<image_step> step = inner_.next(chunk);
        if (step && step->end_of_section) ++sections_;
        return step;
    }

private:
    image_step next_of_leading_section(std::span<std::byte> chunk) {
        if (bytes_.empty()) bytes_ = state_->encode();
        const std::size_t count = std::min(chunk.size(), bytes_.size() - written_);
        std::copy_n(bytes_.data() + written_, count, chunk.data());
        written_ += count;
        if (written_ == bytes_.size()) {
            state_.reset();
            bytes_ = std::vector<std::byte>();
        }
        return {static_cast<u32>(count), !state_, false};
    }

    bool has_section_;
    // The wrapper's state that remains to be written. It is reset after its last byte.
    std::optional<typename Format::frozen> state_;
    std::vector<std::byte> bytes_;
    std::size_t written_ = 0;
    Image inner_;
    u32 sections_ = 0;  // the number of the state machine's sections that are complete
};

// Passes `snapshot` to the state machine's writer without the sections for which `is_own(number)`
// holds, so that the remaining sections match the numbers in the writer's chunks.
template <class Writer, class IsOwn>
result<void> announce_inner_manifest(Writer& writer, const snapshot_manifest& snapshot,
                                     IsOwn is_own) {
    snapshot_manifest inner = snapshot;
    inner.sections.clear();
    for (u32 number = 0; number < snapshot.sections.size(); ++number) {
        if (!is_own(number)) inner.sections.push_back(snapshot.sections[number]);
    }
    inner.meta.sections = static_cast<u32>(inner.sections.size());
    return detail::announce_manifest(writer, inner);
}

// Extracts the wrapper's sections from a snapshot's chunks, and renumbers the remaining sections.
// Chunks carry no section names, so the wrapper's section is recognized by its magic bytes. The
// section that directly follows it always belongs to the state machine, even if it starts with
// those bytes.
template <class Format>
class section_splitter {
public:
    // A snapshot with only one section lacks the wrapper's section, and is forwarded unchanged.
    explicit section_splitter(const snapshot_meta& snapshot) noexcept
        : undecided_(snapshot.sections != 1), searching_(undecided_) {}

    // Consumes a chunk. Calls `pass(const chunk&) -> result<void>` for the state machine's data.
    template <class Pass>
    result<void> write(const chunk& piece, Pass&& pass);
    // Asks the state machine's writer for memory, unless the chunk may belong to the wrapper.
    template <class Writer>
    mutable_byte_span destination_in(Writer& writer, u32 section, u64 offset, u32 bytes) const {
        if (undecided_ || in_section_) return {};
        return detail::chunk_destination(writer, section - extracted_, offset, bytes);
    }
    // Returns the contents of the wrapper's last complete section, if there was one.
    std::optional<typename Format::decoded>& found() noexcept { return found_; }

private:
    result<void> end_section(bool last);

    std::optional<typename Format::decoded> found_;
    // Buffers the wrapper's section until it is complete, or the start of any section until there
    // are enough bytes to compare with the magic bytes.
    std::vector<std::byte> held_;
    bool undecided_, in_section_ = false, searching_;
    u32 extracted_ = 0;
};

template <class Format>
template <class Pass>
result<void> section_splitter<Format>::write(const chunk& piece, Pass&& pass) {
    const bool ends = piece.end_of_section || piece.end;
    chunk own{piece.section - extracted_, piece.offset, piece.bytes.share(), piece.end_of_section,
              piece.end};
    if (undecided_ || in_section_) {
        const byte_span more = piece.bytes.bytes();
        if (const error why = Format::check_size(held_.size())) return why;
        held_.insert(held_.end(), more.begin(), more.end());
        if (undecided_ && held_.size() < Format::magic.size() && !ends) return {};
        undecided_ = false;
        in_section_ = as_text(held_).starts_with(Format::magic);
        if (in_section_) return ends ? end_section(piece.end) : result<void>();
        if (piece.offset != 0) {
            own.offset = 0;
            own.bytes = buffer::copy_of(held_);
            if (!own.bytes.valid()) return error{errc::no_space, 0, "once: no memory for a chunk"};
        }
        held_.clear();
        searching_ = extracted_ != 0;  // If the first section is not the wrapper's, none is.
    }
    undecided_ = ends && searching_;
    return pass(own);
}

template <class Format>
result<void> section_splitter<Format>::end_section(bool last) {
    if (last) return error{errc::corrupt, 0, request_errors.table_without_state};
    result<typename Format::decoded> read = Format::decode(held_);
    if (!read) return read.why();
    found_ = std::move(*read);
    held_ = std::vector<std::byte>();
    in_section_ = false;
    ++extracted_;
    return {};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
