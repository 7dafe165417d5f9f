#pragma once
// Helpers for the tests of the handle that open() returns.

#include <future>

#include <raftkit/coroutine.hpp>

#include <node/support/loop_cluster.hpp>

namespace node_tests {

/// The options of `count` nodes. Node 1 wins the election and remains the leader.
class group {
public:
    explicit group(u64 count) {
        small_.segment_bytes = 1u << 20;
        shared_.storage = &small_;
        shared_.log = false;
        shared_.node.heartbeat_interval = milliseconds(50);
        for (u64 id = 1; id <= count; ++id) shared_.member(id, free_address());
    }
    open_options options(u64 id) const {
        open_options made = shared_;
        made.self(id).data_in(files_.path + "/" + std::to_string(id));
        prefer_node_1(made.node);
        // A sole voter elects itself at once, but rejects a request id unless it can enable request
        // ids within an election timeout.
        if (made.addresses.size() == 1) use_long_election_timeouts(made.node);
        return made;
    }
    /// Returns the options of a further node, which joins `cluster` and listens on `address`.
    open_options joining(u64 id, u64 cluster, std::string_view address) const {
        open_options made = options(id);
        made.addresses.clear();
        return made.join(cluster, address);
    }

private:
    directory files_;
    wal_options small_;
    open_options shared_;
};

/// Waits until node 1 is the leader, and then gives it long election timeouts. With two followers,
/// it would otherwise transfer leadership when its own disk is slow. `options` are its options.
inline void keep_leadership(raftkit::detail::node_handle& first, open_options options) {
    REQUIRE(first.wait_for_leader(hang_timeout).value() == node_id{1});
    use_long_election_timeouts(options.node);
    REQUIRE(first.reconfigure(options.node));
}

/// A coroutine that starts at once and that nothing waits for.
struct detached {
    struct promise_type {
        detached get_return_object() { return {}; }
        std::suspend_never initial_suspend() { return {}; }
        std::suspend_never final_suspend() noexcept { return {}; }
        void return_void() {}
        void unhandled_exception() { std::abort(); }
    };
};

/// Calls `start(done)`, and returns the result that the callback `done` receives.
template <class T, class Start>
result<T> by_callback(Start start) {
    auto promise = std::make_shared<std::promise<result<T>>>();
    start([promise](result<T> outcome) { promise->set_value(std::move(outcome)); });
    return promise->get_future().get();
}

#pragma GCC diagnostic push
#ifndef __clang__  // g++ 12 warns if the coroutine's frame holds a file-local type.
#pragma GCC diagnostic ignored "-Wsubobject-linkage"
#endif
template <class Awaitable, class Result>
detached await_into(Awaitable awaitable, std::promise<Result> promise) {
    promise.set_value(co_await awaitable);
}
#pragma GCC diagnostic pop

/// Awaits `awaitable` in a coroutine, and returns its result.
template <class Awaitable>
auto by_coroutine(Awaitable awaitable) {
    std::promise<decltype(awaitable.await_resume())> promise;
    auto future = promise.get_future();
    await_into(std::move(awaitable), std::move(promise));
    return future.get();
}

}  // namespace node_tests
