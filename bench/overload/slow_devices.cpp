#include "slow_devices.hpp"

#include <dlfcn.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <mutex>
#include <span>
#include <thread>
#include <utility>

#include "../support/open_loop.hpp"

namespace bench::overload {

void device::work(double seconds) {
    constexpr double shortest_sleep = 0.0005, credit_max = 0.004;
    owed_ += seconds;
    if (owed_ < shortest_sleep) return;
    const double began = open_loop::now_seconds();
    open_loop::sleep_seconds(owed_);
    owed_ = std::max(owed_ - (open_loop::now_seconds() - began), -credit_max);
}

namespace {

struct slow_disk {
    double seconds_per_sync = 0, seconds_per_byte = 0;
    std::mutex mutex;
    std::map<int, double> unsynced_bytes;  // The key is a file descriptor.

    static slow_disk& instance() {
        static slow_disk disk;
        return disk;
    }
    void on_write(int file, const iovec& first, ssize_t bytes) {
        const std::span start(static_cast<const char*>(first.iov_base), first.iov_len);
        if (seconds_per_byte == 0 || bytes <= 0) return;
        if (std::ranges::all_of(start.first(std::min<std::size_t>(start.size(), 4096)),
                                [](char each) { return each == 0; }))
            return;
        const std::lock_guard lock(mutex);
        unsynced_bytes[file] += static_cast<double>(bytes);
    }
    double take_sync_seconds(int file) {
        const std::lock_guard lock(mutex);
        return seconds_per_sync + std::exchange(unsynced_bytes[file], 0) * seconds_per_byte;
    }
};

template <class Function>
Function* from_libc(const char* name) {
    return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

// Returns a socket that is bound or connected to `port`, or -1. It has Ethernet's segment size and
// a small buffer, because loopback's defaults would queue several seconds of a slow link's data.
int open_socket(unsigned port, decltype(&::connect) bind_or_connect) {
    constexpr int segment_bytes = 1460, buffer_bytes = 32 << 10, enabled = 1;
    const int opened = ::socket(AF_INET, SOCK_STREAM, 0);
    (void)::setsockopt(opened, IPPROTO_TCP, TCP_MAXSEG, &segment_bytes, sizeof(int));
    (void)::setsockopt(opened, IPPROTO_TCP, TCP_NODELAY, &enabled, sizeof(int));
    (void)::setsockopt(opened, SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof(int));
    (void)::setsockopt(opened, SOL_SOCKET, SO_REUSEADDR, &enabled, sizeof(int));
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(static_cast<std::uint16_t>(port));
    const auto* const generic = static_cast<sockaddr*>(static_cast<void*>(&address));
    if (bind_or_connect(opened, generic, sizeof address) == 0) return opened;
    ::close(opened);
    return -1;
}

void copy_slowly(int from, int to, double seconds_per_byte) {
    device link;
    std::array<char, 8192> bytes{};
    for (ssize_t size = 0; (size = ::read(from, bytes.data(), bytes.size())) > 0;) {
        link.work(static_cast<double>(size) * seconds_per_byte);
        if (::send(to, bytes.data(), static_cast<std::size_t>(size), MSG_NOSIGNAL) != size) break;
    }
    ::shutdown(to, SHUT_RDWR);
}

void relay(int accepted, unsigned port, double seconds_per_byte) {
    if (const int connected = open_socket(port, &::connect); connected >= 0) {
        std::thread replies(copy_slowly, connected, accepted, seconds_per_byte);
        copy_slowly(accepted, connected, seconds_per_byte);
        replies.join();
        ::close(connected);
    }
    ::close(accepted);
}

}  // namespace

void slow_down_disk(double seconds, double seconds_per_byte) {
    slow_disk::instance().seconds_per_sync = seconds;
    slow_disk::instance().seconds_per_byte = seconds_per_byte;
}

void start_slow_link(unsigned from, unsigned to, double seconds_per_byte) {
    const int listener = open_socket(from, &::bind);
    if (listener < 0 || ::listen(listener, SOMAXCONN) != 0) {
        std::perror("overload: the emulated link cannot listen on its port; run it again");
        std::_Exit(1);
    }
    std::thread([=] {
        for (int accepted = 0; (accepted = ::accept(listener, nullptr, nullptr)) >= 0;)
            std::thread(relay, accepted, to, seconds_per_byte).detach();
    }).detach();
}

}  // namespace bench::overload

// These two definitions take the place of the C library's in this program.

extern "C" ssize_t pwritev(int file, const iovec* parts, int count, off_t offset) {
    static auto* const original = bench::overload::from_libc<decltype(pwritev)>("pwritev");
    const ssize_t written = original(file, parts, count, offset);
    if (count > 0) bench::overload::slow_disk::instance().on_write(file, *parts, written);
    return written;
}

extern "C" int fdatasync(int file) {
    static auto* const original = bench::overload::from_libc<decltype(fdatasync)>("fdatasync");
    thread_local bench::overload::device disk;
    disk.work(bench::overload::slow_disk::instance().take_sync_seconds(file));
    return original(file);
}
