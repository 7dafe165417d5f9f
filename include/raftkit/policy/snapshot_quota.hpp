#pragma once
// How many snapshots the groups of one process make and install at once. They share a disk, and
// often a clock: a hundred groups that were started together want to save together. A program makes
// one quota and gives a copy to every node, as a member `quota` of its policies. How many bytes a
// second they move is throttle::shared's business, which is given in the same way.
//
//   group:   take() -- false --> [ line: first come, first served ] -- a slot is free --> came()
//            take() -- true ---> saves, installs ---------------------------------------> give()
//
// A save waits before it captures, so that a group in line costs nothing but its place. An install
// is refused as `busy` and keeps its place for as long as its leader goes on offering: an old one
// is let in before a new one, whoever asks first when a slot is free.
//
// Saves that would not fit on their disk together run one at a time.
//
// Nobody passes the line. A save on closing waits like any other and is given up at its deadline:
// the log has what it would have held. Neither does a log that is full: groups of one disk are out
// of room together, and each save that ends gives some to all. Who has a slot needs nothing of who
// waits, so every slot comes back. What a start restores is not counted: it is needed to serve.

#include <atomic>
#include <memory>
#include <mutex>

#include <raftkit/base/detail/errors/options.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/concepts/policies.hpp>
#include <raftkit/port/mailbox.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct quota_limits {
    u32 saves_max = 2;
    u32 installs_max = 4;

    result<void> validate() const noexcept {
        if (saves_max == 0) return detail::option_errors.saves_max.with(saves_max);
        if (installs_max == 0) return detail::option_errors.installs_max.with(installs_max);
        return {};
    }
};

// Any thread. Copies share their slots.
class snapshot_quota {
public:
    class slot;

    snapshot_quota() : snapshot_quota(quota_limits{}) {}
    explicit snapshot_quota(quota_limits limits) : common_(std::make_shared<common>()) {
        common_->limits = limits;
    }
    snapshot_quota(const snapshot_quota&) = default;  // and no move: there is always one to ask
    snapshot_quota& operator=(const snapshot_quota&) = default;

    result<void> validate() const noexcept {
        const std::lock_guard hold(common_->lock);
        return common_->limits.validate();
    }
    // For every group. What is under way beyond new limits goes on to its end.
    void change(quota_limits limits) noexcept;

private:
    struct line {
        slot* first = nullptr;
        u32 taken = 0;
    };
    struct common {
        std::mutex lock;
        quota_limits limits;
        line saves, installs;
    };
    std::shared_ptr<common> common_;
};

// A group's part of the quota: of one thread, and gives back what it has when it dies.
class snapshot_quota::slot {
public:
    // Requires: whoever `owner` leads to outlives it; a nudge says that came() may be true.
    slot(const snapshot_quota& of, bulk_use use, completion_port owner) noexcept
        : common_(of.common_), installs_(use == bulk_use::receive), owner_(owner) {}
    slot(slot&&) = delete;
    ~slot() { give(); }

    // True: it is ours, maybe since before. False: our place in line is kept until then; who has
    // `never` is told, the others are woken and ask again.
    bool take(instant now, instant until = never) noexcept;
    /// While `alone`, take() also waits until no other group holds a slot of this kind.
    void set_alone(bool alone) noexcept {
        const std::lock_guard hold(common_->lock);
        is_alone_ = alone;
    }
    // Once, when it is ours after take() said no.
    bool came() noexcept {
        const bool ours = waits_ && held_.load(std::memory_order_acquire);
        if (ours) waits_ = false;
        return ours;
    }
    bool waits() const noexcept { return waits_; }
    // The slot, or the place in line; nothing if there is neither.
    void give() noexcept;

private:
    friend class snapshot_quota;

    line& in() noexcept { return installs_ ? common_->installs : common_->saves; }
    static void serve(line& waiting, u32 most, instant now, const slot* asking) noexcept;
    void serve(instant now, const slot* asking) noexcept {
        const quota_limits& limits = common_->limits;
        serve(in(), installs_ ? limits.installs_max : limits.saves_max, now, asking);
    }

    const std::shared_ptr<common> common_;
    const bool installs_;
    const completion_port owner_;
    bool waits_ = false;  // its owner's: was told no, and has not come since
    std::atomic<bool> held_{false};
    // Under the lock.
    slot* next_ = nullptr;
    bool in_line_ = false, is_alone_ = false;
    instant until_{};
};

// Requires: the lock. Goes down the line as far as slots are free. One that is kept for somebody
// who comes again stays free until then, or until its time is over.
inline void snapshot_quota::slot::serve(line& waiting, u32 most, instant now,
                                        const slot* asking) noexcept {
    u32 free = most - std::min(most, waiting.taken);
    for (slot** at = &waiting.first; *at != nullptr && free > 0;) {
        slot& one = **at;
        const bool late = one.until_ < now;
        if (one.is_alone_ && waiting.taken != 0) return;
        if (!late) --free;
        if (!late && one.until_ != never && &one != asking) {
            one.owner_.wake();  // Its owner claims the free slot by calling take() again.
            at = &one.next_;
            continue;
        }
        *at = one.next_;
        one.in_line_ = false;
        if (late) continue;
        ++waiting.taken;
        one.held_.store(true, std::memory_order_release);
        if (&one != asking) one.owner_.box->nudge();
    }
}

inline bool snapshot_quota::slot::take(instant now, instant until) noexcept {
    const std::lock_guard hold(common_->lock);
    if (!held_.load(std::memory_order_relaxed)) {
        until_ = until;
        if (!std::exchange(in_line_, true)) {
            next_ = nullptr;
            slot** end = &in().first;
            while (*end != nullptr) end = &(*end)->next_;
            *end = this;
        }
        serve(now, this);
    }
    waits_ = !held_.load(std::memory_order_relaxed);
    return !waits_;
}

inline void snapshot_quota::slot::give() noexcept {
    const std::lock_guard hold(common_->lock);
    waits_ = false;
    if (held_.exchange(false, std::memory_order_relaxed)) --in().taken;
    if (std::exchange(in_line_, false)) {
        slot** at = &in().first;
        while (*at != this) at = &(*at)->next_;
        *at = next_;
    }
    serve({}, nullptr);
}

inline void snapshot_quota::change(quota_limits limits) noexcept {
    const std::lock_guard hold(common_->lock);
    common_->limits = limits;
    slot::serve(common_->saves, limits.saves_max, {}, nullptr);
    slot::serve(common_->installs, limits.installs_max, {}, nullptr);
}

RAFTKIT_NAMESPACE_END
