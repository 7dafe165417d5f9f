#pragma once
// Replays the part of a corrupt log that follows its last corrupt frame. If a snapshot covers all
// earlier entries, the log has lost nothing, and repair.hpp rewrites it without a fence.
//
// Invariant: a log is returned only if it has every entry from its base to the last durable frame.

#include <raftkit/base/assert.hpp>
#include <raftkit/storage/wal/detail/tolerant_files.hpp>
#include <raftkit/storage/wal/recover.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace wal_disk {

template <files Files>
class suffix_replay {
public:
    /// `seen` must have a `last_word`.
    suffix_replay(const Files& files, const std::string& directory, const wal_verdict& seen)
        : files_(files),
          directory_(&directory),
          newest_(seen.newest.seq),
          durable_(std::max(seen.last_word->durable_before(), seen.newest.last_frame)) {}

    /// Returns the log after `snapshot`. Fails with `corrupt` if any of its entries is lost.
    result<log_replay> run(const log_base& snapshot) {
        const auto segments = detail::list_segments(files_, *directory_);
        if (!segments) return segments.why();
        for (const segment_header& each : *segments) {
            if (const error why = each.seq <= newest_ ? read_segment(each) : error{}) return why;
        }
        const log_id last = log_.last();
        if (at_.number < durable_ || log_.finish_after(snapshot) || log_.last() != last)
            return error{errc::corrupt, 0, detail::storage_errors.durable_frame_corrupt};
        const index_t base = log_.base().at.index;
        RAFTKIT_ASSERT(base == last.index || log_.places().find(base.next()) != nullptr);
        return std::move(log_);
    }

private:
    void restart(segment_header segment, log_id last) {
        segment.last = last;
        log_ = log_replay(segment);
        log_.begin_segment(segment);
    }

    error read_segment(const segment_header& segment) {
        auto file = files_.open(path_of(*directory_, {file_kind::segment, segment.seq}), {});
        if (!file) return file.why();
        file_window window(files_, *file, segment.bytes);
        if (log_.places().keeps(segment.seq - 1) && at_.number == segment.last_frame) {
            log_.begin_segment(segment);
        } else {
            restart(segment, segment.last);
        }
        at_ = {segment_header_bytes, segment.last_frame, segment.chain};
        while (at_.offset < segment.bytes) {
            const result<frame_seen> frame = read_frame(window, segment, at_);
            if (!frame) return frame.why();
            if (frame->verdict == frame_verdict::incompatible)
                return {errc::incompatible, 0, detail::storage_errors.frame_version,
                        frame->header.flags};
            if (frame->verdict == frame_verdict::invalid) {
                if (const error why = skip_sector(window, segment)) return why;
                continue;
            }
            if (const error why = log_.apply(frame->header, frame->body(), segment.seq, at_.offset))
                return why;
            at_ = at_.after(frame->header);
        }
        return {};
    }

    // The header of a durable frame says where the log ended after that frame, so the replay can
    // start over from there.
    error skip_sector(auto& window, const segment_header& segment) {
        const result<byte_span> bytes = window.at(at_.offset, frame_header_bytes);
        if (!bytes) return bytes.why();
        const auto header = load_frame_header(*bytes, segment.nonce, at_.offset);
        if (header && header->kind == frame_kind::data && header->number > at_.number &&
            header->number <= durable_) {
            restart(segment, header->last);
            at_ = at_.after(*header);
        } else {
            at_.offset += sector_bytes;
        }
        return {};
    }

    detail::tolerant_files<Files> files_;
    const std::string* directory_;
    u64 newest_;   // The number of the newest segment.
    u64 durable_;  // The number of the newest frame that is proven durable.
    log_replay log_;
    chain_place at_;
};

}  // namespace wal_disk
RAFTKIT_NAMESPACE_END
