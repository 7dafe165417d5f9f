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
    using made_of = detail::node_made_of<Storage, Transport, StateMachine, SnapshotStore, Policies>;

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
        return made_of_.bootstrap_from(snapshot);
    }
    // The same for who names the snapshot at every start: `opens()` gives a result<Reader>, and is
    // asked only where there is no state yet. So it may be gone by then.
    template <class Opens>
    result<bool> bootstrap_if_new(Opens&& opens)
        requires keeping_store<SnapshotStore>
    {
        return made_of_.bootstrap_if_new(opens);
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
    void propose(proposal& asked) noexcept;
    // For an exactly_once machine, at any member (docs/guides/exactly-once.md). The node gives the
    // command a key, and asks whoever leads until it is decided, or the deadline has come.
    void propose_once(proposal& asked) noexcept
        requires detail::keyed_machine<StateMachine>;
    void propose_once(any_member::write& asked) noexcept  // under a client's own key
        requires detail::keyed_machine<StateMachine>;
    void read(operation& asked) noexcept;  // linearizable: when it finishes, machine() may be read
    void read_stale(operation& asked) noexcept;  // the same without the round
    // As read(), on followers and learners too: they ask their leader how far they have to apply.
    void read_anywhere(any_member::read& asked) noexcept;
    void change_members(membership_change& asked) noexcept;
    // Leader only: `fresh` is added as a learner, catches up, and takes the place of `gone` in one
    // change. Asked again, it goes on where it stood.
    void replace_member(member_care::replacement& asked) noexcept;
    // Leader only: the cluster agrees now on the level and commands that all its programs know.
    // After it programs that know less can't come back.
    void raise_level(operation& asked) noexcept;
    void transfer(leadership_transfer& asked) noexcept;
    void snapshot_now(snapshot_ticket& asked) noexcept
        requires keeping_store<SnapshotStore>;
    void snapshot_now(opened_snapshot<SnapshotStore>& asked) noexcept  // and opens it
        requires keeping_store<SnapshotStore>;
    void wait_applied(applied_wait& asked) noexcept;
    void when_serving(operation& asked) noexcept;
    void run(operation& job) noexcept;       // its finish, on the thread of poll()
    void cancel(operation& asked) noexcept;  // a request: it ends soon, if it has not ended
    result<void> reconfigure(const node_options& next) noexcept;
    node_status status() const noexcept;

    // The thread of poll() only: no lock, no hand-off.
    instant deadline() const noexcept { return made_of_.deadline(); }  // as poll() returned it, now
    void propose(byte_span command, operation& asked) noexcept;
    // The state of the whole running cluster becomes that of a snapshot that was made elsewhere, as
    // a store's open() gives it. Leader only. `snapshot` stays with the caller until `asked` has
    // finished; then the leader's machine has the new state, or no machine ever will, or the
    // outcome is unknown, as of a proposal. Every member's log needs room for all of it, and until
    // it is decided nobody saves: set a deadline. Another thread says it by run().
    template <class Reader>
    void replace_state(Reader& snapshot, operation& asked) noexcept {
        static_assert(snapshot_reader<Reader>,
                      "raftkit: the first argument of replace_state() must be a snapshot reader, "
                      "as returned by SnapshotStore::open()");
        static_assert(detail::diagnose_replacement<StateMachine>::said);
        made_of_.replace_state(snapshot, asked);
    }
    const StateMachine& machine() const noexcept { return made_of_.machine(); }  // where apply runs
    StateMachine& machine() noexcept { return made_of_.machine(); }
    Policies& policies() noexcept { return made_of_.policies(); }
    Storage& storage() noexcept { return made_of_.storage(); }
    Transport& transport() noexcept { return made_of_.transport(); }
    mailbox& inbox() noexcept { return made_of_.inbox(); }
    const node_options& options() const noexcept { return made_of_.options(); }
    const configuration* members() const noexcept;  // newest; null before it is recovered
    const damage* found() const noexcept { return made_of_.found(); }  // why open() refused
    // Before open().
    void use_clocks(node_clocks clocks) noexcept { made_of_.use_clocks(clocks); }
    // For a drive: leases end when the machine sleeps. Who gave a clock for that keeps his.
    void watch_sleep() noexcept { made_of_.watch_sleep(); }
    // For a drive: what is done for clients before poll() waits for the disk in its own thread.
    void before_wait(void (*what)(void*) noexcept, void* with) noexcept {
        made_of_.before_wait(what, with);
    }
    // Before a drive sleeps: makes status() exact for the other threads.
    void publish_status() noexcept { made_of_.publish_status(); }
    // For a drive whose host runs between polls: until the next poll(), a call that leaves work for
    // it wakes the drive as a submission does.
    void wake_on_calls() noexcept { made_of_.wake_on_calls(); }
    // After a poll() if another thread may make the next one: status() on this thread then reads
    // the published copy, too.
    void release_thread() noexcept { made_of_.release_thread(); }

private:
    friend struct detail::node_access;
    void submit(operation& asked, operation::kind what) noexcept;

    made_of made_of_;
};

#define RAFTKIT_NODE_MEMBER                                                            \
    template <class Storage, class Transport, class StateMachine, class SnapshotStore, \
              class Policies>
#define RAFTKIT_NODE node<Storage, Transport, StateMachine, SnapshotStore, Policies>

RAFTKIT_NODE_MEMBER
RAFTKIT_NODE::node(node_options options, Storage storage, Transport transport, StateMachine machine,
                   SnapshotStore snapshots, Policies policies)
    : made_of_(std::move(options), std::move(storage), std::move(transport), std::move(machine),
               std::move(snapshots), std::move(policies)) {}

RAFTKIT_NODE_MEMBER
result<void> RAFTKIT_NODE::open() { return made_of_.open(); }

RAFTKIT_NODE_MEMBER
instant RAFTKIT_NODE::poll(instant now) noexcept { return made_of_.poll(now); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::close(instant deadline) noexcept { made_of_.close(deadline); }

RAFTKIT_NODE_MEMBER
bool RAFTKIT_NODE::closed() const noexcept { return made_of_.closed(); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::submit(operation& asked, operation::kind what) noexcept {
    RAFTKIT_ASSERT(asked.finish != nullptr);
    asked.what = what;
    made_of_.submit(asked);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::propose(proposal& asked) noexcept { submit(asked, operation::kind::propose); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::propose_once(proposal& asked) noexcept
    requires detail::keyed_machine<StateMachine>
{
    submit(asked, operation::kind::propose_once);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::propose_once(any_member::write& asked) noexcept
    requires detail::keyed_machine<StateMachine>
{
    submit(asked, operation::kind::propose_keyed);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::replace_member(member_care::replacement& asked) noexcept {
    submit(asked, operation::kind::replace_member);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::read(operation& asked) noexcept { submit(asked, operation::kind::read); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::read_stale(operation& asked) noexcept {
    submit(asked, operation::kind::read_stale);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::read_anywhere(any_member::read& asked) noexcept {
    submit(asked, operation::kind::read_anywhere);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::change_members(membership_change& asked) noexcept {
    submit(asked, operation::kind::change);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::raise_level(operation& asked) noexcept {
    submit(asked, operation::kind::raise_level);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::transfer(leadership_transfer& asked) noexcept {
    submit(asked, operation::kind::transfer);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::snapshot_now(snapshot_ticket& asked) noexcept
    requires keeping_store<SnapshotStore>
{
    submit(asked, operation::kind::snapshot);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::snapshot_now(opened_snapshot<SnapshotStore>& asked) noexcept
    requires keeping_store<SnapshotStore>
{
    asked.reader.reset();
    submit(asked, operation::kind::open_snapshot);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::wait_applied(applied_wait& asked) noexcept {
    submit(asked, operation::kind::wait_applied);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::when_serving(operation& asked) noexcept {
    submit(asked, operation::kind::serving);
}

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::run(operation& job) noexcept { submit(job, operation::kind::job); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::cancel(operation& asked) noexcept {
    asked.cancel_asked.store(true, std::memory_order_relaxed);
    made_of_.wake();
}

RAFTKIT_NODE_MEMBER
result<void> RAFTKIT_NODE::reconfigure(const node_options& next) noexcept {
    return made_of_.reconfigure(next);
}

RAFTKIT_NODE_MEMBER
node_status RAFTKIT_NODE::status() const noexcept { return made_of_.status(); }

RAFTKIT_NODE_MEMBER
void RAFTKIT_NODE::propose(byte_span command, operation& asked) noexcept {
    made_of_.propose(command, asked);
}

RAFTKIT_NODE_MEMBER
const configuration* RAFTKIT_NODE::members() const noexcept { return made_of_.members(); }

#undef RAFTKIT_NODE
#undef RAFTKIT_NODE_MEMBER

RAFTKIT_NAMESPACE_END
