// Tests the conformance suite for networks with the example, and with a TCP network on loopback
// that has one planted bug at a time.

#include <doctest/doctest.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/wait.h>

#include <csignal>
#include <filesystem>
#include <map>
#include <mutex>
#include <stdexcept>
#include <thread>

#include <raftkit/testing/conform/network.hpp>

#include <support/conform_checks.hpp>
#include <support/reserved_port.hpp>
#include <support/unresponsive_listener.hpp>

#include "../../../examples/custom_policies/unix_network.hpp"

using namespace raftkit;

namespace {

enum class bug {
    none,
    buffers_writes,
    read_fills_buffer,
    read_drops_surplus,
    read_reverses_bytes,
    short_write,
    write_does_not_wait,
    accepted_end_does_not_wait,
    one_lock,
    read_does_not_wait,
    hides_end_of_stream,
    close_leaves_read,
    close_leaves_write,
    close_leaves_later_writes,
    write_hides_errors,
    raises_sigpipe,
    close_leaves_accept,
    stays_closed,
    ignores_address,
    caches_connection,
    shares_read_buffer,
    close_releases_descriptor,
    close_releases_listener,
    one_write_lock_for_all,
    loses_errno,
    leaks_connections,
    leaks_failed_dials,
    leaks_listeners,
    nagle_when_dialling,
    nagle_when_accepting,
    short_read_timeout,
    keeps_dial_timeout,
    dial_never_ends,
    every_failure_is_refusal,
};

error failure(int os = errno) { return {errc::io, os, "a socket call failed"}; }

bool wait_for(int fd, short events, int ms = -1) {
    pollfd watched{fd, events, 0};
    return ::poll(&watched, 1, ms) > 0;
}

// The state that a network shares with its connections.
struct shared_state {
    bug planted = bug::none;
    std::mutex write_mutex;
    std::array<std::atomic<std::byte>, 65'540> read_buffer{};
    std::vector<tcp_socket> leaked;
    std::mutex leak_mutex;

    void leak_if(bug wanted, int fd) {
        const std::lock_guard hold(leak_mutex);
        if (planted == wanted) leaked.emplace_back(::dup(fd));
    }
};

class buggy_connection {
public:
    buggy_connection(tcp_socket socket, bool is_accepted, std::shared_ptr<shared_state> shared)
        : socket_(std::move(socket)), is_accepted_(is_accepted), shared_(std::move(shared)) {
        const int on =
            has(is_accepted ? bug::nagle_when_accepting : bug::nagle_when_dialling) ? 0 : 1;
        ::setsockopt(socket_.fd(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    }

    result<u64> read(mutable_byte_span into) {
        std::unique_lock hold(own_->mutex, std::defer_lock);
        if (has(bug::one_lock)) hold.lock();
        u64 count = read_some(into);
        while (has(bug::read_fills_buffer) && count != 0 && count < into.size())
            count += read_some(into.subspan(count));
        while (has(bug::hides_end_of_stream) && count == 0 && !own_->is_closed)
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
        if (has(bug::read_reverses_bytes) && count > 8) std::swap(into[0], into[8]);
        if (has(bug::shares_read_buffer) && is_one_of_many()) {
            std::copy_n(into.begin(), count, shared_->read_buffer.begin());
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
            std::copy_n(shared_->read_buffer.begin(), count, into.begin());
        }
        return count;
    }
    result<void> write(byte_span bytes) {
        std::unique_lock hold(has(bug::one_lock) ? own_->mutex : shared_->write_mutex,
                              std::defer_lock);
        if (has(bug::one_lock) || has(bug::one_write_lock_for_all)) hold.lock();
        if (has(bug::buffers_writes) && bytes.size() < 100) return {};
        if (has(bug::close_leaves_later_writes) && own_->is_closed) {
            if (++own_->late_writes <= 5) return {};  // The socket's buffer had this much space.
            for (;;) ::pause();
        }
        while (!bytes.empty()) {
            const int flags = has(bug::raises_sigpipe) ? 0 : MSG_NOSIGNAL;
            const ssize_t count = ::send(socket_.fd(), bytes.data(), bytes.size(), flags);
            if (count >= 0) {
                if (has(bug::short_write)) return {};
                bytes = bytes.subspan(static_cast<std::size_t>(count));
            } else if (errno != EAGAIN) {
                return has(bug::write_hides_errors) ? result<void>() : failure();
            } else if (has(bug::write_does_not_wait) ||
                       (has(bug::accepted_end_does_not_wait) && is_accepted_)) {
                return failure();
            } else if (!wait_for(socket_.fd(), POLLOUT,
                                 has(bug::keeps_dial_timeout) && !is_accepted_ ? 2000 : -1)) {
                return failure(ETIMEDOUT);
            }
        }
        return {};
    }
    void close() noexcept {
        own_->is_closed = true;
        if (has(bug::close_leaves_read)) return;
        ::shutdown(socket_.fd(), has(bug::close_leaves_write) ? SHUT_RD : SHUT_RDWR);
        shared_->leak_if(bug::leaks_connections, socket_.fd());
        if (has(bug::close_releases_descriptor)) ::close(socket_.fd());
    }

private:
    struct own_state {
        std::mutex mutex;
        std::atomic<bool> is_closed{false};
        int late_writes = 0;
    };
    bool has(bug wanted) const { return shared_->planted == wanted; }
    bool is_one_of_many() const { return shared_.use_count() > 3; }
    u64 read_some(mutable_byte_span into) {
        const int ms = has(bug::read_does_not_wait) ? 60 : has(bug::short_read_timeout) ? 900 : -1;
        if (!wait_for(socket_.fd(), POLLIN, ms)) return 0;
        std::vector<std::byte> all(has(bug::read_drops_surplus) ? 4096 : into.size());
        const ssize_t count = ::recv(socket_.fd(), all.data(), all.size(), 0);
        const std::size_t kept = count < 0 ? 0 : std::min(into.size(), std::size_t(count));
        std::copy_n(all.begin(), kept, into.begin());
        return kept;
    }

    tcp_socket socket_;
    bool is_accepted_;
    std::shared_ptr<shared_state> shared_;
    std::unique_ptr<own_state> own_ = std::make_unique<own_state>();
};

class buggy_network {
public:
    using connection = buggy_connection;
    explicit buggy_network(bug planted) { shared_->planted = planted; }

    result<void> listen(const std::string& address) {
        if (has(bug::stays_closed) && listener_.is_open()) return {};
        result<tcp_socket> opened = raftkit::detail::listen_at(address);
        if (!opened) return opened.why();
        shared_->leak_if(bug::leaks_listeners, listener_.fd());
        listener_ = std::move(*opened);
        return {};
    }
    result<connection> accept() {
        wait_for(listener_.fd(), POLLIN);
        result<tcp_socket> accepted = accept_tcp(listener_);
        if (!accepted || !accepted->is_open()) throw std::runtime_error("cannot accept");
        return connection(std::move(*accepted), true, shared_);
    }
    result<connection> dial(const std::string& address) {
        if (has(bug::ignores_address) && first_address_.empty()) first_address_ = address;
        if (has(bug::caches_connection) && address == first_address_)
            return connection(tcp_socket(::dup(first_fd_)), false, shared_);
        result<tcp_socket> socket =
            connect_tcp(*parse_address(has(bug::ignores_address) ? first_address_ : address));
        if (!socket) return socket.why();
        const bool has_answer =
            wait_for(socket->fd(), POLLOUT, has(bug::dial_never_ends) ? -1 : 500);
        if (const error why = has_answer ? connect_outcome(*socket).why() : failure(ETIMEDOUT)) {
            shared_->leak_if(bug::leaks_failed_dials, socket->fd());
            if (has(bug::every_failure_is_refusal)) return failure(ECONNREFUSED);
            return failure(has(bug::loses_errno) ? 0 : why.os);
        }
        if (has(bug::caches_connection) && first_address_.empty()) {
            first_address_ = address;
            first_fd_ = socket->fd();
        }
        return connection(std::move(*socket), false, shared_);
    }
    void close() noexcept {
        if (!has(bug::close_leaves_accept)) ::shutdown(listener_.fd(), SHUT_RDWR);
        if (has(bug::close_releases_listener)) ::close(listener_.fd());
    }

private:
    bool has(bug wanted) const { return shared_->planted == wanted; }

    std::shared_ptr<shared_state> shared_ = std::make_shared<shared_state>();
    tcp_socket listener_;
    std::string first_address_;
    int first_fd_ = -1;
};

struct tcp_fixture {
    buggy_network make(node_id) const { return buggy_network(planted); }
    std::string address(node_id id) const { return ports.at(id.value - 1).address(); }
    std::string unresponsive_address() const { return unresponsive.address(); }
    duration timeout() const { return seconds(planted == bug::none ? 20 : 10); }

    bug planted = bug::none;
    std::array<testing_support::reserved_port, 3> ports{};
    testing_support::unresponsive_listener unresponsive{};
};

struct unix_fixture {
    static custom::unix_network make(node_id) { return {}; }
    std::string address(node_id id) const { return folder + "/" + std::to_string(id.value); }

    unix_fixture() { REQUIRE(::mkdtemp(folder.data()) != nullptr); }
    ~unix_fixture() { std::filesystem::remove_all(folder); }
    std::string folder = "/tmp/raftkit-network-XXXXXX";
};

constexpr const char* in_order = "bytes arrive in order for any size of read and write";
constexpr const char* slow_reader = "write() delivers every byte to a slow reader";
constexpr const char* duplex = "read() waits for bytes, and write() runs meanwhile";
constexpr const char* new_connection = "each dial() opens a new connection to its address";
constexpr const char* reuse = "closing does not affect later connections";
constexpr const char* leaks = "no file descriptors are leaked";
constexpr const char* gives_up = "dial() gives up on an unresponsive peer";
constexpr std::pair<bug, const char*> cases[] = {
    {bug::buffers_writes, "a connection carries bytes in both directions"},
    {bug::read_fills_buffer, "read() does not wait to fill its buffer"},
    {bug::read_drops_surplus, in_order},
    {bug::read_reverses_bytes, in_order},
    {bug::short_write, slow_reader},
    {bug::write_does_not_wait, slow_reader},
    {bug::accepted_end_does_not_wait, slow_reader},
    {bug::one_lock, duplex},
    {bug::read_does_not_wait, duplex},
    {bug::hides_end_of_stream, "read() ends when the peer closes"},
    {bug::close_leaves_read, "close() interrupts read()"},
    {bug::close_leaves_write, "write() blocks until close() if the peer stalls"},
    {bug::close_leaves_later_writes, "write() blocks until close() if the peer stalls"},
    {bug::write_hides_errors, "write() fails after the peer has closed"},
    {bug::raises_sigpipe, "write() raises no SIGPIPE"},
    {bug::close_leaves_accept, "accept() waits until the network's close()"},
    {bug::stays_closed, "a closed network can listen again on its address"},
    {bug::ignores_address, new_connection},
    {bug::caches_connection, new_connection},
    {bug::shares_read_buffer, "concurrent connections are not mixed up"},
    {bug::close_releases_descriptor, reuse},
    {bug::close_releases_listener, reuse},
    {bug::one_write_lock_for_all, "a blocked connection does not affect others"},
    {bug::loses_errno, "dial() fails with ECONNREFUSED if nothing listens"},
    {bug::leaks_connections, leaks},
    {bug::leaks_failed_dials, leaks},
    {bug::leaks_listeners, leaks},
    {bug::nagle_when_dialling, "small writes are not delayed"},
    {bug::nagle_when_accepting, "small writes are not delayed"},
    {bug::short_read_timeout, "a connection may be idle between two keep-alives"},
    {bug::keeps_dial_timeout, "write() outlasts a pause of the reader"},
    {bug::dial_never_ends, gives_up},
    {bug::every_failure_is_refusal, gives_up},
};

bool is_caught(const tcp_fixture& fixture, const char* check) {
    (void)std::signal(SIGPIPE, SIG_DFL);
    conform_support::findings seen;
    conform::check_network(fixture, seen);
    // On a busy host, a read's timeout can already expire in an earlier check.
    const bool times_out =
        fixture.planted == bug::read_does_not_wait || fixture.planted == bug::short_read_timeout;
    if (times_out && !seen.broken.empty()) return true;
    if (!seen.broken.contains(check))
        std::fprintf(stderr, "'%s' did not fail, but:%s\n", check,
                     conform_support::listed(seen.broken).c_str());
    return seen.broken.contains(check) &&
           seen.skipped.contains("not checked: the remaining checks (a check has failed)");
}

}  // namespace

TEST_CASE("the example network conforms, and the suite reports what it skips") {
    conform_support::findings seen;
    conform::check_network(unix_fixture{}, seen);
    CHECK_MESSAGE(seen.broken.empty(), conform_support::listed(seen.broken));
    CHECK(seen.skipped ==
          conform_support::names{"not checked: the timeout of dial() (no unresponsive_address())"});
}

TEST_CASE("the example network gives up on a listener whose backlog is full") {
    const unix_fixture fixture;
    const std::string address = fixture.address({1});
    sockaddr_un path{};
    path.sun_family = AF_UNIX;
    address.copy(path.sun_path, sizeof path.sun_path - 1);
    const tcp_socket listener(::socket(AF_UNIX, SOCK_STREAM, 0));
    REQUIRE(::bind(listener.fd(), reinterpret_cast<sockaddr*>(&path), sizeof path) == 0);
    REQUIRE(::listen(listener.fd(), 0) == 0);
    REQUIRE(custom::unix_network::dial(address));
    CHECK(custom::unix_network::dial(address).why().os == EAGAIN);
}

TEST_CASE("a TCP network conforms, and every check has a planted bug") {
    conform_support::findings seen;
    conform::check_network(tcp_fixture{}, seen);
    CHECK_MESSAGE(seen.broken.empty(), conform_support::listed(seen.broken));
    CHECK(seen.skipped.empty());
    for (const auto& each : cases) seen.asked.erase(each.second);
    CHECK_MESSAGE(seen.asked.empty(), conform_support::listed(seen.asked));
}

// Each bug gets its own process, because it can leave threads behind or close foreign descriptors.
TEST_CASE("each planted bug of a network fails its own check") {
    constexpr std::size_t processes_max = 8;
    std::map<pid_t, tcp_fixture> running;
    const auto wait_for_one = [&] {
        int status = 0;
        const auto ended = running.find(::wait(&status));
        REQUIRE(ended != running.end());
        CHECK_MESSAGE(status == 0, "bug ", int(ended->second.planted));
        running.erase(ended);
    };
    for (const auto& each : cases) {
        if (running.size() == processes_max) wait_for_one();
        running[0].planted = each.first;
        auto entry = running.extract(0);
        entry.key() = ::fork();
        REQUIRE(entry.key() >= 0);
        if (entry.key() == 0) std::_Exit(is_caught(entry.mapped(), each.second) ? 0 : 1);
        running.insert(std::move(entry));
    }
    while (!running.empty()) wait_for_one();
}
