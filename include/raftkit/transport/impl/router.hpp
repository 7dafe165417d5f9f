#pragma once
// The member functions of `router` and `group_transport`, which forward to `detail::router_state`.

#include <raftkit/transport/detail/router/addresses.hpp>
#include <raftkit/transport/detail/router/heartbeats.hpp>
#include <raftkit/transport/detail/router/identity.hpp>
#include <raftkit/transport/detail/router/lifecycle.hpp>
#include <raftkit/transport/detail/router/receive.hpp>
#include <raftkit/transport/detail/router/rivals.hpp>
#include <raftkit/transport/detail/router/send.hpp>
#include <raftkit/transport/shared/router.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace hosting {

RAFTKIT_INLINE router::router(void* link, const detail::link_table& table,
                              const router_options& options)
    : state_(new detail::router_state(link, table, options)), link_(link) {}
RAFTKIT_INLINE router::router(router&& other) noexcept = default;
RAFTKIT_INLINE router& router::operator=(router&& other) noexcept = default;
RAFTKIT_INLINE router::~router() = default;

RAFTKIT_INLINE void router::observe(const router_observer& observer) noexcept {
    state_->observe(observer);
}
RAFTKIT_INLINE result<void> router::attach(poller& loop) noexcept {
    return state_->call_link(&detail::link_table::attach, loop);
}
RAFTKIT_INLINE result<void> router::open(const identity& host, completion_port port) noexcept {
    return state_->open(host, port);
}
RAFTKIT_INLINE void router::close() noexcept {
    if (state_) state_->close();
}
RAFTKIT_INLINE void router::add_peer(node_id peer, const std::string& address) noexcept {
    state_->pin_address(peer, address);
}
RAFTKIT_INLINE std::vector<address_conflict> router::take_address_conflicts() noexcept {
    return state_->take_address_conflicts();
}
RAFTKIT_INLINE group_transport router::transport_of(u64 group) { return {*state_, group}; }
RAFTKIT_INLINE void router::use_deployment(detail::deployment& shared) noexcept {
    state_->use_deployment(shared);
}
RAFTKIT_INLINE void router::set_cluster(u64 group, u64 cluster) noexcept {
    state_->set_cluster(group, cluster);
}
RAFTKIT_INLINE void router::adopt(u64 group) noexcept { state_->adopt(group); }
RAFTKIT_INLINE void router::receive(instant now) noexcept { state_->receive(now); }
RAFTKIT_INLINE instant router::advance(instant now) noexcept { return state_->advance(now); }
RAFTKIT_INLINE void router::flush() noexcept { state_->call_link(&detail::link_table::flush); }
RAFTKIT_INLINE result<void> router::announce_metadata(std::string_view metadata) noexcept {
    return state_->call_link(&detail::link_table::announce_metadata, metadata);
}
RAFTKIT_INLINE std::string router::metadata_of(node_id peer) const noexcept {
    return state_->call_link(&detail::link_table::metadata_of, peer);
}
RAFTKIT_INLINE bool router::is_connected(node_id peer) const noexcept {
    return state_->is_connected(peer);
}
RAFTKIT_INLINE std::string router::listening_at() const noexcept {
    return state_->call_link(&detail::link_table::listening_at);
}
RAFTKIT_INLINE router_counters router::counters() const noexcept { return state_->counters(); }

RAFTKIT_INLINE group_transport::group_transport(detail::router_state& router, u64 group)
    : group_(new detail::routed_group(router, group)) {}
RAFTKIT_INLINE group_transport::group_transport(group_transport&& other) noexcept = default;
RAFTKIT_INLINE group_transport& group_transport::operator=(group_transport&& other) noexcept {
    if (this == &other) return *this;
    close();
    group_ = std::move(other.group_);
    return *this;
}
RAFTKIT_INLINE group_transport::~group_transport() { close(); }

RAFTKIT_INLINE result<void> group_transport::open(const identity& who,
                                                  completion_port port) noexcept {
    RAFTKIT_ASSERT(who.group == group_->self.group);
    RAFTKIT_ASSERT(!group_->is_open);
    group_->self = who;
    group_->port = port;
    return group_->router.reserve(*group_);
}
RAFTKIT_INLINE void group_transport::close() noexcept {
    if (group_ && group_->is_open) group_->router.release(*group_);
}

RAFTKIT_INLINE void group_transport::send(const envelope& mail) noexcept {
    if (!group_->is_adopted) return;
    const bool is_reply = std::holds_alternative<append_reply>(mail.body);
    group_->router.send(*group_, mail.peer, is_reply ? route::reply : route::control, mail.body);
}
RAFTKIT_INLINE void group_transport::send(const bulk_envelope& mail) noexcept {
    if (!group_->is_adopted) return;
    const route way = lane_of(mail) == wire_lane::bulk ? route::bulk : route::control;
    group_->router.send(*group_, mail.peer, way, mail.body);
}
RAFTKIT_INLINE void group_transport::send_note(const core::note_envelope& mail) noexcept {
    // Only announce_program() announces capabilities.
    if (!group_->is_adopted || std::holds_alternative<core::about>(mail.body)) return;
    group_->router.send(*group_, mail.peer, route::control, mail.body);
}
RAFTKIT_INLINE void group_transport::announce_program(const core::about& self) noexcept {
    const bool is_urgent = self.capturing != group_->program.capturing;
    group_->program = self;
    ++group_->sequence;
    if (!group_->is_adopted) return;
    group_->router.announce_to_all(*group_);
    // A capture blocks the host before its next regular flush.
    if (is_urgent) group_->router.call_link(&raftkit::detail::link_table::flush);
}

RAFTKIT_INLINE void group_transport::members(const configuration& now) noexcept {
    if (!group_->is_open) return;
    for (const member& each : now.members) {
        if (each.incarnation != 0) know(each.id, each.incarnation);
    }
    group_->router.set_members(*group_, now);
}
RAFTKIT_INLINE void group_transport::know(node_id peer, u64 incarnation) noexcept {
    if (group_->is_open) group_->router.expect(*group_, peer, incarnation);
}
RAFTKIT_INLINE void group_transport::begin_again(u64 incarnation) noexcept {
    if (group_->is_open) group_->router.set_incarnation(*group_, incarnation);
}
RAFTKIT_INLINE void group_transport::use_evidence(
    raftkit::detail::directory_evidence& shared) noexcept {
    if (group_->is_open) group_->router.use_evidence(*group_, shared);
}
RAFTKIT_INLINE void group_transport::distrust(node_id peer) noexcept {
    if (group_->is_adopted) group_->router.distrust(*group_, peer);
}

RAFTKIT_INLINE bool group_transport::reaches(node_id peer) const noexcept {
    const detail::group_peer* const known = group_->find(peer);
    return known != nullptr && known->reachable;
}
RAFTKIT_INLINE bool group_transport::allows_idle() const noexcept {
    return group_->is_adopted && group_->router.options().batches_heartbeats;
}
RAFTKIT_INLINE void group_transport::report(const core::heartbeat_state& state) noexcept {
    if (group_->is_adopted) group_->router.set_heartbeat_state(*group_, state);
}
RAFTKIT_INLINE bool group_transport::take_input(bool is_first, detail::group_input& next) noexcept {
    return group_->is_adopted && group_->router.take_input(*group_, is_first, next);
}

}  // namespace hosting
RAFTKIT_NAMESPACE_END
