#pragma once
// The handle through which a component reports completions to its node's mailbox
// (port/mailbox.hpp).

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

class mailbox;

/// A copyable pointer to a node's mailbox. A component may use it from any thread until the
/// component's close() has returned.
struct completion_port {
    mailbox* box = nullptr;
    /// Queues an event for the node's event loop. The mailbox never rejects an event.
    template <class E>
    void post(E&& what) const noexcept;
    /// Makes the event loop poll the node soon. A transport calls this after it has queued messages
    /// for drain().
    inline void wake() const noexcept;
};

RAFTKIT_NAMESPACE_END
