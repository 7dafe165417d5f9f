#pragma once
// Adds the deduplication table to a state machine's snapshots, and removes it again on restore. The
// table is a section (named "once") that precedes the state machine's sections, and the state
// machine never sees it. Every incremental snapshot contains the entire table.
//
//   full    [once][state ...]          chain   [once][state ...][once][changes ...]

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/session/table.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A snapshot image that yields the deduplication table as its first section, followed by the
// sections of `Image`.
template <class Image>
class once_image {
public:
    // Without a table, the output is identical to that of the state machine's own image.
    once_image(std::optional<any_member::once::table::frozen> table, Image inner)
        : keyed_(table.has_value()), table_(std::move(table)), inner_(std::move(inner)) {}

    bool keyed() const noexcept { return keyed_; }
    const Image& inner() const noexcept { return inner_; }

    section_meta section() const {
        section_meta own;
        own.name = sections_ == 0 ? "state" : "state-" + std::to_string(sections_);
        if constexpr (sectioned_image<Image>) own = inner_.section();
        if (!table_) return own;
        section_meta made;
        made.name = any_member::once::section_name;
        if (own.origin == section_origin::delta) made.origin = own.origin;
        return made;
    }
    result<image_step> next(std::span<std::byte> chunk) {
        if (table_) return next_table_chunk(chunk);
        result<image_step> step = inner_.next(chunk);
        if (step && step->end_of_section) ++sections_;
        return step;
    }

private:
    image_step next_table_chunk(std::span<std::byte> chunk) {
        if (bytes_.empty()) bytes_ = table_->encode();
        const std::size_t count = std::min(chunk.size(), bytes_.size() - bytes_written_);
        std::copy_n(bytes_.data() + bytes_written_, count, chunk.data());
        bytes_written_ += count;
        if (bytes_written_ == bytes_.size()) {
            table_.reset();
            bytes_ = std::vector<std::byte>();
        }
        return {static_cast<u32>(count), !table_, false};
    }

    bool keyed_;
    // The deduplication table that remains to be written. It is reset after its last byte.
    std::optional<any_member::once::table::frozen> table_;
    std::vector<std::byte> bytes_;
    std::size_t bytes_written_ = 0;
    Image inner_;
    u32 sections_ = 0;  // the number of the state machine's sections that are complete
};

// Extracts the deduplication tables from a snapshot's chunks, and renumbers the remaining sections.
// A chain of incremental snapshots has one table for each snapshot. Chunks carry no section names,
// so a table is recognized by its magic bytes. The section that directly follows a table always
// belongs to the state machine, even if it starts with those bytes.
class once_splitter {
public:
    // If `may_have_table` is false, the snapshot is known to have no table and is passed on
    // unchanged.
    once_splitter(const any_member::once::bounds& of, bool may_have_table) noexcept
        : bounds_(of), undecided_(may_have_table), may_have_tables_(may_have_table) {}

    // Consumes a chunk. Calls `pass(const chunk&) -> result<void>` for the state machine's data.
    template <class Forward>
    result<void> write(const chunk& piece, Forward&& forward);
    std::optional<any_member::once::table>& table() noexcept { return table_; }

private:
    result<void> finish_table(bool last);

    any_member::once::bounds bounds_;
    std::optional<any_member::once::table> table_;
    // Buffers a table until it is complete, or the start of a section until there are enough bytes
    // to compare with the table's magic bytes.
    std::vector<std::byte> buffered_;
    bool undecided_, in_table_ = false, may_have_tables_;
    u32 tables_ = 0;
};

template <class Forward>
result<void> once_splitter::write(const chunk& piece, Forward&& forward) {
    const bool ends = piece.end_of_section || piece.end;
    chunk own{piece.section - tables_, piece.offset, piece.bytes.share(), piece.end_of_section,
              piece.end};
    if (undecided_ || in_table_) {
        const byte_span more = piece.bytes.bytes();
        if (buffered_.size() > bounds_.table_bytes)
            return error{errc::incompatible, 0, request_errors.table_too_large,
                         bounds_.table_bytes};
        buffered_.insert(buffered_.end(), more.begin(), more.end());
        if (undecided_ && buffered_.size() < any_member::once::table_magic.size() && !ends)
            return {};
        undecided_ = false;
        in_table_ = as_text(buffered_).starts_with(any_member::once::table_magic);
        if (in_table_) return ends ? finish_table(piece.end) : result<void>();
        if (piece.offset != 0) {
            own.offset = 0;
            own.bytes = buffer::copy_of(buffered_);
            if (!own.bytes.valid()) return error{errc::no_space, 0, "once: no memory for a chunk"};
        }
        buffered_.clear();
        may_have_tables_ = tables_ != 0;  // if the first section is not a table, no later one is
    }
    undecided_ = ends && may_have_tables_;
    return forward(own);
}

inline result<void> once_splitter::finish_table(bool last) {
    if (last) return error{errc::corrupt, 0, request_errors.table_without_state};
    result<any_member::once::table> read = any_member::once::table::decode(buffered_, bounds_);
    if (!read) return read.why();
    table_ = std::move(*read);
    buffered_ = std::vector<std::byte>();
    in_table_ = false;
    ++tables_;
    return {};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
