#pragma once
// Snapshots of a machine with a once::table: the table is a section before the machine's own, which
// never sees it. A delta has the whole table again.
//
//   whole   [once][state ...]          chain   [once][state ...][once][changes ...]

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/session/table.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Image>
class once_image {
public:
    // Without a table it is the machine's own image, byte for byte.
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
        if (table_) return next_of_table(chunk);
        result<image_step> step = inner_.next(chunk);
        if (step && step->end_of_section) ++sections_;
        return step;
    }

private:
    image_step next_of_table(std::span<std::byte> chunk) {
        if (bytes_.empty()) bytes_ = table_->encode();
        const std::size_t count = std::min(chunk.size(), bytes_.size() - given_);
        std::copy_n(bytes_.data() + given_, count, chunk.data());
        given_ += count;
        if (given_ == bytes_.size()) {
            table_.reset();
            bytes_ = std::vector<std::byte>();
        }
        return {static_cast<u32>(count), !table_, false};
    }

    bool keyed_;
    std::optional<any_member::once::table::frozen> table_;  // until all of it is given
    std::vector<std::byte> bytes_;
    std::size_t given_ = 0;
    Image inner_;
    u32 sections_ = 0;  // of the machine's, that have ended
};

// Takes the tables out of a snapshot's chunks, and numbers the other sections anew. Chunks have no
// names: a table is known by its first bytes, and never follows another one.
class once_splitter {
public:
    // `may_begin`: with a table.
    once_splitter(const any_member::once::bounds& of, bool may_begin) noexcept
        : bounds_(of), undecided_(may_begin), looks_(may_begin) {}

    // pass(const chunk&) -> result<void>, for those of the machine.
    template <class Pass>
    result<void> write(const chunk& piece, Pass&& pass);
    std::optional<any_member::once::table>& table() noexcept { return table_; }

private:
    result<void> end_table(bool last);

    any_member::once::bounds bounds_;
    std::optional<any_member::once::table> table_;
    std::vector<std::byte> held_;  // of a table, or too little to tell
    bool undecided_, in_table_ = false, looks_;
    u32 tables_ = 0;
};

template <class Pass>
result<void> once_splitter::write(const chunk& piece, Pass&& pass) {
    const bool ends = piece.end_of_section || piece.end;
    chunk own{piece.section - tables_, piece.offset, piece.bytes.share(), piece.end_of_section,
              piece.end};
    if (undecided_ || in_table_) {
        const byte_span more = piece.bytes.bytes();
        if (held_.size() > bounds_.table_bytes)
            return error{errc::incompatible, 0, "once: a table of wider bounds",
                         bounds_.table_bytes};
        held_.insert(held_.end(), more.begin(), more.end());
        if (undecided_ && held_.size() < any_member::once::table_magic.size() && !ends) return {};
        undecided_ = false;
        in_table_ = as_text(held_).starts_with(any_member::once::table_magic);
        if (in_table_) return ends ? end_table(piece.end) : result<void>();
        if (piece.offset != 0) {
            own.offset = 0;
            own.bytes = buffer::copy_of(held_);
            if (!own.bytes.valid()) return error{errc::no_space, 0, "once: no memory for a chunk"};
        }
        held_.clear();
        looks_ = tables_ != 0;  // a snapshot that begins without one has none
    }
    undecided_ = ends && looks_;
    return pass(own);
}

inline result<void> once_splitter::end_table(bool last) {
    if (last) return error{errc::corrupt, 0, "once: a table without a state"};
    result<any_member::once::table> read = any_member::once::table::decode(held_, bounds_);
    if (!read) return read.why();
    table_ = std::move(*read);
    held_ = std::vector<std::byte>();
    in_table_ = false;
    ++tables_;
    return {};
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
