#pragma once
// Owns currentTerm and votedFor, which a server must store "before responding to RPCs" (Raft,
// Figure 2). A node that forgot a vote in a crash could vote twice, and elect two leaders.
//
// Invariant: the term never decreases, a term has at most one vote, and a held message leaves only
// when every earlier change of the term, the vote or the peer book, and every earlier reset of the
// log, is durable.
//
// Each change increments a version. A batch carries versions to the disk, and a held message waits
// for the versions that were current when it was created. `stable_watermark` tracks log entries.

#include <utility>
#include <vector>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/ring.hpp>
#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class durability_gate {
public:
    /// Enough for a RequestVote, a vote, an introduction and its answer for each peer.
    static constexpr std::size_t held_messages_max = 4 * peers_max;

    /// The items that a batch must contain besides the hard state and entries.
    struct batch_contents {
        bool fence = false, reset = false;
    };

    explicit durability_gate(const hard_state& stored) noexcept : hard_(stored) {}

    const hard_state& hard() const noexcept { return hard_; }
    term_t term() const noexcept { return hard_.term; }
    node_id voted_for() const noexcept { return hard_.voted_for; }

    // ---- changes

    /// Enters a later term, in which this node has not voted.
    void adopt_term(term_t later) noexcept {
        RAFTKIT_ASSERT(later > hard_.term);
        change_hard_state(later, {});
    }
    /// Casts the only vote of the current term.
    void vote_for(node_id candidate) noexcept {
        RAFTKIT_ASSERT(!hard_.voted_for);
        change_hard_state(hard_.term, candidate);
    }
    /// Enters the next term as a candidate, which votes for itself.
    void begin_election(node_id self) noexcept { change_hard_state(hard_.term.next(), self); }
    /// The hint travels with every batch of the log, and no message waits for it.
    void set_commit_hint(index_t hint) noexcept { hard_.commit_hint = hint; }
    void on_book_changed() noexcept {
        ++current_.book;
        dirty_ |= book_dirty;
    }
    void on_log_reset() noexcept {
        ++current_.reset;
        dirty_ |= reset_dirty;
    }
    void on_fence_changed() noexcept { dirty_ |= fence_dirty; }

    // ---- batches

    /// Returns whether some change is in no batch yet.
    bool has_changes() const noexcept { return dirty_ != 0; }
    bool only_book_changed() const noexcept { return dirty_ == book_dirty; }
    /// Assigns all changes to the batch `id`, except for the peer book, which has its own file.
    batch_contents issue_log_batch(ticket id) noexcept {
        const u32 dirty = std::exchange(dirty_, dirty_ & book_dirty);
        if ((dirty & (hard_dirty | reset_dirty)) != 0)
            issue(id, {current_.hard, last_issued().book, current_.reset});
        return {(dirty & fence_dirty) != 0, (dirty & reset_dirty) != 0};
    }
    /// Assigns the peer book to the batch `id`. The book is written after all other changes.
    void issue_book_batch(ticket id) noexcept {
        RAFTKIT_ASSERT(only_book_changed());
        dirty_ = 0;
        issue(id, current_);
    }
    /// Records that all batches up to `upto` are durable.
    void on_persisted(ticket upto) noexcept {
        while (!issued_.empty() && issued_.front().id <= upto) {
            RAFTKIT_ASSERT(issued_.front().carries.covers(durable_));
            durable_ = issued_.front().carries;
            issued_.pop_front();
        }
    }
    bool term_and_vote_are_durable() const noexcept { return current_.hard <= durable_.hard; }
    bool book_is_durable() const noexcept { return current_.book <= durable_.book; }

    // ---- messages

    /// Appends `outgoing` to `ready` if all changes are durable, and holds it otherwise.
    void submit(const envelope& outgoing, std::vector<envelope>& ready) noexcept {
        if (durable_.covers(current_)) return ready.push_back(outgoing);
        if (held_.size() >= held_messages_max) drop_oldest(outgoing.peer);
        held_.push_back({current_, hard_.term, outgoing});
        RAFTKIT_ASSERT(held_.size() <= held_messages_max);
    }
    bool holds_messages() const noexcept { return !held_.empty(); }
    /// Appends the held messages whose state has become durable to `ready`. A message of an earlier
    /// term is dropped, because the vote that it reports may never have been written.
    void release(std::vector<envelope>& ready) noexcept {
        held_.erase_if([&](const held_message& each) {
            if (each.term != hard_.term) return true;
            if (!durable_.covers(each.needs)) return false;
            ready.push_back(each.outgoing);
            return true;
        });
    }
    void drop_messages() noexcept { held_.clear(); }
    /// Frees the unused queue, which is seldom needed between elections.
    void release_memory() noexcept {
        if (held_.empty() && held_.capacity() != 0) held_ = {};
    }

private:
    enum : u32 { hard_dirty = 1, fence_dirty = 2, reset_dirty = 4, book_dirty = 8 };

    struct versions {
        u64 hard = 0, book = 0, reset = 0;
        bool covers(const versions& other) const noexcept {
            return hard >= other.hard && book >= other.book && reset >= other.reset;
        }
    };
    struct issued_batch {
        ticket id;
        versions carries;
    };
    struct held_message {
        versions needs;
        term_t term;
        envelope outgoing;
    };

    void change_hard_state(term_t new_term, node_id vote) noexcept {
        hard_.term = new_term;
        hard_.voted_for = vote;
        ++current_.hard;
        dirty_ |= hard_dirty;
    }
    const versions& last_issued() const noexcept {
        return issued_.empty() ? durable_ : issued_.back().carries;
    }
    void issue(ticket id, const versions& carries) noexcept {
        RAFTKIT_ASSERT(issued_.empty() || issued_.back().id < id);
        issued_.push_back({id, carries});
    }
    // Bounds the memory while the disk stalls, which is safe because Raft tolerates lost messages.
    // A message to the same peer goes first, so that one peer cannot displace those of the others.
    void drop_oldest(node_id to) noexcept {
        const held_message* oldest =
            first_where(held_, [to](const held_message& each) { return each.outgoing.peer == to; });
        held_.erase(oldest != held_.end() ? oldest : held_.begin());
    }

    hard_state hard_;
    u32 dirty_ = 0;  // The changes that are in no batch yet.
    versions current_, durable_;
    ring<issued_batch> issued_;
    lean_vector<held_message> held_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
