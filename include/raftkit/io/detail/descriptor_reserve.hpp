#pragma once
// A process-wide reserve of file descriptors for the nodes' files. When the process has run out of
// descriptors, opening a file releases one from the reserve, and closing a file refills it. The log
// can thus open its next segment no matter how many clients are connected.

#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <atomic>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class descriptor_reserve {
public:
    // Enough for the files that a node has open at once: a segment, a directory and snapshot files.
    static constexpr std::size_t count = 8;

    // Enables and fills the reserve.
    void enable() noexcept {
        enabled_.store(true, std::memory_order_relaxed);
        refill();
    }
    // Replaces missing descriptors, as far as the system allows. Does nothing before enable().
    void refill() noexcept {
        if (!enabled_.load(std::memory_order_relaxed)) return;
        for (std::atomic<int>& each : slots_) {
            if (each.load(std::memory_order_relaxed) != empty) continue;
            const int made = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
            if (made < 0) return;
            int before = empty;
            if (!each.compare_exchange_strong(before, made + 1)) ::close(made);
        }
    }
    // Closes one reserved descriptor, and returns false if there is none. Another thread may take
    // the freed descriptor first.
    bool release_one() noexcept {
        for (std::atomic<int>& each : slots_) {
            const int kept = each.exchange(empty);
            if (kept == empty) continue;
            ::close(kept - 1);
            return true;
        }
        return false;
    }
    // Calls `open()` and returns its result. As long as the call fails because no descriptor is
    // available, closes one reserved descriptor and retries.
    template <class Open>
    int open_with(Open open) noexcept {
        int made = open();
        while (made < 0 && (errno == EMFILE || errno == ENFILE) && release_one()) made = open();
        return made;
    }

private:
    // A slot holds its descriptor plus one, so that a zero-initialized reserve is empty.
    static constexpr int empty = 0;

    std::array<std::atomic<int>, count> slots_{};
    std::atomic<bool> enabled_{false};
};

inline descriptor_reserve descriptors_for_files;

/// Returns whether the process has used three quarters of its descriptors. `newest` was just
/// opened, and is therefore the lowest one that was free.
inline bool is_in_last_quarter(int newest) noexcept {
    rlimit limit{};
    return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 &&
           static_cast<rlim_t>(newest) >= limit.rlim_cur / 4 * 3;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
