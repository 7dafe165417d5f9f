#pragma once
// A thread in virtual time. Work on it takes time without delaying any other thread: the work runs
// at once, while only this thread's clock advances. Each effect on the outside is then held back
// until the simulation has reached the time that this clock showed.

#include <algorithm>
#include <deque>
#include <functional>
#include <utility>

#include <raftkit/testing/sim/scheduler.hpp>

namespace goodput_tests {

using namespace raftkit;

class virtual_thread {
public:
    explicit virtual_thread(testing::scheduler& time) : time_(&time) {}
    virtual_thread(virtual_thread&&) = delete;

    // Returns the thread on which the current code runs.
    static virtual_thread& current() noexcept { return *current_; }
    static instant current_time() noexcept { return current_->now(); }

    // Returns this thread's time, which is ahead of the simulation's while the thread is busy.
    instant now() const noexcept { return std::max(time_->now(), busy_until_); }
    void spend(duration cost) noexcept { busy_until_ = now() + cost; }
    void run(const auto& work) {
        virtual_thread* const outer = std::exchange(current_, this);
        work();
        current_ = outer;
    }
    // Calls `effect` when the simulation reaches now(). The effects of a thread keep their order.
    template <class Effect>
    void publish(Effect effect) {
        if (effects_.empty() && now() == time_->now()) return effect();
        effects_.emplace_back(std::move(effect));
        time_->at(now(), 0, [this] {
            const std::function<void()> oldest = std::move(effects_.front());
            effects_.pop_front();
            run(oldest);
        });
    }

private:
    static inline virtual_thread* current_ = nullptr;
    testing::scheduler* time_;
    instant busy_until_;
    std::deque<std::function<void()>> effects_;
};

// Calls a function at the earliest time that has been requested since its previous call.
class wake_timer {
public:
    wake_timer(testing::scheduler& time, std::function<void()> on_wake)
        : on_wake_(std::move(on_wake)), alarm_(time, this, [](void* timer) {
              static_cast<wake_timer*>(timer)->due_ = never;
              static_cast<wake_timer*>(timer)->on_wake_();
          }) {}

    void wake_by(instant when) noexcept {
        if (when < due_) alarm_.set(due_ = when);
    }

private:
    std::function<void()> on_wake_;
    testing::scheduler::alarm alarm_;
    instant due_ = never;
};

}  // namespace goodput_tests
