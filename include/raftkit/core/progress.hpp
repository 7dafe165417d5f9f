#pragma once
// What a leader knows of one peer, and how much it may send. A variant with its transitions as
// members:
//
//   probing --accept--> replicating --reject / unreachable--> probing
//      any --next is compacted--> snapshotting --installed / failed--> probing
//
// probing sends one message and waits; replicating streams within a window of messages and bytes;
// snapshotting sends no entries. Always match < next, and match only rises within a term (known bug
// 25).

#include <raftkit/base/detail/one_of.hpp>
#include <raftkit/core/detail/link_activity.hpp>
#include <raftkit/core/detail/window_pacing.hpp>
#include <raftkit/core/log_tail.hpp>
#include <raftkit/core/status.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

// Before any time that a host hands in.
inline constexpr instant long_ago{-(i64{1} << 62)};

// Messages on their way: the last index and the bytes of each, oldest first.
class inflight_window {
public:
    bool fits(u32 messages_max, u64 bytes_max) const noexcept {
        return sent_.size() < messages_max &&
               bytes_ < bytes_max;  // one message may cross the byte limit
    }
    bool empty() const noexcept { return sent_.empty(); }
    u64 bytes() const noexcept { return bytes_; }
    /// Returns when the oldest message in flight was sent, or `never`.
    instant oldest_sent_at() const noexcept { return sent_.empty() ? never : sent_.front().at; }
    /// Returns the size of the oldest message in flight, or 0.
    u64 oldest_bytes() const noexcept { return sent_.empty() ? 0 : sent_.front().bytes; }
    /// Returns the time until which new entries are collected into one AppendEntries, so that the
    /// window does not fill up within a round trip. Requires fits().
    instant next_send_at(u32 messages_max) const noexcept {
        if (sent_.size() < unpaced_messages) [[likely]]
            return long_ago;
        return detail::paced_send_time(sent_.front().at, sent_.back().at,
                                       messages_max - sent_.size());
    }
    void push(index_t last, u32 bytes, instant now = {}) noexcept {
        sent_.push_back({last, bytes, now});
        bytes_ += bytes;
    }
    /// Records that a heartbeat is sent behind the messages that are in flight now.
    void mark_heartbeat() noexcept {
        marked_bytes_ = bytes_;
        freed_bytes_ = largest_marked_ = 0;
        for (u64 at = sent_.first(); at != sent_.end(); ++at)
            largest_marked_ = std::max<u64>(largest_marked_, sent_[at].bytes);
    }
    /// Returns the size of the largest message that was in flight before the marked heartbeat.
    u64 largest_marked() const noexcept { return largest_marked_; }
    /// Returns how many of the bytes before the marked heartbeat the link can have been carrying:
    /// those that have been acknowledged, and the oldest message that has not.
    u64 bytes_moved() const noexcept {
        return std::min(marked_bytes_, freed_bytes_ + oldest_bytes());
    }
    void free_through(index_t stored) noexcept {
        while (!sent_.empty() && sent_.front().last <= stored) {
            bytes_ -= sent_.front().bytes;
            freed_bytes_ += sent_.front().bytes;
            sent_.pop_front();
        }
    }
    void clear() noexcept {
        sent_.clear();
        freed_bytes_ += bytes_;  // The link may still be carrying these messages.
        bytes_ = 0;
    }

private:
    // A local network rarely has this many messages in flight, so its messages are not delayed.
    static constexpr u32 unpaced_messages = 64;

    struct entry {
        index_t last;
        u32 bytes;
        instant at;
    };
    ring<entry> sent_;
    u64 bytes_ = 0, marked_bytes_ = 0, largest_marked_ = 0, freed_bytes_ = 0;
};

struct probing {
    bool waiting = false;  // one message is out; the next heartbeat allows another
};
struct replicating {};
struct snapshotting {
    bool shipping = false;  // the effect is out; ship_ended() or the peer's answer ends it
    bool tried = false;     // after a failure the next heartbeat tries again
};

class progress {
public:
    progress(node_id peer, index_t next) noexcept : id(peer), next_(next) { cursor.index = next; }

    node_id id;
    u64 incarnation = 0;
    bool leaving = false;  // no longer a member; kept until it can know that
    bool reachable = true;
    bool present = false;  // connected since, or heard in this term: else no snapshot is shipped
    instant leave_by = never;          // when a removed peer is given up
    bool loading = false;              // a load request is out for it
    bool load_paused = false;          // it failed; the next heartbeat tries again
    request_id load;                   // which
    instant excused_until = long_ago;  ///< CheckQuorum ignores any silence before this time.
    instant heard_at = long_ago;       // any message of it in this term
    u64 read_round = 0;                // highest confirmed
    index_t told_commit;               // highest commit index sent to it
    bool awaits_commit = false;        // for a read
    log_cursor cursor;
    u32 failed_loads = 0;  // Consecutive failures to read this peer's entries from the log.
    detail::link_activity activity;
    index_t awaited_index;  // The index of the last command that this peer has forwarded.

    bool awaits_own_command() const noexcept { return told_commit < awaited_index; }
    /// Returns when the peer last showed that it is alive, possibly with an unfinished message.
    instant alive_at() const noexcept { return activity.alive_at(heard_at); }
    index_t match() const noexcept { return match_; }
    index_t next() const noexcept { return next_; }
    const inflight_window& window() const noexcept { return window_; }
    bool is_probing() const noexcept { return mode_.is<probing>(); }
    bool is_replicating() const noexcept { return mode_.is<replicating>(); }
    bool is_snapshotting() const noexcept { return mode_.is<snapshotting>(); }
    // What is being shipped to it, or has to be; null: nothing.
    snapshotting* shipment() noexcept {
        if (snapshotting* instead = mode_.get_if<snapshotting>()) return instead;
        return lacks_ ? &beside_ : nullptr;
    }
    // The log reaches it, but its machine has no state: it gets a snapshot beside the entries.
    void lack(index_t at_least) noexcept { lacks_ = at_least; }
    index_t lacks() const noexcept { return lacks_; }
    void shipped() noexcept {
        lacks_ = {};
        beside_ = {};
        failed_loads = 0;
        become_probing(match_.next());
    }
    peer_mode mode() const noexcept { return static_cast<peer_mode>(mode_.index()); }

    bool may_send(u32 messages_max, u64 bytes_max) const noexcept {
        if (is_replicating()) return window_.fits(single_message_ ? 1 : messages_max, bytes_max);
        const probing* probe = mode_.get_if<probing>();
        return probe != nullptr && !probe->waiting;
    }
    void sent(const run_view& entries, instant now = {}) noexcept {
        RAFTKIT_ASSERT(entries.first == next_);
        if (probing* probe = mode_.get_if<probing>()) {
            probe->waiting = true;
            move_next(next_);  // the probe may be repeated: the cursor goes back with it
            return;
        }
        next_ = entries.end_index();
        window_.push(entries.last(), entries.bytes, now);
    }
    /// Limits the window to one message until the peer stores more entries. The reply to an empty
    /// probe does not show that the peer has space, and a peer without space drops a whole window.
    void limit_to_single_message() noexcept { single_message_ = true; }
    void mark_heartbeat() noexcept { window_.mark_heartbeat(); }
    void heartbeat_passed() noexcept {
        if (probing* probe = mode_.get_if<probing>()) probe->waiting = false;
        load_paused = false;
    }

    // The peer stored everything up to `stored`. Replies may come late or twice, so match only
    // rises. Returns true if it rose: only then can the commit index move (Raft §5.3).
    bool accept(index_t stored) noexcept {
        window_.free_through(stored);
        if (stored <= match_) return false;
        match_ = stored;
        single_message_ = false;
        if (next_ <= match_) move_next(match_.next());
        if (is_probing()) become_replicating();
        RAFTKIT_ASSERT(match_ < next_);
        return true;
    }
    // A probe that needed no entries was answered.
    void probe_answered() noexcept {
        if (is_probing()) become_replicating();
    }
    // The peer refused `rejected` as previous; our log and its agree at `hint` at the latest. Stale
    // refusals are recognised and ignored (known bug 22, scenario B25). Returns true if it was
    // believed.
    bool refuse(index_t rejected, index_t hint) noexcept {
        if (is_snapshotting() || rejected <= match_) return false;
        if (is_probing() && rejected != next_.previous()) return false;
        if (rejected >= next_) return false;
        const index_t agreed = std::max(match_, std::min(hint, rejected.previous()));
        become_probing(agreed.next());
        return true;
    }

    /// Returns true if a rejection of the entry `rejected` proves that the peer has lost entries
    /// that it had acknowledged. A delayed reply looks the same, so the rejection must recur for a
    /// heartbeat round that began later. `answered` is the reply's round, and `round` the newest.
    bool proves_rollback(index_t rejected, u64 answered, u64 round) noexcept {
        if (rejected > match_) return false;
        if (rejected <= suspect_match_) return answered > suspect_round_;
        suspect_match_ = match_;
        suspect_round_ = round;
        return false;
    }

    void become_probing(index_t next) noexcept {
        mode_.emplace<probing>();
        window_.clear();
        move_next(std::max(next, match_.next()));
    }
    // The log went on: whatever is being shipped beside entries may be too old now. It is asked for
    // anew, and whoever ends that ends both.
    void become_snapshotting() noexcept {
        mode_.emplace<snapshotting>();
        beside_ = {};
        window_.clear();
    }
    // The peer lost its disk or its tail: nothing it once acknowledged counts.
    void forget(index_t next) noexcept {
        match_ = suspect_match_ = {};
        read_round = 0;
        become_probing(next);
    }

private:
    void become_replicating() noexcept {
        mode_.emplace<replicating>();
        window_.clear();
        move_next(match_.next());
    }
    void move_next(index_t next) noexcept {
        next_ = next;
        cursor = {};
        cursor.index = next;
    }

    detail::one_of<probing, replicating, snapshotting> mode_{probing{}};
    index_t match_, next_;
    index_t lacks_;        // a snapshot at or above this index; 0: none
    snapshotting beside_;  // its shipment
    inflight_window window_;
    bool single_message_ = false;
    index_t suspect_match_;  // The match index and the round at the first sign of a rollback.
    u64 suspect_round_ = 0;
};

}  // namespace core

RAFTKIT_NAMESPACE_END
