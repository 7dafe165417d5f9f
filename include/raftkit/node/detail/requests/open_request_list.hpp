#pragma once
// Holds a node's idempotent requests from their admission until their completion, and delivers
// their results to the callers. It does not know when or where their attempts are sent.
//
// Invariants: each request completes exactly once. A request that the session table has decided
// completes only after this node has applied the deciding entry, so that its caller reads its own
// write. Event loop only.

#include <raftkit/base/ring.hpp>
#include <raftkit/node/detail/requests/open_request.hpp>
#include <raftkit/node/detail/requests/overload_control.hpp>
#include <raftkit/port/detail/reply_codec.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// The position of a request in the ring is the number that the results of its attempts carry. A
/// completed request keeps its position until pop_completed() reaches it.
template <class Applier, class Notify>
class open_request_list : public ring<open_request> {
public:
    open_request_list(node_state& state, Applier& applier, overload_control& overload,
                      Notify notify) noexcept
        : state_(state), applier_(applier), overload_(overload), notify_(notify) {}

    open_request& add(proposal& submitted) {
        open_request& request = emplace_back();
        request.submitted = &submitted;
        overload_.on_request_begun();
        return request;
    }
    void pop_completed() noexcept {
        while (!empty() && front().submitted == nullptr) pop_front();
    }
    /// Returns true if a forwarded request has recently completed, which shows that this node had
    /// applied everything that was committed before it.
    bool is_node_current() const noexcept { return state_.now < is_current_until_; }

    /// Completes `request` while the event loop applies its entry, and runs its callback at once.
    void complete_inside_apply(open_request& request, error status, byte_span reply) noexcept {
        if (status.code == errc::reply_lost) status = explain_lost_reply(state_.self.self, status);
        proposal& submitted = *std::exchange(request.submitted, nullptr);
        overload_.on_request_ended(true);
        --state_.operations;
        submitted.finish(submitted, status, reply);
    }
    /// Completes the request with `number` as soon as this node has applied the entry `at`.
    void complete_after(index_t at, u64 number, node_id from, error status, bytes_view reply) {
        open_request& request = (*this)[number];
        if (status.code == errc::reply_lost) status = explain_lost_reply(from, status);
        request.status = status;
        request.reply = keep_reply(from, reply);
        if (request.reply.size() != reply.size)
            request.status = {errc::reply_lost, 0, request_errors.no_memory_for_reply};
        request.decided_at = at;
        if (at > state_.core->applied()) return void(decided_.push_back(number));
        complete_decided(request);
        pop_completed();
    }
    /// Completes the requests whose deciding entries have been applied.
    [[gnu::flatten]] void on_applied() {
        for (; !decided_.empty(); decided_.pop_front()) {
            if (!contains(decided_.front())) continue;
            open_request& request = (*this)[decided_.front()];
            if (request.submitted == nullptr) continue;
            if (request.decided_at > state_.core->applied()) break;
            complete_decided(request);
        }
        pop_completed();
    }
    /// Requires that this node has applied the entry `request.decided_at`.
    void complete_decided(open_request& request) noexcept {
        if (request.forwarded.any()) {
            const instant latest = request.forwarded.first_at + state_.options.election_timeout_min;
            is_current_until_ = earliest(latest, state_.now + state_.options.heartbeat_interval);
        }
        proposal& submitted = release(request, true);
        state_.count_completion(submitted, request.status);
        applier_.finish(submitted, request.status, std::move(request.reply));
    }

    /// Fails `request` because of `why`, or discards it if it is a copy.
    void fail(open_request& request, error why) {
        if (request.copy) return discard_copy(request, false);
        report_failure(request, why);
        release(request);
        request.reply.reset();
    }
    /// Fails `request`, and leaves a copy in its place, which can be sent until `needed_until`.
    /// Returns false, and does nothing, if there is no memory for the copy.
    bool fail_and_keep_copy(open_request& request, error why, instant needed_until) {
        owned<proposal> copy = make_owned<proposal>();
        copy->what = request.submitted->what;
        copy->deadline = needed_until;
        if (needed_until > state_.now) {
            copy->large = buffer::copy_of(command_of(*request.submitted));
            if (!copy->large.valid()) return false;
        }
        report_failure(request, why);
        request.submitted = copy.get();
        request.copy = std::move(copy);
        return true;
    }
    [[gnu::noinline]] void discard_copy(open_request& request, bool was_decided) noexcept {
        release(request, was_decided);
        request.copy.reset();
    }
    /// Removes `request` without completing it, and returns its proposal.
    proposal& release(open_request& request, bool was_decided = false) noexcept {
        overload_.on_request_ended(was_decided);
        if (is_large_payload(request.reply.size())) large_reply_bytes_ -= request.reply.size();
        return *std::exchange(request.submitted, nullptr);
    }

private:
    // The limit for the large replies that wait until this node has applied their entries.
    static constexpr u64 large_reply_bytes_max = 64U << 20;

    // Returns an empty buffer if there is no memory for the reply.
    buffer keep_reply(node_id from, bytes_view reply) noexcept {
        const bool large = is_large_payload(reply.size);
        const bool limited = large && from != state_.self.self;
        if (reply.size == 0 || (limited && large_reply_bytes_ >= large_reply_bytes_max)) return {};
        buffer kept = reply.keep();
        if (large) large_reply_bytes_ += kept.size();
        return kept;
    }
    // Returns `reply_has_pointer` instead of `status` if the reply type may contain pointers.
    // Neither the session table nor the leader's answer records why a reply was lost, so the cause
    // is inferred from the type. It is a mistake in the application, so it is logged once.
    [[gnu::cold, gnu::noinline]] error explain_lost_reply(node_id from, error status) {
        const reply_codec* codec = state_.reply_converter;
        if (codec == nullptr || !codec->drops_replies) return status;
        if (!std::exchange(reported_pointer_reply_, true))
            notify_(rejected{from, reply_has_pointer});
        return reply_has_pointer;
    }
    void report_failure(const open_request& request, error why) {
        why = request.failure(why, state_.now);
        // The expiry of an attempt in this node's log is counted by itself.
        state_.count_completion(*request.submitted, request.local_attempts == 0 ? why : error{});
        applier_.finish(*request.submitted, why);
    }

    node_state& state_;
    Applier& applier_;
    overload_control& overload_;
    Notify notify_;
    // The requests that wait until their deciding entry is applied, in the order of their results.
    ring<u64> decided_;
    u64 large_reply_bytes_ = 0;
    instant is_current_until_{};
    bool reported_pointer_reply_ = false;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
