#pragma once
// The state machine of a simulated node: registers with idempotent requests and a replicated timer.
// Its features are chosen at run time, so that all runs of a simulator share one node type.

#include <raftkit/base/checksum.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/node/detail/machines/timer_adapter.hpp>
#include <raftkit/testing/sim/detail/typed_registers.hpp>
#include <raftkit/testing/sim/observed/keyed_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// Registers with one timer, which a command starts unless it is running.
class timed_registers : public sim_machine {
public:
    /// `on_fired` receives the state after each firing of the timer.
    struct timer_settings {
        duration delay;  ///< 0 disables the timer.
        void* who = nullptr;
        void (*on_fired)(void* who, const register_state& now) = nullptr;
    };

    timed_registers(machine_watch watch, u32 weight, timer_settings timer) noexcept
        : sim_machine(watch, false, weight), timer_(timer) {}
    /// If `is_typed` is set, the commands are those of `typed_registers`.
    timed_registers(sim_machine registers, timer_settings timer, bool is_typed) noexcept
        : sim_machine(std::move(registers)), timer_(timer), is_typed_(is_typed) {}

    bool is_typed() const noexcept { return is_typed_; }

    void apply(const command& entry, reply_sink& replies) noexcept {
        if (timer_.delay.ns != 0 && next_due() == never)
            hashed_state().update(register_op::set, deadline_key,
                                  static_cast<u64>((entry.now + timer_.delay).ns));
        if (is_typed_) detail::typed_registers::apply(hashed_state(), entry.body);
        sim_machine::apply(entry, replies);
    }
    instant next_due() const noexcept {
        const auto found = state().values.find(deadline_key);
        const bool runs = found != state().values.end() && found->second != 0;
        return runs ? instant{static_cast<i64>(found->second)} : never;
    }
    void on_due(const command& entry) {
        register_hash::apply_hashed(hashed_state(), entry.at,
                                    register_command(register_op::set, deadline_key, 0));
        timer_.on_fired(timer_.who, state());
    }

private:
    static constexpr u32 deadline_key = 1'000'000;  // No client writes this register.

    timer_settings timer_;
    bool is_typed_ = false;
};

/// Answers the node's questions about its state machine at run time, as precompiled mode does. A
/// witness follows the rules for witnesses, but keeps its registers for the checkers.
class switched_machine : public observed_exactly_once<timed_registers>,
                         public raftkit::detail::type_erased_proxy {
    using base = observed_exactly_once<timed_registers>;

public:
    switched_machine(timed_registers registers, entry_watch watch, bool has_timers, bool is_witness)
        : base(std::move(registers), watch) {
        capabilities_.keeps_clock = has_timers;
        capabilities_.keeps_no_state = is_witness;
        // The mark is arbitrary, so that such commands also compete with saves for the reserve.
        capabilities_.frees_space = [](byte_span command) noexcept {
            return crc32c(command) % 4 == 0;
        };
        if (!machine().is_typed()) return;
        capabilities_.commands = detail::typed_registers::commands;
        if (!is_witness) capabilities_.check_command = &detail::typed_registers::check;
    }

    const raftkit::detail::machine_capabilities& capabilities() const noexcept {
        return capabilities_;
    }
    log_id stored_position() const noexcept { return {}; }

private:
    raftkit::detail::machine_capabilities capabilities_ =
        raftkit::detail::declared_capabilities<base>;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
