#pragma once
// The host of open() that is compiled once.

#include <memory>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/impl/host.hpp>
#include <raftkit/impl/open_compiled.hpp>
#include <raftkit/node/compiled/impl/drives.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct part_host {
    struct owned : lent_part {
        explicit owned(lent_part from) noexcept : lent_part(from) {}
        owned(owned&&) = delete;
        ~owned() { destroy(self); }
    };

    part_host(open_options&& from, const lent_machine& machine, lent_part policies,
              const policy_calls& how)
        : patience(patience_of(from)),
          keyed_(machine.how->latest_until != nullptr),
          plain_(machine.plain),
          machine_({machine.self, machine.destroy}),
          here(std::move(from.node), wal(log_options_of(from)),
               tcp_transport(wire_options_of(from)), machine_stand_in(machine.self, *machine.how),
               file_snapshots(from.directory + "/snap"), policies_stand_in(policies.self, how)),
          policies_(policies) {}

    result<bool> begin_with(const std::string& directory) { return here.begin_with(directory); }
    void submit(operation& request, operation::kind what) noexcept {
        const bool once = keyed_ && what == operation::kind::propose;
        request.what = once ? operation::kind::propose_once : what;
        here.submit(request);
    }
    const void* machine() noexcept { return plain_; }

    duration patience;
    bool begin_with_ignored = false;
    first_start_log first_start;

private:
    bool keyed_;
    const void* plain_;
    owned machine_;

public:
    node_part here;

private:
    owned policies_;  // ends before the node: executors join while what their jobs use is there

public:
    loop_part loop{here};
};

RAFTKIT_INLINE result<opened_host> open_lent(open_options& options, const lent_machine& machine,
                                             lent_part policies, const policy_calls& how,
                                             presets::log_lines* log) {
    list_members(options);
    const begin_options with = begin_options_of(options);
    auto made = make_owned<part_host>(std::move(options), machine, policies, how);
    made->first_start.to = log;
    return begin(std::move(made), with);
}
RAFTKIT_INLINE result<opened_host> open_lent(open_options& options, const lent_machine& machine,
                                             default_policies& policies) {
    auto* const logged = new logged_policies(add_log(options.node.who.self, options.log, policies));
    return open_lent(options, machine, {logged, &destroy<logged_policies>},
                     policy_calls_of<logged_policies>, &logged->observer);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
