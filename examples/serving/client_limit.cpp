#include "client_limit.hpp"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <limits>

namespace serving {

namespace {

// An eighth of the usual 1024. Strangers at the port for peers may have 64; the rest is for new log
// files, snapshots on their way to peers, and theirs.
constexpr int kept_max = 128;

// Linux doubles its table of descriptors when that is full, and in a process with threads the call
// that caused it sleeps for about 10 ms: on the loop, just when a crowd comes. An entry
// costs eight bytes.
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
    const int kept = std::min(kept_max, limit_ / 8);
    end_ = limit_ - kept;
    places_ = static_cast<std::size_t>(std::clamp(kept / 8, 1, static_cast<int>(refused_.size())));
}

void client_limit::refuse(raftkit::tcp_socket client, std::string_view words) noexcept {
    const raftkit::byte_span text = raftkit::as_bytes(words);
    (void)raftkit::send_some(client, {&text, 1});
    ::shutdown(client.fd(), SHUT_WR);
    refused_[next_++ % places_] = std::move(client);
}

}  // namespace serving
