#pragma once
// Access to the node's event loop and log, for server code that does not know the node's type.

#include <functional>
#include <string>

#include <raftkit/io/watcher.hpp>

namespace serving {

struct loop_handle {
    std::function<bool(raftkit::watcher&, raftkit::u32 events)> watch;
    std::function<void(raftkit::watcher&, raftkit::u32 events)> change;
    std::function<void(raftkit::watcher&)> unwatch;
    /// Logs a warning, which the status page also shows.
    std::function<void(const std::string& line)> warn;
    std::function<void(const std::string& line)> info;
};

struct callback_watcher : raftkit::watcher {
    callback_watcher() {
        ready = [](raftkit::watcher& self, raftkit::u32 events) noexcept {
            static_cast<callback_watcher&>(self).callback(events);
        };
    }
    std::function<void(raftkit::u32 events)> callback;
};

}  // namespace serving
