#pragma once
// The drives of precompiled mode. A drive is the object that calls a node's poll(). Each class here
// holds a pointer to an ordinary drive that impl.cpp compiles, and has the same member functions as
// its counterpart in drive/impl/loop.hpp or drive/impl/manual.hpp.

#include <raftkit/fwd.hpp>
#include <raftkit/io/watcher.hpp>
#include <raftkit/node/detail/compiled/node.hpp>
#include <raftkit/policy/execute.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class erased_loop {
public:
    using hook = void (*)(void* context) noexcept;

    explicit erased_loop(erased_node& driven);
    erased_loop(erased_loop&&) = delete;
    ~erased_loop();

    result<void> open();
    result<void> start();
    void run_here() noexcept;
    result<void> watch(watcher& source, u32 events) noexcept;
    result<void> change(watcher& source, u32 events) noexcept;
    void unwatch(watcher& source) noexcept;
    void on_turn_end(hook callback, void* context) noexcept;
    void run(operation& job) noexcept;
    void stop(duration timeout) noexcept;
    void stop(raftkit::detail::chrono_duration auto timeout) noexcept {
        stop(duration::from(timeout));
    }
    void join() noexcept;
    bool here() const noexcept;
    bool ended() const noexcept;
    void refuse_late() noexcept;

private:
    struct impl;
    impl* impl_;
};

class erased_manual {
public:
    explicit erased_manual(erased_node& driven);
    erased_manual(erased_manual&&) = delete;
    ~erased_manual();

    result<void> open();
    result<void> open_with_descriptor();
    instant poll(instant now) noexcept;
    int fd() const noexcept;

private:
    struct impl;
    impl* impl_;
};

template <class Node>
concept has_erased_node = requires(Node& node) {
    { node_access::impl(node) } -> std::convertible_to<erased_node&>;
};

}  // namespace detail

namespace drive {

/// Runs a precompiled node on an event loop that this object owns. The node must outlive it. See
/// node/drive/loop.hpp.
template <class Node>
    requires detail::has_erased_node<Node>
class loop<Node> : public detail::erased_loop {
    static_assert(detail::diagnose_loop<typename Node::policies_type>::checked);

public:
    explicit loop(Node& driven) : erased_loop(detail::node_access::impl(driven)) {}
};

/// Runs a precompiled node inside the application's event loop. The node must outlive this object.
/// See node/drive/manual.hpp.
template <class Node>
    requires detail::has_erased_node<Node>
class manual<Node> : public detail::erased_manual {
public:
    explicit manual(Node& driven) : erased_manual(detail::node_access::impl(driven)) {}
};

template <class Node>
loop(Node&) -> loop<Node>;
template <class Node>
manual(Node&) -> manual<Node>;

}  // namespace drive

RAFTKIT_NAMESPACE_END
