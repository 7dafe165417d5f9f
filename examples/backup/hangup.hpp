#pragma once
// Reloads the key file on SIGHUP. A dedicated thread waits for the signal, because a signal handler
// must not read files and the main thread is blocked on stdin.

#include <pthread.h>
#include <signal.h>

#include <atomic>
#include <cinttypes>
#include <cstdio>
#include <thread>

#include "keys.hpp"

namespace backup {

class reload_on_hangup {
public:
    /// Blocks SIGHUP and starts the thread that waits for it. Construct this object before any
    /// other thread starts, so that all threads inherit the signal mask.
    explicit reload_on_hangup(const keys& cipher_keys) : keys_(cipher_keys) {
        if (!keys_.has_keys()) return;
        sigemptyset(&hangup_);
        sigaddset(&hangup_, SIGHUP);
        ::pthread_sigmask(SIG_BLOCK, &hangup_, nullptr);
        thread_ = std::thread([this] {
            for (int signal_number = 0; ::sigwait(&hangup_, &signal_number) == 0 && !stopping_;)
                reload();
        });
    }
    reload_on_hangup(reload_on_hangup&&) = delete;
    ~reload_on_hangup() {
        if (!thread_.joinable()) return;
        stopping_ = true;
        ::pthread_kill(thread_.native_handle(), SIGHUP);
        thread_.join();
    }

private:
    void reload() {
        if (const result<void> read = keys_.reload(); !read) {
            std::fprintf(stderr, "backup: reload failed, so the previous keys stay in use: %s\n",
                         describe_error(read.why()).c_str());
            return;
        }
        std::fprintf(stderr, "backup: keys reloaded: new data is encrypted with key %" PRIu64 "\n",
                     keys_.key());
    }

    keys keys_;
    sigset_t hangup_{};
    std::atomic<bool> stopping_{false};
    std::thread thread_;
};

}  // namespace backup
