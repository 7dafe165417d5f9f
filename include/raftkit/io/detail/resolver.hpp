#pragma once
// Resolves host names without blocking the caller. The system's resolver may take many seconds and
// cannot be interrupted, so each lookup runs on its own detached thread. A result that arrives
// after the resolver has been destroyed is discarded.
//
//   ask(key, "db2:7001") ─▶ thread: getaddrinfo ─▶ queue, wake ─▶ fd() is readable ─▶ take()

#include <atomic>
#include <memory>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/io/detail/create_thread.hpp>
#include <raftkit/io/socket.hpp>
#include <raftkit/io/waker.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Returns the IP addresses of `name` as text, the preferred one first. It runs on a lookup thread.
using host_lookup = std::vector<std::string> (*)(const std::string& name);

class resolver {
public:
    struct answer {
        u64 key = 0;
        std::string address;                // the "host:port" that was passed to ask()
        std::vector<socket_address> found;  // empty if the lookup failed; see `why`
        error why;
        answer* next = nullptr;
    };

    // If `hosts` is null, the system's resolver is used.
    explicit resolver(host_lookup hosts = nullptr) noexcept : hosts_(hosts) {}
    resolver(resolver&&) = delete;
    ~resolver() { release_state(shared_); }

    // Returns a descriptor that is readable when results are ready, or -1 before the first ask().
    int fd() const noexcept { return shared_ == nullptr ? -1 : shared_->wakes.fd(); }

    // Starts a lookup whose result will carry `key`. Fails with `busy` if too many lookups are
    // pending or no thread can be started.
    result<void> ask(u64 key, const std::string& address) noexcept;
    // Returns the results that have arrived since the last call.
    lean_vector<owned<answer>> take() noexcept;

private:
    static constexpr u32 pending_lookups_max = 16;

    // This state is reference-counted, because pending lookups may outlive the resolver.
    struct shared_state {
        waker wakes;
        std::atomic<answer*> answers{nullptr};
        std::atomic<u32> references{1};  // one for the resolver, plus one per pending lookup
    };
    struct lookup_task {
        shared_state* to;
        host_lookup hosts;
        owned<answer> into;
    };

    static void* run(void* with) noexcept;
    static void release_state(shared_state* state) noexcept;

    host_lookup hosts_;
    shared_state* shared_ = nullptr;
};

inline result<void> resolver::ask(u64 key, const std::string& address) noexcept {
    if (shared_ == nullptr) {
        owned<shared_state> made(new (std::nothrow) shared_state);
        if (!made) return error{errc::busy, ENOMEM, io_errors.resolve};
        if (const auto opened = made->wakes.open(); !opened) return opened;
        shared_ = made.release();
    }
    if (shared_->references.load(std::memory_order_relaxed) > pending_lookups_max)
        return error{errc::busy, 0, io_errors.resolver_busy};
    auto lookup = make_owned<lookup_task>(
        lookup_task{shared_, hosts_, make_owned<answer>(answer{key, address, {}, {}, nullptr})});
    shared_->references.fetch_add(1, std::memory_order_relaxed);
    const int failure = run_detached(&resolver::run, lookup.get());
    if (failure != 0) {
        release_state(shared_);
        return error{errc::busy, failure, io_errors.thread_start};
    }
    (void)lookup.release();  // the thread owns it now
    return {};
}

inline void* resolver::run(void* with) noexcept {
    const owned<lookup_task> lookup(static_cast<lookup_task*>(with));
    answer& made = *lookup->into;
    auto found = addresses_of(made.address, lookup->hosts);
    if (found) {
        made.found = *std::move(found);
    } else {
        made.why = found.why();
    }
    shared_state& to = *lookup->to;
    made.next = to.answers.load(std::memory_order_relaxed);
    while (!to.answers.compare_exchange_weak(made.next, &made, std::memory_order_release,
                                             std::memory_order_relaxed)) {
    }
    (void)lookup->into.release();  // The list `to.answers` owns the answer now.
    to.wakes.wake();
    release_state(&to);
    return nullptr;
}

inline lean_vector<owned<resolver::answer>> resolver::take() noexcept {
    lean_vector<owned<answer>> taken;
    if (shared_ == nullptr) return taken;
    shared_->wakes.drain();
    answer* next = shared_->answers.exchange(nullptr, std::memory_order_acquire);
    while (next != nullptr) {
        taken.emplace_back(next);
        next = std::exchange(next->next, nullptr);
    }
    return taken;
}

inline void resolver::release_state(shared_state* state) noexcept {
    if (state == nullptr || state->references.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
    for (answer* left = state->answers.load(std::memory_order_acquire); left != nullptr;) {
        const owned<answer> gone(left);
        left = gone->next;
    }
    delete state;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
