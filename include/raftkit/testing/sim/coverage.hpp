#pragma once
// The rare things of a simulation, as marks: a test that ran many seeds asks which of them never
// happened. They are set where the simulator sees a node from outside (its messages, batches,
// snapshots and states), so that they tell of any node, not of lines of one.

#include <span>
#include <string>

#include <raftkit/core/message.hpp>
#include <raftkit/core/persist.hpp>
#include <raftkit/core/status.hpp>

// X(name), in the order of their report.
#define RAFTKIT_SIM_MARKS(X)                                                     \
    X(sim_prevote_refused) /* a campaign that would have disturbed */            \
    X(sim_vote_refused)                                                          \
    X(sim_append_rejected) /* logs did not meet */                               \
    X(sim_append_conflict) /* and the follower said which term to skip */        \
    X(sim_read_round)      /* a read asked a majority */                         \
    X(sim_timeout_now)     /* a transfer came to its point */                    \
    X(sim_introduced)                                                            \
    X(sim_offer)                                                                 \
    X(sim_install_done)                                                          \
    X(sim_install_needless) /* it had everything */                              \
    X(sim_install_busy)                                                          \
    X(sim_install_stale)                                                         \
    X(sim_install_cancelled)                                                     \
    X(sim_piece)                                                                 \
    X(sim_piece_refused) /* the sender no longer has it */                       \
    X(sim_truncated)     /* a suffix was superseded */                           \
    X(sim_reset)         /* the log went for a snapshot */                       \
    X(sim_loaded)        /* entries came from the disk, not from memory */       \
    X(sim_compacted)                                                             \
    X(sim_died_in_a_call)      /* of a file, not between two */                  \
    X(sim_closed)              /* as it was asked to, and not by its end */      \
    X(sim_log_blocked)         /* a node waited for its disk */                  \
    X(sim_install_interrupted) /* by a crash, or a cut link */                   \
    X(sim_install_resumed)     /* a later writer went on with what was staged */ \
    X(sim_staging_forgotten)                                                     \
    X(sim_quarantined)                                                           \
    X(sim_delta_saved)                                                           \
    X(sim_chain_installed)                                                       \
    X(sim_stepped_down) /* a leader heard of a newer term, or of nobody */       \
    X(sim_joint)                                                                 \
    X(sim_learner_promoted)                                                      \
    X(sim_replaced) /* a disk was lost, and somebody else became the voter */    \
    X(sim_log_repaired)                                                          \
    X(sim_fence_fell)     /* and what it had acknowledged was there again */     \
    X(sim_state_fetched)  /* all its snapshots were lost, its log was not */     \
    X(sim_state_replaced) /* of the whole cluster, through the log */            \
    X(sim_digest_taken)   /* and compared with a leader's */                     \
    X(sim_transferring)                                                          \
    X(sim_write_refused) /* certainly not executed */                            \
    X(sim_write_unknown)                                                         \
    X(sim_reply_lost) /* executed, but what it answered is below a snapshot */   \
    X(sim_read_refused)                                                          \
    X(sim_read_at_follower)                                                      \
    X(sim_read_within_bound) /* without a message */                             \
    X(sim_read_needs_wire_2) /* its leader is of the first release */            \
    X(sim_level_raised)                                                          \
    X(sim_old_program_refuses) /* a directory of level 2 */                      \
    X(sim_dial_refused)                                                          \
    X(sim_raise_overwritten)                                                     \
    X(sim_forwarded_range) /* several requests in one message */                 \
    X(sim_passed_on)       /* a request with a key, to the leader */             \
    X(sim_asked_again)     /* and told the reply of an earlier try */            \
    X(sim_never_executed)  /* settled, or too late */                            \
    X(sim_request_forgotten)                                                     \
    X(sim_table_full)                                                            \
    X(sim_healed)          /* an emptied voter, without an operator */           \
    X(sim_member_replaced) /* in one change */                                   \
    X(sim_quorum_lost)     /* the run left the fault model */                    \
    X(sim_second_cluster)  /* all founders were wiped, and founded it again */   \
    X(sim_leader_hangs_again)                                                    \
    X(sim_returned_with_backlog)                                                 \
    X(sim_leader_impaired)                                                       \
    X(sim_second_cluster_contacted)                                              \
    X(sim_upgrade_requested) /* a leader reported a member as too old */         \
    X(sim_leftover_taken)    /* of an install of another snapshot */

RAFTKIT_NAMESPACE_BEGIN

namespace marks {
#define RAFTKIT_SIM_DECLARE(name) RAFTKIT_DECLARE_MARK(name);
RAFTKIT_SIM_MARKS(RAFTKIT_SIM_DECLARE)
#undef RAFTKIT_SIM_DECLARE
}  // namespace marks

namespace testing {

#define RAFTKIT_SIM_LIST(name) &raftkit::detail::mark_of<raftkit::marks::name>,
inline const raftkit::detail::mark* const sim_marks[] = {RAFTKIT_SIM_MARKS(RAFTKIT_SIM_LIST)};
#undef RAFTKIT_SIM_LIST

// Which of them no run of this process has reached; empty if none.
inline std::string never_reached(std::span<const raftkit::detail::mark* const> all) {
    std::string names;
    for (const raftkit::detail::mark* each : all) {
        if (each->hits.load(std::memory_order_relaxed) != 0) continue;
        names += (names.empty() ? "" : " ") + std::string(each->name);
    }
    return names;
}

inline void mark_install(install_status status) {
    switch (status) {
        case install_status::installed: RAFTKIT_MARK(sim_install_done); break;
        case install_status::already_have: RAFTKIT_MARK(sim_install_needless); break;
        case install_status::busy: RAFTKIT_MARK(sim_install_busy); break;
        case install_status::stale: RAFTKIT_MARK(sim_install_stale); break;
        case install_status::cancelled: RAFTKIT_MARK(sim_install_cancelled); break;
        default: break;
    }
}

inline void mark_sent(const message& of) {
    const raftkit::detail::overloaded mark{
        [](const vote_reply& vote) {
            if (!vote.granted && vote.pre) RAFTKIT_MARK(sim_prevote_refused);
            if (!vote.granted && !vote.pre) RAFTKIT_MARK(sim_vote_refused);
        },
        [](const append_reply& reply) {
            if (reply.rejected) RAFTKIT_MARK(sim_append_rejected);
            if (reply.conflict.index) RAFTKIT_MARK(sim_append_conflict);
            if (reply.read_round != 0) RAFTKIT_MARK(sim_read_round);
        },
        [](const timeout_now&) { RAFTKIT_MARK(sim_timeout_now); },
        [](const introduce&) { RAFTKIT_MARK(sim_introduced); },
        [](const snapshot_offer&) { RAFTKIT_MARK(sim_offer); },
        [](const snapshot_done& done) { mark_install(done.status); },
        [](const auto&) {}};  // A message type does not have to set a mark.
    raftkit::detail::dispatch(of, mark);
}
inline void mark_sent(const bulk_message& of) {
    const auto* piece = std::get_if<snapshot_piece>(&of);
    if (piece == nullptr) return;
    if (piece->status == errc::ok) {
        RAFTKIT_MARK(sim_piece);
    } else {
        RAFTKIT_MARK(sim_piece_refused);
    }
}

// Two looks at one node, in one life.
inline void mark_change(const core::status& before, const core::status& now) {
    if (before.role == role_kind::leader && now.role != role_kind::leader) {
        RAFTKIT_MARK(sim_stepped_down);
    }
    if (before.fenced && !now.fenced) RAFTKIT_MARK(sim_fence_fell);
    if (before.needs_install && !now.needs_install) RAFTKIT_MARK(sim_state_fetched);
    if (now.joint) RAFTKIT_MARK(sim_joint);
    if (now.transfer_target) RAFTKIT_MARK(sim_transferring);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
