#pragma once
// The implementation of raftkit::node in precompiled mode (RAFTKIT_COMPILED). The user's
// translation unit compiles only the state machine, the policies, and any store or TCP stream that
// is not the default. Everything else is in `erased_node`, which impl.cpp compiles.
//
//   state machine, policies, store, TCP transport ◀── function tables ── erased_node: log, driver

#include <utility>

#include <raftkit/concepts/detail/diagnose/snapshot_store.hpp>
#include <raftkit/fwd.hpp>
#include <raftkit/node/clocks.hpp>
#include <raftkit/node/compiled/policies.hpp>
#include <raftkit/node/detail/compiled/machine.hpp>
#include <raftkit/node/detail/compiled/reader.hpp>
#include <raftkit/node/detail/compiled/store_table.hpp>
#include <raftkit/node/detail/compiled/tcp.hpp>
#include <raftkit/node/detail/node_access.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {
class group_log;
class group_transport;
}  // namespace hosting

namespace detail {

// Hides a typed_node behind a pointer, and has the same member functions. It borrows the state
// machine and the policies. impl.cpp instantiates it for a single node, and impl_groups.cpp for a
// hosted group.
template <class Storage, class Transport>
class basic_erased_node {
public:
    basic_erased_node(node_options&& options, Storage&& log, Transport&& transport,
                      machine_proxy machine, erased_store snapshots, policies_proxy policies);
    basic_erased_node(basic_erased_node&&) = delete;
    ~basic_erased_node();

    template <class Reader>
    result<bool> bootstrap_from(Reader& snapshot) {
        return bootstrap_from_proxy({&snapshot, reader_calls_of<Reader>});
    }
    // `Opened` is a template parameter so that result<reader_proxy> is instantiated only in
    // translation units that call this function.
    template <class Open, class Opened = result<reader_proxy>>
    result<bool> bootstrap_if_new(Open& open_snapshot) {
        return bootstrap_if_new_proxy(
            [](void* context) -> Opened {
                auto opened = (*static_cast<Open*>(context))();
                if (!opened) return opened.why();
                return make_reader_proxy(std::move(*opened));
            },
            &open_snapshot);
    }
    template <class Reader>
    void replace_state(Reader& snapshot, operation& request) noexcept {
        replace_state_proxy({&snapshot, reader_calls_of<Reader>}, request);
    }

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
    detail::brief_status brief_status() const noexcept;
    void override_options(u32 priority, duration apply_slice) noexcept;

    Storage& storage() noexcept;
    Transport& transport() noexcept;
    mailbox& inbox() noexcept;
    const node_options& options() const noexcept;
    const configuration* members() const noexcept;
    const damage* found() const noexcept;

    void use_clocks(node_clocks clocks) noexcept;
    void watch_sleep() noexcept;
    void before_wait(void (*callback)(void*) noexcept, void* context) noexcept;

protected:
    void* store_object() const noexcept { return store_; }

private:
    friend class erased_loop;
    friend class erased_manual;
    struct impl;

    result<bool> bootstrap_from_proxy(reader_proxy snapshot);
    result<bool> bootstrap_if_new_proxy(result<reader_proxy> (*open_snapshot)(void*),
                                        void* context);
    void replace_state_proxy(reader_proxy snapshot, operation& request) noexcept;

    void* store_;  // `impl_` owns the store.
    impl* impl_;
};
using erased_node = basic_erased_node<wal, tcp_proxy>;

template <class Transport>
using erased_transport = std::conditional_t<is_tcp_transport<Transport>, tcp_proxy, Transport>;

// Holds the state machine of a precompiled_node. It is the first base class, so the state machine
// is constructed before the erased_node that uses it, and destroyed after it.
template <class StateMachine>
struct machine_holder {
    StateMachine held_machine;
};

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
class precompiled_node : machine_holder<StateMachine>,
                         public basic_erased_node<Storage, erased_transport<Transport>> {
    using erased = basic_erased_node<Storage, erased_transport<Transport>>;

public:
    precompiled_node(node_options options, Storage log, Transport transport, StateMachine machine,
                     SnapshotStore snapshots, Policies policies)
        : machine_holder<StateMachine>{StateMachine(std::move(machine))},
          erased(std::move(options), std::move(log),
                 erased_transport<Transport>(std::move(transport)),
                 machine_proxy(&this->held_machine, machine_calls_of<StateMachine>),
                 detail::erase_store(std::move(snapshots)),
                 policies_proxy(&policies_, precompiled_calls_of(&policies_))),
          policies_(std::move(policies)) {}

    template <class Source>
    result<bool> bootstrap_if_new(Source& source) {
        auto& store = *static_cast<SnapshotStore*>(this->store_object());
        auto open_snapshot = [&] { return detail::open_import(source, store); };
        return erased::bootstrap_if_new(open_snapshot);
    }

    Transport& transport() noexcept {
        if constexpr (is_tcp_transport<Transport>) {
            const tcp_proxy& proxy = erased::transport();
            return *static_cast<Transport*>(proxy.object());
        } else {
            return erased::transport();
        }
    }
    StateMachine& machine() noexcept { return this->held_machine; }
    const StateMachine& machine() const noexcept { return this->held_machine; }
    Policies& policies() noexcept { return policies_; }

private:
    // The policies are destroyed before the base classes, so that their executors join their
    // threads while the erased_node still exists.
    [[no_unique_address]] Policies policies_;
};

#if !RAFTKIT_BODIES
// These two templates are defined only if the user includes node/typed.hpp.
template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
class typed_node;
template <class Storage, class Transport, class SnapshotStore>
struct diagnose_typed_parts;

// True if some translation unit instantiates basic_erased_node<Storage, Transport>.
template <class Storage, class Transport>
inline constexpr bool is_instantiated = false;
template <>
inline constexpr bool is_instantiated<wal, tcp_proxy> = true;
template <>
inline constexpr bool is_instantiated<hosting::group_log, hosting::group_transport> = true;

// A faulty store counts as precompiled, so that the first error names its fault.
template <class Storage, class Transport, class SnapshotStore>
inline constexpr bool are_precompiled = is_instantiated<Storage, erased_transport<Transport>> &&
                                        !requires { requires SnapshotStore::keeps_none; };

template <class Store>
constexpr bool diagnose_custom_store() noexcept {
    if constexpr (!std::is_same_v<Store, file_snapshots>)
        return diagnose_snapshot_store<Store>::checked && diagnose_owned_store<Store>::checked;
    return true;
}

template <class Storage, class Transport, class SnapshotStore>
concept can_be_compiled = are_precompiled<Storage, Transport, SnapshotStore> || requires {
    sizeof(diagnose_typed_parts<Storage, Transport, SnapshotStore>);
};

template <class Storage, class Transport, class SnapshotStore>
struct diagnose_parts {
    static_assert(
        can_be_compiled<Storage, Transport, SnapshotStore>,
        "raftkit: in precompiled mode (RAFTKIT_COMPILED), a node with no_snapshots or a custom "
        "Storage or Transport needs #include <raftkit/node/typed.hpp>");
    static constexpr bool checked = diagnose_custom_store<SnapshotStore>();
};

template <class Storage, class Transport, class StateMachine, class SnapshotStore, class Policies>
using node_impl =
    std::conditional_t<are_precompiled<Storage, Transport, SnapshotStore>,
                       precompiled_node<Storage, Transport, StateMachine, SnapshotStore, Policies>,
                       typed_node<Storage, Transport, StateMachine, SnapshotStore, Policies>>;
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
