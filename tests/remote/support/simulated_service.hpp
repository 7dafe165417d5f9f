#pragma once
// The real client logic, command servers and nodes on one thread, in virtual time. The client
// address of node N is "nodeN:1", or "twinN:1" in an unrelated cluster with the same ids.
// "balancer:1" leads to a random node, and "internal:1" drops all packets.

#include "node/support/cluster.hpp"
#include "remote/support/ledger.hpp"
#include "remote/support/memory_network.hpp"

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/exactly_once.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/timers.hpp>

namespace remote_support {

namespace protocol = raftkit::detail::command_protocol;

using simulated_ledger = exactly_once<ledger, any_member::once::bounds{.window = seconds(20)}>;
using ledger_cluster =
    node_tests::basic_cluster<node_tests::memory_host<node_tests::test_policies, simulated_ledger>>;

class simulated_service : public ledger_cluster {
public:
    struct call : protocol::client_call {
        u64 value = 0;  // The value of a push, or 0 for a query.
        u64 reply = 0;
        instant started{}, finished = never;
        error why;
    };
    struct server : raftkit::detail::node_ref {
        simulated_service* owner = nullptr;
        u64 id = 0;
        memory_network network;
        std::optional<protocol::dispatcher<memory_network>> dispatcher;
        std::string metadata;
        bool is_silent = false, node_hangs = false;
    };
    struct user {
        memory_network network;
        std::optional<protocol::call_router<memory_network>> router;
    };

    // Without `uses_ids`, the servers present the state machine as if it lacked exactly_once.
    explicit simulated_service(bool uses_ids = true, u64 seed = 1, bool has_old_member = false,
                               bool is_twin = false)
        : ledger_cluster(3), random(seed), prefix_(is_twin ? "twin" : "node") {
        for (u64 id = 1; is_twin && id <= 3; ++id) at(id).disk.drawn = 100;
        if (!uses_ids) {
            calls_.latest_until = [](const void*, bool) { return instant{}; };
            calls_.request_window = {};
        }
        at(3).heard.announces_version_1 = has_old_member;
        clock_ = &now;
        checks_order = false;
        prepare = [](node_type& each) {
            each.use_clocks({.unix_ns = []() noexcept { return clock_->ns; }});
        };
        after_tick = [this] { exchange(); };
        for (u64 id = 1; id <= 3; ++id) restart(id);
        elect();
    }
    ~simulated_service() override {
        clock_ = &now;
        for (const auto& each : servers) kill(each.first);
    }

    static std::string address_of(u64 id) { return "node" + std::to_string(id) + ":1"; }
    user& add_user(const std::vector<std::string>& addresses = {"node1:1", "node2:1", "node3:1"},
                   const remote::client_options& options = {}) {
        user& added = users.emplace_back();
        const protocol::hello greeting{random.next(), 0, 0, protocol::view_of("ledger")};
        added.router.emplace(added.network, addresses, greeting, options);
        return added;
    }
    call& begin(user& sender, bool is_query, duration limit = seconds(15), u64 group = 1) {
        call& added = calls.emplace_back();
        added.value = is_query ? 0 : calls.size();
        added.body = typed::encode<ledger>(push{added.value});
        if (is_query) raftkit::detail::serialize_into<ledger>(added.body, length{}, 2);
        added.is_query = is_query;
        added.group = group;
        added.started = now;
        added.deadline = now + limit;
        added.finish = [](protocol::client_call& base, error why, byte_span bytes) noexcept {
            auto& self = static_cast<call&>(base);
            CHECK(std::exchange(self.finished, *clock_) == never);
            self.why = why ? why : typed::binary::decode(bytes, self.reply).why();
        };
        sender.router->submit(added);
        return added;
    }
    // The router reads a call's body only in the next tick, so it can still be replaced.
    template <class Query>
    call& ask(user& sender, const Query& query, duration limit = seconds(15)) {
        call& added = begin(sender, true, limit);
        store_le(raftkit::detail::serialize_into<ledger>(added.body, query, 2).data(),
                 raftkit::detail::id_in<Query>(ledger_service::query_set{}));
        added.may_wait = raftkit::detail::waiting_query<Query>;
        return added;
    }
    call& send(user& sender, const auto& request) {
        call& added = begin(sender, false);
        added.body = typed::encode<ledger>(request);
        return added;
    }
    call& await(call& pending) {
        REQUIRE(run_until([&] { return pending.finished != never; }));
        return pending;
    }
    call& write(user& sender) { return await(begin(sender, false)); }
    const std::vector<u64>& executed() { return node(elect()).machine().machine().state.values; }

    void restart(u64 id) {
        kill(id);
        at(id).options.seed = random.next();
        REQUIRE(start(id));
        cut_off(id, false);
        server& served = servers[id];
        served.calls = &node_table_;
        served.inbox = &node(id).inbox();
        served.machine = &node(id).machine();
        served.owner = this;
        served.id = id;
        remote::command_options options = server_options;
        if (options.advertise.empty()) options.advertise = prefix_ + std::to_string(id) + ":1";
        served.dispatcher.emplace(served.network, raftkit::detail::service_id{"ledger"}, options);
        served.dispatcher->add(served, calls_);
    }
    void restart_with(const remote::command_options& options) {
        server_options = options;
        for (const auto& each : servers) restart(each.first);
        elect();
    }
    // The node closes only after it has been isolated, so that its calls are freed.
    void kill(u64 id) {
        if (at(id).up == nullptr) return;
        servers[id].dispatcher.reset();
        servers[id].network.links.clear();
        cut_off(id);
        node(id).close(now);
        while (!node(id).closed()) at(id).drive->poll(now);
        crash(id);
    }
    void cut_connections(u64 id) {
        for (auto& each : servers[id].network.links) each.second.close(reset_);
    }

    prng random;
    remote::command_options server_options;
    duration lookup_time{};  // How long each new connection waits for its address.
    std::deque<call> calls;
    std::map<u64, server> servers;
    std::deque<user> users;
    simulated_service* twin = nullptr;  // It must be constructed first, and then runs in step.
    std::map<std::string, std::string> aliases;  // Where new connections to an address lead.

private:
    void poll_if_due(u64 id) override {
        if (!servers[id].node_hangs) ledger_cluster::poll_if_due(id);
    }
    void exchange() {
        if (twin != nullptr) twin->run(twin->tick_length = tick_length);
        for (user& each : users) {
            for (auto& entry : each.network.links) transfer(entry.second);
            each.network.report_to(*each.router, now);
        }
        for (auto& [id, each] : servers) {
            if (each.dispatcher) each.network.report_to(*each.dispatcher, now);
        }
    }
    void transfer(memory_network::link& near) {
        near.dialled_at = earliest(near.dialled_at, now);
        near.awaits_lookup = now < near.dialled_at + lookup_time;
        if (near.awaits_lookup) return;
        if (near.address == std::string_view("balancer:1"))
            near.address = address_of(random.between(1, 3));
        if (near.address == std::string_view("internal:1")) return;
        if (near.other_end == 0 && aliases.contains(near.address))
            near.address = aliases[near.address];
        simulated_service& site = near.address.starts_with(prefix_) ? *this : *twin;
        server& served = site.servers.at(static_cast<u64>(near.address[4] - '0'));
        if (served.is_silent) return;
        if (near.other_end == 0 && served.dispatcher) near.other_end = served.network.dial("").id();
        memory_network::link* const far = served.network.find(near.other_end);
        if (far == nullptr) return near.close(reset_);
        if (near.is_closed()) return far->close(reset_);
        move_some(near, *far);
        move_some(*far, near);
    }
    // Frames often arrive in parts.
    void move_some(memory_network::link& from, memory_network::link& to) {
        if (from.unsent.empty() || to.is_paused) return;
        const std::size_t count = random.below(4 * from.unsent.size());
        to.received.append(from.unsent, 0, count);
        from.unsent.erase(0, count);
    }

    using node_ref = raftkit::detail::node_ref;
    static server& of(node_ref& base) { return static_cast<server&>(base); }
    static raftkit::detail::node_calls make_node_table() {
        raftkit::detail::node_calls table{};
        table.status = [](node_ref& served) noexcept {
            return of(served).owner->status(of(served).id);
        };
        table.members = [](node_ref& served) noexcept {
            return of(served).owner->node(of(served).id).members();
        };
        table.announce_metadata = [](node_ref& served, const std::string& text) {
            of(served).metadata = text;
        };
        table.metadata_of = [](node_ref& served, node_id id) {
            return of(served).owner->servers.at(id.value).metadata;
        };
        return table;
    }

    std::string prefix_;
    const raftkit::detail::node_calls node_table_ = make_node_table();
    static inline const instant* clock_ = nullptr;
    static constexpr error reset_{errc::io, 0, raftkit::detail::remote_errors.disconnected};
    raftkit::detail::service_calls calls_ =
        raftkit::detail::typed_service<ledger_service, simulated_ledger>::calls;
};

}  // namespace remote_support
