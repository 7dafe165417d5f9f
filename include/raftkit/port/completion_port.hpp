#pragma once
// Where completions go: to the mailbox of a node (port/mailbox.hpp).

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

class mailbox;

// One pointer; copyable; safe from any thread until close() of its owner has returned.
struct completion_port {
    mailbox* box = nullptr;
    template <class E>
    void post(E&& what) const noexcept;
    // Has the node polled soon. A transport calls it after it has queued something for drain().
    inline void wake() const noexcept;
};

RAFTKIT_NAMESPACE_END
