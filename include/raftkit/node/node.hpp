#pragma once
// raftkit::node: one member of one Raft group, put together from the parts that the host chose. It
// has no thread and no lock of its own: poll() does all work, a drive calls it. Operations may be
// submitted by any thread; their `finish` comes in the apply context. The template is
// unconstrained, so that diagnose speaks first.

#include <utility>

#include <raftkit/concepts/detail/diagnose/policies.hpp>
#include <raftkit/concepts/detail/diagnose/state_machine.hpp>
#include <raftkit/concepts/together.hpp>
#include <raftkit/fwd.hpp>
#include <raftkit/policy/defaults.hpp>
#include <raftkit/snapshot/opened_snapshot.hpp>
#if RAFTKIT_BODIES
#include <raftkit/node/impl/node.hpp>
#else
#include <raftkit/node/detail/compiled/node.hpp>
#endif

RAFTKIT_NAMESPACE_BEGIN

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
class node {
    static_assert(detail::diagnose_parts<Storage, Transport, SnapshotStore>::said);
    static_assert(detail::diagnose_state_machine<StateMachine>::said);
    static_assert(detail::diagnose_policies<Policies>::said);
    static_assert(detail::diagnose_together<StateMachine, SnapshotStore, Policies>::said);
    using impl_type = detail::node_impl<Storage, Transport, StateMachine, SnapshotStore, Policies>;

public:
    using storage_type = Storage;
    using transport_type = Transport;
    using machine_type = StateMachine;
    using store_type = SnapshotStore;
    using policies_type = Policies;

    node(node_options options, Storage storage, Transport transport, StateMachine machine,
         SnapshotStore snapshots, Policies policies = {});
    node(node&&) = delete;  // the port points into it
    // Ends without finishing operations; a drive's stop() or close() and poll() end them.
    ~node() = default;

    // Once, before open(): a new cluster begins with the state of another one, or of a backup.
    // Every member of the bootstrap list does so, with the same snapshot; `snapshot` is what a
    // store's open() gives, and is read to its end. The state keeps its index, the cluster gets an
    // id of its own. False: the directory has begun before, as at every later start, and nothing
    // happens.
    template <class Reader>
    result<bool> bootstrap_from(Reader& snapshot)
        requires keeping_store<SnapshotStore>
    {
        return impl_.bootstrap_from(snapshot);
    }
    // The same for who names the snapshot at every start: `opens()` gives a result<Reader>, and is
    // asked only where there is no state yet. So it may be gone by then.
    template <class Opens>
    result<bool> bootstrap_if_new(Opens&& open_snapshot)
        requires keeping_store<SnapshotStore>
    {
        return impl_.bootstrap_if_new(open_snapshot);
    }
    // Locks, recovers, lists; restore and replay go on in poll(). On the thread of poll().
    result<void> open();
    // Drain -> core -> effects. Returns when to call it again at the latest.
    instant poll(instant now) noexcept;
    // Begins to close: hands leadership over, lets a last snapshot be made, then ends what waits;
    // poll() until closed(). On the thread of poll().
    void close(instant deadline) noexcept;
    bool closed() const noexcept;

    // Any thread. An operation finishes once, in the apply context. What comes when the last poll()
    // is over is finished by who drives: see drive/loop.hpp, refuse_late().
    void propose(proposal& request) noexcept { submit(request, operation::kind::propose); }
    // For an exactly_once machine, at any member (docs/guides/exactly-once.md). The node gives the
    // command a key, and asks whoever leads until it is decided, or the deadline has come.
    void propose_once(proposal& request) noexcept
        requires detail::keyed_machine<StateMachine>
    {
        submit(request, operation::kind::propose_once);
    }
    void propose_once(any_member::write& request) noexcept
        requires detail::keyed_machine<StateMachine>
    {
        submit(request, operation::kind::propose_keyed);
    }
    void read(operation& request) noexcept { submit(request, operation::kind::read); }
    void read_stale(operation& request) noexcept { submit(request, operation::kind::read_stale); }
    // As read(), on followers and learners too: they ask their leader how far they have to apply.
    void read_anywhere(any_member::read& request) noexcept {
        submit(request, operation::kind::read_anywhere);
    }
    void change_members(membership_change& request) noexcept {
        submit(request, operation::kind::change);
    }
    // Leader only: `fresh` is added as a learner, catches up, and takes the place of `gone` in one
    // change. Asked again, it goes on where it stood.
    void replace_member(member_care::replacement& request) noexcept {
        submit(request, operation::kind::replace_member);
    }
    // Leader only: the cluster agrees now on the level and commands that all its programs know.
    // After it programs that know less can't come back.
    void raise_level(operation& request) noexcept { submit(request, operation::kind::raise_level); }
    void transfer(leadership_transfer& request) noexcept {
        submit(request, operation::kind::transfer);
    }
    void snapshot_now(snapshot_ticket& request) noexcept
        requires keeping_store<SnapshotStore>
    {
        submit(request, operation::kind::snapshot);
    }
    void snapshot_now(opened_snapshot<SnapshotStore>& request) noexcept
        requires keeping_store<SnapshotStore>
    {
        request.reader.reset();
        submit(request, operation::kind::open_snapshot);
    }
    void wait_applied(applied_wait& request) noexcept {
        submit(request, operation::kind::wait_applied);
    }
    void when_serving(operation& request) noexcept { submit(request, operation::kind::serving); }
    void run(operation& job) noexcept {
        submit(job, operation::kind::job);
    }                                          // its finish, on the thread of poll()
    void cancel(operation& request) noexcept;  // a request: it ends soon, if it has not ended
    result<void> reconfigure(const node_options& next) noexcept;
    node_status status() const noexcept;

    // The thread of poll() only: no lock, no hand-off.
    instant deadline() const noexcept { return impl_.deadline(); }  // as poll() returned it, now
    void propose(byte_span command, operation& request) noexcept;
    // The state of the whole running cluster becomes that of a snapshot that was made elsewhere, as
    // a store's open() gives it. Leader only. `snapshot` stays with the caller until `asked` has
    // finished; then the leader's machine has the new state, or no machine ever will, or the
    // outcome is unknown, as of a proposal. Every member's log needs room for all of it, and until
    // it is decided nobody saves: set a deadline. Another thread says it by run().
    template <class Reader>
    void replace_state(Reader& snapshot, operation& request) noexcept {
        static_assert(snapshot_reader<Reader>,
                      "raftkit: the first argument of replace_state() must be a snapshot reader, "
                      "as returned by SnapshotStore::open()");
        static_assert(detail::diagnose_replacement<StateMachine>::said);
        impl_.replace_state(snapshot, request);
    }
    const StateMachine& machine() const noexcept { return impl_.machine(); }  // where apply runs
    StateMachine& machine() noexcept { return impl_.machine(); }
    Policies& policies() noexcept { return impl_.policies(); }
    Storage& storage() noexcept { return impl_.storage(); }
    Transport& transport() noexcept { return impl_.transport(); }
    mailbox& inbox() noexcept { return impl_.inbox(); }
    const node_options& options() const noexcept { return impl_.options(); }
    const configuration* members() const noexcept;  // newest; null before it is recovered
    const damage* found() const noexcept { return impl_.found(); }  // why open() refused
    // Before open().
    void use_clocks(node_clocks clocks) noexcept { impl_.use_clocks(clocks); }
    // For a drive: leases end when the machine sleeps. Who gave a clock for that keeps his.
    void watch_sleep() noexcept { impl_.watch_sleep(); }
    // For a drive: what is done for clients before poll() waits for the disk in its own thread.
    void before_wait(void (*callback)(void*) noexcept, void* context) noexcept {
        impl_.before_wait(callback, context);
    }
    // Before a drive sleeps: makes status() exact for the other threads.
    void publish_status() noexcept { impl_.publish_status(); }
    // For a drive whose host runs between polls: until the next poll(), a call that leaves work for
    // it wakes the drive as a submission does.
    void wake_on_calls() noexcept { impl_.wake_on_calls(); }
    // After a poll() if another thread may make the next one: status() on this thread then reads
    // the published copy, too.
    void release_thread() noexcept { impl_.release_thread(); }

private:
    friend struct detail::node_access;
    void submit(operation& request, operation::kind what) noexcept;

    impl_type impl_;
};

#define RAFTKIT_NODE_MEMBER                                                            \
    template <class Storage, class Transport, class StateMachine, class SnapshotStore, \
              class Policies>
#define RAFTKIT_NODE node<Storage, Transport, StateMachine, SnapshotStore, Policies>

RAFTKIT_NODE_MEMBER
RAFTKIT_NODE::node(node_options options, Storage storage, Transport transport, StateMachine machine,
                   SnapshotStore snapshots, Policies policies)
    : impl_(std::move(options), std::move(storage), std::move(transport), std::move(machine),
            std::move(snapshots), std::move(policies)) {}

RAFTKIT_NODE_MEMBER
result<void> RAFTKIT_NODE::open() { return impl_.open(); }

RAFTKIT_NODE_MEMBER
instant RAFTKIT_NODE::poll(instant now) noexcept { return impl_.poll(now); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::close(instant deadline) noexcept { impl_.close(deadline); }

RAFTKIT_NODE_MEMBER
bool RAFTKIT_NODE::closed() const noexcept { return impl_.closed(); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::submit(operation& request, operation::kind what) noexcept {
    RAFTKIT_ASSERT(request.finish != nullptr);
    request.what = what;
    impl_.submit(request);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::cancel(operation& request) noexcept {
    request.cancel_asked.store(true, std::memory_order_relaxed);
    impl_.wake();
}

RAFTKIT_NODE_MEMBER
result<void> RAFTKIT_NODE::reconfigure(const node_options& next) noexcept {
    return impl_.reconfigure(next);
}

RAFTKIT_NODE_MEMBER
node_status RAFTKIT_NODE::status() const noexcept { return impl_.status(); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::propose(byte_span command, operation& request) noexcept {
    impl_.propose(command, request);
}

RAFTKIT_NODE_MEMBER
const configuration* RAFTKIT_NODE::members() const noexcept { return impl_.members(); }

#undef RAFTKIT_NODE
#undef RAFTKIT_NODE_MEMBER

RAFTKIT_NAMESPACE_END
