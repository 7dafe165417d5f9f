#pragma once
// Makes a data directory look like a disk of a given size. posix_files::free_bytes() then reports
// at most the unused part of that size for every path in the directory, so the log, the snapshot
// store and the state machine apply their usual rules for a small disk.
//
// A thread measures the directory, more often as it fills. Until the next measurement, everything
// that the process writes through posix_files counts as used. free_bytes() reads no directory.

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/directory_usage.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/io/thread.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class directory_limit {
public:
    directory_limit() = default;
    directory_limit(directory_limit&&) = delete;
    ~directory_limit() {
        if (!thread_.running()) return;
        std::unique_lock hold(all().guard);
        std::erase(all().limits, this);
        is_stopping_ = true;
        hold.unlock();
        stopping_.notify_all();
        thread_.join();
    }

    /// Limits `directory` to `bytes` until this object is destroyed, or does nothing if `bytes` is
    /// 0. Creates the directory. Fails with `invalid_option` if the log's segments are too large.
    error start(const std::string& directory, u64 bytes, u64 segment_bytes) {
        if (bytes == 0) return {};
        if (bytes / 8 < segment_bytes)
            return option_errors.directory_bytes_max.with(bytes, segment_bytes);
        if (directory.empty()) return {errc::invalid_option, 0, option_errors.directory};
        if (const error why = posix_files{}.make_directory(directory).why()) return why;
        root_ = resolve(directory);
        if (root_.empty()) return path_error(io_errors.status, errno, directory);
        bytes_ = bytes;
        clamp_free_bytes = &clamp;
        written_before_ = bytes_written;
        const directory_usage usage(root_);
        // Only further writes replace a segment, and this one would leave no space for them.
        if (usage.largest_segment > bytes - bytes / 8)
            return option_errors.directory_has_large_segment.with(bytes, usage.largest_segment);
        used_ = usage.total();
        slack_ = 4 * segment_bytes;
        ceiling_ = used_ > bytes ? used_ + slack_ : bytes;
        const auto body = [](void* self) noexcept { static_cast<directory_limit*>(self)->run(); };
        const std::lock_guard hold(all().guard);
        const error why = thread_.start(body, this).why();
        if (!why) all().limits.push_back(this);
        return why;
    }
    /// Returns the limit of `directory`, or 0. Thread-safe.
    static u64 of(const std::string& directory) {
        const std::string path = resolve(directory);
        const std::lock_guard hold(all().guard);
        const auto found = std::ranges::find(all().limits, path, &directory_limit::root_);
        return found != all().limits.end() ? (*found)->bytes_ : 0;
    }

private:
    static constexpr u64 urgent_save_bytes = 256 << 10;  // An urgent save leaves this much free.

    struct registry {
        std::mutex guard;  // Also protects the changing members of each limit.
        std::vector<const directory_limit*> limits;
    };
    static registry& all() {
        static auto* const never_destroyed = new registry;  // A node may run during exit().
        return *never_destroyed;
    }
    // Returns the canonical path with a final slash, or "".
    static std::string resolve(const std::string& path) {
        const std::unique_ptr<char, void (*)(void*)> found(::realpath(path.c_str(), nullptr),
                                                           &std::free);
        return found != nullptr ? std::string(found.get()) + "/" : "";
    }
    static u64 clamp(const std::string& directory, u64 free) noexcept {
        const std::string path = resolve(directory);
        const std::lock_guard hold(all().guard);
        for (const directory_limit* each : all().limits) {
            if (!path.starts_with(each->root_)) continue;
            const auto inside = std::string_view(path).substr(each->root_.size());
            free = std::min(free, std::max(each->unused_bytes(), free_bytes_min(inside)));
        }
        return free;
    }
    // A directory that is above its limit shrinks only through a save, so the snapshot store is
    // never told of less than an urgent save leaves free. On a real disk, a host's log then uses
    // that space to copy its last live records out of the old segments. The reserve for the next
    // snapshot is larger than this minimum, so the host still rejects ordinary commands.
    static u64 free_bytes_min(std::string_view subdirectory) noexcept {
        return subdirectory.starts_with("snap/") || subdirectory == "log/" ? urgent_save_bytes : 0;
    }
    u64 unused_bytes() const noexcept {
        return ceiling_ - std::min(ceiling_, used_ + (bytes_written - written_before_));
    }

    void run() noexcept {
        std::unique_lock hold(all().guard);
        for (duration pause{}; !stopping_.wait_for(hold, std::chrono::nanoseconds(pause.ns),
                                                   [this] { return is_stopping_; });) {
            hold.unlock();
            const instant began = monotonic_now();
            const u64 written = bytes_written;
            const directory_usage now(root_);
            const duration cost = monotonic_now() - began;
            hold.lock();
            const bool is_idle = written == written_before_ && now.total() == used_;
            if (!now.failure) {
                written_before_ = written;
                used_ = now.total();
                ceiling_ = std::clamp(used_ + slack_, bytes_, ceiling_);
            }
            // At 1 GB/s, the pause lasts for 1/32 of the unused space.
            const duration filling = nanoseconds(static_cast<i64>(unused_bytes() / 32));
            pause = std::max({std::min(filling, seconds(1)), milliseconds(is_idle ? 100 : 5),
                              std::min(cost * 20, seconds(10))});
        }
    }

    std::string root_;
    u64 bytes_ = 0, used_ = 0;
    // A directory that starts above its limit gets `slack_` for logging deletes. The ceiling then
    // follows its size down to the limit.
    u64 ceiling_ = 0, slack_ = 0;
    u64 written_before_ = 0;  // The value of bytes_written when the measurement of used_ began.
    bool is_stopping_ = false;
    std::condition_variable stopping_;
    thread thread_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
