#pragma once
// The declarations through which open_options and the handle reach watch.hpp, which they do not
// include.

#include <memory>

#include <raftkit/base/detail/errors/service.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct host_base;

// The address of this variable identifies the type `T`.
template <class T>
inline constexpr char type_tag = 0;

/// A watch that open() registers before it starts the event loop.
struct initial_watch {
    /// Returns an error if the watch was created for a state machine other than `Machine`.
    template <class Machine>
    error check_type() const noexcept {
        if (attach == nullptr || machine_type == &type_tag<Machine>) return {};
        return {errc::invalid_option, 0, service_errors.watcher_type};
    }

    void (*attach)(host_base&, const void* callback) = nullptr;  // Null if there is no watch.
    std::shared_ptr<const void> callback;
    const char* machine_type = nullptr;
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
