#pragma once
// Connections of clients that have not yet said who they are: in a handshake of TLS, or before
// their login. There are few, and not for long. When all places are taken the next ones wait in the
// system's queue, so that a thousand who come at once and behave are all let in.

#include <functional>
#include <list>

#include <raftkit/base/instant.hpp>

namespace serving {

class strangers {
public:
    static constexpr std::size_t count_max = 256;
    static constexpr raftkit::duration stay_max = raftkit::seconds(10);

    class place {
    public:
        place() = default;
        place(place&&) = delete;
        ~place() { leave(); }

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
        // For the next step of its handshake. That time is not held against it: else a busy server
        // would send each away just as it has been answered, and finish none.
        void queue(raftkit::instant now) {
            queued_ = true;
            queued_at_ = now;
        }
        void dequeue(raftkit::instant now) {
            queued_ = false;
            queued_for_ = queued_for_ + (now - queued_at_);
        }
        bool waits = false;   // for its password to be judged
        bool failed = false;  // it has given a wrong password, or most likely one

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
        return all_.size() < count_max || next_to_go(now) != nullptr;
    }
    // For one more, at the cost of the oldest that has had its chance.
    void make_room(raftkit::instant now) {
        if (place* const goes = all_.size() >= count_max ? next_to_go(now) : nullptr) end(*goes);
    }
    void end_late_ones(raftkit::instant now) {
        while (!all_.empty() && now - all_.front()->since_ >= stay_max) end(*all_.front());
    }
    raftkit::u64 ended = 0;
    // One client that opens a thousand connections is slow to answer on each.
    bool shake_hands = false;

private:
    place* next_to_go(raftkit::instant now) const {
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
