#pragma once
// Names the entry at which `apply` crashes the process. While the applier replays the log that the
// node had at startup, an unsynced file holds the first and last index of the entries in progress.
// A crash leaves the file behind, and the next start reports it.
//
// The entry that has crashed a running node is near the end of its log, so the last entries are
// applied one by one. So are the entries of a reported batch. The file is only a diagnostic, and
// its errors are ignored.

#include <array>
#include <cstdio>
#include <string>
#include <utility>

#include <raftkit/core/run.hpp>
#include <raftkit/node/clocks.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class replay_marker {
public:
    /// Reports the marker of the previous process, if there is one. The replay ends at `last`.
    [[gnu::cold]] replay_marker(std::string path, index_t last, u64 tail_entries)
        : path_(std::move(path)), last_(last), tail_entries_(tail_entries) {
        file_ = std::fopen(path_.c_str(), "re");
        if (file_ == nullptr) return;
        std::array<std::byte, 2 * sizeof(u64)> stored{};
        if (std::fread(stored.data(), stored.size(), 1, file_) == 1) {
            suspect_first_ = {load_le<u64>(stored.data())};
            suspect_last_ = {load_le<u64>(stored.data() + sizeof(u64))};
        }
        if (suspect_first_) report();
        clear();
    }

    bool covers(index_t at) const noexcept { return at <= last_; }

    /// Returns the first batch of `entries`, and records that it is in progress.
    run_view mark_next(const run_view& entries, clock_fn clock) noexcept {
        const index_t last = end_of_batch(entries, clock);
        if (file_ == nullptr) file_ = std::fopen(path_.c_str(), "we");
        std::array<std::byte, 2 * sizeof(u64)> stored{};
        store_le(stored.data(), entries.first.value);
        store_le(stored.data() + sizeof(u64), last.value);
        if (file_ != nullptr && std::fwrite(stored.data(), stored.size(), 1, file_) == 1) {
            (void)std::fflush(file_);
            std::rewind(file_);
        }
        return entries.slice(entries.first, last);
    }

    /// Removes the file, because no entry is in progress.
    void clear() noexcept {
        marked_at_ = never;
        if (file_ == nullptr) return;
        (void)std::fclose(std::exchange(file_, nullptr));
        (void)std::remove(path_.c_str());
    }

private:
    index_t end_of_batch(const run_view& entries, clock_fn clock) noexcept {
        const bool is_suspect = entries.first <= suspect_last_ && suspect_first_ <= entries.last();
        if (is_suspect) return entries.first;
        if (clock == nullptr || entries.last().value + tail_entries_ <= last_.value)
            return entries.last();
        if (entries.first.value + tail_entries_ <= last_.value)
            return {last_.value - tail_entries_};
        // The time for single entries is limited, because a state machine may sync each batch.
        const instant now = clock();
        time_left_ = time_left_ - (now - earliest(std::exchange(marked_at_, now), now));
        return time_left_.ns > 0 ? entries.first : entries.last();
    }

    void report() const {
        const std::string first = std::to_string(suspect_first_.value);
        const std::string entries =
            suspect_first_ == suspect_last_
                ? "entry " + first
                : "entries " + first + " to " + std::to_string(suspect_last_.value);
        (void)std::fprintf(
            stderr,
            "raftkit: %s shows that the previous process ended while it was applying %s. If it "
            "crashed, see 'Find the command that crashes apply' in the runbook\n",
            path_.c_str(), entries.c_str());
    }

    std::string path_;
    index_t last_, suspect_first_, suspect_last_;
    u64 tail_entries_;
    duration time_left_ = microseconds(20) * static_cast<i64>(tail_entries_);
    instant marked_at_ = never;
    std::FILE* file_ = nullptr;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
