#pragma once
// One simulated process: a single node, or a host with the real scheduler, log and router. Its
// event loop is a virtual thread, so a slow `apply` blocks this member and no other.

#include <doctest/doctest.h>

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <variant>

#include <raftkit/exactly_once.hpp>
#include <raftkit/node/detail/compiled/impl/node.hpp>
#include <raftkit/node/detail/compiled/node.hpp>
#include <raftkit/node/hosting/components.hpp>
#include <raftkit/node/hosting/scheduler.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/typed_commands.hpp>

#include <support/goodput/components.hpp>

namespace goodput_tests {

// The description of a cluster. All node options keep their defaults.
struct cluster_plan {
    u64 hosted_groups = 0;  // If 0, each member is a single node.
    bool uses_exactly_once = false;
    bool applies_off_loop = false;
    disk_speed disk{};
    testing::link_limits link{0, microseconds(100)};

    u64 groups() const { return std::max<u64>(hosted_groups, 1); }
};

// The state that all members and clients share.
struct simulation {
    explicit simulation(const cluster_plan& chosen) : plan(chosen) {
        net.faults.delay_min = net.faults.delay_max = {};
        net.limit({{1}, {2}, {3}}, plan.link);
    }

    cluster_plan plan;
    testing::scheduler time{1};
    testing::network net{time, 1};
    testing::host_network host_links{net, time};
    std::function<void(node_id, u64 attempt)> on_execute;
};

// One member's node of one group. The proxies of precompiled mode hide the state machine and the
// policies, so that only two node types are compiled.
class replica {
public:
    template <class Storage, class Transport>
    replica(simulation& in, const node_options& options, Storage log, Transport transport) {
        const worker plain{[&in, self = options.who.self](u64 id) { in.on_execute(self, id); }};
        const auto create = [&]<class Machine, class Policies>(Machine machine, Policies policies) {
            const auto made =
                std::make_shared<raftkit::detail::precompiled_node<Storage, Transport, Machine,
                                                                   memory_snapshots, Policies>>(
                    options, std::move(log), std::move(transport), std::move(machine),
                    memory_snapshots(), std::move(policies));
            machine_ = &made->machine();
            node_ = std::shared_ptr<raftkit::detail::basic_erased_node<Storage, Transport>>(made);
        };
        const auto create_with = [&](auto policies) {
            if (in.plan.uses_exactly_once) return create(exactly_once<worker>(plain), policies);
            create(raftkit::detail::adapted_machine<worker>(plain), policies);
        };
        in.plan.applies_off_loop ? create_with(off_loop_policies{{}, apply_thread(in.time)})
                                 : create_with(manual_policies{});
    }

    using single = raftkit::detail::basic_erased_node<paced_storage, node_transport>;
    using hosted = raftkit::detail::basic_erased_node<hosting::group_log, hosting::group_transport>;

    template <class Node>
    Node& as() const {
        return *std::get<std::shared_ptr<Node>>(node_);
    }
    const void* machine() const { return machine_; }
    node_status status() const {
        return std::visit([](const auto& node) { return node->status(); }, node_);
    }
    const configuration* members() const {
        return std::visit([](const auto& node) { return node->members(); }, node_);
    }
    mailbox& inbox() const {
        return *std::visit([](const auto& node) { return &node->inbox(); }, node_);
    }
    void submit(operation& request) const {
        std::visit([&](const auto& node) { node->submit(request); }, node_);
    }

private:
    struct off_loop_policies : manual_policies {
        apply_thread apply_on;
    };

    std::variant<std::shared_ptr<single>, std::shared_ptr<hosted>> node_;
    const void* machine_ = nullptr;
};

class member_process {
public:
    member_process(simulation& in, node_id id) : in_(&in), id_(id), loop_(in.time) {
        loop_.run([&] { in.plan.hosted_groups != 0 ? open_host() : open_node(); });
        inbox().on_wake([](void* self) noexcept { static_cast<member_process*>(self)->wake(); },
                        this);
        wake();
    }
    ~member_process() {
        if (host_) loop_.run([&] { host_->groups.shut_down(); });
    }

    const replica& group(u64 id) const { return replicas_[id - 1]; }
    // Starts a shutdown, which completes all requests.
    void close() {
        loop_.run([&] { host_ ? host_->groups.stop({}) : node().close(loop_.now()); });
        wake();
    }
    bool is_closed() const { return host_ ? host_->groups.stopped() : node().closed(); }

private:
    static constexpr duration poll_cost = microseconds(20);
    static constexpr node_clocks clocks{&virtual_thread::current_time, []() noexcept {
                                            return (virtual_thread::current_time() + minutes(1)).ns;
                                        }};

    struct host {
        host(simulation& in, const host_options& options)
            : log(paced_storage(in.time, in.plan.disk), hosting::log_options_of(options)),
              router(host_transport(in.host_links), hosting::router_options_of(options)),
              groups(options, log, router, {.clocks = clocks, .memory = {}}) {}

        hosting::shared_log log;
        hosting::router router;
        hosting::scheduler groups;
    };

    void open_node() {
        node_options options;
        options.who.self = id_;
        options.seed = id_.value;
        options.bootstrap.emplace();
        for (u64 id = 1; id <= member_count; ++id)
            options.bootstrap->members.push_back({{id}, member_role::voter, {}, 0, ""});
        replicas_.emplace_back(*in_, options, paced_storage(in_->time, in_->plan.disk),
                               node_transport(in_->net));
        node().use_clocks(clocks);
        REQUIRE(node().open());
    }
    void open_host() {
        host_options options;
        options.self(id_.value).name("goodput");
        options.spread_leaders = false;  // A transfer of leadership would count as an election.
        for (u64 id = 1; id <= member_count; ++id)
            options.peer(id, "host" + std::to_string(id) + ":1");
        host_.emplace(*in_, options);
        REQUIRE(host_->groups.open());
        for (u64 id = 1; id <= in_->plan.hosted_groups; ++id) {
            result<node_options> prepared =
                host_->groups.prepare(group_options(id).members({1, 2, 3}));
            REQUIRE(prepared);
            prepared->seed = id * member_count + id_.value;
            const replica& added = replicas_.emplace_back(*in_, *prepared, host_->log.log_of(id),
                                                          host_->router.transport_of(id));
            REQUIRE(host_->groups.add(handles_.emplace_back(added.as<replica::hosted>())));
        }
    }

    replica::single& node() const { return replicas_.front().as<replica::single>(); }
    mailbox& inbox() { return host_ ? host_->groups.inbox() : node().inbox(); }
    void wake() noexcept { timer_.wake_by(loop_.now()); }
    void poll() {
        inbox().woke(false);
        const instant next = host_ ? host_->groups.poll(loop_.now()) : node().poll(loop_.now());
        if (!host_) node().wake_on_calls();
        loop_.spend(poll_cost);
        const bool may_sleep = inbox().may_sleep();
        if (!is_closed()) timer_.wake_by(may_sleep ? std::max(next, loop_.now()) : loop_.now());
    }
    // A wake-up from inside a poll was set for a time at which the loop may still be busy.
    void on_timer() {
        if (loop_.now() > in_->time.now()) return wake();
        loop_.run([&] { poll(); });
    }

    simulation* in_;
    node_id id_;
    virtual_thread loop_;
    wake_timer timer_{in_->time, [this] { on_timer(); }};
    std::deque<hosting::hosted_node> handles_;
    std::optional<host> host_;
    std::deque<replica> replicas_;
};

}  // namespace goodput_tests
