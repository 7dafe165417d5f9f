#include "client_limit.hpp"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <limits>

namespace serving {

namespace {

// The maximum number of file descriptors that clients cannot use, an eighth of the usual limit of
// 1024. Unauthenticated connections on the peer port can take up to 64 of them. The rest are for
// log files and snapshot transfers.
constexpr int reserved_max = 128;

// Linux doubles a process's descriptor table when it is full. In a multi-threaded process, the
// system call that triggers this blocks for about 10 ms. That would stall the event loop just when
// many clients connect, so the table is grown in advance. Each entry costs eight bytes.
void grow_descriptor_table(int count) noexcept {
    const int any = ::open("/", O_RDONLY | O_CLOEXEC);
    if (any < 0) return;
    if (const int last = ::fcntl(any, F_DUPFD_CLOEXEC, count - 1); last >= 0) ::close(last);
    ::close(any);
}

}  // namespace

void client_limit::open() noexcept {
    rlimit files{1024, 1024};
    if (::getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur < files.rlim_max) {
        const rlimit raised{files.rlim_max, files.rlim_max};
        if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) files = raised;
    }
    constexpr rlim_t most = std::numeric_limits<int>::max();
    limit_ = static_cast<int>(std::min(files.rlim_cur, most));
    grow_descriptor_table(std::min(limit_, 65'536));
    const int reserved = std::min(reserved_max, limit_ / 8);
    first_reserved_ = limit_ - reserved;
    slot_count_ =
        static_cast<std::size_t>(std::clamp(reserved / 8, 1, static_cast<int>(rejected_.size())));
}

void client_limit::reject(raftkit::tcp_socket client, std::string_view message) noexcept {
    const raftkit::byte_span text = raftkit::as_bytes(message);
    (void)raftkit::send_some(client, {&text, 1});
    ::shutdown(client.fd(), SHUT_WR);
    rejected_[next_slot_++ % slot_count_] = std::move(client);
}

}  // namespace serving
