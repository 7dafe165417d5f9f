#pragma once
// The operation that a command server submits to a node, and the code that runs on the node's
// thread when it completes. A call shares ownership of everything that it uses, so the server
// never has to wait for a node.

#include <atomic>
#include <memory>
#include <string>

#include <raftkit/remote/announcement.hpp>
#include <raftkit/remote/detail/command_protocol.hpp>
#include <raftkit/remote/detail/handoff_queue.hpp>
#include <raftkit/remote/detail/node_link.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The functions that depend on the types of the service and the state machine.
struct service_calls {
    error (*check_command)(byte_span command);
    // Replaces the query in `bytes` with its reply.
    error (*answer)(const void* machine, std::string& bytes);
    // Returns 0 without exactly_once, or if `if_enabled` is set and request ids are not enabled.
    instant (*latest_until)(const void* machine, bool if_enabled);
    duration request_window;
};

struct served_call;
struct served_port {
    std::string key, address;  // The field of the announcement.
    handoff_queue<served_call> completed;
};

struct served_group {
    served_group(node_ref& node, const service_calls& typed, std::shared_ptr<served_port> owner)
        : link(node), replica(node), calls(typed), port(std::move(owner)) {}

    const node_link link;
    node_ref& replica;  // Valid only while the node completes a call.
    const service_calls& calls;
    const std::shared_ptr<served_port> port;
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
    bool is_member = false;
};

struct served_client {
    u64 connection_id = 0, call_bytes = 0;
    // A node's own sessions have 8 bytes, so a client cannot use one of them.
    std::byte session[16]{};
    // The replies that the connection has not sent, and the large ones that are still in calls.
    std::atomic<u64> unsent_bytes{0}, held_bytes{0};
};

struct served_call : any_member::write {
    enum class purpose : u8 { command, query, locate, refresh };
    // Smaller buffers are reused, and are bounded by the number of calls.
    static constexpr std::size_t small_bytes_max = 512;
    static constexpr u64 backlog_for_queries_max = 8U << 20, backlog_max = 64U << 20;

    served_call() noexcept : write(&complete) {}

    std::shared_ptr<served_group> group;
    std::shared_ptr<served_client> sender;
    purpose task{};
    u64 group_id = 0, tag = 0, counted_bytes = 0;
    node_id unreachable;
    std::string bytes;  // The request, and later its reply.
    error failure;
    instant until{};

private:
    static void complete(operation& self, error why, byte_span reply) noexcept {
        auto& call = static_cast<served_call&>(self);
        if (why && std::string_view(why.where) == request_errors.not_enabled.where)
            call.group->rejected_ids = true;
        if (!why) why = call.task == purpose::refresh ? call.refresh() : call.store_reply(reply);
        call.failure = why;
        if (why && call.bytes.size() > small_bytes_max) std::string().swap(call.bytes);
        if (!call.group->port->completed.push(&call)) delete &call;
    }

    error store_reply(byte_span reply) {
        using command_protocol::reply_bytes_max;
        until = group->calls.latest_until(group->replica.machine, group->rejected_ids);
        const u64 backlog = sender->unsent_bytes + sender->held_bytes;
        if (task == purpose::query) {
            if (backlog > backlog_for_queries_max) return {errc::busy, 0, remote_errors.overloaded};
            if (const error why = group->calls.answer(group->replica.machine, bytes)) return why;
            if (bytes.size() > reply_bytes_max)
                return {errc::too_large, 0, remote_errors.reply_too_large};
        } else if (reply.size() > (backlog > backlog_max ? small_bytes_max : reply_bytes_max)) {
            return {errc::reply_lost, 0, remote_errors.reply_dropped};
        } else {
            bytes = as_text(reply);
        }
        if (bytes.size() > small_bytes_max) sender->held_bytes += bytes.size();
        return {};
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
        for (const member& each : node.members()->members) {
            std::string address = remote::announced_address(node.calls->metadata_of(node, each.id),
                                                            port.key, each.address);
            if (!address.empty()) group->refreshed[each.id.value] = std::move(address);
        }
        return {};
    }
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
