#pragma once
// A log that lost acknowledged entries, but not its term and vote, becomes one that recovery
// accepts: behind a fence (core/README.md, R1 and R4). Nothing of the old files is touched before
// the new one has its name, and that is one rename; a crash before it finds the same damage again.
//
//   1  node.identity      one fence more is counted: peers forget what the last life acknowledged
//   2  spare-*.tmp        header | frame: term and vote, the fence, a reset if nothing is kept
//   3  named wal-*.log    the next number: goes on behind the last whole frame before the damage
//                         one further: what lies below a gap in the numbers is garbage
//
// The entries before the damage are kept if the newest snapshot is among them, or nothing of them
// is missing. Else the log begins anew at that snapshot, or at its very start.

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/storage/identity.hpp>
#include <raftkit/storage/wal/detail/replay_after.hpp>
#include <raftkit/storage/wal/jobs.hpp>
#include <raftkit/storage/wal/load.hpp>
#include <raftkit/storage/wal/options.hpp>
#include <raftkit/storage/wal/recover.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace marks {
RAFTKIT_DECLARE_MARK(wal_repaired_behind_the_front);
RAFTKIT_DECLARE_MARK(wal_repaired_anew);
}  // namespace marks

// What open() does about damage: tells it, or repairs what can be.
struct wal_mending {
    bool wanted = false;
    const log_base* snapshot = nullptr;  // the newest that is whole
    index_t reaches;           // what the machine applied, if nobody can bring it a snapshot
    bool may_truncate = true;  // Otherwise `snapshot` must cover every lost entry.
};

namespace wal_disk {

inline constexpr u64 fences_max = 0xffff;  // as many as an incarnation can count

template <files Files>
class wal_repair {
public:
    wal_repair(Files files, const wal_options& options, u64 seed) noexcept
        : files_(files), options_(&options), seed_(seed) {}

    // False: only a new directory helps (R5), and nothing was changed. Ensures: durable when it
    // returns true.
    [[gnu::cold]] result<bool> mend(wal_verdict& seen, node_identity& owner,
                                    const wal_mending& mending, identity_store<Files>& identities);
    /// Copies the entries after `snapshot` into a new log without a fence. Returns false if one of
    /// them is lost, or if the disk has no space for the copy, which `seen.found` then says.
    [[gnu::cold]] result<bool> skip_covered(wal_verdict& seen, const identity& owner,
                                            const log_base& snapshot);

private:
    static bool keeps_front(const wal_verdict& seen, const log_base* snapshot) noexcept {
        if (seen.row != 6) return false;
        return snapshot == nullptr || seen.log.holds(snapshot->at);
    }
    // Creates a segment with the frame of `records`, followed by all of `entries` if not null.
    [[gnu::cold]] result<void> write_segment(const wal_verdict& seen, segment_header header,
                                             frame_header frame, byte_span records,
                                             const log_replay* entries);
    [[gnu::cold]] result<void> fill_segment(typename Files::handle& file, segment_header& header,
                                            frame_header frame, byte_span records,
                                            const log_replay* entries);

    Files files_;
    const wal_options* options_;
    u64 seed_;
};

template <files Files>
result<bool> wal_repair<Files>::mend(wal_verdict& seen, node_identity& owner,
                                     const wal_mending& mending,
                                     identity_store<Files>& identities) {
    const u64 fences = owner.self.incarnation & fences_max;
    if (!seen.last_word || fences == fences_max) return false;
    const frame_header& word = *seen.last_word;
    const log_base* snapshot = mending.snapshot;
    const bool keeps = keeps_front(seen, snapshot);
    const log_base* anew = nullptr;
    if (!keeps) anew = snapshot != nullptr ? snapshot : &seen.log.base();
    // Without a snapshot only a log that begins at its very start can begin there again, and nobody
    // votes or follows without a configuration.
    if (anew != nullptr && snapshot == nullptr && anew->at.index) return false;
    const bool members_known = !(anew != nullptr ? *anew : seen.log.base()).members.members.empty();
    if (!members_known && (anew != nullptr || seen.log.members().empty())) return false;
    const log_id end = keeps ? seen.log.last() : anew->at;
    if (end.index < mending.reaches) return false;

    ++owner.self.incarnation;
    if (auto done = identities.write(owner); !done) return done.why();

    // The last acknowledged entry is unknown if the record of an earlier fence may be lost, or if
    // the lost frames may be newer than the header that proves their loss.
    const fence_mark mark{fences == 0 && !word.is_mark_copy(), word.last, word.term};
    std::vector<std::byte> records(record_bytes(fence_payload_bytes));
    store_fence_record(records.data(), mark);
    if (anew != nullptr) add_base_record(records, *anew, local_record::reset);

    segment_header next;
    next.owner = owner.self;
    next.seq = seen.newest.seq + (keeps ? 1 : 2);
    next.base = keeps ? seen.log.base().at : anew->at;
    next.last = end;
    next.hard = {word.term, word.voted_for,
                 std::min(seen.newest.hard.commit_hint, next.last.index)};
    next.last_frame = keeps ? seen.end.number : word.number;
    next.chain = keeps ? seen.end.chain : 0;
    frame_header frame;
    frame.records = anew != nullptr ? 2 : 1;
    if (auto done = write_segment(seen, next, frame, records, nullptr); !done) return done.why();
    if (keeps) {
        RAFTKIT_MARK(wal_repaired_behind_the_front);
    } else {
        RAFTKIT_MARK(wal_repaired_anew);
    }
    return true;
}

template <files Files>
result<bool> wal_repair<Files>::skip_covered(wal_verdict& seen, const identity& owner,
                                             const log_base& snapshot) {
    // The corrupt frames may have held a fence, or be newer than the copy of a mark.
    if (!seen.last_word || seen.last_word->is_mark_copy() || (owner.incarnation & fences_max) != 0)
        return false;
    const result<log_replay> rest = suffix_replay(files_, options_->directory, seen).run(snapshot);
    if (!rest) return detail::is_corrupt(rest.why()) ? result<bool>(false) : rest.why();
    std::vector<std::byte> records;
    add_base_record(records, rest->base(), local_record::reset);
    segment_header next;
    next.owner = owner;
    next.seq = seen.newest.seq + 2;
    next.base = next.last = rest->base().at;
    next.hard = {seen.last_word->term, seen.last_word->voted_for, next.base.index};
    next.last_frame = seen.last_word->number;
    frame_header frame;
    frame.records = 1;
    const result<void> done = write_segment(seen, next, frame, records, &*rest);
    if (done.why().code != errc::no_space) return done ? result<bool>(true) : done.why();
    seen.found->where = detail::storage_errors.skip_lacks_space;
    return false;
}

template <files Files>
result<void> wal_repair<Files>::write_segment(const wal_verdict& seen, segment_header header,
                                              frame_header frame, byte_span records,
                                              const log_replay* entries) {
    if (seen.has_unreadable_sectors) {
        if (auto done = detail::erase_unreadable_sectors(files_, options_->directory); !done)
            return done;
    }
    u64 number = 1;
    for (const auto* taken : {&seen.spares, &seen.unfinished}) {
        for (const u64 each : *taken) number = std::max(number, each + 1);
    }
    const std::string draft = path_of(options_->directory, {file_kind::unfinished, number});
    auto file = files_.open(draft, {true, true, true, false, options_->file_mode});
    if (!file) return file.why();
    header.nonce = segment_nonce(seed_, header.seq);
    frame.last = header.last;
    if (auto done = fill_segment(*file, header, frame, records, entries); !done) {
        (void)files_.remove(draft);
        return done;
    }
    if (auto done = files_.sync_data(*file); !done) return done;
    const std::string name = path_of(options_->directory, {file_kind::segment, header.seq});
    if (auto done = files_.rename(draft, name); !done) return done;
    return files_.sync_directory(options_->directory);
}

template <files Files>
result<void> wal_repair<Files>::fill_segment(typename Files::handle& file, segment_header& header,
                                             frame_header frame, byte_span records,
                                             const log_replay* entries) {
    std::vector<std::byte> bytes(segment_header_bytes);
    chain_place at{segment_header_bytes, header.last_frame, header.chain};
    frame.term = header.hard.term;
    frame.voted_for = header.hard.voted_for;
    const auto write_frame = [&](byte_span body) {
        frame.bytes = static_cast<u32>(frame_header_bytes + body.size());
        frame.number = at.number + 1;
        frame.chain = at.chain;
        body_checksum sum(header.nonce, at.offset);
        sum.add_records(body);
        frame.body_crc = sum.value();
        store_frame_header(bytes.data(), frame, header.nonce, at.offset);
        const std::array<byte_span, 2> pieces{byte_span(bytes).first(frame_header_bytes), body};
        return files_.write_at(file, std::exchange(at, at.after(frame)).offset, pieces);
    };
    if (auto done = write_frame(records); !done) return done;
    log_reader reader(detail::tolerant_files<Files>(files_), options_->directory);
    while (entries != nullptr && frame.last != entries->last()) {
        const load_request request{{}, frame.last.index.next(), entries->last().index, 1U << 20};
        const loaded read = reader.load(entries->places(), header.base.index, request);
        if (read.status) return read.status;
        for (const run& each : read.entries) {
            frame.records = static_cast<u16>(each.view().count);
            frame.last = {each.view().last(), each.view().term};
            if (auto done = write_frame(each.view().span()); !done) return done;
        }
    }
    header.bytes =
        std::max(options_->segment_bytes, oversize_bytes(at.offset - segment_header_bytes));
    // Without a mark, open() would write the last frame again, and a power cut could tear it.
    frame.kind = frame_kind::mark;
    frame.records = 0;
    if (auto done = write_frame({}); !done) return done;
    if (auto done = files_.truncate(file, header.bytes); !done) return done;
    store_segment_header(bytes, header);
    const byte_span piece(bytes);
    return files_.write_at(file, 0, std::span(&piece, 1));
}

}  // namespace wal_disk

RAFTKIT_NAMESPACE_END
