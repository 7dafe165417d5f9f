#pragma once
// A server's reference to a node. It stays safe to use after the node has stopped, and after the
// node's handle has been moved or destroyed.

#include <memory>
#include <mutex>

#include <raftkit/node/replicated.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class node_link {
public:
    explicit node_link(const node_handle& handle) : node_link(ref_of(handle)) {}
    explicit node_link(node_ref& linked) : state_(std::make_shared<state>()) {
        state_->target = &linked;
        linked.submit(*new stop_listener<on_stop>(linked, {state_}), operation::kind::listen);
    }

    /// Calls `use(node_ref&)` and returns true, unless the node has stopped. Thread-safe. A node
    /// that is stopping waits for `use` to return, so `use` must not wait for the node.
    template <class Use>
    bool with(const Use& use) const {
        const std::lock_guard hold(state_->mutex);
        if (state_->target == nullptr) return false;
        use(*state_->target);
        return true;
    }

private:
    struct state {
        // A node that has stopped completes its requests inside submit(), and so inside with().
        std::recursive_mutex mutex;
        node_ref* target = nullptr;
    };
    struct on_stop {
        void operator()(error) const {
            const std::lock_guard hold(link->mutex);
            link->target = nullptr;
        }
        std::shared_ptr<state> link;
    };

    std::shared_ptr<state> state_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
