#pragma once
// The fixture for tests of whole nodes: a cluster on one thread, in virtual time, connected by an
// in-process hub.
//
// basic_cluster<Host> takes the components from `Host`, which holds the state that survives a
// restart of the node and has four functions that are called at every start: make_log(now),
// make_machine(), make_store() and make_policies(). To replace a component, derive from memory_host
// and hide its function. Keep the log and the transport if you can, because each other pair of them
// compiles the whole node again (see shared_node.hpp).

#include <doctest/doctest.h>

#include <array>
#include <deque>
#include <functional>
#include <memory>
#include <string>

#include <raftkit/node/drive/manual.hpp>
#include <raftkit/snapshot/store/memory.hpp>

#include <node/support/components.hpp>
#include <node/support/plain_storage.hpp>
#include <node/support/shared_node.hpp>

namespace node_tests {

// A host that keeps its log in memory. A derived host adds the snapshot store.
template <class Policies = test_policies, class Machine = testing::register_map>
struct plain_log_host {
    plain_storage make_log(const instant&) { return plain_storage(disk); }
    static Machine make_machine() { return Machine(); }
    static Policies make_policies() { return Policies(); }
    plain_disk disk;
};
// A host that keeps its log and its snapshots in memory.
template <class Policies = test_policies, class Machine = testing::register_map>
struct memory_host : plain_log_host<Policies, Machine> {
    memory_snapshots make_store() const { return shelf; }
    memory_snapshots shelf;
};

// Checks that the first, snapshot, applied and commit indexes of a status are in a consistent
// order. This must be true after every poll.
inline void check_order(const node_status& seen) {
    // A node reports no snapshot for its log to follow until its state machine has loaded one.
    const bool loading =
        !seen.applied && seen.phase != node_phase::replaying && seen.phase != node_phase::serving;
    const bool begins = seen.first <= seen.newest_snapshot.at.index.next() || loading ||
                        seen.phase == node_phase::needs_install;
    const bool ordered = seen.snapshot <= seen.applied && seen.applied <= seen.commit &&
                         seen.newest_snapshot.at.index <= seen.applied && begins;
    if (!ordered) {
        FAIL_CHECK("snapshot " << seen.newest_snapshot.at.index.value << " applied "
                               << seen.applied.value << " commit " << seen.commit.value << " first "
                               << seen.first.value << " phase " << int(seen.phase));
    }
}

// A host may name a `transport_type` that derives from recording_transport.
template <class Host>
struct transport_of {
    using type = recording_transport;
};
template <class Host>
    requires requires { typename Host::transport_type; }
struct transport_of<Host> {
    using type = typename Host::transport_type;
};

template <class Host>
class basic_cluster {
public:
    using store_type = decltype(std::declval<Host&>().make_store());
    using transport_type = typename transport_of<Host>::type;
    using node_type = raftkit::node<decltype(std::declval<Host&>().make_log(instant{})),
                                    transport_type, decltype(std::declval<Host&>().make_machine()),
                                    store_type, decltype(std::declval<Host&>().make_policies())>;
    // One simulated node.
    struct simulated_node : Host {
        using Host::Host;
        node_options options;  // Used at the next start.
        recorder heard;
        work_gate gate;  // Holds back the state machine's jobs; requires gated_policies.
        work_gate work;  // Holds back snapshot jobs.
        duration wait;   // The throttle's delay for each snapshot chunk.
        instant due;     // The deadline that the last poll returned.
        std::unique_ptr<node_type> up;  // Null while the node is down.
        std::unique_ptr<drive::manual<node_type>> drive;
    };

    basic_cluster() = default;
    // Creates the voters 1 to `count`, without starting them.
    explicit basic_cluster(u64 count, void (*adjust)(node_options&) = nullptr) {
        configuration all;
        for (u64 id = 1; id <= count; ++id) all.members.push_back(voters({id}).members[0]);
        for (u64 id = 1; id <= count; ++id) {
            node_options& options = add_node().options;
            options.bootstrap = all;
            if (adjust != nullptr) adjust(options);
        }
    }
    virtual ~basic_cluster() = default;

    // Adds a simulated node with the next id. The arguments go to the host's constructor.
    template <class... Arguments>
    simulated_node& add_node(Arguments&&... arguments) {
        simulated_node& added = *nodes_.emplace_back(
            std::make_unique<simulated_node>(std::forward<Arguments>(arguments)...));
        added.options.who.self = {++size_};
        added.options.seed = size_;
        return added;
    }
    simulated_node& at(u64 id) { return *nodes_[id - 1]; }
    node_type& node(u64 id) { return *at(id).up; }
    node_status status(u64 id) { return node(id).status(); }
    const std::map<u32, u64>& values(u64 id) {
        return static_cast<const testing::register_map&>(node(id).machine()).state().values;
    }

    // Starts a node and returns the result of open(). A node that is still running crashes first.
    result<void> start(u64 id) {
        crash(id);
        simulated_node& one = at(id);
        auto rules = one.make_policies();
        rules.observer.to = &one.heard;
        if (tracing)
            rules.observer.lines = {
                .self = {.group = 1, .self = {id}}, .take = &trace, .who = this};
        rules.work_on.gate = &one.work;
        if constexpr (requires { rules.apply_on.gate; }) rules.apply_on.gate = &one.gate;
        if constexpr (requires { rules.throttle.wait; }) rules.throttle.wait = &one.wait;
        one.up = std::make_unique<node_type>(one.options, one.make_log(now),
                                             transport_type(hub, one.heard), one.make_machine(),
                                             one.make_store(), std::move(rules));
        one.drive = std::make_unique<drive::manual<node_type>>(*one.up);
        if (prepare) prepare(*one.up);
        const result<void> opened = opens_through_drive ? one.drive->open() : one.up->open();
        if (opened && checks_order) check_order(one.up->status());
        return opened;
    }
    void start_all() {
        for (u64 id = 1; id <= size_; ++id) REQUIRE(start(id).why().code == errc::ok);
    }
    // Destroys a node without closing it, and discards the jobs that were held back.
    void crash(u64 id) {
        simulated_node& one = at(id);
        one.drive.reset();
        one.up.reset();
        one.gate.waiting.clear();
        one.work.waiting.clear();
        hub.wake_all();
    }
    // Drops all messages to and from a node, or lets them pass again.
    void cut_off(u64 id, bool lost = true) {
        for (u64 other = 1; other <= size_; ++other) {
            if (other == id) continue;
            hub.cut({id}, {other}, lost);
            hub.cut({other}, {id}, lost);
        }
    }

    // Polls every running node once, without advancing the time.
    void poll() {
        hub.wake_all();
        poll_due_nodes();
    }
    // Advances the time tick by tick, and calls `enough` after each tick until it returns true.
    // Returns false if `most` has passed first.
    //
    // A node is polled only when a real event loop would poll it: at its deadline, or for a
    // message, a request or a completion. If `enough` changes anything else, it must call
    // hub.wake_all(). Every node is polled in the first tick, because the test may have changed
    // anything. Every node is also polled in the last tick of `most`, to bring its clock up to
    // date.
    template <class Enough>
    bool run_until(Enough&& enough, duration most) {
        hub.wake_all();
        for (const instant end = now + most; now < end; now = now + tick_length) {
            if (now + tick_length >= end) hub.wake_all();
            poll_due_nodes();
            if (after_tick) after_tick();
            if (interrupted()) return false;
            if (enough()) return true;
        }
        return false;
    }
    template <class Enough>
    bool run_until(Enough&& enough) {
        return run_until(enough, timeout);
    }
    void run(duration time) {
        run_until([] { return false; }, time);
    }

    // Returns the leader that serves reads, or 0 if there is none.
    u64 leader() {
        for (u64 id = 1; id <= size_; ++id) {
            const simulated_node& one = at(id);
            if (one.heard.leads && one.up != nullptr && status(id).serving_reads) return id;
        }
        return 0;
    }
    bool wait_for_leader() {
        return run_until([&] { return leader() != 0; });
    }
    u64 elect() {
        REQUIRE(wait_for_leader());
        return leader();
    }
    // Returns the first running node other than leader(), or 0 if there is none.
    u64 follower() {
        for (u64 id = 1; id <= size_; ++id) {
            if (at(id).up != nullptr && id != leader()) return id;
        }
        return 0;
    }
    // Proposes a command at the leader, and returns its result.
    error execute(asked<proposal>& request) {
        node(leader()).propose(request);
        REQUIRE(run_until([&] { return request.done(); }));
        return request.how;
    }
    error set(u32 key, u64 value, u32 padding = 0) {
        set_command request(key, value, padding);
        return execute(request);
    }
    // Sets each register k below `count` to k. The commands are pipelined, which is several times
    // cheaper than calling set() for each.
    void set_many(u32 count) {
        for (u32 key = 0; key < count;) {
            std::deque<set_command> batch;
            for (; key < count && batch.size() < 50; ++key)
                node(leader()).propose(batch.emplace_back(key, key));
            REQUIRE(run_until([&] { return batch.back().done(); }));
            for (const set_command& each : batch) REQUIRE(each.ok());
        }
    }
    // Takes a snapshot, which must succeed.
    snapshot_id save(u64 id) {
        asked<snapshot_ticket> ticket;
        node(id).snapshot_now(ticket);
        REQUIRE(run_until([&] { return ticket.done(); }));
        REQUIRE(ticket.ok());
        return ticket.id;
    }

    instant now{seconds(1).ns};
    duration tick_length = milliseconds(1);
    duration timeout = seconds(20);  // The default limit of run_until().
    test_hub hub;
    bool checks_order = true;  // Call check_order() after every poll.
    bool tracing = false;      // Nodes started from now on append their trace to `traced`.
    std::string traced;
    std::function<void(node_type&)> prepare;  // Called before each open().
    // Called in every tick of run_until(), after the polls. It drives peers outside the fixture.
    std::function<void()> after_tick;
    // If false, start() opens the node directly instead of through drive::manual.
    bool opens_through_drive = true;

protected:
    void poll_due_nodes() {
        for (u64 id = 1; id <= size_; ++id) {
            if (at(id).up != nullptr) poll_if_due(id);
        }
    }
    virtual void poll_if_due(u64 id) {
        simulated_node& one = at(id);
        if (!hub.take_wake({id}) && now < one.due && is_empty(one.up->inbox())) return;
        one.due = one.drive->poll(now);
        one.up->wake_on_calls();
        if (checks_order) check_order(one.up->status());
    }
    // Called by run_until(), which fails at once if an override returns true.
    virtual bool interrupted() { return false; }

private:
    static bool is_empty(mailbox& inbox) {
        const bool empty = inbox.may_sleep();
        inbox.woke(false);
        return empty;
    }
    static void trace(void* self, std::string_view line) noexcept {
        static_cast<basic_cluster*>(self)->traced += line;
    }

    std::vector<std::unique_ptr<simulated_node>> nodes_;
    u64 size_ = 0;
};

using cluster = basic_cluster<memory_host<>>;
using gated_cluster = basic_cluster<memory_host<gated_policies>>;
using test_node = cluster::node_type;

// A cluster of one voter, with short names for that node's state.
template <class Host>
struct single_node : basic_cluster<Host> {
    single_node() : basic_cluster<Host>(1) {}
    Host& host = this->at(1);
    node_options& options = this->at(1).options;
    recorder& heard = this->at(1).heard;
    std::unique_ptr<typename basic_cluster<Host>::node_type>& up = this->at(1).up;
};

}  // namespace node_tests
