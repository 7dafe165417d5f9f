#pragma once
// The limits beside which snapshots are measured: the same bytes written, read and sent by plain
// calls, 256 KiB at a time with a CRC32C of each, and nothing that makes a snapshot of them.

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>

#include <algorithm>
#include <thread>

#include <raftkit/base/checksum.hpp>
#include <raftkit/io/socket.hpp>

#include "measure.hpp"

namespace bench::bulk {

inline constexpr std::size_t chunk_bytes = 256u << 10;

inline void demand(bool well, const char* what) {
    if (well) return;
    std::perror(what);
    std::exit(1);
}
inline double mb_a_second(std::uint64_t bytes, std::int64_t begun) {
    return static_cast<double>(bytes) * 1e3 / static_cast<double>(now_ns() - begun);
}

// How many pages of it memory still has.
inline std::size_t cached_pages(int file) {
    const auto size = static_cast<std::size_t>(lseek(file, 0, SEEK_END));
    if (size == 0) return 0;
    void* const all = mmap(nullptr, size, PROT_READ, MAP_SHARED, file, 0);
    demand(all != MAP_FAILED, "mmap");
    std::vector<unsigned char> pages(size / 4096 + 1);
    demand(mincore(all, size, pages.data()) == 0, "mincore");
    munmap(all, size);
    return static_cast<std::size_t>(
        std::count_if(pages.begin(), pages.end(), [](unsigned char each) { return each & 1; }));
}

// What was written is read from the disk, not from memory. The kernel takes it for a hint.
inline void forget_pages(int file) {
    for (int tries = 0; tries < 200; ++tries, usleep(10'000)) {
        demand(fdatasync(file) == 0 && posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED) == 0,
               "fadvise");
        if (cached_pages(file) == 0) return;
    }
    demand(false, "memory keeps what was written");
}

// A hypervisor reclaims a guest's free memory, whose next use halves the speed of reading a file.
// Reading and deleting a sparse file beside `path` frees `bytes` that the guest still has.
inline void prepare_page_cache(const std::string& path, std::size_t bytes) {
    const std::string sparse = path + ".sparse";
    const int file = open(sparse.c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    demand(file >= 0 && ftruncate(file, static_cast<off_t>(bytes)) == 0, sparse.c_str());
    std::vector<std::byte> zeros(chunk_bytes);
    while (::read(file, zeros.data(), zeros.size()) > 0) continue;
    close(file);
    unlink(sparse.c_str());
}

// So that the compiler can't leave the checksums out.
inline volatile raftkit::u32 kept_sum = 0;

class chunk {
public:
    chunk() : bytes_(chunk_bytes) {}
    std::byte* data() { return bytes_.data(); }
    void check(std::size_t size) { kept_sum = raftkit::crc32c({bytes_.data(), size}); }

private:
    std::vector<std::byte> bytes_;
};

// The very bytes of the state: a disk may be faster with others, that repeat.
inline double write(const std::string& path, raftkit::byte_span bytes) {
    const int file = open(path.c_str(), O_CREAT | O_TRUNC | O_RDWR | O_CLOEXEC, 0600);
    demand(file >= 0, path.c_str());
    raftkit::u32 sum = 0;
    const std::int64_t begun = now_ns();
    for (raftkit::byte_span rest = bytes; !rest.empty();) {
        const raftkit::byte_span piece = rest.first(std::min(chunk_bytes, rest.size()));
        sum ^= raftkit::crc32c(piece);
        demand(::write(file, piece.data(), piece.size()) == static_cast<ssize_t>(piece.size()),
               "write");
        rest = rest.subspan(piece.size());
    }
    demand(fdatasync(file) == 0, "fdatasync");
    const double rate = mb_a_second(bytes.size(), begun);
    kept_sum = sum;
    forget_pages(file);
    close(file);
    return rate;
}

// Straight into the place of a state, whose memory is there.
inline double read(const std::string& path, std::vector<std::byte>& into) {
    const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
    demand(file >= 0, path.c_str());
    std::uint64_t at = 0;
    raftkit::u32 sum = 0;
    prepare_page_cache(path, into.size());
    const std::int64_t begun = now_ns();
    while (at < into.size()) {
        const ssize_t got = ::read(file, into.data() + at, std::min(chunk_bytes, into.size() - at));
        demand(got > 0, "read");
        sum ^= raftkit::crc32c({into.data() + at, static_cast<std::size_t>(got)});
        at += static_cast<std::uint64_t>(got);
    }
    const double rate = mb_a_second(at, begun);
    kept_sum = sum;
    close(file);
    return rate;
}

inline void wait_for(const raftkit::tcp_socket& which, short events) {
    pollfd one{which.fd(), events, 0};
    demand(poll(&one, 1, 10'000) == 1, "poll");
}
inline void become_blocking(const raftkit::tcp_socket& which) {
    demand(fcntl(which.fd(), F_SETFL, 0) == 0, "fcntl");
}

// From a file through a loopback connection into a synced file.
inline double ship(const std::string& from, const std::string& to, bool evicts_copy = true) {
    const auto listener = raftkit::listen_tcp(*raftkit::parse_address("127.0.0.1:0"));
    demand(bool(listener), "listen");
    const auto address = raftkit::local_address(*listener);
    const int source = open(from.c_str(), O_RDONLY | O_CLOEXEC);
    const int sink = open(to.c_str(), O_CREAT | O_TRUNC | O_RDWR | O_CLOEXEC, 0600);
    demand(source >= 0 && sink >= 0 && bool(address), "open");
    const std::int64_t begun = now_ns();
    std::thread sender([&] {
        const auto out = raftkit::connect_tcp(*address);
        demand(bool(out), "connect");
        wait_for(*out, POLLOUT);
        become_blocking(*out);
        chunk piece;
        for (;;) {
            const ssize_t got = ::read(source, piece.data(), chunk_bytes);
            demand(got >= 0, "read");
            if (got == 0) break;
            const auto size = static_cast<std::size_t>(got);
            piece.check(size);
            for (std::size_t sent = 0; sent < size;) {
                const ssize_t done = ::write(out->fd(), piece.data() + sent, size - sent);
                demand(done > 0, "send");
                sent += static_cast<std::size_t>(done);
            }
        }
    });
    wait_for(*listener, POLLIN);
    const auto in = raftkit::accept_tcp(*listener);
    demand(in && in->is_open(), "accept");
    become_blocking(*in);
    chunk piece;
    std::uint64_t bytes = 0;
    for (;;) {
        const ssize_t got = ::read(in->fd(), piece.data(), chunk_bytes);
        demand(got >= 0, "receive");
        if (got == 0) break;
        piece.check(static_cast<std::size_t>(got));
        demand(::write(sink, piece.data(), static_cast<std::size_t>(got)) == got, "write");
        bytes += static_cast<std::uint64_t>(got);
    }
    demand(fdatasync(sink) == 0, "fdatasync");
    const double rate = mb_a_second(bytes, begun);
    sender.join();
    if (evicts_copy) forget_pages(sink);
    close(source);
    close(sink);
    return rate;
}

}  // namespace bench::bulk
