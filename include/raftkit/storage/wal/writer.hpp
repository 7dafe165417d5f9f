#pragma once
// The segment that is being written: frames, marks, seals, and the change to the next segment. It
// knows the order in which things must become durable, and nothing of Raft. Any call that failed
// for want of a descriptor or of room may be made again, unless spoilt() says that it is unknown
// what the disk has now.
//
//   4 KiB header | frame | frame | ... | mark or seal | copy of the mark | early seal

#include <raftkit/storage/wal/scan.hpp>
#include <raftkit/storage/wal/successor.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace marks {
RAFTKIT_DECLARE_MARK(wal_rotated_sealed_early);
RAFTKIT_DECLARE_MARK(wal_rotated_named_early);  // but not sealed
RAFTKIT_DECLARE_MARK(wal_rotated_allocated);
}  // namespace marks

namespace wal_disk {

inline constexpr u64 zero_ahead_bytes = 1u << 20;  // in a segment that was not filled before

template <class Files>
concept allocates_blocks = requires(Files& files, typename Files::handle& file, u64 bytes) {
    { files.allocate_blocks(file, bytes) } -> std::same_as<bool>;
};

template <files Files>
class segment_writer {
public:
    segment_writer(Files files, const wal_options& options, segment_preparer<Files>& spares,
                   segment_successor<Files>& successor, u64 seed)
        : files_(files),
          options_(&options),
          spares_(&spares),
          successor_(&successor),
          seed_(seed),
          pages_(files, options) {}
    segment_writer(segment_writer&&) = delete;

    // The first segment of a new log. Ensures: named and durable.
    result<void> create(const identity& owner) noexcept;
    // Goes on where recovery found the end. `file` is open for writing, and synced.
    result<void> resume(typename Files::handle file, const segment_header& header,
                        const chain_place& end, bool placeholder_copy) noexcept;

    // Would a frame of this size go into the current segment?
    bool fits(u64 frame_bytes) const noexcept {
        return !next_named_ &&
               at_.offset + round_up(frame_bytes, sector_bytes) + footer_bytes() <= header_.bytes;
    }
    // Bytes of records that one more frame could hold.
    u64 room() const noexcept {
        const u64 used = at_.offset + footer_bytes() + frame_header_bytes;
        return header_.bytes > used ? header_.bytes - used : 0;
    }
    /// Names the next segment, gives it a new nonce, and seals the current one. The new header is
    /// durable after the next sync at the latest. Requires all_durable(). If an earlier call failed
    /// after naming the segment, this call completes that rotation and ignores its arguments.
    result<void> rotate(const segment_header& checkpoint, u64 frame_bytes) noexcept;
    /// While `on`, new segments are allocated instead of zero-filled, if the disk allows it.
    void set_streaming(bool on) noexcept { streaming_ = on && allocates_blocks<Files>; }
    bool is_streaming() const noexcept { return streaming_; }
    // A rotation waits in the middle: rotate() ends it.
    bool next_is_named() const noexcept { return next_named_; }
    // Fills holes before a frame of this size would meet them. Requires: fits.
    result<void> secure(u64 frame_bytes) noexcept { return zero_ahead(at_.offset + frame_bytes); }

    // One frame. `pieces[0]` is ours, for its header; the others hold whole records, `body_bytes`
    // in all; there is room for one more piece. Requires: fits, secured. Fills the header's own
    // fields in.
    result<void> write(frame_header& header, std::vector<byte_span>& pieces,
                       u64 body_bytes) noexcept;
    // Tells whoever opens the log that the frame before is durable. Not synced by itself.
    result<void> write_mark(const hard_state& hard, log_id last) noexcept {
        return ignore_no_space(write_note(frame_kind::mark, hard, last));
    }
    /// Writes and syncs a mark, with a copy in the next page if the mark shares a frame's page.
    /// No single bad page can then destroy both a frame and the proof that it was durable.
    result<void> sync_mark(const hard_state& hard, log_id last) noexcept;
    /// Returns true if sync_mark() has succeeded since the last frame was written.
    bool has_synced_mark() const noexcept { return has_synced_mark_; }
    // Ensures: what was written is on disk.
    result<void> sync() noexcept {
        const u64 written = at_.number;
        if (auto done = files_.sync_data(file_.handle); !done) return spoil(done);
        durable_ = written;
        unsynced_page_ = false;
        return {};
    }
    /// Fails if the current segment has been deleted, which no write or sync would report.
    error check_not_deleted() noexcept {
        if constexpr (can_check_deletion) {
            name_file(path_, options_->directory, {file_kind::segment, header_.seq});
            if (files_.is_deleted(file_.handle, path_))
                return detail::about({errc::io, 0, detail::io_errors.log_deleted}, path_);
        }
        return {};
    }
    /// Calls check_not_deleted() at most four times a second.
    error poll_for_deletion([[maybe_unused]] const auto& clock) noexcept {
        if constexpr (can_check_deletion) {
            const instant now = clock.now();
            if (now < next_deletion_check_) return {};
            next_deletion_check_ = now + milliseconds(250);
        }
        return check_not_deleted();
    }
    // A sync or a change of names has failed, and proves nothing if it is tried again.
    bool spoilt() const noexcept { return spoilt_; }

    const segment_header& segment() const noexcept { return header_; }
    const chain_place& end() const noexcept { return at_; }
    bool has_holes() const noexcept { return zeroed_ < header_.bytes; }
    bool is_allocated() const noexcept { return file_.allocated; }
    bool needs_zeros(u64 frame_bytes) const noexcept {
        return has_holes() && !skips_zeros() && frame_bytes > room_below(zeroed_);
    }
    bool all_durable() const noexcept { return durable_ == at_.number && !unsynced_page_; }
    bool writes_directly() const noexcept { return file_.direct; }
    // Bytes of frames that fit without asking the file system for blocks.
    u64 room_allocated() const noexcept {
        return room_below(file_.allocated ? header_.bytes : zeroed_);
    }
    // Whole pages are written, so marks and their copies stay out of the page of an early seal.
    u64 early_footer_bytes() const noexcept {
        const bool has_page = reserved_footer_bytes(header_.bytes) == page_bytes;
        return page_bytes + (has_page ? page_bytes : sector_bytes);
    }

private:
    static constexpr bool can_check_deletion =
        requires(Files& system, typename Files::handle& file, const std::string& path) {
            system.is_deleted(file, path);
        };

    u64 room_below(u64 end) const noexcept {
        const u64 used = at_.offset + footer_bytes() + frame_header_bytes;
        return end > used && !next_named_ ? end - used : 0;
    }
    bool skips_zeros() const noexcept { return streaming_ && file_.allocated; }
    result<void> spoil(const result<void>& failed) noexcept {
        spoilt_ = !detail::lacks_descriptor(failed.why());
        return failed;
    }
    // A mark is only evidence, so a full copy-on-write disk may go without one.
    static result<void> ignore_no_space(const result<void>& done) noexcept {
        return done.why().code == errc::no_space ? result<void>() : done;
    }
    u64 footer_bytes() const noexcept {
        return sealed_early_ ? early_footer_bytes() : reserved_footer_bytes(header_.bytes);
    }
    result<void> erase_copy(u64 bytes) noexcept;
    result<void> seal_early(u64 frame_bytes) noexcept;
    frame_header note_of(frame_kind kind, const hard_state& hard, log_id last) const noexcept;
    result<void> write_note(frame_kind kind, const hard_state& hard, log_id last) noexcept;
    result<void> write_mark_copy(u64 offset, const hard_state& hard, log_id last) noexcept;
    result<void> refresh_mark_copy(const frame_header& next) noexcept;
    result<void> zero_ahead(u64 end) noexcept;
    result<u64> make_file(u64 bytes) noexcept;
    u64 make_allocated_file() noexcept;
    result<void> name_unused_file(segment_header next, u64 frame_bytes) noexcept;
    result<void> name_next(u64 number, bool taken, segment_header next) noexcept;
    result<void> write_next(bool taken) noexcept;
    result<void> put_next_header() noexcept;
    result<void> replace_placeholder() noexcept;
    result<void> enter_next() noexcept;

    Files files_;
    const wal_options* options_;
    segment_preparer<Files>* spares_;
    segment_successor<Files>* successor_;
    u64 seed_;
    page_writer<Files> pages_;
    segment_file<Files> file_, next_file_;
    segment_header header_, next_;
    bool next_named_ = false;  // the next segment has its name: this one takes nothing but its seal
    bool next_has_placeholder_ = false;
    bool sealed_early_ = false;
    bool copy_stands_ = false;    // of this segment's placeholder, in its last page
    bool unsynced_page_ = false;  // an early seal, or this segment's header
    bool spoilt_ = false;
    bool streaming_ = false;
    bool has_synced_mark_ = false;
    u64 mark_copy_at_ = 0;  // The offset of the newest copy of a mark in this segment, or 0.
    hard_state mark_copy_hard_;
    chain_place at_;
    u64 durable_ = 0;  // the highest frame that is known to be on disk
    u64 zeroed_ = 0;   // Zero-filling continues here. The file has no holes below this offset.
    instant next_deletion_check_;
    std::string path_, other_path_;
    std::array<std::byte, frame_header_bytes> frame_bytes_{};
    std::array<std::byte, page_bytes> page_{};
};

template <files Files>
result<void> segment_writer<Files>::create(const identity& owner) noexcept {
    pages_.choose_mode();
    segment_header first;
    first.owner = owner;
    first.seq = 1;
    first.bytes = options_->segment_bytes;
    const auto made = make_file(first.bytes);
    if (!made) return made.why();
    if (auto done = name_next(*made, false, first); !done) return done;
    return enter_next();
}

template <files Files>
result<void> segment_writer<Files>::resume(typename Files::handle file,
                                           const segment_header& header, const chain_place& end,
                                           bool placeholder_copy) noexcept {
    copy_stands_ = placeholder_copy;
    pages_.choose_mode();
    file_ = {std::move(file), {file_kind::segment, header.seq}};
    header_ = header;
    at_ = end;
    durable_ = end.number;
    const u64 secured = round_up(end.offset + reserved_footer_bytes(header.bytes), page_bytes);
    zeroed_ = header.filled ? header.bytes : std::min(secured, header.bytes);
    return pages_.resume(file_, end.offset, header.filled);
}

// A file that was not filled before, under an unfinished spare's name; its number.
template <files Files>
result<u64> segment_writer<Files>::make_file(u64 bytes) noexcept {
    const u64 number = spares_->fresh_number();
    name_file(path_, options_->directory, {file_kind::unfinished, number});
    auto opened = files_.open(path_, {true, true, true, false, options_->file_mode});
    if (!opened) return opened.why();
    next_file_ = {std::move(*opened), {file_kind::unfinished, number}};
    if (auto sized = files_.truncate(next_file_.handle, bytes); !sized) {
        next_file_ = {};
        spares_->retire(number, file_kind::unfinished);
        return sized.why();
    }
    return number;
}

// Creates a file whose blocks are reserved but not written, and returns its number. Returns 0 if
// that fails or free space is scarce, and the rotation then uses a zero-filled file.
template <files Files>
u64 segment_writer<Files>::make_allocated_file() noexcept {
    if constexpr (allocates_blocks<Files>) {
        const u64 bytes = options_->segment_bytes;
        const auto free = files_.free_bytes(options_->directory);
        if (!free || *free / bytes < ample_free_segments) return 0;
        const auto number = make_file(bytes);
        if (!number) return 0;
        next_file_.allocated = files_.allocate_blocks(next_file_.handle, bytes);
        if (next_file_.allocated) return *number;
        next_file_ = {};
        spares_->retire(*number, file_kind::unfinished);
    }
    return 0;
}

// Header, sync, name, directory: in this order, so that a wal- file always has a good header. A
// file that does not get so far for now goes back to where it came from.
template <files Files>
result<void> segment_writer<Files>::name_next(u64 number, bool taken,
                                              segment_header next) noexcept {
    next_ = next;
    next_.nonce = segment_nonce(seed_, next.seq);
    next_.filled = taken;
    const file_kind kind = taken ? file_kind::spare : file_kind::unfinished;
    next_file_.name = {kind, number};
    if (auto done = write_next(taken); !done) {
        next_file_ = {};
        // An operator may have deleted a spare to make space.
        if (!spoilt_ && done.why().os != ENOENT) spares_->retire(number, kind);
        return done;
    }
    name_file(path_, options_->directory, {kind, number});
    next_file_.name = {file_kind::segment, next_.seq};
    name_file(other_path_, options_->directory, next_file_.name);
    if (auto done = files_.rename(path_, other_path_); !done) {
        if (done.why().os != ENOENT) return spoil(done);
        next_file_ = {};  // The file has been deleted, so no name has changed.
        return done;
    }
    next_named_ = true;
    return {};
}

template <files Files>
result<void> segment_writer<Files>::write_next(bool taken) noexcept {
    if (taken || next_file_.allocated) {
        next_file_.handle = {};  // A rotation must not need a second file descriptor.
        auto opened = pages_.open_filled(next_file_.name);
        if (!opened) return opened.why();
        opened->allocated = !taken;
        next_file_ = std::move(*opened);
    }
    if (auto done = put_next_header(); !done) return done;
    if (auto done = files_.sync_data(next_file_.handle); !done) return spoil(done);
    return {};
}

template <files Files>
result<void> segment_writer<Files>::put_next_header() noexcept {
    static_assert(segment_header_bytes == page_bytes);
    store_segment_header(page_, next_);
    return pages_.put_page(next_file_, 0, page_);
}

// Without an early seal the usual one follows, which says that the header is durable.
template <files Files>
result<void> segment_writer<Files>::replace_placeholder() noexcept {
    auto opened = pages_.open_filled({file_kind::segment, next_.seq});
    if (!opened) return opened.why();
    next_file_ = std::move(*opened);
    if (auto done = put_next_header(); !done) return done;
    if (sealed_early_) {
        RAFTKIT_MARK(wal_rotated_sealed_early);
    } else {
        RAFTKIT_MARK(wal_rotated_named_early);
        if (auto done = files_.sync_data(next_file_.handle); !done) return spoil(done);
    }
    next_has_placeholder_ = false;
    return {};
}

template <files Files>
result<void> segment_writer<Files>::enter_next() noexcept {
    if (next_has_placeholder_) {
        if (auto done = replace_placeholder(); !done) return done;
    }
    if (!sealed_early_) {
        if (auto done = files_.sync_directory(options_->directory); !done) return spoil(done);
    }
    if (!sealed_early_ && header_.seq != 0) {  // there is a predecessor
        if (auto done = write_note(frame_kind::seal, next_.hard, next_.last); !done) return done;
        if (auto done = sync(); !done) return done;
    }
    // Later checks only look at the next segment, which a deletion of this one may have spared.
    if (const error why = header_.seq != 0 ? check_not_deleted() : error{}) return spoil(why);
    unsynced_page_ = std::exchange(sealed_early_, false);
    copy_stands_ = was_named_ahead(next_, header_);
    file_ = std::move(next_file_);
    next_file_ = {};
    next_named_ = false;
    header_ = next_;
    at_.offset = segment_header_bytes;
    mark_copy_at_ = 0;
    file_.cached = segment_header_bytes;
    // A segment of its own is filled by its one frame.
    const bool whole = next_.filled || next_.bytes != options_->segment_bytes;
    zeroed_ = whole ? next_.bytes : segment_header_bytes;
    return {};
}

template <files Files>
result<void> segment_writer<Files>::rotate(const segment_header& checkpoint,
                                           u64 frame_bytes) noexcept {
    RAFTKIT_ASSERT(durable_ == at_.number);
    RAFTKIT_ASSERT(!unsynced_page_);
    if (next_named_) return enter_next();
    segment_header next = checkpoint;
    next.version = segment_version;
    next.owner = header_.owner;
    next.seq = header_.seq + 1;
    next.last_frame = at_.number;
    next.chain = at_.chain;
    next.bytes = options_->segment_bytes;
    const result<bool> named = successor_->claim();
    if (!named) return spoil(named.why());
    if (*named) {
        next_ = next;
        next_.nonce = segment_nonce(header_.nonce, next.seq);  // Its placeholder has this nonce.
        next_.filled = next_named_ = next_has_placeholder_ = true;
        return enter_next();
    }
    // An operator or a cleaner may delete any file before it has the name of a segment. The limit
    // ends the attempts if the whole directory is gone.
    result<void> done = name_unused_file(next, frame_bytes);
    for (u32 left = spares_->ready() + 8; left != 0 && done.why().os == ENOENT && !spoilt_; --left)
        done = name_unused_file(next, frame_bytes);
    return done ? enter_next() : done;
}

// Makes a spare or a new file the segment `next`.
template <files Files>
result<void> segment_writer<Files>::name_unused_file(segment_header next,
                                                     u64 frame_bytes) noexcept {
    const bool oversize = frame_bytes > frame_room(next.bytes) + frame_header_bytes;
    if (streaming_ && !oversize && spares_->ready() <= 1) {  // The last spare is the reserve.
        if (const u64 allocated = make_allocated_file(); allocated != 0) {
            RAFTKIT_MARK(wal_rotated_allocated);
            return name_next(allocated, false, next);
        }
    }
    u64 number = oversize ? 0 : spares_->take();
    const bool taken = number != 0;
    if (!taken) {
        if (oversize) next.bytes = oversize_bytes(frame_bytes);
        const auto made = make_file(next.bytes);
        if (!made) return made.why();
        number = *made;
    }
    return name_next(number, taken, next);
}

// Before `bytes` are written. The copy goes with the first write after the header is durable: from
// then on a header that can't be read is damage, whatever else is gone.
template <files Files>
result<void> segment_writer<Files>::erase_copy(u64 bytes) noexcept {
    if (!copy_stands_) return {};
    const u64 last_page = header_.bytes - page_bytes;
    if (unsynced_page_ && at_.offset + bytes <= last_page) return {};
    if (unsynced_page_) {
        if (auto done = sync(); !done) return done;
    }
    if (at_.offset <= last_page) {
        const byte_span zeros = byte_span(zero_bytes).first(page_bytes);
        if (auto done = pages_.put_page(file_, last_page, zeros); !done) return done;
    }
    copy_stands_ = false;
    return {};
}

// Once the successor has its name, and if the frame leaves room for it: a seal in the last sector,
// which becomes durable with that frame.
template <files Files>
result<void> segment_writer<Files>::seal_early(u64 frame_bytes) noexcept {
    if (sealed_early_ || !successor_->named()) return {};
    if (at_.offset + round_up(frame_bytes, sector_bytes) + early_footer_bytes() > header_.bytes)
        return {};
    frame_header seal = note_of(frame_kind::seal, {}, {});
    page_.fill({});
    store_frame_header(page_.data() + page_bytes - sector_bytes, seal, header_.nonce,
                       header_.bytes - sector_bytes);
    if (auto done = pages_.put_page(file_, header_.bytes - page_bytes, page_); !done) return done;
    if (mark_copy_at_ == header_.bytes - page_bytes) mark_copy_at_ = 0;
    sealed_early_ = unsynced_page_ = true;
    return {};
}

template <files Files>
result<void> segment_writer<Files>::zero_ahead(u64 end) noexcept {
    end = std::min(round_up(end + reserved_footer_bytes(header_.bytes), page_bytes), header_.bytes);
    if (skips_zeros()) zeroed_ = std::max(zeroed_, end);
    if (header_.filled || end <= zeroed_) return {};
    u64 wanted = std::min(end + zero_ahead_bytes, header_.bytes);
    while (zeroed_ < wanted) {
        const u64 bytes = std::min(fill_piece_bytes, wanted - zeroed_);
        const byte_span piece = byte_span(zero_bytes).first(static_cast<std::size_t>(bytes));
        const auto done = files_.write_at(file_.handle, zeroed_, std::span(&piece, 1));
        if (!done && end <= zeroed_) return {};  // enough for this write and its mark
        if (done.why().code == errc::no_space && std::exchange(wanted, end) > end) continue;
        if (!done) return done;
        zeroed_ += bytes;
    }
    return {};
}

template <files Files>
result<void> segment_writer<Files>::write(frame_header& header, std::vector<byte_span>& pieces,
                                          u64 body_bytes) noexcept {
    header.bytes = static_cast<u32>(frame_header_bytes + body_bytes);
    RAFTKIT_ASSERT(fits(header.bytes));
    if (auto done = erase_copy(header.bytes); !done) return done;
    if (auto done = seal_early(header.bytes); !done) return done;
    if (auto done = refresh_mark_copy(header); !done) return done;
    has_synced_mark_ = false;
    header.kind = frame_kind::data;
    header.number = at_.number + 1;
    header.chain = at_.chain;
    header.durable_delta = static_cast<u32>(header.number - durable_);
    body_checksum sum(header_.nonce, at_.offset);
    for (std::size_t i = 1; i < pieces.size(); ++i) sum.add_records(pieces[i]);
    header.body_crc = sum.value();
    store_frame_header(frame_bytes_.data(), header, header_.nonce, at_.offset);
    pieces[0] = frame_bytes_;
    pieces.emplace_back();
    const auto done = pages_.append(file_, at_.offset, pieces, header.bytes);
    pieces.pop_back();
    if (!done) return done;
    at_ = at_.after(header);
    return {};
}

template <files Files>
frame_header segment_writer<Files>::note_of(frame_kind kind, const hard_state& hard,
                                            log_id last) const noexcept {
    frame_header note;
    note.kind = kind;
    note.number = at_.number + 1;
    note.chain = at_.chain;
    note.durable_delta = static_cast<u32>(note.number - durable_);
    note.term = hard.term;
    note.voted_for = hard.voted_for;
    note.last = last;
    return note;
}

template <files Files>
result<void> segment_writer<Files>::write_note(frame_kind kind, const hard_state& hard,
                                               log_id last) noexcept {
    if (auto done = erase_copy(frame_header_bytes); !done) return done;
    frame_header note = note_of(kind, hard, last);
    store_frame_header(frame_bytes_.data(), note, header_.nonce, at_.offset);
    return pages_.note(file_, at_.offset, frame_bytes_);
}

template <files Files>
result<void> segment_writer<Files>::sync_mark(const hard_state& hard, log_id last) noexcept {
    if (auto done = write_mark(hard, last); !done) return done;
    // A very small segment, or one that 0.5 has filled, may have no page left for the copy.
    const u64 offset = round_up(at_.offset, page_bytes);
    if (offset != at_.offset && offset < header_.bytes - (sealed_early_ ? page_bytes : 0)) {
        if (auto done = ignore_no_space(write_mark_copy(offset, hard, last)); !done) return done;
    }
    if (auto done = sync(); !done) return done;
    has_synced_mark_ = true;
    return {};
}

template <files Files>
result<void> segment_writer<Files>::write_mark_copy(u64 offset, const hard_state& hard,
                                                    log_id last) noexcept {
    if (auto done = erase_copy(offset + page_bytes - at_.offset); !done) return done;
    frame_header copy = note_of(frame_kind::mark, hard, last);
    copy.flags = mark_flag_copy;
    page_.fill({});
    store_frame_header(page_.data(), copy, header_.nonce, offset);
    mark_copy_at_ = offset;
    mark_copy_hard_ = {};  // A failed write leaves either version.
    if (auto done = pages_.put_page(file_, offset, page_); !done) return done;
    mark_copy_hard_ = hard;
    return {};
}

// A repair may take the term and the vote from the copy. If the frame `next` changes them and does
// not overwrite the copy, the copy must therefore change in the same sync.
template <files Files>
result<void> segment_writer<Files>::refresh_mark_copy(const frame_header& next) noexcept {
    if (at_.offset + next.sectors_bytes() > mark_copy_at_) return {};
    if (next.term == mark_copy_hard_.term && next.voted_for == mark_copy_hard_.voted_for) return {};
    return write_mark_copy(mark_copy_at_, {next.term, next.voted_for, {}}, next.last);
}

}  // namespace wal_disk

RAFTKIT_NAMESPACE_END
