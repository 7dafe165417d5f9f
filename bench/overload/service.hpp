#pragma once
// The service of the overload benchmark, and the contents of its processes: a member, or the remote
// clients. Everything has default options, except for the size of the log's segments.

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/exactly_once.hpp>
#include <raftkit/groups.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>

#include "../support/local_cluster.hpp"
#include "../support/open_loop.hpp"
#include "slow_devices.hpp"

namespace bench::overload {

using raftkit::u64;

inline constexpr u64 member_count = 3;

/// The cost of commands. One of the times makes its resource the bottleneck.
struct workload {
    std::string_view name;
    double apply_seconds = 0;  ///< The time to apply a command of weight 1.
    unsigned heavy_one_in = 1;
    std::size_t payload_bytes = 0;
    double sync_seconds = 0, disk_seconds_per_byte = 0, link_seconds_per_byte = 0;
};

enum class place { leader, follower, remote };
struct caller_kind {
    std::string_view name;
    place at = place::leader;
    bool exactly_once = false;
};

struct setup {
    workload work;
    caller_kind caller;
    bool is_hosted = false;  ///< Whether each member is a host with one group, or a single node.
    u64 remote_clients = 4;
};

/// A member's ports. Other members reach `listen` through `link` if the link is the bottleneck.
struct member_ports {
    unsigned listen = 0, link = 0, clients = 0;
};
using port_table = std::array<member_ports, member_count>;

inline std::string address_of(unsigned port) { return "127.0.0.1:" + std::to_string(port); }

struct job {
    double seconds = 0;
    std::string payload;
};
struct job_api {
    static constexpr std::string_view service_name = "overload";
    using command_set = raftkit::typed::commands<raftkit::typed::id<1, job>>;
};
struct job_runner {
    using command_set = job_api::command_set;

    void apply(const job& next) {
        processor.work(next.seconds);
        ++count;
    }
    u64 snapshot() const { return count; }
    void restore(u64&& saved) { count = saved; }

    u64 count = 0;
    device processor;
};

/// Returns a function that sends commands to `targets` in turn, which must outlive their calls.
template <class Target>
open_loop::sender sender_for(const workload& work, std::vector<Target*> targets) {
    return [work, targets, turn = std::make_shared<std::atomic<std::size_t>>(0)](
               unsigned weight, raftkit::duration timeout, open_loop::completion done) {
        targets[(*turn)++ % targets.size()]->execute(
            job{weight * work.apply_seconds, std::string(work.payload_bytes, 'x')}, timeout,
            [done = std::move(done)](raftkit::result<void> reply) { done(reply.why()); });
    };
}

/// The part of the benchmark that runs in one process.
struct participant {
    open_loop::sender send;
    std::function<raftkit::node_status()> status;  ///< Empty in the process of the clients.
    std::vector<std::shared_ptr<void>> owned;

    template <class T>
    T& keep(raftkit::result<T> opened) {
        require(opened.why());
        const auto kept = std::make_shared<T>(*std::move(opened));
        owned.push_back(kept);
        return *kept;
    }
};

template <class Machine>
participant open_member(const setup& chosen, const port_table& ports, u64 self,
                        const std::string& directory) {
    const workload& work = chosen.work;
    const member_ports& own = ports.at(self - 1);
    const bool has_slow_link = work.link_seconds_per_byte != 0;
    slow_down_disk(work.sync_seconds, work.disk_seconds_per_byte);
    if (has_slow_link) start_slow_link(own.link, own.listen, work.link_seconds_per_byte);

    // Every measurement starts a new cluster, which would first zero-fill 64 MiB per segment.
    raftkit::wal_options storage;
    storage.segment_bytes = 8U << 20;
    const auto configure = [&](auto options) {
        options.self(self).data_in(directory);
        for (u64 id = 1; id <= member_count; ++id) {
            const member_ports& peer = ports.at(id - 1);
            options.addresses.emplace_back(raftkit::node_id{id},
                                           address_of(has_slow_link ? peer.link : peer.listen));
        }
        options.listen = address_of(own.listen);
        options.storage = &storage;
        options.log = false;
        return options;
    };

    participant member;
    const auto open_hosted = [&] {
        raftkit::host_options options = configure(raftkit::host_options());
        options.spread_leaders = false;  // The callers must stay at the leader, or at a follower.
        raftkit::group_host& host = member.keep(raftkit::open_host(options));
        return host.open<Machine>(raftkit::group_options(1).members({1, 2, 3}));
    };
    auto& node =
        member.keep(chosen.is_hosted ? open_hosted()
                                     : raftkit::open<Machine>(configure(raftkit::open_options())));
    member.keep(raftkit::remote::serve_commands<job_api>(node, address_of(own.clients)));
    member.send = sender_for(work, std::vector{&node});
    member.status = [&node] { return node.status(); };
    return member;
}

inline participant connect_clients(const workload& work, const port_table& ports, u64 count) {
    std::vector<std::string> addresses;
    for (const member_ports& each : ports) addresses.push_back(address_of(each.clients));
    participant process;
    std::vector<raftkit::remote::client<job_api>*> clients;
    while (clients.size() < count) {
        clients.push_back(&process.keep(raftkit::remote::connect<job_api>(addresses)));
        require(clients.back()->execute(job{}, raftkit::seconds(30)).why());
    }
    process.send = sender_for(work, clients);
    return process;
}

}  // namespace bench::overload
