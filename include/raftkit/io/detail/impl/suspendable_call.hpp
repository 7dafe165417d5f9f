#pragma once
// The helper thread of a suspendable_call.

#include <condition_variable>
#include <mutex>
#include <utility>

#include <raftkit/io/detail/suspendable_call.hpp>
#include <raftkit/io/thread.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

struct suspendable_call::helper {
    enum class side : bool { caller, callee };

    static void run(void* erased) noexcept {
        helper& self = *static_cast<helper*>(erased);
        self.wait_for(side::callee);
        self.body(self.context);
        self.has_returned = true;
        self.switch_to(side::caller);
    }
    void switch_to(side next) noexcept {
        std::unique_lock hold(mutex);
        running = next;
        hold.unlock();
        switched.notify_all();
    }
    void wait_for(side own) noexcept {
        std::unique_lock hold(mutex);
        while (running != own) switched.wait(hold);
    }

    void (*body)(void*) noexcept = nullptr;
    void* context = nullptr;
    std::mutex mutex;
    std::condition_variable switched;
    side running = side::caller;
    bool has_returned = false;
    raftkit::thread runner;
};

RAFTKIT_INLINE result<void> suspendable_call::prepare(void (*body)(void*) noexcept,
                                                      void* context) noexcept {
    RAFTKIT_ASSERT(!is_active());
    helper_ = new helper;
    helper_->body = body;
    helper_->context = context;
    const result<void> started = helper_->runner.start(&helper::run, helper_);
    if (!started) delete std::exchange(helper_, nullptr);
    return started.why();
}

RAFTKIT_INLINE void suspendable_call::start() noexcept {
    RAFTKIT_ASSERT(is_active());
    helper_->switch_to(helper::side::callee);
}

RAFTKIT_INLINE void suspendable_call::wait() noexcept {
    if (!is_active()) return;
    helper_->wait_for(helper::side::caller);
    if (!helper_->has_returned) return;
    helper_->runner.join();
    delete std::exchange(helper_, nullptr);
}

RAFTKIT_INLINE void suspendable_call::suspend() noexcept {
    helper_->switch_to(helper::side::caller);
    helper_->wait_for(helper::side::callee);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
