#pragma once
// Turns obsolete segments into spares, which are files that wait to be reused as new segments. The
// segments are renamed in ascending order, and the directory is synced before any file is reused,
// so the remaining segments are still consecutive after a crash.

#include <mutex>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/storage/wal/prepare.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace wal_disk {

// Thread-safe: two threads may call run(), concurrently with add().
template <files Files>
class segment_retirer {
public:
    segment_retirer(Files files, const wal_options& options, segment_preparer<Files>& spares)
        : files_(files), options_(&options), spares_(&spares) {
        queued_.reserve(64);
        renamed_.reserve(64);
    }
    segment_retirer(segment_retirer&&) = delete;

    // Queues segment number `seq` for retirement. It must be higher than the numbers queued before.
    // `becomes` selects whether the file is renamed to a spare, which will be reused, or to an
    // unfinished spare, which will be deleted.
    void add(u64 seq, file_kind becomes) {
        const std::lock_guard hold(queue_mutex_);
        queued_.push_back({becomes, seq});
        has_work_ = true;
    }
    bool wanting() const noexcept { return has_work_.load(); }
    // Retires all queued segments. If the call fails for lack of file descriptors, the caller may
    // retry it. Any other error is permanent, and every later call returns it.
    result<void> run() noexcept;

private:
    result<void> rename_queued() noexcept;

    Files files_;
    const wal_options* options_;
    segment_preparer<Files>* spares_;
    std::mutex queue_mutex_;  // protects queued_; never held during I/O
    // The queued segments: the number that each has now, and the kind of file that it will become.
    detail::lean_vector<file_name> queued_;
    std::atomic<bool> has_work_{false};
    std::mutex run_mutex_;  // held throughout run(); protects the members below
    detail::lean_vector<file_name> renamed_;
    error failed_;
    std::string from_, to_;
};

template <files Files>
result<void> segment_retirer<Files>::run() noexcept {
    const std::lock_guard hold(run_mutex_);
    if (failed_) return failed_;
    result<void> done = rename_queued();
    if (done && !renamed_.empty()) done = files_.sync_directory(options_->directory);
    if (!done) {
        if (!detail::lacks_descriptor(done.why())) failed_ = done.why();
        return done;
    }
    for (const file_name& each : renamed_) spares_->retire(each.number, each.kind);
    renamed_.clear();
    const std::lock_guard lists(queue_mutex_);
    has_work_ = !queued_.empty();
    return {};
}

template <files Files>
result<void> segment_retirer<Files>::rename_queued() noexcept {
    std::unique_lock hold(queue_mutex_);
    std::size_t count = 0;
    result<void> done;
    while (done && count < queued_.size()) {
        const file_name next = queued_[count];
        hold.unlock();
        const file_name spare{next.kind, spares_->fresh_number()};
        name_file(from_, options_->directory, {file_kind::segment, next.number});
        name_file(to_, options_->directory, spare);
        done = files_.rename(from_, to_);
        if (done) renamed_.push_back(spare);
        if (done) ++count;
        hold.lock();
    }
    queued_.erase(queued_.begin(), queued_.begin() + static_cast<std::ptrdiff_t>(count));
    return done;
}

}  // namespace wal_disk

RAFTKIT_NAMESPACE_END
