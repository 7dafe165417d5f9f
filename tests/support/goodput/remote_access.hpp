#pragma once
// The real command servers and remote clients in virtual time. Each of them has its own thread, and
// their connections have no bandwidth limit. The address of member N is "nodeN:1".

#include <deque>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>

#include <remote/support/memory_network.hpp>
#include <support/goodput/member.hpp>

namespace goodput_tests {

namespace protocol = raftkit::detail::command_protocol;
using remote_support::memory_network;

class remote_access {
public:
    remote_access(simulation& in, const std::deque<member_process>& members, u64 client_count)
        : in_(&in) {
        current_ = this;
        std::vector<std::string> addresses;
        for (u64 id = 1; id <= member_count; ++id) {
            remote::command_options options;
            options.advertise = addresses.emplace_back("node" + std::to_string(id) + ":1");
            server& added = servers_.emplace_back(*this);
            added.owner.emplace(added.network, raftkit::detail::service_id{"work"}, options);
            added.owner->port().clock = &virtual_thread::current_time;
            for (u64 group = 1; group <= in.plan.groups(); ++group)
                serve(added, members[id - 1].group(group));
        }
        for (u64 id = 1; id <= client_count; ++id) {
            client& added = clients_.emplace_back(*this);
            const protocol::hello greeting{id, 0, 0, protocol::view_of("work")};
            added.owner.emplace(added.network, addresses, greeting, remote::client_options{});
        }
    }
    remote_access(remote_access&&) = delete;

    void submit(u64 client_index, protocol::client_call& call) {
        clients_[client_index].owner->submit(call);
        clients_[client_index].timer.wake_by(in_->time.now());
    }
    // Destroys a member's server, which resets its connections.
    void stop_server(node_id id) {
        servers_[id.value - 1].owner.reset();
        servers_[id.value - 1].network.links.clear();
        transfer();
    }
    void stop_clients() {
        for (client& each : clients_) {
            each.owner->fail_all({errc::stopped, 0, "the test is over"});
            each.owner.reset();
        }
    }
    // Returns the number of bytes in all connections.
    u64 queued_bytes() const {
        u64 bytes = 0;
        const auto add = [&](const memory_network& network) {
            for (const auto& [id, link] : network.links)
                bytes += link.unsent.size() + link.received.size();
        };
        for (const client& each : clients_) add(each.network);
        for (const server& each : servers_) add(each.network);
        return bytes;
    }

private:
    static constexpr duration latency = microseconds(100);
    static constexpr error reset{errc::io, 0, raftkit::detail::remote_errors.disconnected};
    using node_ref = raftkit::detail::node_ref;

    // A dispatcher or a call_router with its thread.
    template <class Owner>
    struct endpoint {
        explicit endpoint(remote_access& all)
            : thread(all.in_->time), timer(all.in_->time, [this, &all] {
                  if (!owner) return;
                  thread.run([&] { step(); });
                  all.transfer();
              }) {}

        void step() {
            bool is_paused = false;
            for (auto each = network.links.begin(); each != network.links.end();) {
                const bool was_closed = each->second.is_closed();
                owner->on_change(each->second, thread.now());
                is_paused |= each->second.is_paused;
                each = was_closed ? network.links.erase(each) : std::next(each);
            }
            timer.wake_by(std::max(owner->advance(thread.now()), thread.now() + latency));
            if (is_paused) timer.wake_by(thread.now() + milliseconds(1));
        }

        virtual_thread thread;
        wake_timer timer;
        memory_network network;
        std::optional<Owner> owner;
    };
    using server = endpoint<protocol::dispatcher<memory_network>>;
    using client = endpoint<protocol::call_router<memory_network>>;

    // The server's reference to a node. Requests pass through its own mailbox, so that their
    // completions can be held back until the time at which the node's thread makes them.
    struct served_node : node_ref {
        const replica* target = nullptr;
        server* by = nullptr;
        mailbox requests;
    };
    struct forwarded_request {
        operation::finish_fn finish;
        server* by;
    };

    void serve(server& by, const replica& target) {
        served_node& added = served_.emplace_back();
        added.calls = &node_table_;
        added.inbox = &added.requests;
        added.machine = target.machine();
        added.target = &target;
        added.by = &by;
        added.requests.on_wake(
            [](void* node) noexcept { forward(*static_cast<served_node*>(node)); }, &added);
        (void)added.requests.may_sleep();
        using raftkit::detail::typed_service;
        by.owner->add(added, in_->plan.uses_exactly_once
                                 ? typed_service<work_service, exactly_once<worker>>::calls
                                 : typed_service<work_service, worker>::calls);
    }
    static void forward(served_node& node) {
        operation& request = *node.requests.take_submitted();
        (void)node.requests.may_sleep();
        if (request.what != operation::kind::listen)
            current_->forwarded_[&request] = {std::exchange(request.finish, &on_finish), node.by};
        node.target->inbox().add_rejections(node.requests.take_rejections());
        node.requests.set_commit_latency(node.target->inbox().commit_latency());
        node.target->submit(request);
    }
    static void on_finish(operation& request, error why, byte_span reply) noexcept {
        const forwarded_request original = current_->forwarded_.extract(&request).mapped();
        request.finish = original.finish;
        const bool is_command = request.what == operation::kind::propose ||
                                request.what == operation::kind::propose_keyed;
        // The callbacks of other requests read the node, so they must run now.
        if (!is_command) request.finish(request, why, reply);
        virtual_thread::current().publish(
            [&request, why, is_command, by = original.by, kept = std::string(as_text(reply))] {
                if (is_command) request.finish(request, why, as_bytes(kept));
                by->timer.wake_by(by->thread.now());
            });
    }
    static raftkit::detail::node_calls make_node_table() {
        raftkit::detail::node_calls table{};
        table.status = [](node_ref& node) noexcept {
            return static_cast<served_node&>(node).target->status();
        };
        table.members = [](node_ref& node) noexcept {
            return static_cast<served_node&>(node).target->members();
        };
        table.announce_metadata = [](node_ref& node, const std::string& text) {
            current_->metadata_[node.status().self.value] = text;
        };
        table.metadata_of = [](node_ref&, node_id id) { return current_->metadata_[id.value]; };
        return table;
    }

    void transfer() {
        for (client& each : clients_) {
            for (auto& [id, near] : each.network.links) {
                server& to = servers_[static_cast<u64>(near.address[4] - '1')];
                if (near.other_end == 0 && to.owner) near.other_end = to.network.dial("").id();
                memory_network::link* const far = to.network.find(near.other_end);
                if (far == nullptr || near.is_closed()) {
                    near.close(reset);
                    if (far != nullptr) far->close(reset);
                    each.timer.wake_by(in_->time.now() + latency);
                    continue;
                }
                move_bytes(near, *far, to.timer);
                move_bytes(*far, near, each.timer);
            }
        }
    }
    void move_bytes(memory_network::link& from, memory_network::link& to, wake_timer& reader) {
        if (from.unsent.empty() || to.is_paused) return;
        to.received += from.unsent;
        from.unsent.clear();
        reader.wake_by(in_->time.now() + latency);
    }

    static inline remote_access* current_ = nullptr;
    simulation* in_;
    const raftkit::detail::node_calls node_table_ = make_node_table();
    std::unordered_map<u64, std::string> metadata_;
    std::unordered_map<operation*, forwarded_request> forwarded_;
    std::deque<served_node> served_;
    std::deque<server> servers_;
    std::deque<client> clients_;
};

}  // namespace goodput_tests
