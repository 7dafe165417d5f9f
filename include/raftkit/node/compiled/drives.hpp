#pragma once
// The drives of a node with a compiled part: handles of those that are compiled with it. The calls
// are those of drive/impl/loop.hpp and drive/impl/manual.hpp, and mean the same.

#include <raftkit/fwd.hpp>
#include <raftkit/io/watcher.hpp>
#include <raftkit/node/detail/compiled/node.hpp>
#include <raftkit/policy/execute.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class loop_part {
public:
    using hook = void (*)(void* with) noexcept;

    explicit loop_part(node_part& driven);
    loop_part(loop_part&&) = delete;
    ~loop_part();

    result<void> open();
    result<void> start();
    void run_here() noexcept;
    result<void> watch(watcher& one, u32 events) noexcept;
    result<void> change(watcher& one, u32 events) noexcept;
    void unwatch(watcher& one) noexcept;
    void on_turn_end(hook what, void* with) noexcept;
    void run(operation& job) noexcept;
    void stop(duration patience) noexcept;
    void stop(raftkit::detail::chrono_duration auto patience) noexcept {
        stop(duration::from(patience));
    }
    void join() noexcept;
    bool here() const noexcept;
    bool ended() const noexcept;
    void refuse_late() noexcept;

private:
    struct loop;
    loop* loop_;
};

class manual_part {
public:
    explicit manual_part(node_part& driven);
    manual_part(manual_part&&) = delete;
    ~manual_part();

    result<void> open();
    result<void> open_with_descriptor();
    instant poll(instant now) noexcept;
    int fd() const noexcept;

private:
    struct manual;
    manual* manual_;
};

template <class Node>
concept has_compiled_part = requires(Node& node) {
    { node_access::part(node) } -> std::same_as<node_part&>;
};

}  // namespace detail

namespace drive {

template <class Node>
    requires detail::has_compiled_part<Node>
class loop<Node> : public detail::loop_part {
    static_assert(detail::diagnose_loop<typename Node::policies_type>::said);

public:
    explicit loop(Node& driven) : loop_part(detail::node_access::part(driven)) {}
};

template <class Node>
    requires detail::has_compiled_part<Node>
class manual<Node> : public detail::manual_part {
public:
    explicit manual(Node& driven) : manual_part(detail::node_access::part(driven)) {}
};

template <class Node>
loop(Node&) -> loop<Node>;
template <class Node>
manual(Node&) -> manual<Node>;

}  // namespace drive

RAFTKIT_NAMESPACE_END
