// Forwards IP packets between the tun devices of the network benchmark's hosts, and gives each
// direction between two hosts a delay and a bandwidth. It replaces netem, which some kernels lack.
//
//   link_emulator TUN_FD...
//
// The Nth descriptor belongs to the host whose IPv4 address ends in N. Each line on stdin sets one
// direction: `FROM TO DELAY_NS BYTES_PER_SECOND`, where a bandwidth of 0 is unlimited. The program
// exits at the end of its input.

#include <poll.h>
#include <sys/prctl.h>

#include <deque>
#include <span>
#include <sstream>

#include "../support/measure.hpp"

namespace {

constexpr std::int64_t second_ns = 1'000'000'000;
// Each packet starts with a virtio header, which lets the kernel pass 64 KiB of TCP data at once.
constexpr std::size_t virtio_header_bytes = 10;
constexpr std::size_t ipv4_header_bytes = 20;

/// One direction between two hosts, with a router queue that drops packets when it is full.
class emulated_link {
public:
    std::int64_t delay_ns = 0;
    std::int64_t bytes_per_second = 0;

    void enqueue(std::span<const unsigned char> bytes, std::int64_t now) {
        constexpr std::int64_t queue_limit_ns = 200'000'000;
        if (bytes_per_second == 0 || busy_until_ < now) busy_until_ = now;
        if (busy_until_ - now > queue_limit_ns) return;
        const auto size = static_cast<std::int64_t>(bytes.size() - virtio_header_bytes);
        if (bytes_per_second != 0) busy_until_ += size * second_ns / bytes_per_second;
        in_flight_.push_back({busy_until_ + delay_ns, {bytes.begin(), bytes.end()}});
    }

    /// Writes the packets that have arrived to `tun`, and returns when to call again.
    std::int64_t deliver(int tun, std::int64_t now) {
        for (; !in_flight_.empty(); in_flight_.pop_front()) {
            const packet& next = in_flight_.front();
            if (next.arrival > now) return next.arrival;
            if (write(tun, next.bytes.data(), next.bytes.size()) < 0)
                std::perror("link_emulator: a packet was lost");
        }
        return now + second_ns;
    }

private:
    struct packet {
        std::int64_t arrival = 0;
        std::vector<unsigned char> bytes;
    };

    std::int64_t busy_until_ = 0;
    std::deque<packet> in_flight_;
};

class emulator {
public:
    explicit emulator(const std::vector<int>& tuns)
        : hosts_(tuns.size()), links_(hosts_ * hosts_), sources_{{STDIN_FILENO, POLLIN, 0}} {
        for (const int tun : tuns) sources_.push_back({tun, POLLIN, 0});
    }

    void run() {
        for (;;) {
            const std::int64_t next_arrival = deliver_all();
            const std::int64_t wait = std::max<std::int64_t>(next_arrival - bench::now_ns(), 0);
            const timespec timeout{wait / second_ns, wait % second_ns};
            if (ppoll(sources_.data(), sources_.size(), &timeout, nullptr) <= 0) continue;
            if (sources_[0].revents != 0 && !read_setting()) return;
            for (std::size_t host = 1; host <= hosts_; ++host) {
                if (sources_[host].revents != 0) receive_from(host);
            }
        }
    }

private:
    bool is_host(std::size_t host) const { return host >= 1 && host <= hosts_; }
    emulated_link& link_between(std::size_t from, std::size_t to) {
        return links_[(from - 1) * hosts_ + to - 1];
    }

    std::int64_t deliver_all() {
        const std::int64_t now = bench::now_ns();
        std::int64_t next = now + second_ns;
        for (std::size_t from = 1; from <= hosts_; ++from) {
            for (std::size_t to = 1; to <= hosts_; ++to)
                next = std::min(next, link_between(from, to).deliver(sources_[to].fd, now));
        }
        return next;
    }

    // Reads a limited number of packets, so that one busy host does not delay deliveries.
    void receive_from(std::size_t host) {
        for (int count = 0; count < 16; ++count) {
            const ssize_t size = read(sources_[host].fd, buffer_.data(), buffer_.size());
            if (size <= 0) return;
            const std::span bytes(buffer_.data(), static_cast<std::size_t>(size));
            if (bytes.size() < virtio_header_bytes + ipv4_header_bytes) continue;
            const auto header = bytes.subspan(virtio_header_bytes, ipv4_header_bytes);
            const bool is_ipv4 = header.front() >> 4 == 4;
            const std::size_t destination = header.back();
            if (is_ipv4 && is_host(destination))
                link_between(host, destination).enqueue(bytes, bench::now_ns());
        }
    }

    // Returns false at the end of the input. Reads single bytes, so that ppoll() sees later lines.
    bool read_setting() {
        std::string line;
        for (char next = 0; next != '\n'; line += next) {
            if (read(STDIN_FILENO, &next, 1) != 1) return false;
        }
        std::size_t from = 0, to = 0;
        std::int64_t delay_ns = 0, bytes_per_second = 0;
        std::istringstream fields(line);
        if (!(fields >> from >> to >> delay_ns >> bytes_per_second) || !is_host(from) ||
            !is_host(to)) {
            std::fprintf(stderr, "link_emulator: expected FROM TO DELAY_NS BYTES_PER_SECOND: %s",
                         line.c_str());
            std::exit(2);
        }
        link_between(from, to).delay_ns = delay_ns;
        link_between(from, to).bytes_per_second = bytes_per_second;
        return true;
    }

    std::size_t hosts_;
    std::vector<emulated_link> links_;
    std::vector<pollfd> sources_;  // Holds stdin, and then the tun device of each host.
    std::vector<unsigned char> buffer_ = std::vector<unsigned char>(128u << 10);
};

}  // namespace

int main(int count, char** args) {
    std::vector<int> tuns;
    for (int index = 1; index < count; ++index) tuns.push_back(std::atoi(args[index]));
    // The default slack of 50 us would add a tenth to a round trip of 1 ms.
    prctl(PR_SET_TIMERSLACK, 1UL);
    emulator(tuns).run();
}
