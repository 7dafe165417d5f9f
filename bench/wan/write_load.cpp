// Sends pipelined SET commands to a kvd on 127.0.0.1, for the network benchmark.
//
//   write_load --port N [--connections 1] [--depth 1] [--value-bytes 100] [--keys 10000]
//              [--rate PER_SECOND] [--fill]
//
// Each connection has at most --depth commands in flight. With --rate, commands are sent on a fixed
// schedule. Keys are random, except that --fill writes each key once, prints a report and exits.
// Each byte on stdin requests a report, which is a line of JSON about the replies that arrived
// since the previous report. The program exits at the end of its input.

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <deque>
#include <numeric>
#include <random>

#include "../support/measure.hpp"

namespace {

struct load_options {
    std::uint16_t port = 0;
    std::size_t connections = 0, depth = 0, value_bytes = 0;
    std::uint64_t keys = 0;
    double rate = 0;
    bool fill = false;
};

[[noreturn]] void exit_with_errno(const char* message) {
    std::perror(message);
    std::exit(1);
}

int connect_to_port(std::uint16_t port) {
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
        exit_with_errno("write_load: cannot connect to kvd");
    const int enabled = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &enabled, sizeof enabled);
    fcntl(fd, F_SETFL, O_NONBLOCK);
    return fd;
}

/// Collects the replies between two reports.
struct reply_window {
    std::int64_t start = bench::now_ns();
    std::vector<double> latencies_ms;  ///< Holds only the successful commands.
    std::uint64_t errors = 0;
    std::string first_error;

    void add(std::string_view reply, std::int64_t latency_ns) {
        if (!reply.starts_with('-')) {
            latencies_ms.push_back(static_cast<double>(latency_ns) / 1e6);
        } else if (errors++ == 0) {
            first_error = reply;
        }
    }
    void print() const {
        const double total = std::accumulate(latencies_ms.begin(), latencies_ms.end(), 0.0);
        const double mean = total / std::max(1.0, static_cast<double>(latencies_ms.size()));
        std::printf(R"({"seconds":%f,"successes":%zu,"mean_ms":%f,"median_ms":%f,)"
                    R"("errors":%s,"first_error":%s})"
                    "\n",
                    static_cast<double>(bench::now_ns() - start) / 1e9, latencies_ms.size(), mean,
                    bench::middle_of(latencies_ms), std::to_string(errors).c_str(),
                    bench::json::text(first_error).c_str());
        std::fflush(stdout);
    }
};

struct pipelined_connection {
    int fd = -1;
    std::string output, input;
    std::deque<std::int64_t> start_times;  ///< Holds one time for each command in flight.

    void flush() {
        if (output.empty()) return;
        const ssize_t sent = send(fd, output.data(), output.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN) exit_with_errno("write_load: cannot send to kvd");
        if (sent > 0) output.erase(0, static_cast<std::size_t>(sent));
    }

    /// Adds the available replies to `window`, and returns their number. Each reply is one line.
    std::uint64_t receive(reply_window& window, std::int64_t now) {
        std::array<char, 16384> buffer;
        const ssize_t size = recv(fd, buffer.data(), buffer.size(), 0);
        if (size == 0) errno = ECONNRESET;
        if (size <= 0) exit_with_errno("write_load: cannot receive from kvd");
        input.append(buffer.data(), static_cast<std::size_t>(size));
        std::uint64_t replies = 0;
        std::string_view rest = input;
        for (; !start_times.empty(); start_times.pop_front(), ++replies) {
            const std::size_t end = rest.find("\r\n");
            if (end == std::string_view::npos) break;
            window.add(rest.substr(0, end), now - start_times.front());
            rest.remove_prefix(end + 2);
        }
        input.erase(0, input.size() - rest.size());
        return replies;
    }
};

class write_load {
public:
    explicit write_load(const load_options& options) : options_(options) {
        value_ = "\r\n$" + std::to_string(options.value_bytes) + "\r\n";
        for (std::size_t index = 0; index < options.value_bytes; ++index)
            value_ += static_cast<char>('a' + random_() % 26);
        value_ += "\r\n";
        for (std::size_t index = 0; index < options.connections; ++index) {
            connections_.emplace_back().fd = connect_to_port(options.port);
            sources_.push_back({connections_.back().fd, POLLIN, 0});
        }
        sources_.push_back({STDIN_FILENO, POLLIN, 0});
    }

    void run() {
        // A command starts when the previous reply arrived, so this program's delays count as well.
        std::int64_t now = start_ = bench::now_ns();
        while (!options_.fill || answered_ < options_.keys) {
            send_due_commands(now);
            poll(sources_.data(), sources_.size(), options_.rate > 0 ? 1 : -1);
            now = bench::now_ns();
            for (std::size_t index = 0; index < connections_.size(); ++index) {
                if ((sources_[index].revents & ~POLLOUT) != 0)
                    answered_ += connections_[index].receive(window_, now);
            }
            if (sources_.back().revents == 0) continue;
            if (char request = 0; read(STDIN_FILENO, &request, 1) != 1) return;
            window_.print();
            window_ = {};
        }
        window_.print();
    }

private:
    bool is_command_due(std::int64_t now) const {
        if (options_.fill && sent_ == options_.keys) return false;
        const double elapsed = static_cast<double>(now - start_) / 1e9;
        return options_.rate <= 0 || static_cast<double>(sent_) <= elapsed * options_.rate;
    }

    // Gives the commands to the connections in turn, until no command is due or all are full.
    void send_due_commands(std::int64_t now) {
        for (std::size_t full = 0; full < connections_.size() && is_command_due(now);) {
            pipelined_connection& next = connections_[turn_++ % connections_.size()];
            full = next.start_times.size() < options_.depth ? 0 : full + 1;
            if (full == 0) queue_command(next, now);
        }
        for (std::size_t index = 0; index < connections_.size(); ++index) {
            connections_[index].flush();
            sources_[index].events = connections_[index].output.empty() ? POLLIN : POLLIN | POLLOUT;
        }
    }

    void queue_command(pipelined_connection& target, std::int64_t now) {
        constexpr std::uint64_t first_key = 1'000'000'000'000'000;  // All keys have 16 digits.
        const std::uint64_t key = first_key + (options_.fill ? sent_ : random_() % options_.keys);
        target.output.append("*3\r\n$3\r\nSET\r\n$16\r\n").append(std::to_string(key));
        target.output.append(value_);
        target.start_times.push_back(now);
        ++sent_;
    }

    load_options options_;
    std::mt19937_64 random_{std::random_device{}()};
    std::string value_;  // Holds the part of each command that follows the key.
    std::vector<pipelined_connection> connections_;
    std::vector<pollfd> sources_;  // Holds the connections, and then stdin.
    reply_window window_;
    std::int64_t start_ = 0;
    std::uint64_t sent_ = 0, answered_ = 0;
    std::size_t turn_ = 0;
};

}  // namespace

int main(int count, char** args) {
    bench::arguments given(count, args);
    const auto number = [&](const char* name, const char* fallback, unsigned max) {
        const std::vector<unsigned> values = given.list(name, fallback);
        if (!bench::within(name, values, 1, max)) std::exit(2);
        return values.front();
    };
    load_options options;
    options.fill = given.flag("--fill");
    options.port = static_cast<std::uint16_t>(number("--port", "", 65'535));
    options.connections = number("--connections", "1", 1000);
    options.depth = number("--depth", "1", 100'000);
    options.value_bytes = number("--value-bytes", "100", 4u << 20);
    options.keys = number("--keys", "10000", 1'000'000'000);
    options.rate = given.number("--rate", 0);
    if (!given.all_known()) return 2;
    write_load(options).run();
}
