// The second source file of precompiled mode, for applications that include groups.hpp or
// node/drive/shared_loop.hpp. Compile it in addition to impl.cpp, with the same flags. The CMake
// target raftkit::compiled_groups does this.

#if !defined(RAFTKIT_COMPILED)
#define RAFTKIT_COMPILED
#endif
// RAFTKIT_IMPL is not defined, so the headers omit the function bodies that impl.cpp compiles.
#include <raftkit/groups.hpp>
#include <raftkit/node/detail/compiled/impl/node.hpp>
#include <raftkit/node/typed.hpp>

// The following headers contain the function bodies that only hosts need.
#define RAFTKIT_INLINE
#include <raftkit/impl/group_host.hpp>
#include <raftkit/node/drive/impl/shared_loop.hpp>
#include <raftkit/node/hosting/impl/monitor.hpp>
#include <raftkit/node/hosting/impl/options.hpp>
#include <raftkit/node/hosting/impl/rules.hpp>
#include <raftkit/node/hosting/impl/scheduler.hpp>
#include <raftkit/storage/shared/impl/group_log.hpp>
#include <raftkit/storage/shared/impl/log.hpp>
#include <raftkit/transport/impl/router.hpp>

template class raftkit::detail::basic_erased_node<raftkit::hosting::group_log,
                                                  raftkit::hosting::group_transport>;

const raftkit::detail::policy_calls& raftkit::hosting::precompiled_calls_of(
    const policies*) noexcept {
    return detail::policy_calls_of<policies>;
}
