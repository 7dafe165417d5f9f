#pragma once
// Owns a server or a client together with the thread that runs it. `Service` has three functions:
//
//   step()     Waits for work, and does it.
//   wake()     Makes step() return. Thread-safe.
//   finish()   Runs on the thread after the last step.

#include <atomic>
#include <memory>
#include <utility>

#include <raftkit/io/detail/create_thread.hpp>
#include <raftkit/io/detail/known_thread.hpp>
#include <raftkit/io/detail/owning_process.hpp>
#include <raftkit/io/thread.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Service>
class service_thread {
public:
    static result<service_thread> start(std::unique_ptr<Service> runnable) {
        service_thread started(new state{std::move(runnable)});
        if (const error why = started.state_->worker.start(&run, started.state_).why()) return why;
        return started;
    }
    service_thread(service_thread&& other) noexcept : state_(std::exchange(other.state_, {})) {}
    service_thread& operator=(service_thread&& other) noexcept {
        const service_thread previous(std::exchange(state_, std::exchange(other.state_, {})));
        return *this;
    }
    /// Stops the thread and waits for it. On that thread itself, the shutdown continues in the
    /// background. In a forked child, the destructor does nothing.
    ~service_thread() {
        if (state_ == nullptr || !state_->process.is_current()) return;
        state_->stopping = true;
        state_->service->wake();
        const auto destroy = [stopped = state_] {
            stopped->worker.join();
            delete stopped;
        };
        state_->running && state_->id.may_be_current() ? destroy_in_background(destroy) : destroy();
        state_ = nullptr;  // clang's analyzer destroys the value of a std::optional twice.
    }

    Service* operator->() const noexcept { return state_->service.get(); }
    Service& operator*() const noexcept { return *state_->service; }

private:
    struct state {
        std::unique_ptr<Service> service;
        thread worker{};
        known_thread id{};
        owning_process process{};
        std::atomic<bool> running{false}, stopping{false};
    };

    explicit service_thread(state* created) noexcept : state_(created) {}
    static void run(void* context) noexcept {
        state& self = *static_cast<state*>(context);
        self.id.set_to_current();
        self.running = true;
        while (!self.stopping) self.service->step();
        self.service->finish();
    }

    state* state_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
