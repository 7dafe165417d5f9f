#pragma once
// The clocks and the randomness of the operating system. Only drives, transports and main programs
// ask: everything below them is given its instants and its seed, so that a run can be repeated.

#include <time.h>
#include <unistd.h>

#include <raftkit/base/instant.hpp>

#if defined(__APPLE__)
#include <sys/random.h>
#endif

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
inline i64 clock_ns(clockid_t which) noexcept {
    timespec now{};
    ::clock_gettime(which, &now);
    return static_cast<i64>(now.tv_sec) * 1'000'000'000 + static_cast<i64>(now.tv_nsec);
}
// How long the calling thread has had a processor.
inline duration thread_time() noexcept { return {clock_ns(CLOCK_THREAD_CPUTIME_ID)}; }
}  // namespace detail

// Never goes back; comparable within one boot of one machine. On Linux it stands still while the
// machine is suspended, as steady_clock does.
inline instant monotonic_now() noexcept {
#if defined(__APPLE__)
    // CLOCK_MONOTONIC can step back on macOS. The steady_clock of libc++ also uses the raw clock.
    return {detail::clock_ns(CLOCK_MONOTONIC_RAW)};
#else
    return {detail::clock_ns(CLOCK_MONOTONIC)};
#endif
}

namespace suspension {

// How long the machine has been suspended, from a beginning that means nothing. Two clocks are read
// one after the other, and the thread may have to wait in between: the truth lies in here.
struct reading {
    duration least, most;
};
using clock = reading (*)() noexcept;

inline reading so_far() noexcept {
#if RAFTKIT_DETAIL_LINUX
    const instant before = monotonic_now();
    const instant all{detail::clock_ns(CLOCK_BOOTTIME)};
    return {all - monotonic_now(), all - before};
#else
    return {};  // Other systems are not checked for a suspension.
#endif
}

}  // namespace suspension

// Returns then, or a little later: a signal does not end it.
inline void sleep_until(instant then) noexcept {
    for (instant now = monotonic_now(); now < then; now = monotonic_now()) {
        const i64 left = (then - now).ns;
        const timespec wait{static_cast<time_t>(left / 1'000'000'000),
                            static_cast<long>(left % 1'000'000'000)};
        ::nanosleep(&wait, nullptr);
    }
}

// For people and time stamps; may jump, so nothing is ever ordered by it.
inline i64 unix_ns() noexcept { return detail::clock_ns(CLOCK_REALTIME); }
inline i64 unix_ms() noexcept { return unix_ns() / 1'000'000; }

// Never 0, so that 0 can mean "not drawn". Without a random device (a chroot, an old kernel) it
// falls back to what differs between two processes; no secret is made from it.
inline u64 os_random() noexcept {
    for (int attempt = 0; attempt < 4; ++attempt) {
        u64 drawn = 0;
        if (::getentropy(&drawn, sizeof drawn) == 0 && drawn != 0) return drawn;
    }
    u64 mixed = static_cast<u64>(unix_ns()) ^ (static_cast<u64>(::getpid()) << 40);
    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9ULL;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111ebULL;
    return (mixed ^ (mixed >> 31)) | 1;
}

RAFTKIT_NAMESPACE_END
