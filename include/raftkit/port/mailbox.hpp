#pragma once
// The only door into the raft context for other threads: completions (never refused) and
// submissions (an intrusive list). Its mutex is the one lock on that path; the raft context looks
// at a flag before it takes it. Waking takes two steps: the consumer announces that it sleeps and
// looks again; a producer pushes, then wakes it only if it sleeps.

#include <atomic>
#include <mutex>
#include <utility>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/io/detail/apply_steps.hpp>
#include <raftkit/io/detail/call_host.hpp>
#include <raftkit/io/detail/known_thread.hpp>
#include <raftkit/io/waker.hpp>
#include <raftkit/port/completion_port.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

class mailbox {
public:
    mailbox() noexcept = default;
    mailbox(mailbox&&) = delete;

    // Requires: before any other thread knows the box. Without it, post() wakes nobody (the manual
    // drive polls).
    result<void> open() noexcept { return waker_.open(); }

    /// Makes producers call `callback(context)` instead of signalling a descriptor, so open() is
    /// not needed. After each may_sleep() that returned true, the first producer calls it once, on
    /// that producer's thread. The callback must not block or call the node.
    ///
    /// Call it on the event loop, before the first may_sleep().
    void on_wake(void (*callback)(void*) noexcept, void* context) noexcept {
        on_wake_ = callback;
        on_wake_context_ = context;
    }

    // Any thread. One of the events; a template, so that who never posts does not compile it.
    template <class Event>
    void post(Event&& what) noexcept {
        {
            const std::lock_guard hold(guard_);
            inbound_.push_back(event(std::forward<Event>(what)));
            any_.store(true, std::memory_order_seq_cst);
        }
        wake_sleeper();
    }
    // Any thread; newest first, as take_submitted() returns it.
    void submit(operation& asked) noexcept {
        const bool joins_batch = in_step_ == this && is_command(asked.what);
        operation* head = submitted_.load(std::memory_order_relaxed);
        do {
            asked.next = head;
        } while (!submitted_.compare_exchange_weak(head, &asked, std::memory_order_seq_cst,
                                                   std::memory_order_relaxed));
        if (!joins_batch) wake_sleeper();
    }
    // Any thread: something changed that poll() should look at (a cancellation, a new option).
    void nudge() noexcept {
        nudged_.store(true, std::memory_order_seq_cst);
        wake_sleeper();
    }
    // Any thread: a part has work for poll(). Unlike a nudge, it causes no search through the
    // waiting operations, so it is cheap enough for every message.
    void wake() noexcept {
        woken_.store(true, std::memory_order_seq_cst);
        wake_sleeper();
    }

    /// Reports commands for this node that a client has rejected itself because of overload.
    /// Thread-safe. It wakes nobody, because an overloaded node is awake.
    void add_rejections(u64 count) noexcept {
        rejections_.fetch_add(count, std::memory_order_relaxed);
    }
    /// Returns the sum of add_rejections() since the last call.
    u64 take_rejections() noexcept {
        return rejections_.load(std::memory_order_relaxed) != 0 ? rejections_.exchange(0) : 0;
    }

    /// Publishes the commit latency that this node's queue limit allows for.
    void set_commit_latency(duration latency) noexcept {
        if (latency != commit_latency())
            commit_latency_ns_.store(latency.ns, std::memory_order_relaxed);
    }
    /// Returns the last value of set_commit_latency(). Thread-safe.
    duration commit_latency() const noexcept {
        return {commit_latency_ns_.load(std::memory_order_relaxed)};
    }

    // Raft context. Swaps what arrived into the empty `into`; false if nothing did.
    bool drain(detail::lean_vector<event>& into) noexcept {
        RAFTKIT_ASSERT(into.empty());
        if (!any_.load(std::memory_order_acquire)) return false;
        const std::lock_guard hold(guard_);
        inbound_.swap(into);
        any_.store(false, std::memory_order_relaxed);
        return !into.empty();
    }
    template <class Events>  // std::vector<event>
    bool drain(Events& into) noexcept {
        detail::lean_vector<event> arrived;
        if (!drain(arrived)) return false;
        for (event& each : arrived) into.push_back(std::move(each));
        return true;
    }
    operation* take_submitted() noexcept {
        if (submitted_.load(std::memory_order_relaxed) == nullptr) return nullptr;
        return submitted_.exchange(nullptr, std::memory_order_acquire);
    }
    /// Records that no event loop reads this mailbox any more, and returns the submitted requests.
    /// If a request is not among them, its submitter sees is_abandoned(). Both are thread-safe.
    operation* abandon() noexcept {
        abandoned_.store(true, std::memory_order_seq_cst);
        return submitted_.exchange(nullptr, std::memory_order_seq_cst);
    }
    bool is_abandoned() const noexcept { return abandoned_.load(std::memory_order_seq_cst); }
    /// Returns the thread of the drive::loop that reads this mailbox. Other drives do not set it.
    detail::known_thread& reader() noexcept { return reader_; }
    /// Returns the host on the node's apply thread, or null. Call it on the event loop.
    detail::call_host*& apply_host() noexcept { return apply_host_; }
    /// Exists while the event loop runs callbacks, after which it reads the mailbox at once.
    class callback_scope {
    public:
        explicit callback_scope(const mailbox& of) noexcept
            : outer_(std::exchange(read_next_, &of)) {}
        callback_scope(callback_scope&&) = delete;
        ~callback_scope() { read_next_ = outer_; }

    private:
        const mailbox* outer_;
    };
    /// Returns true if the calling thread is in a callback_scope of this mailbox.
    bool is_read_next() const noexcept { return read_next_ == this; }
    /// Exists while another thread applies entries, after which that thread must post an event.
    /// Commands from its callbacks do not wake the event loop, so that they share one sync. They
    /// could not be applied before the end of the step anyway.
    class step_scope {
    public:
        explicit step_scope(const mailbox& of) noexcept : outer_(std::exchange(in_step_, &of)) {}
        step_scope(step_scope&&) = delete;
        ~step_scope() { in_step_ = outer_; }

    private:
        const mailbox* outer_;
    };
    /// Returns the steps that the node applies on other threads. Hosts use group_resources instead.
    detail::apply_steps& steps() noexcept { return steps_; }
    bool take_nudge() noexcept {
        return nudged_.load(std::memory_order_relaxed) && nudged_.exchange(false);
    }
    // Before the parts are asked, so that a later wake() causes another turn.
    bool take_wake() noexcept {
        return woken_.load(std::memory_order_relaxed) && woken_.exchange(false);
    }

    // The drive, before it waits: true if there is nothing to do, and from then on producers wake
    // it.
    bool may_sleep() noexcept {
        sleeping_.store(true, std::memory_order_seq_cst);
        if (any_.load(std::memory_order_seq_cst) || nudged_.load(std::memory_order_seq_cst) ||
            woken_.load(std::memory_order_seq_cst) ||
            submitted_.load(std::memory_order_seq_cst) != nullptr) {
            sleeping_.store(false, std::memory_order_relaxed);
            return false;
        }
        return true;
    }
    // `signalled`: its wake_fd() was readable; reading it otherwise would be a system call a turn.
    void woke(bool signalled) noexcept {
        sleeping_.store(false, std::memory_order_relaxed);
        if (signalled) waker_.drain();
    }
    int wake_fd() const noexcept { return waker_.fd(); }

private:
    static bool is_command(operation::kind what) noexcept {
        return what == operation::kind::propose || what == operation::kind::propose_once ||
               what == operation::kind::propose_keyed;
    }
    void wake_sleeper() noexcept {
        // Sequentially consistent like the store before it and like both sides of may_sleep(): one
        // of the two sees the other. (Thread sanitizer knows no fences.)
        if (!sleeping_.load(std::memory_order_seq_cst) || !sleeping_.exchange(false)) return;
        on_wake_ != nullptr ? on_wake_(on_wake_context_) : waker_.wake();
    }

    static inline thread_local const mailbox* read_next_ = nullptr;
    static inline thread_local const mailbox* in_step_ = nullptr;
    std::mutex guard_;
    detail::lean_vector<event> inbound_;
    std::atomic<bool> any_{false}, sleeping_{false}, nudged_{false}, woken_{false};
    std::atomic<bool> abandoned_{false};
    std::atomic<operation*> submitted_{nullptr};
    std::atomic<u64> rejections_{0};
    std::atomic<i64> commit_latency_ns_{0};
    detail::apply_steps steps_;
    detail::known_thread reader_;
    detail::call_host* apply_host_ = nullptr;
    waker waker_;
    void (*on_wake_)(void*) noexcept = nullptr;
    void* on_wake_context_ = nullptr;
};

template <class E>
void completion_port::post(E&& what) const noexcept {
    box->post(std::forward<E>(what));
}
inline void completion_port::wake() const noexcept { box->wake(); }

RAFTKIT_NAMESPACE_END
