#pragma once
// The processes of typed_snapshots: a cluster member whose state is one large map, and a plain
// program that saves and loads the same map without raftkit.

#include <raftkit/open.hpp>
#include <raftkit/typed_commands.hpp>

#include <atomic>
#include <fstream>
#include <string>
#include <thread>
#include <utility>

#include "cluster.hpp"

namespace bench::maps {

inline constexpr std::size_t key_bytes = 12, value_bytes = 100, block_bytes = 256 << 10;
inline constexpr raftkit::duration timeout = raftkit::seconds(120);

inline void require(bool holds, const char* action) {
    if (holds) return;
    std::fprintf(stderr, "typed_snapshots: failed to %s; check the free memory and disk space\n",
                 action);
    std::_Exit(1);
}

struct put {
    std::string key, value;
};
/// Returns a distinct key for each number. Consecutive numbers give keys in random order.
inline put entry(unsigned number) {
    unsigned mixed = number * 2654435761U;
    mixed = (mixed ^ mixed >> 15) * 2246822519U;
    char key[key_bytes + 1];
    std::snprintf(key, sizeof key, "key-%08x", mixed);
    return {key, std::string(value_bytes, static_cast<char>('a' + number % 26))};
}

template <class Map>
struct table {
    using command_set = raftkit::typed::commands<raftkit::typed::id<1, put>>;

    explicit table(unsigned count = 0) {
        for (unsigned number = 0; number < count; ++number) apply(entry(number));
    }
    void apply(const put& request) { entries.insert_or_assign(request.key, request.value); }
    Map snapshot() const { return entries; }
    void restore(Map&& saved) { entries = std::move(saved); }

    Map entries;
};

/// A child process that repeats one task on request. The destructor kills it with SIGKILL.
class process {
public:
    /// Calls `body(socket)` in the child. The body prepares its task, and then calls serve().
    template <class Body>
    explicit process(const Body& body) {
        int ends[2];
        require(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0, "create a socket");
        std::fflush(nullptr);
        pid_ = fork();
        require(pid_ >= 0, "start a process");
        if (pid_ == 0) {
            prctl(PR_SET_PDEATHSIG, SIGKILL);
            body(ends[1]);
            std::_Exit(0);
        }
        close(ends[1]);
        socket_ = ends[0];
    }
    process(process&&) = delete;
    ~process() {
        kill(pid_, SIGKILL);
        waitpid(pid_, nullptr, 0);
        close(socket_);
    }

    template <class Task>
    static void serve(int socket, const Task& task) {
        for (char byte = 0; write(socket, &byte, 1) == 1 && read(socket, &byte, 1) == 1;) task();
        std::_Exit(0);
    }
    void wait_until_ready() const {
        char byte = 0;
        require(read(socket_, &byte, 1) == 1, "complete a child process's task");
    }
    void run_task() const {
        require(send(socket_, "", 1, MSG_NOSIGNAL) == 1, "reach a child process");
        wait_until_ready();
    }
    double resident_mib() const { return status_mib("VmRSS:"); }
    double peak_mib() const { return status_mib("VmHWM:"); }

private:
    double status_mib(std::string_view key) const {
        const std::string path = "/proc/" + std::to_string(pid_) + "/status";
        return std::stod(first_line(path.c_str(), key).substr(key.size())) / 1024;
    }

    pid_t pid_ = -1;
    int socket_ = -1;
};

/// The progress of the client, in memory that all processes share.
struct client_progress {
    std::atomic<std::int64_t> acknowledged_at_ns{0}, longest_gap_ns{0};
    std::atomic<raftkit::u64> leader{0};
};

/// Overwrites a key, sleeps for 1 ms and repeats, whenever `node` is the leader.
template <class Node>
[[noreturn]] void run_client(Node& node, unsigned entries, client_progress& progress) {
    const raftkit::node_id self = node.status().self;
    for (raftkit::u64 count = 0;; ++count) {
        const bool leads = node.leader() == self;
        if (leads && node.execute(entry(static_cast<unsigned>(count * 7919 % entries)), timeout)) {
            const std::int64_t now = now_ns(), gap = now - progress.acknowledged_at_ns;
            progress.leader = self.value;
            if (gap > progress.longest_gap_ns) progress.longest_gap_ns = gap;
            progress.acknowledged_at_ns = now;
        }
        usleep(leads ? 1000 : 5000);
    }
}

/// Runs a member, which is ready once it holds all `entries`. Its task is to save a snapshot.
template <class Map>
void run_member(int socket, const raftkit::open_options& options, table<Map> initial,
                unsigned entries, client_progress& progress) {
    auto node = raftkit::open<table<Map>>(options, std::move(initial)).value();
    const auto size = [](const table<Map>& state) { return state.entries.size(); };
    while (node.read_local(size, timeout).value() != entries) usleep(500);
    std::thread([&] { run_client(node, entries, progress); }).detach();
    process::serve(socket, [&] { (void)node.snapshot(timeout).value(); });
}

template <class Map>
void save_plainly(const Map& entries, const std::string& path) {
    const int file = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0600);
    std::string block;
    const auto flush = [&] {
        require(write(file, block.data(), block.size()) == std::ssize(block), "write a file");
        block.clear();
    };
    for (const auto& [key, value] : entries) {
        if (block.append(key).append(value).size() >= block_bytes) flush();
    }
    flush();
    require(fdatasync(file) == 0 && close(file) == 0, "sync a file");
}

template <class Map>
Map load_plainly(const std::string& path) {
    constexpr std::size_t entry_bytes = key_bytes + value_bytes;
    std::ifstream file(path, std::ios::binary);
    std::string block(block_bytes / entry_bytes * entry_bytes, '\0');
    Map entries;
    while (file.read(block.data(), std::ssize(block)).gcount() != 0) {
        std::string_view rest(block.data(), static_cast<std::size_t>(file.gcount()));
        for (; rest.size() >= entry_bytes; rest.remove_prefix(entry_bytes)) {
            entries.emplace_hint(entries.end(), rest.substr(0, key_bytes),
                                 rest.substr(key_bytes, value_bytes));
        }
    }
    return entries;
}

}  // namespace bench::maps
