#pragma once
// Measures the free space on a host's disk. The periodic measurements run on a snapshot thread,
// because the call can block on a network file system.

#include <atomic>
#include <string>
#include <utility>

#include <raftkit/io/files.hpp>
#include <raftkit/node/hosting/monitor.hpp>
#include <raftkit/policy/thread_executor.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class free_space_probe : private operation {
public:
    free_space_probe(std::string directory, hosting::monitor& reports,
                     const hosting::shared_executor& executor)
        : operation(&run),
          directory_(std::move(directory)),
          monitor_(reports),
          executor_(executor) {}

    // Measures on the calling thread.
    void measure() noexcept {
        const result<u64> bytes = posix_files{}.free_bytes(directory_);
        monitor_.set_free_bytes(bytes ? *bytes : unmeasured);
    }
    // Starts a measurement, unless the previous one is still running.
    void start() noexcept {
        if (!is_running_.exchange(true)) executor_.run(*this);
    }

private:
    static void run(operation& job, error why, byte_span /*reply*/) noexcept {
        auto& self = static_cast<free_space_probe&>(job);
        if (!why) self.measure();
        self.is_running_.store(false);
    }

    const std::string directory_;
    hosting::monitor& monitor_;
    std::atomic<bool> is_running_{false};
    hosting::shared_executor executor_;  // Its destructor waits for the job, so it comes last.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
