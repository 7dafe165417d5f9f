#pragma once
// wal_engine, the part that opens: lock, identity, the recovery table, and then what follows from
// its verdict. Nothing is reported before it is durable: a frame that was accepted from the page
// cache and then lost in a power cut would be an acknowledged entry lost. Every step may be the
// last one: the next open() does it again.

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/storage/wal/engine.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <files Files, class Clock>
result<recovered_log> wal_engine<Files, Clock>::open(const identity& who, completion_port port,
                                                     const wal_mending& mending) noexcept {
    RAFTKIT_ASSERT(!is_open_);
    port_ = port;
    auto lock = identities_.lock();
    if (!lock) return lock.why();
    lock_ = std::move(*lock);
    if constexpr (requires { files_.copies_on_write(options_->directory); })
        copies_on_write_ = files_.copies_on_write(options_->directory);
    auto stored = identities_.read();
    if (!stored && stored.why().code == errc::corrupt) {
        recovered_log damaged;
        damaged.found =
            damage{damaged_part::hard_state, {}, {}, stored.why().detail, stored.why().where,
                   identities_.path()};
        return damaged;
    }
    if (!stored) return stored.why();
    const bool known = stored->has_value();
    if (known) {
        if (const error mistake = identity_store<Files>::mistake((*stored)->self, who))
            return detail::about_numbered(mistake, options_->directory);
    }
    const identity owner = known ? (*stored)->self : who;
    auto verdict = examine(owner, known);
    if (!verdict) return verdict.why();
    if (verdict->found && mending.wanted && known) {
        wal_disk::wal_repair<Files> repair(files_, *options_, seed_);
        const auto mended = mending.may_truncate
                                ? repair.mend(*verdict, **stored, mending, identities_)
                                : repair.skip_covered(*verdict, owner, *mending.snapshot);
        if (!mended) return mended.why();
        if (*mended) verdict = examine(owner, known);
        if (!verdict) return verdict.why();
    }
    if (verdict->found) return damaged_log(owner, std::move(*verdict));
    if (copies_on_write_) delete_spares_if_full(verdict->spares);
    spares_.adopt(verdict->spares, verdict->unfinished);
    if (!verdict->fresh) return open_found(std::move(*verdict), std::move(**stored));
    if (who.cluster == 0 || who.group == 0 || !who.self) {
        return error{errc::invalid_option, 0, detail::storage_errors.needs_identity};
    }
    if (auto done = drop_stale(*verdict); !done) return done.why();
    return open_new(who);
}

// Opening overwrites a sector of the log, which needs a new block on a copy-on-write disk.
template <files Files, class Clock>
void wal_engine<Files, Clock>::delete_spares_if_full(std::vector<u64>& spares) noexcept {
    const std::string& directory = options_->directory;
    const result<u64> free = files_.free_bytes(directory);
    if (!free || *free >= options_->segment_bytes) return;
    std::erase_if(spares, [&](u64 number) {
        return bool(
            files_.remove(wal_disk::path_of(directory, {wal_disk::file_kind::spare, number})));
    });
    (void)files_.sync_directory(directory);  // The file system frees the blocks at a commit.
}

// Evaluates the recovery table. A sector that stays unreadable counts as corruption if the log
// still shows its term, its vote and its end. Otherwise the result is the I/O error.
template <files Files, class Clock>
result<wal_disk::wal_verdict> wal_engine<Files, Clock>::examine(const identity& owner, bool known) {
    const std::string& directory = options_->directory;
    auto strict = wal_disk::wal_recovery(files_, directory, owner, known).decide();
    if (!detail::is_unreadable(strict.why())) return strict;
    detail::tolerant_files<Files> tolerant(files_);
    auto seen = wal_disk::wal_recovery(tolerant, directory, owner, known).decide();
    if (!seen || tolerant.unreadable_sectors == 0) return strict;
    if (!seen->found && seen->end_mark && seen->placeholder == 0) {
        // No entry is lost, but later reads would fail, so the log needs the repair of row 6.
        seen->row = 6;
        seen->last_word = seen->end_mark;
        seen->found = {damaged_part::log, {}, {}, 0, detail::storage_errors.unreadable_sector,
                       directory};
    }
    if (!seen->last_word) return strict;
    seen->has_unreadable_sectors = true;
    return seen;
}

// As far as the log can be read; its members tell whether somebody else may have the rest.
template <files Files, class Clock>
recovered_log wal_engine<Files, Clock>::damaged_log(const identity& owner, wal_verdict&& verdict) {
    recovered_log damaged;
    damaged.self = owner;
    damaged.hard = verdict.log.hard();
    damaged.base = verdict.log.base();
    damaged.last = verdict.log.last();
    damaged.term_runs = std::move(verdict.log.term_runs());
    damaged.members = std::move(verdict.log.members());
    if (verdict.last_word) {
        damaged.hard.term = verdict.last_word->term;
        damaged.hard.voted_for = verdict.last_word->voted_for;
    }
    damaged.found = std::move(verdict.found);
    return damaged;
}

template <files Files, class Clock>
void wal_engine<Files, Clock>::locate(damage& found) const {
    u64 seq = writer_.segment().seq;
    found.offset = writer_.end().offset;
    if (const wal_disk::log_point* point = places_.find(found.first)) {
        seq = point->segment;
        found.offset = point->offset;
    } else if (found.first <= base_.index) {
        seq = places_.lowest_segment();
        found.offset = 0;
    }
    found.file = wal_disk::path_of(options_->directory, {wal_disk::file_kind::segment, seq});
}

// wal-1 named and durable, then node.identity: a directory with an identity has a log.
template <files Files, class Clock>
result<recovered_log> wal_engine<Files, Clock>::open_new(const identity& who) noexcept {
    identity_ = {who, {}};
    if (who.incarnation == 0) {
        u64 mixed = seed_;
        identity_.self.incarnation = incarnation_from(prng::scramble(mixed));
    }
    if (auto done = identities_.make_name_durable(); !done) return done.why();
    if (auto done = writer_.create(identity_.self); !done) return done.why();
    if (auto done = writer_.secure(wal_disk::frame_header_bytes); !done) return done.why();
    if (auto done = writer_.sync_mark({}, {}); !done) return done.why();
    if (auto done = identities_.write(identity_); !done) return done.why();
    const wal_disk::segment_header& first = writer_.segment();
    places_.reserve();
    places_.begin_segments(first.seq);
    places_.add_segment(first.seq, {first.bytes, first.nonce, first.filled});
    is_open_ = true;
    publish();
    recovered_log found;
    found.self = identity_.self;
    return found;
}

template <files Files, class Clock>
result<recovered_log> wal_engine<Files, Clock>::open_found(wal_verdict&& verdict,
                                                           node_identity&& stored) noexcept {
    const std::string path =
        wal_disk::path_of(options_->directory, {wal_disk::file_kind::segment, verdict.newest.seq});
    auto newest = files_.open(path, {true, false, false, false, options_->file_mode});
    if (!newest) return newest.why();
    // Whoever moved it here may have died before that was durable.
    if (auto done = identities_.make_name_durable(); !done) return done.why();
    if (auto done = settle(verdict, *newest); !done) return done.why();
    hard_ = verdict.log.hard();
    last_ = verdict.log.last();
    base_ = verdict.log.base().at;
    fence_ = verdict.log.fence();
    places_ = std::move(verdict.log.places());
    draft_.end = last_;
    if (auto done = writer_.resume(std::move(*newest), verdict.newest, verdict.end,
                                   verdict.placeholder_copy);
        !done)
        return done.why();
    if (auto done = writer_.sync_mark(hard_, last_); !done) return done.why();
    // After its early seal is gone for good.
    if (verdict.placeholder != 0) verdict.stale.push_back(verdict.placeholder);
    if (auto done = drop_stale(verdict); !done) return done.why();
    identity_ = std::move(stored);
    is_open_ = true;
    publish();
    recovered_log found;
    found.self = identity_.self;
    found.hard = hard_;
    found.fence = fence_;
    found.peers = identity_.peers;
    found.base = verdict.log.base();
    found.last = last_;
    found.term_runs = std::move(verdict.log.term_runs());
    found.members = std::move(verdict.log.members());
    found.highest_level = verdict.log.highest_level();
    return found;
}

// Zeroes the cut, writes what may never have reached the disk, and syncs whatever is kept: an
// earlier life of this process may have written it and never synced, or in vain.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::settle(const wal_verdict& verdict,
                                              typename Files::handle& newest) noexcept {
    const byte_span sector = byte_span(wal_disk::zero_bytes).first(wal_disk::sector_bytes);
    for (const u64 offset : verdict.cut) {
        if (auto done = files_.write_at(newest, offset, std::span(&sector, 1)); !done) return done;
    }
    if (auto done = write_header(verdict, newest); !done) return done;
    if (auto done = write_unproven(verdict, newest); !done) return done;
    if (auto done = files_.sync_data(newest); !done) return done;
    // The newest segment's name before the seal that says it exists: power lost between the two
    // would leave a sealed log whose next file is missing (row 4).
    if (auto done = files_.sync_directory(options_->directory); !done) return done;
    if (verdict.has_predecessor) {
        if (auto done = write_seal(verdict); !done) return done;
    }
    for (u64 seq = verdict.log.places().lowest_segment(); seq < verdict.newest.seq; ++seq) {
        const auto path =
            wal_disk::path_of(options_->directory, {wal_disk::file_kind::segment, seq});
        auto file = files_.open(path, {true, false, false, false, options_->file_mode});
        if (!file) return file.why();
        if (auto done = files_.sync_data(*file); !done) return done;
    }
    return {};
}

// After a failed sync the system counts its pages as clean: they are still read, and the next sync
// says that all is well and writes nothing (fsyncgate). Written again, the same bytes are dirty.
// With a disk that was waited for this is one frame, or none.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::write_unproven(const wal_verdict& verdict,
                                                      typename Files::handle& newest) noexcept {
    wal_disk::file_window<Files> window(files_, newest, verdict.newest.bytes);
    for (wal_disk::chain_place at = verdict.unproven; at.number != verdict.end.number;) {
        const auto seen = wal_disk::read_frame(window, verdict.newest, at);
        if (!seen) return seen.why();
        if (seen->verdict != wal_disk::frame_verdict::valid) {
            // Its page has just been dropped, and the disk never had it. The next open() cuts it.
            return error{errc::io, 0, detail::storage_errors.unsynced_frame_lost, at.offset};
        }
        if (auto done = files_.write_at(newest, at.offset, std::span(&seen->bytes, 1)); !done) {
            return done;
        }
        at = at.after(seen->header);
    }
    return {};
}

// A header that replaced a placeholder is unproven as long as the copy stands.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::write_header(const wal_verdict& verdict,
                                                    typename Files::handle& newest) noexcept {
    if (!verdict.placeholder_copy) return {};
    std::array<std::byte, wal_disk::segment_header_bytes> bytes{};
    wal_disk::store_segment_header(bytes, verdict.newest);
    const byte_span piece(bytes);
    return files_.write_at(newest, 0, std::span(&piece, 1));
}

// A crash in a rotation may have prevented it, or a failed sync; the same bytes if it is there.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::write_seal(const wal_verdict& verdict) noexcept {
    wal_disk::frame_header seal;
    seal.kind = wal_disk::frame_kind::seal;
    seal.number = verdict.before.number + 1;
    seal.chain = verdict.before.chain;
    seal.term = verdict.newest.hard.term;
    seal.voted_for = verdict.newest.hard.voted_for;
    seal.last = verdict.newest.last;
    std::array<std::byte, wal_disk::frame_header_bytes> bytes{};
    wal_disk::store_frame_header(bytes.data(), seal, verdict.predecessor.nonce,
                                 verdict.before.offset);
    const auto path = wal_disk::path_of(options_->directory,
                                        {wal_disk::file_kind::segment, verdict.predecessor.seq});
    auto file = files_.open(path, {true, false, false, false, options_->file_mode});
    if (!file) return file.why();
    const byte_span piece(bytes);
    return files_.write_at(*file, verdict.before.offset,
                           std::span(&piece, 1));  // synced with what is kept
}

// Segments below the run, or of a first start that never got its identity. Lowest first, as always.
template <files Files, class Clock>
result<void> wal_engine<Files, Clock>::drop_stale(const wal_verdict& verdict) noexcept {
    if (verdict.stale.empty()) return {};
    std::vector<u64> numbers;
    for (const u64 seq : verdict.stale) {
        numbers.push_back(spares_.fresh_number());
        const auto from =
            wal_disk::path_of(options_->directory, {wal_disk::file_kind::segment, seq});
        const auto to = wal_disk::path_of(options_->directory,
                                          {wal_disk::file_kind::unfinished, numbers.back()});
        if (auto done = files_.rename(from, to); !done) return done;
    }
    if (auto done = files_.sync_directory(options_->directory); !done) return done;
    for (const u64 number : numbers) spares_.retire(number, wal_disk::file_kind::unfinished);
    return {};
}

RAFTKIT_NAMESPACE_END
