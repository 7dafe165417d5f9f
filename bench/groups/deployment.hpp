#pragma once
// The processes of one system under test. Each process is a child of groups_bench, so that its CPU
// time and its memory can be measured separately. The parent starts no thread, which makes fork()
// safe, and sends its requests through a socket pair.

#include "../support/cluster.hpp"
#include "../support/quiet.hpp"
#include "replicas.hpp"

namespace bench::groups {

class deployment {
public:
    /// Starts the processes, which open nothing yet. Their files go into a new directory in
    /// `parent`.
    deployment(layout shape, const std::string& parent) : shape_(std::move(shape)), files_(parent) {
        const u64 ports = shape_.processes * (shape_.is_hosted ? 1 : shape_.groups);
        while (ports_.size() < ports) ports_.push_back(reserve_port());
        start();
    }
    deployment(const deployment&) = delete;
    ~deployment() {
        kill_all();
        for (const int each : reservations_) ::close(each);
    }

    const layout& shape() const { return shape_; }

    void open_hosts() {
        (void)on_each<bool>(0, [](replicas& own, int) { return own.open_host(), true; });
    }
    void open_groups() {
        (void)on_each<bool>(0, [](replicas& own, int) { return own.open_groups(), true; });
    }

    /// Kills the processes, and starts them again on the same files. Returns the time in which the
    /// first process opened its replicas and applied their logs.
    double time_restart() {
        kill_all();
        start();
        using timed_count = std::array<double, 2>;
        const auto [seconds, applied] = on_each<timed_count>(0, [](replicas& own, int) {
            const std::int64_t began = now_ns();
            own.open_host();
            own.open_groups();
            const auto count = static_cast<double>(own.count_applied());
            return timed_count{seconds_since(began), count};
        })[0];
        check_applied(static_cast<u64>(applied));
        return seconds;
    }

    census take_census() {
        census total;
        for (const census& each :
             on_each<census>(0, [](replicas& own, int) { return own.take_census(); })) {
            total.leading += each.leading;
            total.leaderless += each.leaderless;
            total.idle += each.idle;
            total.misplaced += each.misplaced;
            total.term_sum += each.term_sum;
        }
        return total;
    }

    /// Waits until every group has its preferred leader, and the logs have preallocated their
    /// segments.
    void wait_until_settled() {
        wait_for("elect their preferred leaders", [&](const census& now) {
            return now.leading == shape_.groups && now.leaderless == 0 && now.misplaced == 0;
        });
        wait_for_disk();
        term_sum_ = take_census().term_sum;
    }
    void wait_until_idle() {
        wait_for("become idle", [&](const census& now) { return now.idle == shape_.groups; });
    }
    void wait_for_disk() const {
        std::vector<log_directory> logs;
        for (u64 id = 1; id <= shape_.processes; ++id) {
            if (shape_.is_hosted) logs.push_back({directory_of(id) + "/log"});
            for (u64 group = 1; !shape_.is_hosted && group <= shape_.groups; ++group)
                logs.push_back({directory_of(id) + "/" + std::to_string(group)});
        }
        wait_until_quiet(logs, 60);
    }

    load_result run_closed_loop(const closed_loop& load) {
        return add_up(on_each<load_result>(
            load, [](replicas& own, closed_loop each) { return own.run_closed_loop(each); }));
    }
    load_result run_paced(double seconds) {
        return add_up(on_each<load_result>(
            seconds, [](replicas& own, double length) { return own.run_paced(length); }));
    }

    /// Records a warning if a command has failed or a term has changed since the groups settled.
    /// Exits with an error unless every process has applied all acknowledged commands.
    void verify() {
        if (take_census().term_sum != term_sum_)
            record_warning(shape_.name + ": a group held an election during the measurement");
        if (failed_ != 0)
            record_warning(shape_.name + ": " + std::to_string(failed_) + " commands failed");
        for (const u64 applied :
             on_each<u64>(0, [](replicas& own, int) { return own.count_applied(); }))
            check_applied(applied);
    }

    /// Returns the CPU time that each process has used so far.
    std::vector<double> cpu_seconds() const {
        std::vector<double> used;
        used.reserve(processes_.size());
        for (const process& each : processes_)
            used.push_back(static_cast<double>(cpu_ns(each.id)) / 1e9);
        return used;
    }
    /// Returns the resident memory of each process.
    std::vector<double> resident_bytes() const {
        std::vector<double> sizes;
        for (const process& each : processes_) {
            const std::string path = "/proc/" + std::to_string(each.id) + "/status";
            const std::string_view key = "VmRSS:";
            sizes.push_back(1024 * std::stod(first_line(path.c_str(), key).substr(key.size())));
        }
        return sizes;
    }

private:
    struct process {
        pid_t id;
        int channel;
    };
    // A child is a copy of its parent, so a function has the same address in both.
    using handler = void (*)(replicas&, int channel);

    template <class T>
    static bool receive(int channel, T& value) {
        return ::recv(channel, &value, sizeof value, 0) == static_cast<ssize_t>(sizeof value);
    }
    template <class T>
    static void transmit(int channel, const T& value) {
        static_assert(std::is_trivially_copyable_v<T>);
        if (::send(channel, &value, sizeof value, MSG_NOSIGNAL) < 0) fail("a process has exited");
    }

    // Calls the captureless `Function` in all processes at once, and returns their results.
    template <class Result, class Argument, class Function>
    std::vector<Result> on_each(const Argument& argument, Function /*function*/) {
        const handler serve = [](replicas& own, int channel) {
            Argument received{};
            if (receive(channel, received)) transmit<Result>(channel, Function{}(own, received));
        };
        for (const process& each : processes_) {
            transmit(each.channel, serve);
            transmit(each.channel, argument);
        }
        std::vector<Result> results;
        for (const process& each : processes_) {
            Result result{};
            if (!receive(each.channel, result)) fail(shape_.name + ": a process has exited");
            results.push_back(result);
        }
        return results;
    }

    // The socket stays bound but does not listen. A replica can then bind the same port, while the
    // system no longer gives it to one of the hundreds of outgoing connections.
    unsigned reserve_port() {
        const int reservation = reservations_.emplace_back(::socket(AF_INET, SOCK_STREAM, 0));
        const int enabled = 1;
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        socklen_t size = sizeof address;
        auto* const generic = static_cast<sockaddr*>(static_cast<void*>(&address));
        if (::setsockopt(reservation, SOL_SOCKET, SO_REUSEADDR, &enabled, sizeof enabled) != 0 ||
            ::bind(reservation, generic, size) != 0 ||
            ::getsockname(reservation, generic, &size) != 0)
            require({raftkit::errc::io, errno, "bind"});
        return ntohs(address.sin_port);
    }

    std::string directory_of(u64 id) const { return files_.path() + "/" + std::to_string(id); }

    void start() {
        for (u64 id = 1; id <= shape_.processes; ++id) {
            std::array<int, 2> ends{};
            if (::socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends.data()) != 0)
                require({raftkit::errc::io, errno, "socketpair"});
            (void)std::fflush(nullptr);
            const pid_t child = ::fork();
            if (child < 0) require({raftkit::errc::io, errno, "fork"});
            if (child == 0) run_child(id, ends[1]);
            ::close(ends[1]);
            processes_.push_back({child, ends[0]});
        }
    }
    [[noreturn]] void run_child(u64 id, int channel) const {
        ::prctl(PR_SET_PDEATHSIG, SIGKILL);
        replicas own(shape_, id, directory_of(id), ports_);
        for (handler serve = nullptr; receive(channel, serve);) serve(own, channel);
        std::_Exit(0);
    }
    void kill_all() {
        for (const process& each : processes_) ::kill(each.id, SIGKILL);
        for (const process& each : processes_) {
            ::waitpid(each.id, nullptr, 0);
            ::close(each.channel);
        }
        processes_.clear();
    }

    template <class Condition>
    void wait_for(const std::string& goal, Condition is_reached) {
        for (const std::int64_t began = now_ns();; sleep_seconds(0.25)) {
            const census now = take_census();
            if (is_reached(now)) return;
            // A leadership transfer that fails on a busy machine is retried after one minute, and
            // then after two more.
            if (seconds_since(began) < 300) continue;
            fail(shape_.name + ": the groups did not " + goal + " in time; " +
                 std::to_string(now.leading) + " have a leader, " + std::to_string(now.misplaced) +
                 " prefer another leader, and " + std::to_string(now.idle) + " are idle");
        }
    }

    load_result add_up(const std::vector<load_result>& results) {
        load_result total;
        for (const load_result& each : results) {
            total.acknowledged += each.acknowledged;
            total.failed += each.failed;
            total.per_second += each.per_second;
            total.latency_us = std::max(total.latency_us, each.latency_us);
        }
        acknowledged_ += total.acknowledged;
        failed_ += total.failed;
        return total;
    }

    // A command that failed may still have been executed.
    void check_applied(u64 applied) const {
        if (applied != 0 && applied >= acknowledged_ && applied <= acknowledged_ + failed_) return;
        fail(shape_.name + ": a process applied " + std::to_string(applied) + " commands, but " +
             std::to_string(acknowledged_) + " were acknowledged");
    }

    const layout shape_;
    const scratch files_;
    std::vector<int> reservations_;
    std::vector<unsigned> ports_;
    std::vector<process> processes_;
    u64 term_sum_ = 0, acknowledged_ = 0, failed_ = 0;
};

}  // namespace bench::groups
