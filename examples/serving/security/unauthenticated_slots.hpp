#pragma once
// Limits the number and the lifetime of unauthenticated connections, which are those in a TLS
// handshake or before their login. When all slots are taken, new connections wait in the listen
// queue, so a burst of a thousand well-behaved clients is still admitted.

#include <functional>
#include <list>
#include <utility>

#include <raftkit/base/instant.hpp>

namespace serving {

class unauthenticated_slots {
public:
    static constexpr std::size_t count_max = 256;
    static constexpr raftkit::duration login_timeout = raftkit::seconds(10);

    /// The slot of one unauthenticated connection.
    class slot {
    public:
        slot() = default;
        slot(slot&&) = delete;
        ~slot() { release(); }

        /// Occupies a slot. `on_evict` is called if the connection must be closed.
        void acquire(unauthenticated_slots& slots, raftkit::instant now,
                     std::function<void()> on_evict) {
            release();
            slots_ = &slots;
            since_ = now;
            queued_for_ = {};
            on_evict_ = std::move(on_evict);
            position_ = slots.held_.insert(slots.held_.end(), this);
        }
        void release() {
            if (slots_ != nullptr) std::exchange(slots_, nullptr)->held_.erase(position_);
            checking_password = failed = queued_ = false;
        }
        bool is_held() const { return slots_ != nullptr; }
        /// Marks the connection as waiting for the server to continue its TLS handshake. The
        /// waiting time does not count against the grace period, after which a new connection can
        /// take over the slot. Otherwise a busy server would close every connection in
        /// mid-handshake, and complete none.
        void queue(raftkit::instant now) {
            queued_ = true;
            queued_at_ = now;
        }
        void dequeue(raftkit::instant now) {
            queued_ = false;
            queued_for_ = queued_for_ + (now - queued_at_);
        }
        bool checking_password = false;  ///< Whether the connection's password is being checked.
        /// Whether the client has sent a wrong password, or its address has recently sent many.
        bool failed = false;

    private:
        friend unauthenticated_slots;
        unauthenticated_slots* slots_ = nullptr;
        raftkit::instant since_, queued_at_;
        raftkit::duration queued_for_{};
        bool queued_ = false;
        std::function<void()> on_evict_;
        std::list<slot*>::iterator position_;
    };

    bool can_admit(raftkit::instant now) const {
        return held_.size() < count_max || next_to_evict(now) != nullptr;
    }
    /// If all slots are taken, closes the oldest connection that has failed to log in, or that has
    /// not logged in within its grace period of one to three seconds.
    void evict_if_full(raftkit::instant now) {
        if (slot* const victim = held_.size() >= count_max ? next_to_evict(now) : nullptr)
            evict(*victim);
    }
    void evict_expired(raftkit::instant now) {
        while (!held_.empty() && now - held_.front()->since_ >= login_timeout)
            evict(*held_.front());
    }
    raftkit::u64 evictions = 0;
    /// Whether clients use TLS. If they do, a connection gets more time before it can lose its
    /// slot, because a client that opens a thousand connections at once completes each handshake
    /// slowly.
    bool uses_tls = false;

private:
    slot* next_to_evict(raftkit::instant now) const {
        for (slot* each : held_) {
            const raftkit::duration grace_period =
                raftkit::seconds(each->checking_password || uses_tls ? 3 : 1);
            if (each->failed ||
                (!each->queued_ && now - each->since_ - each->queued_for_ >= grace_period))
                return each;
        }
        return nullptr;
    }
    void evict(slot& victim) {
        ++evictions;
        victim.release();
        std::exchange(victim.on_evict_, nullptr)();
    }

    std::list<slot*> held_;  // the oldest first
};

}  // namespace serving
