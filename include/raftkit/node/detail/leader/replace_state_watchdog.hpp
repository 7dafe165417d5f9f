#pragma once
// Makes the leader step down if the entries of an abandoned replace_state() cannot be committed. No
// node takes a snapshot until the state replacement has completed or been aborted, so followers
// with a full log can never store the remaining entries. The first entry of the next leader aborts
// the replacement.
//
// Invariant: the leader steps down only if its commit index has not moved for a whole election
// timeout.

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Snapshots, class Replacer>
class replace_state_watchdog : public leader_duty {
public:
    explicit replace_state_watchdog(const auto& context) noexcept
        : leader_duty(context.state), snapshots_(context.snapshots), replacer_(context.replacer) {}

    void advance() noexcept {
        const core::status& now = state_.core->status();
        const bool waiting = state_.leads() && now.commit < now.last && replacer_.idle() &&
                             snapshots_->saves().replacing();
        if (!waiting || stuck_at_ != now.commit) {
            stuck_at_ = waiting ? now.commit : index_t{};
            stuck_since_ = state_.now;
        } else if (state_.now - stuck_since_ >= state_.options.election_timeout_max) {
            RAFTKIT_ASSERT(state_.leads() && stuck_at_ == now.commit);
            stuck_since_ = state_.now;
            state_.succession.abandon_uncommitted_entries();
        }
    }

private:
    const owned<Snapshots>& snapshots_;
    const Replacer& replacer_;
    index_t stuck_at_;  // The commit index, which has not moved since `stuck_since_`.
    instant stuck_since_{};
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
