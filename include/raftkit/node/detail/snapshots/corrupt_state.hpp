#pragma once
// Replaces a state machine's state after a save has found one of its immutable files corrupt. Only
// another member's snapshot can repair that. Event loop only.
//
// Invariant: the state is discarded only while another member leads. A node without a state cannot
// campaign, and might be the only one whose log is complete enough to win an election.

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/snapshots/context.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class corrupt_state {
public:
    corrupt_state(Parts& parts, snapshot_context<Parts>& shared) noexcept
        : parts_(parts), shared_(shared) {}

    /// Handles the error of a save. The save is retried, which also repeats a failed transfer.
    [[gnu::cold]] void on_found(error why) {
        const index_t at = parts_.core->applied();
        found_.reset(new damage{damaged_part::snapshot, at, at, 0, why.where, subject_of(why)});
        shared_.needs_repair_save = true;
        if (parts_.leads()) (void)parts_.succession.transfer(core::transfer_reason::corrupt_state);
        advance();
    }

    void advance() {
        parts_.troubles.has_corrupt_state = bool(found_);
        if (!found_) return;
        // A later save or an install has succeeded, so the state no longer has the file.
        if (!shared_.needs_repair_save) return found_.reset();
        if (shared_.closing() || !parts_.core->discard_state()) return;
        parts_.queue.mark_machine_lost();
        parts_.notify(damage_found{*found_, damage_verdict::repair});
        found_.reset();
    }

private:
    Parts& parts_;
    snapshot_context<Parts>& shared_;
    owned<damage> found_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
