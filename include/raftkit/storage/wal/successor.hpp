#pragma once
// Renames a spare file to the next segment of a busy log in advance, concurrently with the commits.
// The contents of the segment header are not known yet, so the file gets a placeholder header.
// Recovery does not treat such a file as part of the log (row 7 of the recovery table in
// storage/wal/README.md).
//
//   none ─want()─▶ wanted ─placeholder, sync─▶ headed ─rename─▶ renamed ─sync dir──▶ named
//     ▲                                                            │                   │
//     └───────────── claim(); before the rename, it cancels ◀──────┴───────────────────┘

#include <array>
#include <atomic>
#include <mutex>

#include <raftkit/storage/wal/prepare.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace wal_disk {

// step() may run on a background thread, concurrently with the other member functions.
template <files Files>
class segment_successor {
public:
    segment_successor(Files files, const wal_options& options, segment_preparer<Files>& spares)
        : files_(files), options_(&options), spares_(&spares) {}
    segment_successor(segment_successor&&) = delete;

    // Requests that the segment after `current` be prepared. Returns true if the request is new.
    // Returns false and does nothing if that segment was requested before.
    bool want(const segment_header& current) noexcept;
    // Returns true if the next segment's file name is durable. Only then may the current segment
    // get a seal, which is the record that states that the next segment exists.
    bool named() const noexcept { return stage_.load() == stage::named; }
    bool holds_spare() const noexcept { return stage_.load() >= stage::placeholder_written; }
    // Waits for a concurrent step() to complete. Returns true if the spare file has been renamed to
    // the next segment. Otherwise cancels the request made by want() and returns false.
    result<bool> settle() noexcept;
    // Calls settle() and returns its result. If the result is true, the caller takes over the
    // renamed segment file.
    result<bool> claim() noexcept {
        const result<bool> renamed = settle();
        if (renamed && *renamed) stage_ = stage::none;
        return renamed;
    }

    bool wanting() const noexcept {
        const stage now = stage_.load();
        return now == stage::wanted || now == stage::placeholder_written;
    }
    // Performs the next step, which either writes the placeholder header or renames the file, and
    // costs one sync. After any error other than a lack of file descriptors, it is unknown which
    // name the file has on disk. A deleted spare is no error.
    result<void> step() noexcept;

private:
    enum class stage : u8 { none, wanted, placeholder_written, renamed, named };

    void write_placeholder() noexcept;
    result<void> rename_spare() noexcept;

    Files files_;
    const wal_options* options_;
    segment_preparer<Files>* spares_;
    std::atomic<stage> stage_{stage::none};
    segment_header placeholder_;  // changes only while the stage is none
    std::mutex step_mutex_;       // held throughout a step; protects the members below
    u64 spare_ = 0;
    error failed_;
    std::string from_, to_;
    std::array<std::byte, segment_header_bytes> bytes_{};
};

template <files Files>
bool segment_successor<Files>::want(const segment_header& current) noexcept {
    if (placeholder_.seq == current.seq + 1) return false;
    RAFTKIT_ASSERT(stage_.load() == stage::none);
    placeholder_ = placeholder_after(current, options_->segment_bytes);
    stage_ = stage::wanted;
    return true;
}

template <files Files>
result<bool> segment_successor<Files>::settle() noexcept {
    const std::lock_guard hold(step_mutex_);
    if (failed_) return failed_;
    if (stage_.load() >= stage::renamed) return true;
    if (stage_.exchange(stage::none) == stage::placeholder_written)
        spares_->retire(spare_, file_kind::spare);
    return false;
}

template <files Files>
result<void> segment_successor<Files>::step() noexcept {
    const std::lock_guard hold(step_mutex_);
    if (stage_.load() == stage::placeholder_written) return rename_spare();
    if (stage_.load() == stage::wanted) write_placeholder();
    return {};
}

// Writes the placeholder header into a spare file. Nothing depends on that header yet, so a failure
// is not reported: the log then prepares its next segment synchronously.
template <files Files>
void segment_successor<Files>::write_placeholder() noexcept {
    spare_ = spares_->ready() > 1 ? spares_->take() : 0;  // never take the last spare file
    if (spare_ == 0) return stage_.store(stage::none);
    name_file(from_, options_->directory, {file_kind::spare, spare_});
    store_segment_header(bytes_, placeholder_);
    const byte_span piece(bytes_);
    auto file = files_.open(from_, {true, false, false, false, options_->file_mode});
    const auto put = [&](u64 at) { return files_.write_at(*file, at, std::span(&piece, 1)); };
    if (file && put(0) && put(placeholder_.bytes - page_bytes) && files_.sync_data(*file))
        return stage_.store(stage::placeholder_written);
    if (file || file.why().os == ENOENT) {
        spares_->discard(spare_);
    } else {
        spares_->retire(spare_, file_kind::spare);
    }
    stage_ = stage::none;
}

// Renames the spare and syncs the directory. If no file descriptor is available for the sync, the
// rotation syncs the directory later.
template <files Files>
result<void> segment_successor<Files>::rename_spare() noexcept {
    name_file(to_, options_->directory, {file_kind::segment, placeholder_.seq});
    const result<void> renamed = files_.rename(from_, to_);
    if (!renamed && detail::lacks_descriptor(renamed.why())) return renamed;
    if (renamed.why().os == ENOENT) {  // The spare was deleted, so the rotation takes another.
        stage_ = stage::none;
        return {};
    }
    stage_ = stage::renamed;
    failed_ = renamed.why();
    if (failed_) return failed_;
    const result<void> synced = files_.sync_directory(options_->directory);
    if (synced) stage_ = stage::named;
    if (!synced && !detail::lacks_descriptor(synced.why())) failed_ = synced.why();
    return failed_;
}

}  // namespace wal_disk

RAFTKIT_NAMESPACE_END
