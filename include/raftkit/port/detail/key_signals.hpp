#pragma once
// Carries remote::signal_key() from `apply` to the node that is applying entries on this thread.

#include <string_view>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct signal_receiver {
    /// `key` is null if the whole state was replaced.
    void (*on_signal)(signal_receiver&, const std::string_view* key) noexcept = nullptr;
    signal_receiver* next_receiver = nullptr;
};

// It is exported, because the state machine and the node may be in different shared libraries.
[[gnu::visibility("default")]] inline thread_local signal_receiver* signal_receivers = nullptr;

inline void send_signal(const std::string_view* key) noexcept {
    for (signal_receiver* each = signal_receivers; each != nullptr; each = each->next_receiver)
        each->on_signal(*each, key);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
