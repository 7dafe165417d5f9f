#pragma once
// How a cycle of log_scrub reads: segment by segment, and in each frame by frame.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/storage.hpp>
#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/storage/wal/scan.hpp>
#include <raftkit/storage/wal/scrub.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace wal_disk {

template <class Files>
class scrub_cycle {
public:
    scrub_cycle(Files files, std::string directory) noexcept
        : files_(std::move(files)), directory_(std::move(directory)) {}

    result<log_scrubbed> step() noexcept;

private:
    using handle = typename Files::handle;
    static constexpr u64 step_bytes = u64{1} << 20;
    static constexpr u32 reads_max = 4;

    std::string path(u64 seq) const { return path_of(directory_, {file_kind::segment, seq}); }
    result<void> list() noexcept;
    result<std::optional<segment_header>> read_header(u64 seq, handle& file) noexcept;
    result<bool> is_unbegun(const segment_header& predecessor, handle& file) noexcept;
    result<log_scrubbed> begin_segment() noexcept;
    result<log_scrubbed> read_frames() noexcept;
    result<log_scrubbed> damaged(u64 seq, damaged_part part, u64 offset,
                                 const char* where) noexcept;

    Files files_;
    std::string directory_;
    std::vector<u64> segments_;  // rising
    std::size_t at_ = 0;         // the one that is read, or comes next
    std::optional<handle> file_;
    segment_header header_;
    std::optional<segment_header> next_;  // none: damaged, and nobody knows where this one ends
    chain_place place_;
    index_t last_;  // of the log, at `place_`
    u32 failed_reads_ = 0;
};

template <class Files>
result<log_scrubbed> scrub_cycle<Files>::step() noexcept {
    if (segments_.empty()) {
        if (const auto listed = list(); !listed) return listed.why();
    }
    if (file_) return read_frames();
    if (at_ + 1 < segments_.size()) return begin_segment();
    return log_scrubbed{0, true};
}

template <class Files>
result<void> scrub_cycle<Files>::list() noexcept {
    const auto names = files_.list(directory_);
    if (!names) return names.why();
    for (const std::string& name : *names) {
        const file_name parsed = parse_file_name(name);
        if (parsed.kind == file_kind::segment) segments_.push_back(parsed.number);
    }
    return {};
}

template <class Files>
auto scrub_cycle<Files>::read_header(u64 seq, handle& file) noexcept
    -> result<std::optional<segment_header>> {
    std::vector<std::byte> head(segment_header_bytes);
    const auto read = files_.read_at(file, 0, head);
    if (!read) return read.why();
    const auto size = files_.size(file);
    if (!size) return size.why();
    auto found = load_segment_header(byte_span(head).first(static_cast<std::size_t>(*read)));
    if (found && (found->seq != seq || found->bytes != *size || found->is_placeholder()))
        found.reset();
    return found;
}

// The header is a placeholder, or is being written.
template <class Files>
result<bool> scrub_cycle<Files>::is_unbegun(const segment_header& predecessor,
                                            handle& file) noexcept {
    const auto size = files_.size(file);
    if (!size) return size.why();
    file_window<Files> window(files_, file, *size);
    const auto copy = read_placeholder_copy(window, predecessor);
    if (!copy) return copy.why();
    return copy->has_value();
}

template <class Files>
result<log_scrubbed> scrub_cycle<Files>::begin_segment() noexcept {
    const u64 seq = segments_[at_], after = segments_[at_ + 1];
    auto own = files_.open(path(seq), file_mode{});
    auto other = own ? files_.open(path(after), file_mode{}) : result<handle>(own.why());
    if (!other) {
        ++at_;
        if (other.why().code == errc::not_found) return log_scrubbed{};  // retired, lowest first
        return other.why();
    }
    // Memory may still have what the disk lost. The newest one's pages belong to who writes it.
    if constexpr (requires { files_.forget_cached(*own); }) files_.forget_cached(*own);
    const auto header = read_header(seq, *own);
    if (!header) return header.why();
    auto next = read_header(after, *other);
    if (next && !*next && *header && after == segments_.back()) {
        const auto unbegun = is_unbegun(**header, *other);
        if (!unbegun) return unbegun.why();
        if (*unbegun) {  // this one is still being written
            ++at_;
            return log_scrubbed{2 * segment_header_bytes};
        }
        next = read_header(after, *other);  // the copy went after the header was written
    }
    if (!next) return next.why();
    next_ = *next;
    if (!*header) {
        ++at_;
        return damaged(seq, damaged_part::log, 0, detail::storage_errors.scrub_header);
    }
    header_ = **header;
    place_ = {segment_header_bytes, header_.last_frame, header_.chain};
    last_ = header_.last.index;
    file_.emplace(std::move(*own));
    // Nobody else will look at that one before the next start.
    if (!next_ && after == segments_.back())
        return damaged(after, damaged_part::hard_state, 0,
                       detail::storage_errors.scrub_newest_header);
    return log_scrubbed{2 * segment_header_bytes};
}

template <class Files>
result<log_scrubbed> scrub_cycle<Files>::read_frames() noexcept {
    file_window<Files> window(files_, *file_, header_.bytes);
    const u64 begun = place_.offset;
    while (place_.offset - begun < step_bytes) {
        const auto seen = read_frame(window, header_, place_);
        const bool is_unreadable = detail::is_unreadable(seen.why());
        if (!seen && !is_unreadable) return seen.why();
        if (is_unreadable && ++failed_reads_ < reads_max) break;  // The next step rereads.
        failed_reads_ = 0;
        if (seen && seen->verdict == frame_verdict::valid) {
            place_ = place_.after(seen->header);
            last_ = seen->header.last.index;
            continue;
        }
        const bool whole =
            !next_ || (place_.number == next_->last_frame && place_.chain == next_->chain);
        file_.reset();
        const u64 seq = segments_[at_++];
        if (is_unreadable)
            return damaged(seq, damaged_part::log, place_.offset,
                           detail::storage_errors.unreadable_sector);
        if (!whole)
            return damaged(seq, damaged_part::log, place_.offset,
                           detail::storage_errors.scrub_frame);
        break;
    }
    return log_scrubbed{place_.offset - begun};
}

// Unless its file was retired, and perhaps written again, while it was read. Names are never used
// again.
template <class Files>
result<log_scrubbed> scrub_cycle<Files>::damaged(u64 seq, damaged_part part, u64 offset,
                                                 const char* where) noexcept {
    const auto there = files_.open(path(seq), file_mode{});
    if (!there && there.why().code != errc::not_found) return there.why();
    log_scrubbed seen;
    if (there) {
        const index_t last = next_ ? next_->last.index : index_t{};
        seen.found = damage{part, last_.next(), last, offset, where, path(seq)};
    }
    return seen;
}

}  // namespace wal_disk

template <class Files>
log_scrub<Files>::log_scrub(Files files, std::string directory) noexcept
    : cycle_(new wal_disk::scrub_cycle<Files>(std::move(files), std::move(directory))) {}
template <class Files>
log_scrub<Files>::log_scrub(log_scrub&&) noexcept = default;
template <class Files>
log_scrub<Files>& log_scrub<Files>::operator=(log_scrub&&) noexcept = default;
template <class Files>
log_scrub<Files>::~log_scrub() = default;
template <class Files>
result<log_scrubbed> log_scrub<Files>::step() noexcept {
    return cycle_->step();
}

#if defined(RAFTKIT_IMPL)
template class log_scrub<posix_files>;
#elif defined(RAFTKIT_COMPILED)
extern template class log_scrub<posix_files>;
#endif

RAFTKIT_NAMESPACE_END
