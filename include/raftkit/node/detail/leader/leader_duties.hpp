#pragma once
// The list of all leader duties, in the order in which they run. See leader_duty.hpp.

#include <type_traits>

#include <raftkit/node/detail/leader/autopilot.hpp>
#include <raftkit/node/detail/leader/divergence_guard.hpp>
#include <raftkit/node/detail/leader/leader_health.hpp>
#include <raftkit/node/detail/leader/leadership_notifier.hpp>
#include <raftkit/node/detail/leader/level_keeper.hpp>
#include <raftkit/node/detail/leader/member_replacement.hpp>
#include <raftkit/node/detail/leader/overwritten_level.hpp>
#include <raftkit/node/detail/leader/priority_transfer.hpp>
#include <raftkit/node/detail/leader/quorum_space.hpp>
#include <raftkit/node/detail/leader/replace_state_watchdog.hpp>
#include <raftkit/node/detail/leader/timer_keeper.hpp>
#include <raftkit/node/detail/leader/witness_transfer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The objects that are passed to the constructor of every leader duty. Each duty keeps the ones
/// that it needs.
template <class Types>
struct duty_context {
    node_state& state;
    const core::about& own;
    const core::peer_programs& peers;
    typename Types::storage& storage;
    const owned<typename Types::snapshots>& snapshots;
    typename Types::admission& admission;
    const typename Types::replacer& replacer;
    typename Types::notify notify;
};

/// Calls each hook on all duties. The list also inherits each duty's other public functions.
template <class... Duties>
struct duty_list : Duties... {
    explicit duty_list(const auto& context) noexcept : Duties(context)... {}

    void advance() noexcept { (Duties::advance(), ...); }
    instant deadline() const noexcept { return std::min({Duties::deadline()...}); }
    void on_role_change(const role_change& now) noexcept { (Duties::on_role_change(now), ...); }
    void on_configuration_change() noexcept { (Duties::on_configuration_change(), ...); }
    void fail_requests(errc why) noexcept { (Duties::fail_requests(why), ...); }
    void describe(node_status& into) const noexcept { (Duties::describe(into), ...); }
    void announce(core::about& own) const noexcept { (Duties::announce(own), ...); }
    void on_announcement(node_id peer, const core::about& announced) noexcept {
        (Duties::on_announcement(peer, announced), ...);
    }
};

/// Takes the place of a `Duty` that the state machine cannot need, so that it is not compiled.
template <class Duty>
struct omitted_duty : leader_duty {
    explicit omitted_duty(const auto& context) noexcept : leader_duty(context.state) {}
    static void advance() noexcept {}
};
template <bool Needed, class Duty>
using duty_if = std::conditional_t<Needed, Duty, omitted_duty<Duty>>;

template <class Types, class Machine = typename Types::machine>
using leader_duties =
    duty_list<duty_if<digesting_machine<Machine>, divergence_guard<typename Types::notify>>,
              duty_if<stateless_machine<Machine> || digesting_machine<Machine> || is_proxy<Machine>,
                      witness_transfer>,
              replace_state_watchdog<typename Types::snapshots, typename Types::replacer>,
              leader_health<typename Types::admission>, level_keeper<typename Types::notify>,
              autopilot<typename Types::notify>, member_replacement,
              overwritten_level<typename Types::storage, typename Types::store>, priority_transfer,
              duty_if<clocked_machine<Machine>,
                      timer_keeper<typename Types::admission, typename Types::notify>>,
              quorum_space, leadership_notifier>;

}  // namespace detail
RAFTKIT_NAMESPACE_END
