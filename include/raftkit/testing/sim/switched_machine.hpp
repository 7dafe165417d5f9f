#pragma once
// The state machine of a simulated node: registers with idempotent requests and a replicated timer.
// Its features are chosen at run time, so that all runs of a simulator share one node type.

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/together.hpp>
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
            mutable_state().values[deadline_key] = static_cast<u64>((entry.now + timer_.delay).ns);
        if (is_typed_) detail::typed_registers::apply(mutable_state(), entry.body);
        sim_machine::apply(entry, replies);
    }
    instant next_due() const noexcept {
        const auto found = state().values.find(deadline_key);
        const bool runs = found != state().values.end() && found->second != 0;
        return runs ? instant{static_cast<i64>(found->second)} : never;
    }
    void on_due(const command& entry) {
        apply_register(mutable_state(), entry.at,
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
        : base(std::move(registers), watch), has_timers_(has_timers), is_witness_(is_witness) {}

    bool keeps_clock() const noexcept { return has_timers_; }
    bool keeps_no_state() const noexcept { return is_witness_; }

    bool takes_keys() const noexcept { return true; }
    bool can_digest() const noexcept { return true; }
    bool needs_time() const noexcept { return false; }
    bool restores_in_place() const noexcept { return false; }
    bool is_durable() const noexcept { return false; }
    bool cuts_log() const noexcept { return false; }
    log_id durable_index() const noexcept { return {}; }
    log_id stored_position() const noexcept { return {}; }
    u32 commands_known() const noexcept {
        return machine().is_typed() ? detail::typed_registers::commands : 0;
    }
    u32 schema_written() const noexcept { return 0; }
    bool reads_schema(u32 version) const noexcept { return version == 0; }
    raftkit::detail::command_check command_check() const noexcept {
        return machine().is_typed() && !is_witness_ ? &detail::typed_registers::check : nullptr;
    }
    raftkit::detail::readable_check readable_check() const noexcept {
        return &check_readable<base>;
    }

private:
    bool has_timers_, is_witness_;
};

}  // namespace testing

// The member durable_index() would otherwise make replace_state() reject this state machine.
template <>
inline constexpr bool holds_two_states<testing::switched_machine> = true;

RAFTKIT_NAMESPACE_END
