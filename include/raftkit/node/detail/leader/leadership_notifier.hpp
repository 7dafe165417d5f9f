#pragma once
// Reports to the application's listeners when this node gains and loses leadership.
//
// Invariant: a gain is reported only after the node has applied an entry of its own term, and thus
// every entry of earlier terms. A loss is reported before the node applies an entry of a later
// term.

#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class leadership_notifier : public leader_duty {
public:
    explicit leadership_notifier(const auto& context) noexcept : leader_duty(context.state) {}

    void advance() noexcept {
        if (state_.listeners.term_led() || !state_.leads()) return;
        if (!state_.knows_leader() || state_.closing || state_.failure) return;
        const term_t term = state_.core->term();
        if (state_.core->term_at(state_.core->applied()) == term) state_.listeners.gain(term);
    }
    void on_role_change(const role_change& now) noexcept {
        if (now.role != role_kind::leader || now.term != state_.listeners.term_led())
            state_.listeners.lose();
    }
    void fail_requests(errc) noexcept { state_.listeners.lose(); }
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
