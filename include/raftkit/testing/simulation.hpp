#pragma once
// Tests your state machine, and any custom policies and components, under power cuts, partitions,
// restarts, snapshots, membership changes and clock jumps. It runs real nodes on simulated disks
// and a simulated network, in virtual time and on one thread. The same seed produces the same run.
// docs/guides/testing.md has a complete program and lists the checks.

#include <atomic>
#include <cstdio>
#include <optional>
#include <string>

#include <raftkit/testing/simulation/assemble.hpp>
#include <raftkit/testing/simulation/scenario.hpp>
#include <raftkit/transport/inproc.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

namespace simulated {

template <class Machine>
inline std::atomic<bool> waited_for_clock{false};

/// Returns the "Not checked" line for an exactly_once state machine whose retries were not tested.
inline const char* retries_not_checked_reason(bool has_pointer, bool opaque) noexcept {
    if (has_pointer)
        return "retries, because the reply type contains a pointer, so every retry fails with "
               "reply_lost";
    if (opaque) return "retries, because the reply type may have padding that cannot be cleared";
    return "retries, because no retry received a reply. Retries need a Transport with send_note, "
           "and replies that fit within once::bounds";
}

// Runs one simulation. `all` must contain at least one argument of each kind in `role`, except that
// invariants, the watch and the wipe are optional.
template <class Machine, class Workload, class... Arguments>
simulation_report simulate(u64 seed, Workload& workload, Arguments&&... all) {
    shared in(seed, pick<role::options>(all...), &reply_comparison<Machine>::same);
    if (waited_for_clock<Machine>) in.options.wait_for_clock = false;
    if (!reply_comparison<Machine>::possible)
        in.log.not_checked("replies, because their type may have padding and has no operator==");
    // Send retries only if replies can be stored in the session table. A reply with a pointer is
    // dropped, and padding that cannot be zeroed would make the tables of the nodes differ.
    using reply_form = typename reply_comparison<Machine>::form;
    constexpr bool is_exactly_once = raftkit::detail::keyed_machine<Machine>;
    in.sends_retries = is_exactly_once && !reply_form::opaque && !reply_form::dropped;

    in.has_timers = raftkit::detail::clocked_machine<raftkit::detail::adapted_machine<Machine>>;
    using application = raftkit::detail::application_machine<Machine>;
    if constexpr (raftkit::detail::typed_machine<application>)
        in.past.typed_text = &typed_text<application>;
    const bool by_default = in.has_timers || raftkit::detail::typed_machine<application>;
    constexpr bool wipes = has_role<role::wipe, Arguments...>;
    in.changes_membership = in.options.changes_membership.value_or(by_default || wipes);
    in.jumps_wall_clocks = in.options.jumps_wall_clocks.value_or(by_default);
    if constexpr (wipes) in.erase_custom_data.emplace(&pick<role::wipe>(all...).function);

    auto next_command = [&](prng& random_generator) {
        return command_bytes<Machine>(workload(random_generator));
    };
    auto view = [&](const Machine& machine) { return pick<role::view>(all...).function(machine); };
    auto broken_invariant = [&](const Machine& machine) {
        const std::string* name = nullptr;
        ((name = name != nullptr ? name : name_if_broken(machine, all)), ...);
        return name;
    };
    using checks = machine_checks<Machine>;
    const checks state_checks{decltype(checks::view)(&view),
                              decltype(checks::broken_invariant)(&broken_invariant)};
    auto make_node = [&](member_state& state, const node_options& options) {
        return make_process(state, options, state_checks, all...);
    };
    using process_type =
        std::invoke_result_t<decltype(make_node), member_state&, const node_options&>;
    using node_type = typename decltype(process_type::node)::element_type;

    // Print the seed first, in case the code under test crashes the process.
    const std::string heading = in.log.heading();
    if (in.options.print) {
        std::fflush(stdout);
        std::fputs(heading.c_str(), stderr);
    }
    scenario<node_type>(in, process_maker<node_type>(&make_node),
                        callback<std::string, prng&>(&next_command))
        .play();
    if (is_exactly_once && in.log.counts.retries == 0)
        in.log.not_checked(retries_not_checked_reason(reply_form::dropped, reply_form::opaque));
    simulation_report report = in.log.report();
    if (!report.ok && !in.options.timeline.empty())
        report.text += in.log.write_timeline(in.options.timeline);
    if (report.ok && in.options.wait_for_clock) waited_for_clock<Machine> = true;
    if (in.options.print) std::fputs(report.text.c_str() + heading.size(), stderr);
    return report;
}

}  // namespace simulated

/// Simulates a cluster of `Machine` under the faults that `seed` selects.
///
/// `workload(prng&)` returns the next command: bytes, a typed command, or a `std::variant` of typed
/// commands. The remaining arguments, in any order, are a
/// `simulation_options` and results of the `use::` functions (simulation/options.hpp).
///
/// Runs on the calling thread. Returns a report that converts to false and describes the first
/// failure if a check failed.
template <class Machine, class Workload, class... Arguments>
simulation_report simulation(u64 seed, Workload workload, Arguments... given) {
    static_assert(std::invocable<Workload&, prng&>,
                  "raftkit: the workload must be callable as `std::string (raftkit::prng&)`");
    static_assert((simulated::role_of<Arguments>.has_value() && ...),
                  "raftkit: each argument after the workload must be a simulation_options or the "
                  "result of use::machine, use::storage, use::transport, use::snapshots, "
                  "use::policies, use::view, use::invariant, use::watch or use::wipe");
    static_assert(!(simulated::is_repeated<Arguments, Arguments...> || ...),
                  "raftkit: an argument of simulation() is repeated; only use::invariant may be "
                  "passed more than once");
    inproc_hub hub;
    return simulated::simulate<Machine>(
        seed, workload, given..., simulation_options(),
        use::machine(simulated::default_machine<Machine>()),
        use::storage([](simulated_host& host) { return host.log(); }),
        use::transport([&hub] { return inproc_transport(hub); }),
        use::snapshots([](simulated_host& host) {
            return basic_file_snapshots<sim_files>("snap", host.files());
        }),
        use::policies([] { return manual_policies(); }),
        use::view([](const Machine&) { return std::nullopt; }));
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
