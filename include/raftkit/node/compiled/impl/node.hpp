#pragma once
// The node that is compiled once: all its types are known but the machine's and the policies'.

#include <memory>

#include <raftkit/node/compiled/impl/snapshots.hpp>
#include <raftkit/node/detail/compiled/node.hpp>
#include <raftkit/node/impl/node.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct node_part::node
    : typed_node<wal, tcp_transport, machine_stand_in, snapshots_part, policies_stand_in> {
    using typed_node::typed_node;
    // For the drives.
    using transport_type = tcp_transport;
    using policies_type = policies_stand_in;
    void run(operation& job) noexcept {
        job.what = operation::kind::job;
        submit(job);
    }
};

RAFTKIT_INLINE image_stand_in stand_in_of_image(simple_image&& image) {
    return stand_in_of_image<simple_image>(std::move(image));
}
RAFTKIT_INLINE writer_stand_in stand_in_of_writer(simple_restore_writer&& writer) {
    return stand_in_of_writer<simple_restore_writer>(std::move(writer));
}

RAFTKIT_INLINE node_part::node_part(node_options&& options, wal&& log, tcp_transport&& wire,
                                    machine_stand_in machine, file_snapshots snapshots,
                                    policies_stand_in policies)
    : node_(new node(std::move(options), std::move(log), std::move(wire), machine,
                     snapshots_part(std::move(snapshots), machine.keeps_no_state()), policies)) {}
RAFTKIT_INLINE node_part::~node_part() { delete node_; }

RAFTKIT_INLINE result<bool> node_part::begin_with(const std::string& directory) {
    const auto open = [&] { return open_published(posix_files{}, directory); };
    return node_->bootstrap_if_new(open);
}
RAFTKIT_INLINE result<bool> node_part::bootstrap_from(reader_stand_in& snapshot) {
    return node_->bootstrap_from(snapshot);
}
RAFTKIT_INLINE result<bool> node_part::bootstrap_if_new(result<reader_stand_in> (*opens)(void*),
                                                        void* with) {
    const auto open = [&] { return opens(with); };
    return node_->bootstrap_if_new(open);
}
RAFTKIT_INLINE void node_part::replace_state(reader_stand_in snapshot,
                                             operation& request) noexcept {
    node_->replace_state(snapshot, request);
}

RAFTKIT_INLINE result<void> node_part::open() { return node_->open(); }
RAFTKIT_INLINE instant node_part::poll(instant now) noexcept { return node_->poll(now); }
RAFTKIT_INLINE instant node_part::deadline() const noexcept { return node_->deadline(); }
RAFTKIT_INLINE void node_part::close(instant deadline) noexcept { node_->close(deadline); }
RAFTKIT_INLINE bool node_part::closed() const noexcept { return node_->closed(); }

RAFTKIT_INLINE void node_part::submit(operation& request) noexcept { node_->submit(request); }
RAFTKIT_INLINE void node_part::wake() noexcept { node_->wake(); }
RAFTKIT_INLINE void node_part::propose(byte_span command, operation& request) noexcept {
    node_->propose(command, request);
}
RAFTKIT_INLINE result<void> node_part::reconfigure(const node_options& next) noexcept {
    return node_->reconfigure(next);
}
RAFTKIT_INLINE node_status node_part::status() const noexcept { return node_->status(); }
RAFTKIT_INLINE void node_part::publish_status() noexcept { node_->publish_status(); }
RAFTKIT_INLINE void node_part::wake_on_calls() noexcept { node_->wake_on_calls(); }
RAFTKIT_INLINE void node_part::release_thread() noexcept { node_->release_thread(); }

RAFTKIT_INLINE wal& node_part::storage() noexcept { return node_->storage(); }
RAFTKIT_INLINE tcp_transport& node_part::transport() noexcept { return node_->transport(); }
RAFTKIT_INLINE mailbox& node_part::inbox() noexcept { return node_->inbox(); }
RAFTKIT_INLINE const node_options& node_part::options() const noexcept { return node_->options(); }
RAFTKIT_INLINE const configuration* node_part::members() const noexcept { return node_->members(); }
RAFTKIT_INLINE const damage* node_part::found() const noexcept { return node_->found(); }

RAFTKIT_INLINE void node_part::use_clocks(node_clocks clocks) noexcept {
    node_->use_clocks(clocks);
}
RAFTKIT_INLINE void node_part::watch_sleep() noexcept { node_->watch_sleep(); }
RAFTKIT_INLINE void node_part::before_wait(void (*what)(void*) noexcept, void* with) noexcept {
    node_->before_wait(what, with);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
