#pragma once
// The declarations through which open_options and the handle reach watch.hpp, which they do not
// include.

#include <memory>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/node/detail/handle/type_token.hpp>
#include <raftkit/node/detail/machines/pinned.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct node_ref;

/// A watch that open() registers before it starts the event loop.
struct initial_watch {
    /// Returns an error if the watch was created for a state machine other than `Machine`.
    template <class Form, class Machine = typename unpinned<Form>::type>
    error check_type() const noexcept {
        if (attach == nullptr || is_same_type(machine_type, &type_name<Machine>)) return {};
        return {errc::invalid_option, 0, service_errors.watcher_type};
    }

    void (*attach)(node_ref&, const void* callback) = nullptr;  // Null if there is no watch.
    std::shared_ptr<const void> callback;
    type_token machine_type = nullptr;
};

// watch.hpp defines the specialization that is used. This primary template only reports that the
// header was not included.
template <class Machine, class Callback>
class subscriber {
    static_assert(sizeof(Callback) == 0,
                  "raftkit: watch() and on_leadership() need #include <raftkit/watch.hpp>");
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
