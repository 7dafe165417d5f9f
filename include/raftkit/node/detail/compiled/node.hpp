#pragma once
// What a node is made of in a program with a compiled part (RAFTKIT_COMPILED). The machine and the
// policies stay in the unit that knows their types; everything else is `node_part`, compiled once,
// which calls them by their tables.
//
//   node<wal, tcp_transport, Machine, file_snapshots, Policies>
//     compiled_node: machine, policies ◀── tables ── node_part: log, transport, core, snapshots

#include <utility>

#include <raftkit/fwd.hpp>
#include <raftkit/node/clocks.hpp>
#include <raftkit/node/compiled/policies.hpp>
#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/node/detail/compiled/reader.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

class node_part {
public:
    // The snapshots of a machine that keeps no state are those of a witness.
    node_part(node_options&& options, wal&& log, tcp_transport&& wire, machine_stand_in machine,
              file_snapshots snapshots, policies_stand_in policies);
    node_part(node_part&&) = delete;
    ~node_part();

    result<bool> begin_with(const std::string& directory);  // of a snapshot
    result<bool> bootstrap_from(reader_stand_in& snapshot);
    result<bool> bootstrap_if_new(result<reader_stand_in> (*opens)(void* with), void* with);
    void replace_state(reader_stand_in snapshot, operation& request) noexcept;

    result<void> open();
    instant poll(instant now) noexcept;
    instant deadline() const noexcept;
    void close(instant deadline) noexcept;
    bool closed() const noexcept;

    void submit(operation& request) noexcept;
    void wake() noexcept;
    void propose(byte_span command, operation& request) noexcept;
    result<void> reconfigure(const node_options& next) noexcept;
    node_status status() const noexcept;
    void publish_status() noexcept;
    void wake_on_calls() noexcept;
    void release_thread() noexcept;

    wal& storage() noexcept;
    tcp_transport& transport() noexcept;
    mailbox& inbox() noexcept;
    const node_options& options() const noexcept;
    const configuration* members() const noexcept;
    const damage* found() const noexcept;

    void use_clocks(node_clocks clocks) noexcept;
    void watch_sleep() noexcept;
    void before_wait(void (*what)(void*) noexcept, void* with) noexcept;

    struct node;  // only the part knows it
    node& made() noexcept { return *node_; }

private:
    node* node_;
};

inline file_snapshots files_of(file_snapshots store) noexcept { return store; }
template <class Store>
file_snapshots files_of(const metadata_snapshots<Store>& store) noexcept {
    return store.inside();
}

template <class StateMachine, class SnapshotStore, class Policies>
class compiled_node {
public:
    compiled_node(node_options options, wal log, tcp_transport wire, StateMachine machine,
                  SnapshotStore snapshots, Policies policies)
        : machine_(std::move(machine)),
          part_(std::move(options), std::move(log), std::move(wire),
                machine_stand_in(&machine_, machine_calls_of<StateMachine>),
                files_of(std::move(snapshots)),
                policies_stand_in(&policies_, policy_calls_of<Policies>)),
          policies_(std::move(policies)) {}

    template <class Reader>
    result<bool> bootstrap_from(Reader& snapshot) {
        reader_stand_in lent = lend(snapshot);
        return part_.bootstrap_from(lent);
    }
    // The result is a parameter, so that it is instantiated only where this is called.
    template <class Opens, class Opened = result<reader_stand_in>>
    result<bool> bootstrap_if_new(Opens& opens) {
        return part_.bootstrap_if_new(
            [](void* with) -> Opened {
                auto opened = (*static_cast<Opens*>(with))();
                if (!opened) return opened.why();
                return give(std::move(*opened));
            },
            &opens);
    }
    template <class Reader>
    void replace_state(Reader& snapshot, operation& request) noexcept {
        part_.replace_state(lend(snapshot), request);
    }

    result<void> open() { return part_.open(); }
    instant poll(instant now) noexcept { return part_.poll(now); }
    instant deadline() const noexcept { return part_.deadline(); }
    void close(instant deadline) noexcept { part_.close(deadline); }
    bool closed() const noexcept { return part_.closed(); }

    void submit(operation& request) noexcept { part_.submit(request); }
    void wake() noexcept { part_.wake(); }
    void propose(byte_span command, operation& request) noexcept {
        part_.propose(command, request);
    }
    result<void> reconfigure(const node_options& next) noexcept { return part_.reconfigure(next); }
    node_status status() const noexcept { return part_.status(); }
    void publish_status() noexcept { part_.publish_status(); }
    void wake_on_calls() noexcept { part_.wake_on_calls(); }
    void release_thread() noexcept { part_.release_thread(); }

    StateMachine& machine() noexcept { return machine_; }
    const StateMachine& machine() const noexcept { return machine_; }
    Policies& policies() noexcept { return policies_; }
    wal& storage() noexcept { return part_.storage(); }
    tcp_transport& transport() noexcept { return part_.transport(); }
    mailbox& inbox() noexcept { return part_.inbox(); }
    const node_options& options() const noexcept { return part_.options(); }
    const configuration* members() const noexcept { return part_.members(); }
    const damage* found() const noexcept { return part_.found(); }

    void use_clocks(node_clocks clocks) noexcept { part_.use_clocks(clocks); }
    void watch_sleep() noexcept { part_.watch_sleep(); }
    void before_wait(void (*what)(void*) noexcept, void* with) noexcept {
        part_.before_wait(what, with);
    }

    node_part& part() noexcept { return part_; }

private:
    // Destroyed last to first: executors join before what their jobs use is gone.
    StateMachine machine_;
    node_part part_;
    [[no_unique_address]] Policies policies_;
};

struct node_access {  // for the drives
    template <class Node>
    static auto part(Node& node) noexcept -> decltype(node.made_of_.part()) {
        return node.made_of_.part();
    }
};

#if !RAFTKIT_BODIES
// These two are there after node/typed.hpp.
template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
class typed_node;
template <class Storage, class Transport, class SnapshotStore>
struct diagnose_typed_parts;

template <class SnapshotStore>
inline constexpr bool is_compiled_store =
    std::is_same_v<SnapshotStore, file_snapshots> ||
    std::is_same_v<SnapshotStore, metadata_snapshots<file_snapshots>>;
template <class Storage, class Transport, class SnapshotStore>
inline constexpr bool are_compiled =
    std::is_same_v<Storage, wal> && std::is_same_v<Transport, tcp_transport> &&
    is_compiled_store<SnapshotStore>;

template <class Storage, class Transport, class SnapshotStore>
struct diagnose_parts {
    static_assert(
        are_compiled<Storage, Transport, SnapshotStore> ||
            requires { sizeof(diagnose_typed_parts<Storage, Transport, SnapshotStore>); },
        "raftkit: in precompiled mode (RAFTKIT_COMPILED), a node with a custom Storage, Transport "
        "or SnapshotStore needs #include <raftkit/node/typed.hpp>");
    static constexpr bool said = true;
};

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
using node_made_of =
    std::conditional_t<are_compiled<Storage, Transport, SnapshotStore>,
                       compiled_node<StateMachine, SnapshotStore, Policies>,
                       typed_node<Storage, Transport, StateMachine, SnapshotStore, Policies>>;
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
