#pragma once
// A copy of this process that writes what it has in memory into a pipe, and ends: the pages are
// shared until somebody writes to them, so that what the child sees stands still.
//
//   result<child_output> from = run_in_child([&](child_input& to) { return to.write(bytes); });
//   auto got = from->read(room);  // 0: it has said all
//
// The child has one thread and this function alone. It may allocate and read memory, but must not
// wait for anything that another thread was to do: locks that were held when it was made stay held.
// It keeps no descriptor but its pipe, so no lock and no connection lives on in it.

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <utility>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/errors/io.hpp>
#include <raftkit/base/result.hpp>

#if RAFTKIT_DETAIL_LINUX
#include <sys/prctl.h>
#endif

RAFTKIT_NAMESPACE_BEGIN

class child_input {
public:
    explicit child_input(int fd) noexcept : fd_(fd) {}
    // All of it; false: nobody reads any more.
    bool write(byte_span bytes) noexcept {
        while (!bytes.empty()) {
            const auto taken = ::write(fd_, bytes.data(), bytes.size());
            if (taken < 0 && errno == EINTR) continue;
            if (taken <= 0) return false;
            bytes = bytes.subspan(static_cast<std::size_t>(taken));
        }
        return true;
    }

private:
    int fd_;
};

// Ends the child, if it still runs, and takes its end back from the system.
class child_output {
public:
    child_output(int fd, pid_t child) noexcept : fd_(fd), child_(child) {}
    child_output(child_output&& other) noexcept
        : fd_(std::exchange(other.fd_, -1)), child_(std::exchange(other.child_, 0)) {}
    child_output& operator=(child_output&& other) noexcept {
        std::swap(fd_, other.fd_);
        std::swap(child_, other.child_);
        return *this;
    }
    ~child_output() {
        if (fd_ >= 0) ::close(fd_);
        if (child_ > 0) ::kill(child_, SIGKILL);
        (void)reap();
    }

    // Blocks until there is something. 0: the child said all and ended well; `io` if it did not.
    result<u64> read(mutable_byte_span into) noexcept {
        for (;;) {
            const auto got = ::read(fd_, into.data(), into.size());
            if (got > 0) return static_cast<u64>(got);
            if (got < 0 && errno == EINTR) continue;
            if (got < 0) return error{errc::io, errno, detail::io_errors.child_read};
            if (const int how = reap(); how != 0)
                return error{errc::io, 0, detail::io_errors.child_exited, static_cast<u64>(how)};
            return u64{0};
        }
    }

private:
    // How it ended, as waitpid() says it; 0 again afterwards.
    int reap() noexcept {
        int how = 0;
        if (child_ <= 0) return ended_;
        while (::waitpid(child_, &how, 0) < 0 && errno == EINTR) continue;
        child_ = 0;
        return ended_ = how;
    }

    int fd_;
    pid_t child_;
    int ended_ = 0;
};

namespace detail {

[[noreturn]] inline void end_child(bool well) noexcept { ::_exit(well ? 0 : 1); }

inline void close_all_but(int kept) noexcept {
#if defined(__FreeBSD__) || (RAFTKIT_DETAIL_LINUX && __GLIBC__ * 100 + __GLIBC_MINOR__ >= 234)
    const auto fd = static_cast<unsigned>(kept);
    if ((fd <= 3 || ::close_range(3, fd - 1, 0) == 0) && ::close_range(fd + 1, ~0u, 0) == 0) return;
#endif
    // sysconf(_SC_OPEN_MAX) is not used, because it can be practically unlimited on macOS.
    const int most = ::getdtablesize();
    for (int each = 3; each < most; ++each) {
        if (each != kept) ::close(each);
    }
}

}  // namespace detail

// write(child_input&) -> bool runs in the child; false: what was read so far is worth nothing.
template <class Write>
result<child_output> run_in_child(Write&& write) noexcept {
    int ends[2];
    if (::pipe(ends) != 0) return error{errc::io, errno, detail::io_errors.child_pipe};
    (void)::fcntl(ends[0], F_SETFD, FD_CLOEXEC);
    (void)::fcntl(ends[1], F_SETFD, FD_CLOEXEC);
    const pid_t child = ::fork();
    if (child == 0) {
#if RAFTKIT_DETAIL_LINUX
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
#endif
        detail::close_all_but(ends[1]);
        child_input to(ends[1]);
        detail::end_child(write(to));
    }
    const int failed = errno;
    ::close(ends[1]);
    if (child > 0) return child_output(ends[0], child);
    ::close(ends[0]);
    return error{failed == EAGAIN ? errc::busy : errc::no_space, failed,
                 detail::io_errors.child_fork};
}

RAFTKIT_NAMESPACE_END
