#pragma once
// open_host(options) starts a host, which runs many Raft groups with one thread, one log and one
// port. See docs/reference/groups.md.
//
//   auto host = raftkit::open_host(options);
//   auto orders = host->open<ledger>(raftkit::group_options(17).members({1, 2, 3}));
//   orders->execute("add 5", 2s);
//
// In precompiled mode, link raftkit::compiled_groups or compile impl_groups.cpp.

#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include <raftkit/impl/hosted_group.hpp>
#include <raftkit/io/detail/owning_process.hpp>
#include <raftkit/node/detail/handle/host_access.hpp>
#include <raftkit/node/drive/shared_loop.hpp>
#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The handle of a host that open_host() started. It can be moved but not copied.
///
/// All member functions are thread-safe, but moving or destroying the handle must not overlap with
/// another call. The host and the handles of its groups may be destroyed in any order. Once the
/// host has stopped, requests to its groups fail with `stopped`.
class group_host {
public:
    /// Takes over a loop that has been opened and started.
    explicit group_host(std::shared_ptr<drive::shared_loop> loop) noexcept;
    group_host(group_host&& other) noexcept;
    group_host& operator=(group_host&& other) noexcept;
    /// Calls stop(). In a callback, the shutdown continues in the background. In a forked child,
    /// the destructor does nothing.
    ~group_host();

    /// Creates or reopens this host's replica of a group, and returns the same handle as
    /// raftkit::open(). `machine` is the state before any command has been applied. Stopping or
    /// destroying the handle closes the replica, and keeps its data.
    ///
    /// Reads the group's snapshot directory on the calling thread, so it fails with
    /// `invalid_option` on the event loop. It waits neither for the event loop nor for an fsync,
    /// unless it imports `begin_with`. A new replica sends no message until it is durable.
    ///
    /// Fails with `invalid_option` for a bad option, with `busy` if the group is open or is being
    /// closed or removed, with `not_found` if the options reopen a group that is not stored, with
    /// `not_member` if members() names a group that was removed from this host, with `foreign` if
    /// join() names another cluster than the stored one, and with `corrupt`, `io` or `stopped`.
    template <detail::movable_machine Machine>
    result<replicated<Machine>> open(const group_options& options, Machine machine = {}) {
        return open_replica<Machine>(options, machine);
    }
    /// Opens a group with the options, policies, preset and snapshot store that
    /// group_options::with() returned. A custom store needs <raftkit/groups_custom.hpp>.
    template <detail::movable_machine Machine, class... Chosen>
    result<replicated<Machine>> open(detail::group_options_with<Chosen...> with,
                                     Machine machine = {}) {
        return open_replica<Machine>(with, machine);
    }
    /// Opens a group with a state machine that cannot be moved, as raftkit::open() does. `options`
    /// is a group_options or the result of with().
    template <detail::immovable Machine, class Options>
    result<replicated<Machine>> open(Options options, detail::pinned<Machine> machine = {}) {
        return open_replica<Machine>(options, machine);
    }

    /// Returns the groups that are open or stored, ordered by id.
    std::vector<hosting::group_info> groups() const;

    /// Deletes this host's replica of `group`, including its snapshot files, and waits until the
    /// removal is durable. Remove the host from the group's membership first. Afterwards, only
    /// join() can open that id on this host. The call is idempotent.
    ///
    /// The call blocks, so it fails with `invalid_option` on the event loop. Fails with `busy` if
    /// the group is open, with `not_found` if it was never stored, with `stopped`, and with
    /// `outcome_unknown` if `timeout` expires. The removal then continues.
    result<void> remove(u64 group, detail::any_duration timeout);

    /// Makes the "host:port" `address` the address of the host `id`, so that members() can name
    /// that host. The address is not stored. Fails with `invalid_option` if an argument is invalid.
    result<void> add_peer(u64 id, std::string_view address);

    /// Replaces the content of `text` with the host's metrics in the Prometheus text format.
    void metrics(std::string& text) const;
    /// Returns the "host:port" on which the host listens, with the port that the system chose for
    /// ":0".
    const std::string& listening_at() const noexcept;
    /// Returns host_options::node, from which to derive the options of a single group.
    const node_options& node_defaults() const noexcept;
    /// Returns the error of the log or the event loop that has stopped the host, if any.
    error failure() const noexcept;

    /// Stops all groups in parallel, as replicated::stop() does, and then closes the log and the
    /// port. Idempotent. Waits until the host has stopped, except on the event loop.
    void stop() noexcept;

private:
    friend struct detail::host_access;

    template <class Machine, class... Chosen>
    result<replicated<Machine>> open_replica(const group_options& options,
                                             detail::movable_form<Machine>& machine,
                                             Chosen&... chosen) {
        if (!process_.is_current()) return error{errc::stopped, 0, detail::node_errors.forked};
        return detail::handle_of<Machine>(detail::open_group(loop_, options, machine, chosen...));
    }
    template <class Machine, class... Chosen>
    result<replicated<Machine>> open_replica(detail::group_options_with<Chosen...>& with,
                                             detail::movable_form<Machine>& machine) {
        const auto open_with = [&](Chosen&... chosen) {
            return open_replica<Machine>(with.options, machine, chosen...);
        };
        return std::apply(open_with, with.chosen);
    }

    std::shared_ptr<drive::shared_loop> loop_;
    detail::owning_process process_;
};

/// Starts a host, which keeps the logs and snapshots of its groups in `options.directory`, talks to
/// other hosts over TCP, and runs its event loop on a new thread. No group is open at first.
///
/// May be called on any thread, and blocks while it reads the log. Fails with `invalid_option` for
/// a bad option or address, with `busy` if the directory is in use, with `foreign` if the directory
/// belongs to another host or to a single node, and with `corrupt`, `incompatible`, `not_found`,
/// `io` or `no_space`.
result<group_host> open_host(const host_options& options);

namespace detail {
// Opens and starts `loop`.
result<group_host> start_host(std::shared_ptr<drive::shared_loop> loop);
}  // namespace detail

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/impl/group_host.hpp>
#endif
