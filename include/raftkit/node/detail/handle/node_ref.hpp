#pragma once
// The interface through which the handle that open() returns reaches its node.

#include <atomic>
#include <string>

#include <raftkit/io/detail/owning_process.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/port/completion_port.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct admin_calls;
struct node_ref;
// The functions that depend on the types of the node and of its owner.
struct node_calls {
    void (*stop)(node_ref&) noexcept;
    void (*destroy)(node_ref&) noexcept;
    // If the event loop has exited, fails the requests that are still in the mailbox.
    void (*reject_if_stopped)(node_ref&) noexcept;
    node_status (*status)(node_ref&) noexcept;
    const configuration* (*members)(node_ref&) noexcept;  // Call this only on the event loop.
    bool (*on_loop)(node_ref&) noexcept;
    result<void> (*reconfigure)(node_ref&, const node_options& next) noexcept;
    // The transport's functions, which do nothing if it lacks them. Call them on the event loop.
    void (*announce_metadata)(node_ref&, const std::string& metadata);
    std::string (*metadata_of)(node_ref&, node_id);
};

// The type-independent base of owned_node, hosted_group and remote::managed_node.
// replicated<Machine> points to it. Only its atomic member changes after open().
struct node_ref {
    // Queues `request` for the event loop, which passes it to the request_router. Thread-safe.
    void submit(operation& request, operation::kind kind) noexcept;
    // Returns true if the caller runs on the event loop or an apply thread of it. Thread-safe.
    bool on_loop() noexcept;
    // If the node has been outdated for `tolerance`, waits for a limited time until it has caught
    // up with a leader. Thread-safe.
    void wait_until_current(duration tolerance) noexcept;
    node_status status() noexcept { return calls->status(*this); }
    const configuration* members() noexcept { return calls->members(*this); }

    const node_calls* calls;
    mailbox* inbox = nullptr;
    const void* machine = nullptr;  // Points to an adapted_machine<Machine>.
    bool deduplicates = false;      // The state machine is wrapped in exactly_once.
    bool begin_with_ignored = false;
    bool has_custom_transport = false;  // Its addresses need not have the form "host:port".
    void* node = nullptr;
    // Null for a default_node, whose table only the users of admin.hpp compile.
    const admin_calls* admin = nullptr;
    // True if wait_until_current() has timed out, and has not seen the node current since.
    std::atomic<bool> gave_up_waiting{false};
    owning_process process{};
    const char* directory = "";  // The data directory of a single node.
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
