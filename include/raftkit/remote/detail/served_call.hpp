#pragma once
// The operation that a command server submits to a node, and the code that runs on the node's
// thread when it completes. A call shares ownership of everything that it uses, so the server
// never has to wait for a node.

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <raftkit/node/clocks.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/remote/announcement.hpp>
#include <raftkit/remote/detail/command_protocol.hpp>
#include <raftkit/remote/detail/handoff_queue.hpp>
#include <raftkit/remote/detail/node_link.hpp>
#include <raftkit/remote/detail/server_budget.hpp>
#include <raftkit/remote/detail/wait_table.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The functions that depend on the types of the service and the state machine.
struct service_calls {
    error (*check_command)(byte_span command);
    // Replaces the query in `bytes` with its reply, or sets the key for which the query must wait.
    error (*answer)(const void* machine, std::string& bytes, std::optional<std::string>& wait_key);
    // Returns 0 without exactly_once, or if `if_enabled` is set and request ids are not enabled.
    instant (*latest_until)(const void* machine, bool if_enabled);
    duration request_window;
    bool (*may_wait)(byte_span query);
    // Returns whether the command needs a command version above `agreed`.
    bool (*is_too_new)(byte_span command, u32 agreed);
};

struct served_call;
struct served_client;
using served_lane = query_lane<served_call, served_client>;
struct served_port {
    std::string key, address;              // The field of the announcement.
    handoff_queue<served_call> completed;  // A null call only wakes the server's thread.
    wait_table<served_call> waiting{completed};
    served_lane loop_lane;
    byte_budget replies;
    std::atomic<u64> clients{0};
    clock_fn clock = nullptr;  // Without a clock, queries take no time.
};

struct served_group {
    served_group(node_ref& node, const service_calls& typed, std::shared_ptr<served_port> owner)
        : link(node), replica(node), calls(typed), port(std::move(owner)) {}

    served_lane& lane() noexcept { return is_off_loop ? own_lane : port->loop_lane; }

    const node_link link;
    node_ref& replica;  // Valid only while the node completes a call.
    const service_calls& calls;
    const std::shared_ptr<served_port> port;
    served_lane own_lane;
    // The node's thread sets these two before the group is registered.
    bool is_off_loop = false;
    u64 command_bytes_max = ~u64{0};
    // The cluster has rejected a request id, as it does during an upgrade to exactly_once.
    std::atomic<bool> rejected_ids{false};

    // While `is_refreshing` is set, the next two members belong to the node's thread.
    bool is_refreshing = true;
    bool is_registered = false;
    command_protocol::address_map refreshed;

    // The remaining members belong to the server's thread.
    command_protocol::address_map members;
    instant status_at = never;
    node_id leader;
    u32 agreed_commands = 0;
    bool is_member = false, leads_with_backlog = false;
};

struct served_client {
    u64 connection_id = 0, call_bytes = 0, waiting_bytes = 0, unsent_bytes = 0;
    // The expected size of the reply to a command, and the sum for the commands in progress.
    u64 reply_estimate = 0, expected_bytes = 0;
    bool accepts_extensions = false, leaves_no_gaps = false;
    struct last_command {
        u64 number = 0;
        bool was_rejected = false;
    };
    std::map<u64, last_command> last_commands;  // By group.
    // A node's own sessions have 8 bytes, so a client cannot use one of them.
    std::byte session[releasable_session_bytes]{};
    // The replies that the connection has not sent, and the large ones that are still in calls.
    std::atomic<u64> reply_bytes{0};
    std::atomic<i64> query_ns{0}, all_queries_ns{0};  // The durations of the last and all queries.
    std::atomic<bool> is_gone{false};
};

struct served_call : any_member::write {
    enum class purpose : u8 { command, query, locate, refresh, release };
    // Smaller buffers are reused, and are bounded by the number of calls.
    static constexpr std::size_t small_bytes_max = 512;
    static constexpr u64 backlog_for_queries_max = 8U << 20, backlog_max = 64U << 20;

    served_call() noexcept : write(&complete) {}

    std::shared_ptr<served_group> group;
    std::shared_ptr<served_client> sender;
    purpose task{};
    u64 group_id = 0, tag = 0, counted_bytes = 0, expected_bytes = 0;
    u64 turn = 0;   // The turn in which a postponed query was submitted again, or 0.
    u64 place = 0;  // The position of a query in its lane, or 0 if it has run since it was queued.
    bool may_wait = false;
    bool is_postponed = false;  // The query is confirmed, and must run later.
    node_id unreachable;
    std::string bytes;  // The request, and later its reply or the subject of its error.
    error failure;
    instant until{};

    bool is_write() const noexcept { return task == purpose::command || task == purpose::release; }
    void fail(error why) {
        failure = why;
        is_postponed = false;
        (is_subject(why.detail) ? subject_of(why) : std::string()).swap(bytes);
    }

private:
    static void complete(operation& self, error why, byte_span reply) noexcept {
        auto& call = static_cast<served_call&>(self);
        if (why && std::string_view(why.where) == request_errors.not_enabled.where)
            call.group->rejected_ids = true;
        call.is_postponed = false;
        std::optional<std::string> wait_key;
        if (!why) {
            why = call.task == purpose::refresh ? call.refresh()
                  : call.task == purpose::query ? call.run_query(wait_key)
                                                : call.store_reply(reply);
        }
        if (why) call.fail(why);
        const bool ends_turn = std::exchange(call.turn, 0) != 0 && call.group->lane().leave_turn();
        served_port& port = *call.group->port;
        if (wait_key && ends_turn) port.completed.push(nullptr);
        const bool is_taken =
            wait_key ? port.waiting.add(wait_hash_of(call.group.get(), *wait_key), call)
                     : port.completed.push(&call);
        if (!is_taken) delete &call;
    }

    // A confirmed query stays linearizable however late it runs, because the state only advances.
    error run_query(std::optional<std::string>& wait_key) {
        const served_port& port = *group->port;
        const u64 backlog = sender->reply_bytes;
        if (sender->is_gone) return {errc::cancelled};
        constexpr error overloaded{errc::busy, 0, remote_errors.overloaded};
        // A client without a backlog always gets a small reply.
        const bool is_full = !port.replies.admits(backlog, port.clients);
        if (backlog > backlog_for_queries_max || (is_full && backlog != 0)) return overloaded;
        served_lane& lane = group->lane();
        is_postponed = !lane.may_run(turn);
        if (is_postponed) return {};
        place = 0;
        const instant began = port.clock != nullptr ? port.clock() : instant{};
        lane.running.store(this, std::memory_order_release);
        const error why = group->calls.answer(group->replica.machine, bytes, wait_key);
        lane.running.store(nullptr, std::memory_order_release);
        const duration took = port.clock != nullptr ? port.clock() - began : duration{};
        lane.spend(took);
        sender->query_ns.store(took.ns, std::memory_order_relaxed);
        sender->all_queries_ns += took.ns;
        is_postponed = wait_key.has_value();
        if (why || is_postponed) return why;
        if (bytes.size() > command_protocol::reply_bytes_max)
            return {errc::too_large, 0, remote_errors.reply_too_large};
        if (is_full && bytes.size() > small_bytes_max) return overloaded;
        hold_reply();
        return {};
    }

    // The server delays commands to keep replies within their budget. This command has been
    // executed, so its reply is dropped only if it would exceed all of `buffered_bytes_max`, which
    // is twice that budget, and would thus close a connection.
    error store_reply(byte_span reply) {
        const byte_budget& all = group->port->replies;
        if (reply.size() > small_bytes_max) {
            const u64 backlog = sender->reply_bytes;
            if (reply.size() > command_protocol::reply_bytes_max || backlog > backlog_max ||
                sender->is_gone ||
                (backlog * group->port->clients > all.limit / 2 &&
                 all.used + reply.size() > 2 * all.limit))
                return {errc::reply_lost, 0, remote_errors.reply_dropped};
        }
        bytes = as_text(reply);
        hold_reply();
        return {};
    }

    void hold_reply() {
        until = group->calls.latest_until(group->replica.machine, group->rejected_ids);
        if (bytes.size() <= small_bytes_max) return;
        sender->reply_bytes += bytes.size();
        group->port->replies.used += bytes.size();
    }

    // Collects the addresses that the members have announced. The first call announces this one.
    error refresh() const {
        node_ref& node = group->replica;
        const served_port& port = *group->port;
        if (!group->is_registered) {
            const std::string own = node.calls->metadata_of(node, node.status().self);
            const std::string wanted = remote::with_announced_address(own, port.key, port.address);
            if (wanted != own) node.calls->announce_metadata(node, wanted);
        }
        group->refreshed.clear();
        if (node.members() == nullptr) return {};
        const member* const self = node.members()->find(node.status().self);
        for (const member& each : node.members()->members) {
            const std::string peer =
                remote::routable_address(each.address, self != nullptr ? self->address : "");
            std::string address =
                remote::announced_address(node.calls->metadata_of(node, each.id), port.key, peer);
            if (!address.empty()) group->refreshed[each.id.value] = std::move(address);
        }
        return {};
    }
};

/// Passes a node's options or its signals to a served group, and deletes itself when it finishes.
struct group_listener : listener {
    static void attach(node_ref& node, const std::shared_ptr<served_group>& group) {
        auto *const once = new group_listener(group), *const lasting = new group_listener(group);
        once->on_feed = [](listener& self, event_feed&, const node_options& options) noexcept {
            served_group& served = *static_cast<group_listener&>(self).group_;
            served.is_off_loop = options.apply_off_loop;
            served.command_bytes_max = options.command_bytes_max;
        };
        lasting->on_signal = [](signal_receiver& self, const std::string_view* key) noexcept {
            const served_group* const served = static_cast<group_listener&>(self).group_.get();
            wait_table<served_call>& table = served->port->waiting;
            if (table.empty()) return;
            if (key != nullptr) return table.release(wait_hash_of(served, *key));
            table.release_if([&](const served_call& each) { return each.group.get() == served; });
        };
        node.submit(*once, kind::listen);
        node.submit(*lasting, kind::listen);
    }

private:
    explicit group_listener(std::shared_ptr<served_group> group) : group_(std::move(group)) {
        finish = [](operation& self, error, byte_span) noexcept {
            delete &static_cast<group_listener&>(self);
        };
    }
    std::shared_ptr<served_group> group_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
