#pragma once
// Limits the number and the lifetime of unauthenticated connections, which are those in a TLS
// handshake or before their login. When all slots are taken, new connections wait in the listen
// queue, so a burst of a thousand well-behaved clients is still admitted.

#include <functional>
#include <list>

#include <raftkit/base/instant.hpp>

namespace serving {

class strangers {
public:
    static constexpr std::size_t count_max = 256;
    static constexpr raftkit::duration stay_max = raftkit::seconds(10);

    /// The slot of one unauthenticated connection.
    class place {
    public:
        place() = default;
        place(place&&) = delete;
        ~place() { leave(); }

        /// Occupies a slot. `end` is called if the connection must be closed.
        void take(strangers& among, raftkit::instant now, std::function<void()> end) {
            leave();
            among_ = &among;
            since_ = now;
            queued_for_ = {};
            end_ = std::move(end);
            at_ = among.all_.insert(among.all_.end(), this);
        }
        void leave() {
            if (among_ != nullptr) std::exchange(among_, nullptr)->all_.erase(at_);
            waits = failed = queued_ = false;
        }
        bool taken() const { return among_ != nullptr; }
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
        bool waits = false;  ///< Whether the connection's password is being checked.
        /// Whether the client has sent a wrong password, or its address has recently sent many.
        bool failed = false;

    private:
        friend strangers;
        strangers* among_ = nullptr;
        raftkit::instant since_, queued_at_;
        raftkit::duration queued_for_{};
        bool queued_ = false;
        std::function<void()> end_;
        std::list<place*>::iterator at_;
    };

    bool has_room(raftkit::instant now) const {
        return all_.size() < count_max || next_to_evict(now) != nullptr;
    }
    /// If all slots are taken, closes the oldest connection that has failed to log in, or that has
    /// not logged in within its grace period of one to three seconds.
    void make_room(raftkit::instant now) {
        if (place* const goes = all_.size() >= count_max ? next_to_evict(now) : nullptr) end(*goes);
    }
    void end_late_ones(raftkit::instant now) {
        while (!all_.empty() && now - all_.front()->since_ >= stay_max) end(*all_.front());
    }
    raftkit::u64 ended = 0;
    /// Whether clients use TLS. If they do, a connection gets more time before it can lose its
    /// slot, because a client that opens a thousand connections at once completes each handshake
    /// slowly.
    bool shake_hands = false;

private:
    place* next_to_evict(raftkit::instant now) const {
        for (place* each : all_) {
            const raftkit::duration chance = raftkit::seconds(each->waits || shake_hands ? 3 : 1);
            if (each->failed ||
                (!each->queued_ && now - each->since_ - each->queued_for_ >= chance))
                return each;
        }
        return nullptr;
    }
    void end(place& which) {
        ++ended;
        which.leave();
        std::exchange(which.end_, nullptr)();
    }

    std::list<place*> all_;  // the oldest first
};

}  // namespace serving
