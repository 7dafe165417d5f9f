#pragma once
// open<Machine>(options): a durable, replicated Machine in one call. WAL in `directory`, snapshots
// in `directory`/snap, TCP between the nodes, the loop drive. What it takes is in
// node/open_options.hpp, what it returns in node/replicated.hpp.
//
// Some of the standard headers are here only because programs found them here.

#include <algorithm>
#include <charconv>
#include <chrono>
#include <concepts>
#include <condition_variable>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/node/open_options.hpp>
#include <raftkit/node/replicated.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Machine>
using open_store = std::conditional_t<stateless_machine<Machine>,
                                      metadata_snapshots<file_snapshots>, file_snapshots>;

template <class Policies>
struct diagnose_open {
    static_assert(
        runs_in_poll<decltype(Policies::apply_on)>,
        "raftkit: open() applies commands on the event loop, so `apply_on` cannot name another "
        "thread; use node<> with drive::loop instead; see docs/guides/threading.md");
    static constexpr bool said = true;
};

// Takes all three.
template <class Machine, class Policies>
result<host_base*> open_host(open_options& options, Machine& machine, Policies& policies);

}  // namespace detail

template <class Machine, class Policies = default_policies>
result<replicated<Machine>> open(open_options options, Machine machine = {},
                                 Policies policies = {}) {
    const result<detail::host_base*> host = detail::open_host(options, machine, policies);
    if (!host) return host.why();
    return replicated<Machine>(**host);
}

// Takes what open_options::with() returns. The `int` keeps `&open<Machine, Policies>` unambiguous.
template <class Machine, int = 0, class Policies>
result<replicated<Machine>> open(detail::options_with<Policies> chosen, Machine machine = {}) {
    return raftkit::open<Machine, Policies>(std::move(chosen.options), std::move(machine),
                                            std::move(chosen.policies));
}

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/impl/host.hpp>
#else
#include <raftkit/impl/open_compiled.hpp>
#endif
