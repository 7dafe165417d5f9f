#pragma once
// What open() makes: a node, the loop that drives it, and the calls by which a handle reaches them.

#include <memory>
#include <utility>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/impl/logged.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/open.hpp>
#include <raftkit/snapshot/store/file_published.hpp>
#include <raftkit/snapshot/store/metadata.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A Host has submit(), machine(), and these members: here, loop, patience, begin_with_ignored,
// first_start.
template <class Host>
struct host_table {
    static Host& of(void* self) noexcept { return *static_cast<Host*>(self); }
    static void stop(void* self) noexcept {
        of(self).loop.stop(of(self).patience);
        of(self).loop.join();
    }
    static constexpr host_calls calls{
        [](void* self, operation& request, operation::kind what) noexcept {
            of(self).submit(request, what);
            if (of(self).loop.ended()) of(self).loop.refuse_late();
        },
        [](void* self) { return of(self).here.status(); },
        [](void* self) noexcept { return of(self).machine(); },
        [](void* self) noexcept { return of(self).here.members(); },
        [](void* self) noexcept { return of(self).loop.here(); },
        &stop,
        [](void* self) noexcept {
            stop(self);
            delete &of(self);
        },
        [](void* self) noexcept { return of(self).begin_with_ignored; },
        [](void* self, const node_options& next) noexcept {
            return of(self).here.reconfigure(next);
        }};
};

inline duration patience_of(const open_options& from) noexcept {
    return from.node.close_timeout + from.node.election_timeout_min;
}
inline wal_options log_options_of(const open_options& from) {
    wal_options made;
    if (from.storage != nullptr) made = *from.storage;
    made.directory = from.directory;
    return made;
}
inline tcp_options wire_options_of(const open_options& from) {
    tcp_options made;
    if (from.transport != nullptr) made = *from.transport;
    made.listen = from.listen;
    made.addresses = from.addresses;
    made.message_bytes_max = from.node.message_bytes_max;
    made.command_bytes_max = from.node.command_bytes_max;
    return made;
}

// What of the options is needed when a host was made of them.
struct begin_options {
    std::string begin_with, directory;
    damage* found;
};
inline begin_options begin_options_of(const open_options& from) {
    return {from.begin_with, from.directory, from.found};
}

template <class Host>
result<opened_host> begin(owned<Host> made, const begin_options& with) {
    if (!with.begin_with.empty()) {
        const result<bool> begun = made->begin_with(with.begin_with);
        made->begin_with_ignored = begun && !*begun;  // an error is said by open() again
    }
    if (result<void> opened = made->loop.open(); !opened) {
        if (with.found != nullptr && made->here.found() != nullptr)
            *with.found = *made->here.found();
        return opened.why();
    }
    log_first_start(*made, with.directory);
    if (result<void> started = made->loop.start(); !started) return started.why();
    return opened_host{made.release(), &host_table<Host>::calls};
}

template <class Machine, class Policies, class Transport>
struct host {
    static_assert(diagnose_open<Policies>::said);
    using inner = open_machine<Machine>;
    using store = open_store<inner>;
    using node_type = node<wal, Transport, inner, store, Policies>;

    template <class... Setup>
    host(open_options from, Machine machine, Policies rules, Setup&... setup)
        : patience(patience_of(from)),
          here(std::move(from.node), wal(log_options_of(from)),
               Transport(wire_options_of(from), std::move(setup)...), inner(std::move(machine)),
               store(file_snapshots(from.directory + "/snap")), std::move(rules)) {
        first_start.to = added_log(here.policies());
    }

    result<bool> begin_with(const std::string& directory) {
        return here.bootstrap_if_new([&] { return open_published(posix_files{}, directory); });
    }
    void submit(operation& request, operation::kind what) noexcept {
        switch (what) {
            case operation::kind::propose:
                if constexpr (keyed_machine<inner>) {
                    here.propose_once(static_cast<proposal&>(request));
                } else {
                    here.propose(static_cast<proposal&>(request));
                }
                break;
            case operation::kind::propose_keyed:
                if constexpr (keyed_machine<inner>)
                    here.propose_once(static_cast<any_member::write&>(request));
                break;
            case operation::kind::replace_member:
                here.replace_member(static_cast<member_care::replacement&>(request));
                break;
            case operation::kind::read_anywhere:
                here.read_anywhere(static_cast<any_member::read&>(request));
                break;
            case operation::kind::change:
                here.change_members(static_cast<membership_change&>(request));
                break;
            case operation::kind::transfer:
                here.transfer(static_cast<leadership_transfer&>(request));
                break;
            case operation::kind::snapshot:
                here.snapshot_now(static_cast<snapshot_ticket&>(request));
                break;
            case operation::kind::raise_level: here.raise_level(request); break;
            case operation::kind::serving: here.when_serving(request); break;
            default: here.run(request); break;
        }
    }
    const void* machine() noexcept {
        if constexpr (!state_machine<Machine>) {
            return &here.machine().machine();
        } else {
            return &here.machine();
        }
    }

    duration patience;
    bool begin_with_ignored = false;
    first_start_log first_start;
    node_type here;
    drive::loop<node_type> loop{here};
};

// `setup`: of the transport's stream, if it has one.
template <class Transport, class Machine, class Policies, class... Setup>
result<opened_host> open_typed(open_options& options, Machine& machine, Policies& policies,
                               Setup&... setup) {
    if constexpr (std::is_same_v<Policies, default_policies>) {
        logged_policies logged = add_log(options.node.who.self, options.log, policies);
        return open_typed<Transport>(options, machine, logged, setup...);
    } else {
        list_members(options);
        const begin_options with = begin_options_of(options);
        return begin(make_owned<host<Machine, Policies, Transport>>(
                         std::move(options), std::move(machine), std::move(policies), setup...),
                     with);
    }
}

#if RAFTKIT_BODIES
template <class Machine, class Policies>
result<opened_host> open_host(open_options& options, Machine& machine, Policies& policies) {
    return open_typed<tcp_transport>(options, machine, policies);
}
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
