#pragma once
// Runs blocking work on a background thread, one job at a time, and then runs a continuation on the
// event loop.

#include <pthread.h>

#include <atomic>
#include <functional>
#include <utility>

#include <raftkit/io/waker.hpp>
#include <raftkit/policy/thread_executor.hpp>

#include "loop_calls.hpp"

namespace serving {

class errand : raftkit::operation {
public:
    /// `name` is the thread's name as `top -H` shows it, and has at most 15 characters.
    explicit errand(const char* name) : name_(name) {}

    bool open(const loop_calls& loop) {
        if (!back_.open()) return false;
        completion_watcher_.fd = back_.fd();
        completion_watcher_.call = [this](raftkit::u32) {
            back_.drain();
            if (over_.exchange(false)) std::exchange(then_, nullptr)();
        };
        finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
            auto& mine = static_cast<errand&>(self);
            if (!why) (void)::pthread_setname_np(::pthread_self(), mine.name_);
            // If no thread could be started, the work runs here and blocks the event loop.
            if (why.code != raftkit::errc::stopped) std::exchange(mine.work_, nullptr)();
            mine.over_ = true;
            mine.back_.wake();
        };
        return loop.watch(completion_watcher_, raftkit::poll_in);
    }
    bool busy() const { return then_ != nullptr; }
    /// Runs `work` on the thread and then `then` on the event loop. Requires `!busy()`.
    void run(std::function<void()> work, std::function<void()> then) {
        work_ = std::move(work);
        then_ = std::move(then);
        thread_.run(*this);
    }

private:
    const char* name_;
    std::function<void()> work_, then_;
    std::atomic<bool> over_{false};
    raftkit::waker back_;
    calling_watcher completion_watcher_;
    // Declared last, so that it is destroyed first. Its destructor waits for a running job, which
    // uses the other members.
    raftkit::thread_executor thread_;
};

}  // namespace serving
