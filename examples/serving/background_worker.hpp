#pragma once
// Runs blocking work on a background thread, one job at a time, and then runs a continuation on the
// event loop.

#include <pthread.h>

#include <atomic>
#include <functional>
#include <utility>

#include <raftkit/io/waker.hpp>
#include <raftkit/policy/thread_executor.hpp>

#include "loop_handle.hpp"

namespace serving {

class background_worker : raftkit::operation {
public:
    /// `name` is the thread's name as `top -H` shows it, and has at most 15 characters.
    explicit background_worker(const char* name) : name_(name) {}

    bool open(const loop_handle& loop) {
        if (!completion_waker_.open()) return false;
        completion_watcher_.fd = completion_waker_.fd();
        completion_watcher_.callback = [this](raftkit::u32) {
            completion_waker_.drain();
            if (done_.exchange(false)) std::exchange(on_done_, nullptr)();
        };
        finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
            auto& worker = static_cast<background_worker&>(self);
            if (!why) (void)::pthread_setname_np(::pthread_self(), worker.name_);
            // If no thread could be started, the work runs here and blocks the event loop.
            if (why.code != raftkit::errc::stopped) std::exchange(worker.work_, nullptr)();
            worker.done_ = true;
            worker.completion_waker_.wake();
        };
        return loop.watch(completion_watcher_, raftkit::poll_in);
    }
    bool busy() const { return on_done_ != nullptr; }
    /// Runs `work` on the thread and then `on_done` on the event loop. Requires `!busy()`.
    void run(std::function<void()> work, std::function<void()> on_done) {
        work_ = std::move(work);
        on_done_ = std::move(on_done);
        thread_.run(*this);
    }

private:
    const char* name_;
    std::function<void()> work_, on_done_;
    std::atomic<bool> done_{false};
    raftkit::waker completion_waker_;
    callback_watcher completion_watcher_;
    // Declared last, so that it is destroyed first. Its destructor waits for a running job, which
    // uses the other members.
    raftkit::thread_executor thread_;
};

}  // namespace serving
