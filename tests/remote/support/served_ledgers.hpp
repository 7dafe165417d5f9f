#pragma once
// Real nodes of a ledger in one process, each with a command server on loopback.

#include "groups/support/hosts.hpp"
#include "remote/support/ledger.hpp"

#include <map>
#include <string>

#include <raftkit/exactly_once.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/timers.hpp>

namespace remote_support {

using group_tests::check_error;
using group_tests::must;
using testing_support::eventually;
using testing_support::hang_timeout;

template <class Machine = exactly_once<ledger>>
struct served_ledgers {
    explicit served_ledgers(u64 count = 1, bool apply_off_loop = false) : places(count) {
        if (count == 1) places.use_long_election_timeouts();
        for (u64 id = 1; id <= count; ++id) {
            open_options options;
            options.node = places.common.node;
            options.node.apply_off_loop = apply_off_loop;
            options.storage = &places.disk;
            options.self(id).data_in(places.directory(id)).log = false;
            for (u64 each = 1; each <= count; ++each) options.member(each, places.address(each));
            nodes.put(id, open<Machine>(options));
            serve(id, {});
        }
    }
    // The reserved port keeps a client from reaching another test after the server has gone.
    void serve(u64 id, remote::command_options options) {
        options.listen = testing_support::reserve_address();
        servers.insert_or_assign(id,
                                 must(remote::serve_commands<ledger_service>(nodes[id], options)));
    }
    template <class Service = ledger_service>
    remote::client<Service> connect(u64 id = 1, const remote::tls_option& tls = {}) {
        return must(remote::connect<Service>(servers.at(id).listening_at(),
                                             {.tls = tls, .silence_timeout = hang_timeout}));
    }

    group_tests::hosts places;
    group_tests::replicas<Machine> nodes;
    std::map<u64, remote::command_server<ledger_service>> servers;
};

}  // namespace remote_support
