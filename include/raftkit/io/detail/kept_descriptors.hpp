#pragma once
// Descriptors that a process keeps back for the files of its nodes. Once it has no other left, each
// file that is opened takes one of these, and the next one that is closed takes its place: a log
// gets its next segment however many clients hold a socket.

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <atomic>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class kept_descriptors {
public:
    // Of files that a node opens at the same time: a segment, a directory, some of a snapshot.
    static constexpr std::size_t count = 8;

    // From now on.
    void keep() noexcept {
        keeps_.store(true, std::memory_order_relaxed);
        refill();
    }
    // As many as are missing and the system has.
    void refill() noexcept {
        if (!keeps_.load(std::memory_order_relaxed)) return;
        for (std::atomic<int>& each : places_) {
            if (each.load(std::memory_order_relaxed) != empty) continue;
            const int made = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
            if (made < 0) return;
            int before = empty;
            if (!each.compare_exchange_strong(before, made + 1)) ::close(made);
        }
    }
    // One that was kept is free now, for whoever is first. False: there was none.
    bool give() noexcept {
        for (std::atomic<int>& each : places_) {
            const int kept = each.exchange(empty);
            if (kept == empty) continue;
            ::close(kept - 1);
            return true;
        }
        return false;
    }
    // What `open` returns: tried until there is a descriptor for it, or none is kept any more.
    template <class Open>
    int open_with(Open open) noexcept {
        int made = open();
        while (made < 0 && (errno == EMFILE || errno == ENFILE) && give()) made = open();
        return made;
    }

private:
    static constexpr int empty = 0;  // else the descriptor and one, so that nothing has to be begun

    std::array<std::atomic<int>, count> places_{};
    std::atomic<bool> keeps_{false};
};

inline kept_descriptors descriptors_for_files;

}  // namespace detail

RAFTKIT_NAMESPACE_END
