#pragma once
// Reads the segment files of a wal directly, in the caller's thread. Replay uses this because it is
// synchronous with every runner, and salvage because it can continue after a corrupt frame.

#include <raftkit/storage/shared/detail/record.hpp>
#include <raftkit/storage/wal/detail/tolerant_files.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

using detail::list_segments;
using detail::tolerant_files;

// Visits the contents of the frames that cover a range of sequence numbers.
template <files Files>
class frame_reader {
public:
    // If `skips_corruption` is false, the reader leaves a segment at its first invalid frame.
    frame_reader(Files& files, const std::string& directory, bool skips_corruption) noexcept
        : files_(&files), directory_(&directory), skips_corruption_(skips_corruption) {}

    // Calls `visit(sequence, record)`, which returns an error, for each intact record from `first`
    // to `last`. The caller must detect the records that are missing.
    template <class Visit>
    error read(std::span<const wal_disk::segment_header> segments, u64 first, u64 last,
               Visit visit) {
        for (std::size_t i = 0; i < segments.size() && segments[i].last.index.value < last; ++i) {
            if (i + 1 < segments.size() && segments[i + 1].last.index.value < first) continue;
            if (const error why = read_segment(segments[i], first, last, visit)) return why;
        }
        return {};
    }

    u64 base = 0;        // The highest base of the wal that read() has seen.
    u64 last_frame = 0;  // The number of the last valid frame that read() has seen.

private:
    template <class Visit>
    error read_segment(const wal_disk::segment_header& segment, u64 first, u64 last, Visit& visit) {
        auto file = files_->open(
            wal_disk::path_of(*directory_, {wal_disk::file_kind::segment, segment.seq}),
            file_mode{});
        if (!file) return file.why();
        wal_disk::file_window<Files> window(*files_, *file, segment.bytes);
        base = std::max(base, segment.base.index.value);
        wal_disk::chain_place place{wal_disk::segment_header_bytes, segment.last_frame,
                                    segment.chain};
        while (place.offset < segment.bytes) {
            const auto frame = wal_disk::read_frame(window, segment, place);
            if (!frame) return frame.why();
            if (frame->verdict != wal_disk::frame_verdict::valid) {
                if (!skips_corruption_) break;
                if (const error why = find_next_frame(window, segment, place)) return why;
                continue;
            }
            if (const error why = read_records(frame->body(), first, last, visit)) return why;
            last_frame = frame->header.number;
            if (frame->header.last.index.value >= last) break;
            place = place.after(frame->header);
        }
        return {};
    }

    template <class Visit>
    error read_records(byte_span body, u64 first, u64 last, Visit& visit) {
        const run_view::iterator end(body.data() + body.size());
        for (run_view::iterator at(body.data()); at != end; ++at) {
            const entry_view entry = *at;
            const u64 sequence = entry.at.index.value;
            const auto kind = static_cast<wal_disk::local_record>(entry.kind);
            if (kind == wal_disk::local_record::base || kind == wal_disk::local_record::reset)
                base = std::max(base, sequence);
            if (entry.kind != entry_kind::command || sequence < first || sequence > last) continue;
            if (const error why = visit(sequence, entry.body)) return why;
        }
        return {};
    }

    // Moves `place` to the next header of a later frame, or to the end of the segment. The checksum
    // of a header covers its offset and the segment's nonce, so no other data can pass for one.
    static error find_next_frame(wal_disk::file_window<Files>& window,
                                 const wal_disk::segment_header& segment,
                                 wal_disk::chain_place& place) noexcept {
        while ((place.offset += wal_disk::sector_bytes) < segment.bytes) {
            const auto bytes = window.at(place.offset, wal_disk::frame_header_bytes);
            if (!bytes) return bytes.why();
            if (bytes->empty()) place.offset = segment.bytes;  // The file is too short.
            const auto header = wal_disk::load_frame_header(*bytes, segment.nonce, place.offset);
            if (!header || header->number <= place.number) continue;
            place = {place.offset, header->number - 1, header->chain};
            break;
        }
        return {};
    }

    Files* files_;
    const std::string* directory_;
    bool skips_corruption_;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
