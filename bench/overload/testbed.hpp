#pragma once
// The processes of one measurement: three members, and one more for remote clients. The parent
// starts no thread, which makes fork() safe, and asks its children to run functions.

#include <sys/prctl.h>
#include <sys/wait.h>

#include <csignal>
#include <deque>
#include <set>
#include <type_traits>

#include "../support/cluster.hpp"
#include "service.hpp"

namespace bench::overload {

[[noreturn]] inline void fail(const std::string& message) {
    (void)std::fflush(stdout);
    (void)std::fprintf(stderr, "overload: %s\n", message.c_str());
    std::_Exit(1);
}

/// A child process with one participant. The destructor kills it.
class process {
public:
    explicit process(const std::function<participant()>& open) {
        std::array<int, 2> ends{};
        if (::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends.data()) != 0)
            require({raftkit::errc::io, errno, "socketpair"});
        (void)std::fflush(nullptr);
        id_ = ::fork();
        if (id_ < 0) require({raftkit::errc::io, errno, "fork"});
        channel_ = ends[id_ == 0 ? 1 : 0];
        ::close(ends[id_ == 0 ? 0 : 1]);
        if (id_ != 0) return;
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        const participant own = open();
        for (;;) receive<handler>()(*this, own);
    }
    process(process&&) = delete;
    ~process() {
        ::kill(id_, SIGKILL);
        ::waitpid(id_, nullptr, 0);
        ::close(channel_);
    }

    pid_t id() const { return id_; }
    double resident_mib() const {
        const std::string path = "/proc/" + std::to_string(id_) + "/status";
        const std::string_view key = "VmRSS:";
        const std::string line = first_line(path.c_str(), key);
        if (line.empty()) fail("a process has exited; see its error above");
        return std::stod(line.substr(key.size())) / 1024;
    }

    /// Makes the child call `task(participant)`, and send the result to receive(). The task may
    /// capture only plain values.
    template <class Task>
    void start(const Task& task) const {
        transmit<handler>([](const process& child, const participant& own) {
            child.transmit(child.receive<Task>()(own));
        });
        transmit(task);
    }
    template <class T>
    T receive() const {
        std::array<char, sizeof(T)> bytes{};
        if (::recv(channel_, bytes.data(), bytes.size(), 0) != std::ssize(bytes))
            fail("a process has exited; see its error above");
        return std::bit_cast<T>(bytes);
    }
    template <class Task>
    auto run(const Task& task) const {
        start(task);
        return receive<std::invoke_result_t<Task, const participant&>>();
    }

private:
    // A child is a copy of its parent, so a function has the same address in both.
    using handler = void (*)(const process&, const participant&);

    template <class T>
    void transmit(const T& value) const {
        static_assert(std::is_trivially_copyable_v<T>);
        if (::send(channel_, &value, sizeof value, MSG_NOSIGNAL) < 0)
            fail("a process has exited; see its error above");
    }

    pid_t id_ = -1;
    int channel_ = -1;
};

class testbed {
public:
    /// Starts a new cluster in a directory below `parent`, and waits until it is ready.
    testbed(const setup& chosen, const std::string& parent) : files_(parent) {
        std::set<unsigned> used;
        const auto next_port = [&] {
            for (;;) {
                if (const unsigned port = free_port(); used.insert(port).second) return port;
            }
        };
        for (member_ports& each : ports_) each = {next_port(), next_port(), next_port()};

        const auto open = chosen.caller.exactly_once
                              ? &open_member<raftkit::exactly_once<job_runner>>
                              : &open_member<job_runner>;
        for (u64 id = 1; id <= member_count; ++id) {
            const std::string directory = files_.path() + "/" + std::to_string(id);
            processes_.emplace_back([&] { return open(chosen, ports_, id, directory); });
        }
        wait_until_ready();

        caller_ = chosen.caller.at == place::leader ? leader_ : (leader_ + 1) % member_count;
        if (chosen.caller.at != place::remote) return;
        caller_ = processes_.size();
        processes_.emplace_back(
            [&] { return connect_clients(chosen.work, ports_, chosen.remote_clients); });
    }

    const port_table& ports() const { return ports_; }
    const std::deque<process>& processes() const { return processes_; }
    const process& leader() const { return processes_[leader_]; }
    /// Returns the process that sends the load.
    const process& caller() const { return processes_[caller_]; }
    /// Returns the number of terms that have begun since the cluster became ready.
    u64 elections() const { return view_of(leader_).term - term_; }

private:
    struct view {
        u64 term, leader;
        bool is_ready;
    };

    view view_of(std::size_t member) const {
        return processes_[member].run([](const participant& own) {
            const raftkit::node_status now = own.status();
            return view{now.term.value, now.leader.value, now.ready()};
        });
    }

    void wait_until_ready() {
        for (const double until = open_loop::now_seconds() + 60;; open_loop::sleep_seconds(0.02)) {
            const view first = view_of(0);
            bool agree = first.leader != 0;
            for (std::size_t member = 0; member < member_count; ++member) {
                const view each = view_of(member);
                agree = agree && each.is_ready && each.term == first.term;
            }
            leader_ = first.leader - 1;
            term_ = first.term;
            if (agree) return;
            if (open_loop::now_seconds() > until)
                fail("the cluster was not ready within 60 s; run it again on an idle host");
        }
    }

    const scratch files_;
    port_table ports_;
    std::deque<process> processes_;
    std::size_t leader_ = 0, caller_ = 0;
    u64 term_ = 0;
};

}  // namespace bench::overload
