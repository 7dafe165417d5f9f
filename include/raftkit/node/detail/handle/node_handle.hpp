#pragma once
// The base class of the handle that open() returns. The functions that are not templates are
// defined in node/impl/replicated.hpp.

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/node/detail/handle/calls.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Distinguishes the callback of change_members() from its `force` flag. A function pointer converts
// to `true`, so even one with a wrong parameter must count as a callback. The same holds for a
// lambda without captures, which unary plus turns into a function pointer.
template <class T>
concept is_callback = std::invocable<T&, result<void>> || !std::is_convertible_v<T&, bool> ||
                      std::is_function_v<std::remove_pointer_t<decltype(+std::declval<T&>())>>;

// A parameter that accepts only a bool, so that a misplaced pointer cannot force a change.
struct exact_bool {
    constexpr exact_bool(std::same_as<bool> auto flag) noexcept : value(flag) {}
    bool value;
};

// The members of replicated<Machine> that do not depend on the type of the state machine.
class node_handle {
public:
    explicit node_handle(node_ref& node) noexcept : node_(&node) {}
    node_handle(node_handle&& other) noexcept : node_(lean_exchange(other.node_, nullptr)) {}
    node_handle& operator=(node_handle&& other) noexcept {
        lean_swap(node_, other.node_);
        return *this;
    }
    /// Calls stop() and destroys the node. In a callback, the shutdown continues in the
    /// background. In a forked child, the destructor does nothing.
    ~node_handle() {
        if (node_ != nullptr && node_->process.is_current()) node_->calls->destroy(*node_);
    }

    /// Replicates `command` as execute() does, but returns the reply as raw bytes.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop.
    result<std::string> call(std::string_view command, duration timeout);

    /// Returns the id of the leader that this node knows, or 0 if it knows none. Thread-safe.
    node_id leader() const { return status().leader; }
    /// Waits until this node has recovered its state and knows a leader, and returns the leader's
    /// id.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` if no leader was found in time, or with `not_started` if a leader is known
    /// but this node is still recovering.
    result<node_id> wait_for_leader(any_duration timeout);

    /// Returns the newest configuration in this node's log, which might not be committed yet. Works
    /// on any node.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop.
    result<configuration> members(duration timeout);
    /// Changes the membership by joint consensus, and waits until this node has applied the final
    /// configuration. `next` is an edited copy of the configuration that members() returned.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, and with `invalid_change` if the membership has changed
    /// since `next` was read, or if the reachable voters are not a quorum of `next`. `force` skips
    /// the quorum check. After `outcome_unknown`, the change may still take effect. See
    /// docs/guides/membership.md.
    result<void> change_members(configuration next, duration timeout, bool force = false);
    /// Adds the node `id`, which other nodes reach at the "host:port" `address`, as a learner. The
    /// call is idempotent: it also succeeds if the node is already a learner or a voter at that
    /// address. It waits for earlier membership changes to finish.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, and with `invalid_change` if the address is malformed, the
    /// member has another address, or the leader has found the member's disk wiped. After
    /// `outcome_unknown`, repeat the call on the leader.
    result<void> add_learner(node_id id, std::string_view address, any_duration timeout);
    /// Waits until the learner `id` has caught up, and makes it a voter. The call is idempotent: it
    /// also succeeds if the node is already a voter.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, with `invalid_change` if the node is not a member or the
    /// leader has found its disk wiped, and with `busy` if it has not caught up in time. After
    /// `outcome_unknown`, repeat the call.
    result<void> promote_learner(node_id id, any_duration timeout);
    /// Removes the voter or learner `id`, which may be this node. The call is idempotent: it also
    /// succeeds if the node is not a member.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, and with `invalid_change` if the remaining reachable voters
    /// would not be a quorum. After `outcome_unknown`, repeat the call on the leader.
    result<void> remove_member(node_id id, any_duration timeout);
    /// Adds `new_id` at `address` as a learner, waits until it has caught up, and then gives it the
    /// role of `old_id`, which is removed. Repeating an interrupted call resumes the replacement.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, with `invalid_change` if the replacement is impossible, and
    /// with `outcome_unknown` if it was interrupted after it had changed the configuration. See
    /// docs/guides/membership.md.
    result<void> replace_member(node_id old_id, node_id new_id, std::string_view address,
                                any_duration timeout);
    /// Raises the cluster's feature level (the library's version) and command version (the
    /// application's version) to the highest values that all members support. The change is
    /// irreversible.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, with `busy` if a member is not connected, and with
    /// `invalid_change` if a member runs an older version. See docs/operations/upgrading.md.
    result<void> raise_level(any_duration timeout);
    /// Transfers leadership to the voter `to`, and waits until this node has stepped down. If `to`
    /// is `{}`, the leader chooses the fittest voter that is up to date.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `not_leader` on a follower, with `not_member` if there is no such voter, and with
    /// `timed_out` if the transfer does not finish in time.
    result<void> transfer(node_id to, duration timeout);
    /// Saves a snapshot of this node's state, waits until it is durable, and returns its id.
    ///
    /// Thread-safe. The call blocks, so it fails with `invalid_option` on the event loop. Fails
    /// with `busy` while the node installs a snapshot, with `timed_out`, or with the error that
    /// prevented the snapshot from being written.
    result<snapshot_id> snapshot(duration timeout);
    /// Replaces all options of this node from its next event-loop iteration on. `next` is an edited
    /// copy of open_options::node. The change is neither replicated nor stored.
    ///
    /// Thread-safe, and does not block. Fails with `invalid_option`, which names the option, if an
    /// option is out of range or cannot be changed.
    result<void> reconfigure(const node_options& next) noexcept {
        return node_->calls->reconfigure(*node_, next);
    }
    /// Returns a copy of this node's status. Thread-safe.
    node_status status() const { return node_->status(); }
    /// Returns whether open() ignored open_options::begin_with because the data directory already
    /// held a state. Thread-safe.
    bool begin_with_ignored() const noexcept { return node_->begin_with_ignored; }
    /// Stops the node. A leader first tries to transfer leadership, and the node saves a final
    /// snapshot if its snapshot trigger policy asks for one. Both steps together take at most
    /// `close_timeout` + `election_timeout_min`. Pending commands then fail with `outcome_unknown`,
    /// and other pending requests with `stopped`. A call into the state machine that is running at
    /// the deadline must return first; see docs/guides/embedding.md.
    ///
    /// Thread-safe and idempotent. Waits until the node has stopped, except on the event loop.
    void stop() noexcept {
        if (node_->process.is_current()) node_->calls->stop(*node_);
    }

    /// Replicates `command` as execute() does, but returns the reply as raw bytes.
    result<std::string> call(std::string_view command, chrono_duration auto timeout) {
        return call(command, duration::from(timeout));
    }
    /// Calls members() with a std::chrono timeout.
    auto members(chrono_duration auto timeout) { return members(duration::from(timeout)); }
    /// Calls change_members() with a std::chrono timeout.
    result<void> change_members(configuration next, chrono_duration auto timeout,
                                bool force = false) {
        return change_members(std::move(next), duration::from(timeout), force);
    }
    /// Calls transfer() with a std::chrono timeout.
    result<void> transfer(node_id to, chrono_duration auto timeout) {
        return transfer(to, duration::from(timeout));
    }
    /// Calls snapshot() with a std::chrono timeout.
    auto snapshot(chrono_duration auto timeout) { return snapshot(duration::from(timeout)); }

    // The callback and awaitable forms. The comment on `replicated` describes their rules.

    /// Starts members(), and passes its result to `done`.
    template <class Done>
    void members(any_duration timeout, Done done) {
        run_with_callback<members_call>(*node_, timeout, done);
    }
    /// Returns an awaitable that yields the result of members().
    template <class Scheduler = void>
    auto async_members(any_duration timeout, Scheduler* resume_on = nullptr) {
        return make_awaitable<members_call>(*node_, timeout, resume_on);
    }
    /// Starts change_members(), and passes its result to `done`.
    template <class Done>
        requires is_callback<Done>
    void change_members(configuration next, auto timeout, Done done, exact_bool force = false) {
        run_with_callback<change_members_call>(*node_, any_duration(timeout), done, std::move(next),
                                               force.value);
    }
    /// Returns an awaitable that yields the result of change_members().
    template <class Scheduler = void>
    auto async_change_members(configuration next, any_duration timeout,
                              Scheduler* resume_on = nullptr) {
        return async_change_members(std::move(next), timeout, false, resume_on);
    }
    /// Returns an awaitable that yields the result of change_members() with the flag `force`.
    template <class Scheduler = void>
    auto async_change_members(configuration next, any_duration timeout, exact_bool force,
                              Scheduler* resume_on = nullptr) {
        return make_awaitable<change_members_call>(*node_, timeout, resume_on, std::move(next),
                                                   force.value);
    }
    /// Starts add_learner(), and passes its result to `done`.
    template <class Done>
    void add_learner(node_id id, std::string_view address, any_duration timeout, Done done) {
        run_with_callback<edit_member_call>(*node_, timeout, done, member_edit::add, id, address);
    }
    /// Returns an awaitable that yields the result of add_learner().
    template <class Scheduler = void>
    auto async_add_learner(node_id id, std::string_view address, any_duration timeout,
                           Scheduler* resume_on = nullptr) {
        return make_awaitable<edit_member_call>(*node_, timeout, resume_on, member_edit::add, id,
                                                std::string(address));
    }
    /// Starts promote_learner(), and passes its result to `done`.
    template <class Done>
    void promote_learner(node_id id, any_duration timeout, Done done) {
        run_with_callback<edit_member_call>(*node_, timeout, done, member_edit::promote, id);
    }
    /// Returns an awaitable that yields the result of promote_learner().
    template <class Scheduler = void>
    auto async_promote_learner(node_id id, any_duration timeout, Scheduler* resume_on = nullptr) {
        return make_awaitable<edit_member_call>(*node_, timeout, resume_on, member_edit::promote,
                                                id);
    }
    /// Starts remove_member(), and passes its result to `done`.
    template <class Done>
    void remove_member(node_id id, any_duration timeout, Done done) {
        run_with_callback<edit_member_call>(*node_, timeout, done, member_edit::remove, id);
    }
    /// Returns an awaitable that yields the result of remove_member().
    template <class Scheduler = void>
    auto async_remove_member(node_id id, any_duration timeout, Scheduler* resume_on = nullptr) {
        return make_awaitable<edit_member_call>(*node_, timeout, resume_on, member_edit::remove,
                                                id);
    }
    /// Starts replace_member(), and passes its result to `done`.
    template <class Done>
    void replace_member(node_id old_id, node_id new_id, std::string_view address,
                        any_duration timeout, Done done) {
        run_with_callback<replace_member_call>(*node_, timeout, done, old_id, new_id, address);
    }
    /// Returns an awaitable that yields the result of replace_member().
    template <class Scheduler = void>
    auto async_replace_member(node_id old_id, node_id new_id, std::string_view address,
                              any_duration timeout, Scheduler* resume_on = nullptr) {
        return make_awaitable<replace_member_call>(*node_, timeout, resume_on, old_id, new_id,
                                                   std::string(address));
    }
    /// Starts transfer(), and passes its result to `done`.
    template <class Done>
    void transfer(node_id to, any_duration timeout, Done done) {
        run_with_callback<transfer_call>(*node_, timeout, done, to);
    }
    /// Returns an awaitable that yields the result of transfer().
    template <class Scheduler = void>
    auto async_transfer(node_id to, any_duration timeout, Scheduler* resume_on = nullptr) {
        return make_awaitable<transfer_call>(*node_, timeout, resume_on, to);
    }
    /// Starts snapshot(), and passes its result to `done`.
    template <class Done>
    void snapshot(any_duration timeout, Done done) {
        run_with_callback<snapshot_call>(*node_, timeout, done);
    }
    /// Returns an awaitable that yields the result of snapshot().
    template <class Scheduler = void>
    auto async_snapshot(any_duration timeout, Scheduler* resume_on = nullptr) {
        return make_awaitable<snapshot_call>(*node_, timeout, resume_on);
    }

    /// Calls `done(error)` exactly once, when the node has stopped. The error is the failure that
    /// stopped the node, and is empty after stop() or the destruction of the handle.
    ///
    /// Thread-safe, and does not block. `done` runs on the event loop, or on the calling thread if
    /// the node has already stopped. It must not block or throw.
    template <class Done>
    void on_stop(Done done) {
        static_assert(std::invocable<Done&, error&>,
                      "raftkit: the callback of on_stop() must accept a raftkit::error");
        node_->submit(*new stop_listener<Done>(*node_, std::move(done)), operation::kind::listen);
    }

protected:
    node_ref* node_;
};

/// Returns the object behind a handle.
inline node_ref& ref_of(const node_handle& handle) noexcept {
    struct access : node_handle {
        static auto member() noexcept { return &access::node_; }
    };
    return *(handle.*access::member());
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
