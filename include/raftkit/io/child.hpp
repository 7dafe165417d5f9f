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
//
// The child confirms completion through shared memory, because its exit status is lost if the
// application ignores SIGCHLD or reaps every child in a handler.

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <utility>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/errors/io.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/io/detail/job_scope.hpp>
#include <raftkit/io/detail/shared_flag.hpp>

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
    /// Takes a child that sets `completed` after its last write.
    child_output(int fd, pid_t child, detail::shared_flag completed) noexcept
        : fd_(fd), child_(child), completed_(std::move(completed)) {}
    child_output(child_output&& other) noexcept : child_output(-1, 0) { *this = std::move(other); }
    child_output& operator=(child_output&& other) noexcept {
        std::swap(fd_, other.fd_);
        std::swap(child_, other.child_);
        std::swap(status_, other.status_);
        std::swap(completed_, other.completed_);
        return *this;
    }
    ~child_output() {
        // The id of a child that was already reaped may belong to another process by now.
        if (child_ > 0 && ::waitpid(child_, nullptr, WNOHANG) == 0) {
            ::kill(child_, SIGKILL);
            reap();
        }
        if (fd_ >= 0) ::close(fd_);
    }

    // Blocks until there is something. 0: the child said all and ended well; `io` if it did not.
    // Inside a snapshot job, fails with `cancelled` once that job has been cancelled.
    result<u64> read(mutable_byte_span into) noexcept {
        for (;;) {
            if (!wait_until_readable()) return error{errc::cancelled, 0, "save_job"};
            const auto got = ::read(fd_, into.data(), into.size());
            if (got > 0) return static_cast<u64>(got);
            if (got < 0 && errno == EINTR) continue;
            if (got < 0) return error{errc::io, errno, detail::io_errors.child_read};
            reap();
            if (completed_.valid() ? completed_.is_set() : status_ == 0) return u64{0};
            return error{errc::io, 0, detail::io_errors.child_exited,
                         status_ == unknown ? 0 : static_cast<u64>(status_)};
        }
    }

private:
    static constexpr int unknown = -1;

    // Returns false if the caller's job is cancelled first. read() reports any other failure.
    bool wait_until_readable() const noexcept {
        constexpr int check_interval_ms = 20;
        while (!detail::job_scope::is_cancelled()) {
            pollfd source{fd_, POLLIN, 0};
            const int ready = ::poll(&source, 1, check_interval_ms);
            if (ready > 0 || fd_ < 0 || (ready < 0 && errno != EINTR)) return true;
        }
        return false;
    }
    void reap() noexcept {
        while (child_ > 0 && ::waitpid(child_, &status_, 0) < 0 && errno == EINTR) continue;
        child_ = 0;
    }

    int fd_;
    pid_t child_;
    int status_ = unknown;  // The exit status, as waitpid() reports it.
    detail::shared_flag completed_;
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
    detail::shared_flag completed = detail::shared_flag::create();
    if (!completed.valid()) return error{errc::no_space, errno, detail::io_errors.child_fork};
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
        if (write(to)) completed.set();
        detail::end_child(completed.is_set());
    }
    const int failed = errno;
    ::close(ends[1]);
    if (child > 0) return child_output(ends[0], child, std::move(completed));
    ::close(ends[0]);
    return error{failed == EAGAIN ? errc::busy : errc::no_space, failed,
                 detail::io_errors.child_fork};
}

RAFTKIT_NAMESPACE_END
