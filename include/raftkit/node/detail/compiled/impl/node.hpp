#pragma once
// The definition of erased_node, which only impl.cpp compiles. It is a typed_node with the built-in
// components, and with type-erased proxies for the state machine and the policies.

#include <utility>

#include <raftkit/node/detail/compiled/impl/snapshots.hpp>
#include <raftkit/node/detail/compiled/node.hpp>
#include <raftkit/node/impl/node.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct erased_node::impl
    : typed_node<wal, tcp_transport, machine_proxy, precompiled_snapshots, policies_proxy> {
    using typed_node::typed_node;
    // drive::loop and drive::manual expect the following members, which raftkit::node also has.
    using transport_type = tcp_transport;
    using policies_type = policies_proxy;
    void run(operation& job) noexcept {
        job.what = operation::kind::job;
        submit(job);
    }
};

RAFTKIT_INLINE result<chunk> reader_proxy::read(u32 section, u64 offset, u32 bytes_max) {
    return calls_->read(reader_, section, offset, bytes_max);
}
RAFTKIT_INLINE image_proxy make_image_proxy(simple_image&& image) {
    return make_image_proxy<simple_image>(std::move(image));
}
RAFTKIT_INLINE writer_proxy make_writer_proxy(simple_restore_writer&& writer) {
    return make_writer_proxy<simple_restore_writer>(std::move(writer));
}

RAFTKIT_INLINE erased_node::erased_node(node_options&& options, wal&& log,
                                        tcp_transport&& transport, machine_proxy machine,
                                        file_snapshots snapshots, policies_proxy policies)
    : impl_(new impl(std::move(options), std::move(log), std::move(transport), machine,
                     precompiled_snapshots(std::move(snapshots), machine.keeps_no_state()),
                     policies)) {}
RAFTKIT_INLINE erased_node::~erased_node() { delete impl_; }

RAFTKIT_INLINE result<bool> erased_node::bootstrap_from_proxy(reader_proxy snapshot) {
    return impl_->bootstrap_from(snapshot);
}
RAFTKIT_INLINE result<bool> erased_node::bootstrap_if_new_proxy(
    result<reader_proxy> (*open_snapshot)(void*), void* context) {
    const auto open = [&] { return open_snapshot(context); };
    return impl_->bootstrap_if_new(open);
}
RAFTKIT_INLINE void erased_node::replace_state_proxy(reader_proxy snapshot,
                                                     operation& request) noexcept {
    impl_->replace_state(snapshot, request);
}

RAFTKIT_INLINE result<void> erased_node::open() { return impl_->open(); }
RAFTKIT_INLINE instant erased_node::poll(instant now) noexcept { return impl_->poll(now); }
RAFTKIT_INLINE instant erased_node::deadline() const noexcept { return impl_->deadline(); }
RAFTKIT_INLINE void erased_node::close(instant deadline) noexcept { impl_->close(deadline); }
RAFTKIT_INLINE bool erased_node::closed() const noexcept { return impl_->closed(); }

RAFTKIT_INLINE void erased_node::submit(operation& request) noexcept { impl_->submit(request); }
RAFTKIT_INLINE void erased_node::wake() noexcept { impl_->wake(); }
RAFTKIT_INLINE void erased_node::propose(byte_span command, operation& request) noexcept {
    impl_->propose(command, request);
}
RAFTKIT_INLINE result<void> erased_node::reconfigure(const node_options& next) noexcept {
    return impl_->reconfigure(next);
}
RAFTKIT_INLINE node_status erased_node::status() const noexcept { return impl_->status(); }
RAFTKIT_INLINE void erased_node::publish_status() noexcept { impl_->publish_status(); }
RAFTKIT_INLINE void erased_node::wake_on_calls() noexcept { impl_->wake_on_calls(); }
RAFTKIT_INLINE void erased_node::release_thread() noexcept { impl_->release_thread(); }

RAFTKIT_INLINE wal& erased_node::storage() noexcept { return impl_->storage(); }
RAFTKIT_INLINE tcp_transport& erased_node::transport() noexcept { return impl_->transport(); }
RAFTKIT_INLINE mailbox& erased_node::inbox() noexcept { return impl_->inbox(); }
RAFTKIT_INLINE const node_options& erased_node::options() const noexcept {
    return impl_->options();
}
RAFTKIT_INLINE const configuration* erased_node::members() const noexcept {
    return impl_->members();
}
RAFTKIT_INLINE const damage* erased_node::found() const noexcept { return impl_->found(); }

RAFTKIT_INLINE void erased_node::use_clocks(node_clocks clocks) noexcept {
    impl_->use_clocks(clocks);
}
RAFTKIT_INLINE void erased_node::watch_sleep() noexcept { impl_->watch_sleep(); }
RAFTKIT_INLINE void erased_node::before_wait(void (*callback)(void*) noexcept,
                                             void* context) noexcept {
    impl_->before_wait(callback, context);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
