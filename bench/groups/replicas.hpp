#pragma once
// The contents of one process of groups_bench: one replica of each group, and the clients that
// send commands to the groups that this process leads. The replicas either share a host, or are
// separate nodes. The clients are the same in both cases.

#include <atomic>
#include <chrono>
#include <deque>
#include <filesystem>
#include <latch>
#include <thread>

#include <raftkit/groups.hpp>

#include "../support/load.hpp"
#include "internals.hpp"

namespace bench::groups {

using raftkit::u64;

/// Describes the processes of one system under test.
struct layout {
    std::string name;
    bool is_hosted = true;  ///< If false, each replica is a node that raftkit::open() started.
    u64 groups = 1;
    unsigned processes = 3;
    u64 segment_bytes = 64U << 20, live_log_bytes_max = u64{1} << 30;
    bool syncs_inline = false;  ///< Whether a separate node may sync on its event loop.
    bool batches_heartbeats = true, spreads_leaders = true, takes_snapshots = true;
};

/// The state of the replicas of one process, or the sum over several processes.
struct census {
    u64 leading = 0, leaderless = 0, idle = 0;
    u64 misplaced = 0;  ///< Leaders that will transfer leadership to a preferred host.
    u64 term_sum = 0;
};

/// Describes a load in which each client sends its next command when the previous one completes.
struct closed_loop {
    unsigned in_flight = 1;  ///< The number of clients of each group.
    /// The time before and during the measurement. If `seconds` is 0, `commands` ends the load.
    double warm_up = 0, seconds = 0;
    u64 commands = ~u64{0};  ///< The number of commands that each client sends.
};

struct load_result {
    u64 acknowledged = 0, failed = 0;  ///< These include the warm-up.
    double per_second = 0;
    latency_curve latency_us{};  ///< Only run_paced() measures latency.
};

[[noreturn]] inline void fail(const std::string& message) {
    (void)std::fflush(stdout);
    (void)std::fprintf(stderr, "groups_bench: %s\n", message.c_str());
    std::_Exit(1);
}
inline void require(const raftkit::error& why) {
    if (why) fail(to_string(why));
}
inline void sleep_seconds(double seconds) {
    std::this_thread::sleep_for(std::chrono::duration<double>(seconds));
}
inline double seconds_since(std::int64_t start_ns) {
    return static_cast<double>(now_ns() - start_ns) / 1e9;
}

struct counter {
    u64 apply(std::string_view /*command*/) { return ++count; }
    std::string snapshot() const { return std::to_string(count); }
    void restore(std::string&& saved) { count = std::stoull(saved); }

    u64 count = 0;
};

class replicas {
public:
    /// `ports` has one port per process, or for separate nodes one such list per group.
    replicas(layout shape, u64 self, std::string directory, std::vector<unsigned> ports)
        : shape_(std::move(shape)),
          self_(self),
          directory_(std::move(directory)),
          ports_(std::move(ports)) {
        storage_.segment_bytes = shape_.segment_bytes;
        if (!shape_.syncs_inline) storage_.sync_inline_max = {};
        for (u64 id = 1; id <= shape_.processes; ++id) ids_.push_back(id);
    }

    /// Opens the host, if the replicas have one, without any group.
    void open_host() {
        if (!shape_.is_hosted) return;
        auto options = raftkit::host_options().self(self_).data_in(directory_);
        for (const u64 id : ids_) options.peer(id, address(1, id));
        options.storage = &storage_;
        options.live_log_bytes_max = shape_.live_log_bytes_max;
        options.batches_heartbeats = shape_.batches_heartbeats;
        options.spread_leaders = shape_.spreads_leaders;
        options.log = false;
        auto opened = raftkit::open_host(options);
        require(opened.why());
        host_.emplace(std::move(*opened));
    }

    void open_groups() {
        for (u64 group = 1; group <= shape_.groups; ++group) {
            auto opened = open_group(group);
            require(opened.why());
            groups_.emplace_back(std::move(*opened));
        }
    }

    census take_census() const {
        raftkit::configuration voters;
        for (const u64 id : ids_) voters.members.emplace_back().id = {id};
        census total;
        for (const raftkit::hosting::group_info& each : describe_groups()) {
            total.term_sum += each.term.value;
            if (!each.leader) ++total.leaderless;
            if (each.role != raftkit::role_kind::leader) continue;
            ++total.leading;
            if (host_ && shape_.spreads_leaders &&
                leader_priority(each.group, voters, {self_}) != 100)
                ++total.misplaced;
        }
        if (host_) total.idle = metric("raftkit_host_idle_groups");
        return total;
    }

    /// Returns the number of commands that the replicas have applied, by linearizable reads.
    u64 count_applied() {
        std::atomic<u64> total{0};
        reset(groups_.size());
        for (replica& each : groups_) {
            each.handle.read([](const counter& state) { return state.count; }, timeout,
                             [&](raftkit::result<u64> count) {
                                 require(count.why());
                                 total += *count;
                                 running_->count_down();
                             });
        }
        running_->wait();
        return total;
    }

    load_result run_closed_loop(const closed_loop& load) {
        std::vector<replica*> leaders;
        for (const raftkit::hosting::group_info& each : describe_groups()) {
            if (each.role == raftkit::role_kind::leader)
                leaders.push_back(&groups_[each.group - 1]);
        }
        reset(leaders.size() * load.in_flight);
        for (replica* const leader : leaders) {
            for (unsigned client = 0; client < load.in_flight; ++client)
                send(*leader, load.commands);
        }
        double per_second = 0;
        if (load.seconds > 0) {
            sleep_seconds(load.warm_up);
            const u64 before = count_acknowledged();
            const std::int64_t start = now_ns();
            sleep_seconds(load.seconds);
            per_second = static_cast<double>(count_acknowledged() - before) / seconds_since(start);
            is_stopping_ = true;
        }
        running_->wait();
        return {count_acknowledged(), failed_, per_second};
    }

    /// Sends one command per millisecond to the first group, if this process leads it. The commands
    /// do not wait for each other, so a stall of the event loop counts for each command it delays.
    load_result run_paced(double seconds) {
        replica& first = groups_.front();
        if (first.handle.leader().value != self_) return {};
        const auto commands = static_cast<u64>(seconds * 1000) + 1;
        reset(commands);
        histogram latencies;
        auto due = std::chrono::steady_clock::now();
        for (u64 sent = 0; sent < commands; ++sent) {
            std::this_thread::sleep_until(due += std::chrono::milliseconds(1));
            first.handle.execute(command_, timeout,
                                 [&, start = now_ns()](const raftkit::result<u64>& reply) {
                                     latencies.add(now_ns() - start);
                                     ++(reply ? first.acknowledged : failed_);
                                     running_->count_down();
                                 });
        }
        running_->wait();
        return {count_acknowledged(), failed_, 0, latencies.curve_us()};
    }

private:
    static constexpr raftkit::duration timeout = raftkit::seconds(60);

    struct replica {
        explicit replica(raftkit::replicated<counter> opened) : handle(std::move(opened)) {}

        raftkit::replicated<counter> handle;
        std::atomic<u64> acknowledged{0};
    };

    std::string address(u64 group, u64 id) const {
        return "127.0.0.1:" + std::to_string(ports_[(group - 1) * shape_.processes + id - 1]);
    }

    raftkit::result<raftkit::replicated<counter>> open_group(u64 group) {
        // The default trigger waits 30 seconds between snapshots, which is longer than a case.
        const raftkit::trigger::bytes trigger{shape_.takes_snapshots ? 2 * shape_.segment_bytes
                                                                     : raftkit::trigger::by_hand};
        const raftkit::compaction::to_snapshot compaction;
        if (host_) {
            return host_->open<counter>(
                raftkit::group_options(group).members(ids_).with(trigger, compaction));
        }
        std::filesystem::create_directory(directory_);
        raftkit::open_options options;
        options.self(self_).data_in(directory_ + "/" + std::to_string(group));
        for (const u64 id : ids_) options.member(id, address(group, id));
        options.storage = &storage_;
        options.log = false;
        return raftkit::open<counter>(options.with(trigger, compaction));
    }

    std::vector<raftkit::hosting::group_info> describe_groups() const {
        if (host_) return host_->groups();
        std::vector<raftkit::hosting::group_info> all;
        for (const replica& each : groups_) {
            const raftkit::node_status node = each.handle.status();
            all.push_back(
                {all.size() + 1, node.cluster, node.phase, node.role, node.term, node.leader});
        }
        return all;
    }

    u64 metric(const std::string& name) const {
        std::string text;
        host_->metrics(text);
        const std::size_t line = text.find('\n' + name + '{');
        if (line == std::string::npos) fail("the host does not export the metric " + name);
        return std::stoull(text.substr(text.find('}', line) + 1));
    }

    void reset(u64 clients) {
        for (replica& each : groups_) each.acknowledged = 0;
        failed_ = 0;
        is_stopping_ = false;
        running_ = &latches_.emplace_back(static_cast<std::ptrdiff_t>(clients));
    }

    void send(replica& leader, u64 remaining) {
        leader.handle.execute(
            command_, timeout, [this, &leader, remaining](const raftkit::result<u64>& reply) {
                (reply ? leader.acknowledged : failed_).fetch_add(1, std::memory_order_relaxed);
                if (reply && remaining > 1 && !is_stopping_) return send(leader, remaining - 1);
                running_->count_down();
            });
    }

    u64 count_acknowledged() const {
        u64 total = 0;
        for (const replica& each : groups_) total += each.acknowledged;
        return total;
    }

    const layout shape_;
    const u64 self_;
    const std::string directory_;
    const std::vector<unsigned> ports_;
    const std::string command_ = std::string(command_bytes, 'x');
    std::vector<u64> ids_;
    raftkit::wal_options storage_;
    std::optional<raftkit::group_host> host_;
    std::deque<replica> groups_;

    // The last count_down() can still be running when wait() returns, so old latches are kept.
    std::deque<std::latch> latches_;
    std::latch* running_ = nullptr;
    std::atomic<u64> failed_{0};
    std::atomic<bool> is_stopping_{false};
};

}  // namespace bench::groups
