#pragma once
// The state of one idempotent request on the node to which it was submitted.
//
// Invariant: once an attempt has been sent, only the session table can establish whether the
// request was executed. Every other failure then becomes `outcome_unknown`.

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/requests/forwarding_window.hpp>
#include <raftkit/node/pending.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

inline bool is_idempotent(const operation& request) noexcept {
    return request.what == operation::kind::propose_once ||
           request.what == operation::kind::propose_keyed;
}
inline byte_span command_of(const proposal& submitted) noexcept {
    return submitted.large.valid() ? submitted.large.bytes() : submitted.command;
}

struct open_request {
    /// Returns true if the request id is in this node's session, because the client supplied none.
    bool has_own_id() const noexcept { return submitted->what == operation::kind::propose_once; }
    bool is_in_doubt() const noexcept { return may_have_executed || local_attempts != 0; }

    /// Returns true if another attempt cannot help after the leader's rejection in `status`.
    /// `is_local` means that this node is the leader.
    bool is_permanently_rejected(bool is_local) const noexcept {
        switch (status.code) {
            case errc::too_large:
            case errc::not_member:
            case errc::invalid_option: return true;
            case errc::incompatible: return is_local;
            case errc::busy:
                // After a rejection for overload, a retry would have even less time to commit.
                return !has_own_id() ||
                       (status.detail == u64(errc::timed_out) && !may_have_executed);
            default: return false;
        }
    }

    /// Returns why the node must give the request up, if it has been cancelled or has expired.
    error expiry_error(instant now, node_id leader) const noexcept {
        if (submitted->cancel_asked.load(std::memory_order_relaxed))
            return {errc::busy, 0, request_errors.cancelled, u64(errc::cancelled)};
        if (submitted->deadline > now) return {};
        if (status && !is_in_doubt()) return status;
        if (!leader) return {errc::not_leader, 0, request_errors.request};
        return {errc::busy, 0, request_errors.timed_out, u64(errc::timed_out)};
    }
    /// Returns the error with which the request completes if the node gives it up because of `why`.
    error failure(error why, instant now) const noexcept {
        if (!is_in_doubt() && !decided_at) return why;
        errc cause = submitted->deadline <= now ? errc::timed_out : why.code;
        const bool has_cause =
            why.detail == u64(errc::timed_out) || why.detail == u64(errc::cancelled);
        if (why.code == errc::busy && has_cause) cause = errc(why.detail);
        return unknown_outcome(cause, request_errors.propose);
    }

    proposal* submitted = nullptr;  // Null once the request has completed.
    // Takes the place of a request that has expired or was cancelled while its session or the
    // forwarding window still depends on it. Its completion is reported to nobody.
    owned<proposal> copy;
    // The request's number in this node's session, and the log time at which that id expires. They
    // are valid while the session's stream holds the number.
    u64 sequence = 0;
    instant expiry{};
    // The first attempt waits until this index is applied. Before that, the state machine's clock
    // lags, and `expiry` could be set to a time in the past.
    index_t must_apply;
    instant retry_at{};
    forwarding_window::attempts forwarded;
    bool may_have_executed = false;  // An attempt was forwarded, or had an unknown outcome.
    u32 local_attempts = 0;          // The undecided attempts in this node's log.
    error status;
    // The log index of the entry that decided the request. If it is set, `status` and `reply` are
    // the final result.
    index_t decided_at;
    buffer reply;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
