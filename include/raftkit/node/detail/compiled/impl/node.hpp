#pragma once
// The definition of basic_erased_node, which only impl.cpp and impl_groups.cpp compile. It is a
// typed_node with type-erased proxies for the state machine, the store and the policies.

#include <utility>

#include <raftkit/node/detail/compiled/node.hpp>
#include <raftkit/node/detail/compiled/store_proxy.hpp>
#include <raftkit/node/impl/node.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Storage, class Transport>
struct basic_erased_node<Storage, Transport>::impl
    : typed_node<Storage, Transport, machine_proxy, store_proxy, policies_proxy> {
    using typed_node<Storage, Transport, machine_proxy, store_proxy, policies_proxy>::typed_node;
    // drive::loop and drive::manual expect the following members, which raftkit::node also has.
    using transport_type = Transport;
    using policies_type = policies_proxy;
    void run(operation& job) noexcept {
        job.what = operation::kind::job;
        this->submit(job);
    }
};

#define RAFTKIT_ERASED_MEMBER template <class Storage, class Transport>
#define RAFTKIT_ERASED basic_erased_node<Storage, Transport>

RAFTKIT_ERASED_MEMBER
RAFTKIT_ERASED::basic_erased_node(node_options&& options, Storage&& log, Transport&& transport,
                                  machine_proxy machine, erased_store snapshots,
                                  policies_proxy policies)
    : store_(snapshots.object.get()),
      impl_(new impl(std::move(options), std::move(log), std::move(transport), machine,
                     store_proxy(std::move(snapshots)), policies)) {}
RAFTKIT_ERASED_MEMBER
RAFTKIT_ERASED::~basic_erased_node() { delete impl_; }

RAFTKIT_ERASED_MEMBER
result<bool> RAFTKIT_ERASED::bootstrap_from_proxy(reader_proxy snapshot) {
    return impl_->bootstrap_from(snapshot);
}
RAFTKIT_ERASED_MEMBER
result<bool> RAFTKIT_ERASED::bootstrap_if_new_proxy(result<reader_proxy> (*open_snapshot)(void*),
                                                    void* context) {
    const auto open = [&] { return open_snapshot(context); };
    return impl_->bootstrap_if_new(open);
}
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::replace_state_proxy(reader_proxy snapshot, operation& request) noexcept {
    impl_->replace_state(snapshot, request);
}

RAFTKIT_ERASED_MEMBER
result<void> RAFTKIT_ERASED::open() { return impl_->open(); }
RAFTKIT_ERASED_MEMBER
instant RAFTKIT_ERASED::poll(instant now) noexcept { return impl_->poll(now); }
RAFTKIT_ERASED_MEMBER
instant RAFTKIT_ERASED::deadline() const noexcept { return impl_->deadline(); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::close(instant deadline) noexcept { impl_->close(deadline); }
RAFTKIT_ERASED_MEMBER
bool RAFTKIT_ERASED::closed() const noexcept { return impl_->closed(); }

RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::submit(operation& request) noexcept { impl_->submit(request); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::wake() noexcept { impl_->wake(); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::propose(byte_span command, operation& request) noexcept {
    impl_->propose(command, request);
}
RAFTKIT_ERASED_MEMBER
result<void> RAFTKIT_ERASED::reconfigure(const node_options& next) noexcept {
    return impl_->reconfigure(next);
}
RAFTKIT_ERASED_MEMBER
node_status RAFTKIT_ERASED::status() const noexcept { return impl_->status(); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::publish_status() noexcept { impl_->publish_status(); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::wake_on_calls() noexcept { impl_->wake_on_calls(); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::release_thread() noexcept { impl_->release_thread(); }
RAFTKIT_ERASED_MEMBER
brief_status RAFTKIT_ERASED::brief_status() const noexcept { return impl_->brief_status(); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::override_options(u32 priority, duration apply_slice) noexcept {
    impl_->override_options(priority, apply_slice);
}

RAFTKIT_ERASED_MEMBER
Storage& RAFTKIT_ERASED::storage() noexcept { return impl_->storage(); }
RAFTKIT_ERASED_MEMBER
Transport& RAFTKIT_ERASED::transport() noexcept { return impl_->transport(); }
RAFTKIT_ERASED_MEMBER
mailbox& RAFTKIT_ERASED::inbox() noexcept { return impl_->inbox(); }
RAFTKIT_ERASED_MEMBER
const node_options& RAFTKIT_ERASED::options() const noexcept { return impl_->options(); }
RAFTKIT_ERASED_MEMBER
const configuration* RAFTKIT_ERASED::members() const noexcept { return impl_->members(); }
RAFTKIT_ERASED_MEMBER
const damage* RAFTKIT_ERASED::found() const noexcept { return impl_->found(); }

RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::use_clocks(node_clocks clocks) noexcept { impl_->use_clocks(clocks); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::watch_sleep() noexcept { impl_->watch_sleep(); }
RAFTKIT_ERASED_MEMBER
void RAFTKIT_ERASED::before_wait(void (*callback)(void*) noexcept, void* context) noexcept {
    impl_->before_wait(callback, context);
}

#undef RAFTKIT_ERASED
#undef RAFTKIT_ERASED_MEMBER

}  // namespace detail

RAFTKIT_NAMESPACE_END
