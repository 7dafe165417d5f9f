#pragma once
// Work that must not stop the loop, one piece at a time: it runs on a thread, and what follows it
// on the loop again.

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
    // `name`: of the thread, as top -H shows it; up to 15 letters.
    explicit errand(const char* name) : name_(name) {}

    bool open(const loop_calls& loop) {
        if (!back_.open()) return false;
        hears_.fd = back_.fd();
        hears_.call = [this](raftkit::u32) {
            back_.drain();
            if (over_.exchange(false)) std::exchange(then_, nullptr)();
        };
        finish = [](raftkit::operation& self, raftkit::error why, raftkit::byte_span) noexcept {
            auto& mine = static_cast<errand&>(self);
            if (!why) (void)::pthread_setname_np(::pthread_self(), mine.name_);
            // Without a thread the loop has to wait for it.
            if (why.code != raftkit::errc::stopped) std::exchange(mine.work_, nullptr)();
            mine.over_ = true;
            mine.back_.wake();
        };
        return loop.watch(hears_, raftkit::poll_in);
    }
    bool busy() const { return then_ != nullptr; }
    // Requires: not busy.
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
    calling_watcher hears_;
    raftkit::thread_executor thread_;  // ends first, and waits for what runs
};

}  // namespace serving
