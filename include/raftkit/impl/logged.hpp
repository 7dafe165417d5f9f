#pragma once
// Logs the first start of a node that open() made.

#include <string>

#include <raftkit/node/detail/startup/first_start.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Before the loop starts.
template <class Host>
void log_first_start(Host& host, const std::string& directory) {
    host.here.publish_status();
    if (!host.first_start.begin(host.here.status(), directory)) return;
    host.loop.on_turn_end(
        [](void* self) noexcept {
            Host& mine = *static_cast<Host*>(self);
            if (!mine.first_start.look(mine.here.status())) mine.loop.on_turn_end(nullptr, nullptr);
        },
        &host);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
