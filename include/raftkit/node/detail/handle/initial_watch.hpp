#pragma once
// The declarations through which open_options and the handle reach watch.hpp, which they do not
// include.

#include <memory>
#include <string_view>

#include <raftkit/base/detail/errors/service.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct host_base;

// Returns a text that names the type `T`. The function is exported so that shared libraries agree
// on its address, even with hidden visibility.
template <class T>
[[gnu::visibility("default")]] constexpr std::string_view type_name() noexcept {
    return __PRETTY_FUNCTION__;
}

// Identifies a type `T` without RTTI, as `&type_name<T>`.
using type_token = std::string_view (*)() noexcept;

// Compilers spell a type differently, but give type_name<T> the same symbol. The texts are needed
// only for a library that does not share its symbols, such as one that dlopen() has loaded.
inline bool is_same_type(type_token first, type_token second) noexcept {
    return first == second || first() == second();
}

/// A watch that open() registers before it starts the event loop.
struct initial_watch {
    /// Returns an error if the watch was created for a state machine other than `Machine`.
    template <class Machine>
    error check_type() const noexcept {
        if (attach == nullptr || is_same_type(machine_type, &type_name<Machine>)) return {};
        return {errc::invalid_option, 0, service_errors.watcher_type};
    }

    void (*attach)(host_base&, const void* callback) = nullptr;  // Null if there is no watch.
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
