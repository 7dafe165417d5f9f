#pragma once
// The watches and leadership callbacks that the application has registered through the handle of
// open(). watch.hpp builds the public interface on these types.
//
// Invariants: a watch receives increasing indexes, and every index is either reported as an entry
// or covered by a call of `on_skipped`. Each leadership listener receives gains and losses
// alternately, starting with a gain. The list belongs to the applier during a step, and to the
// event loop otherwise. The loop may call term_led(), gain() and lose() at any time.

#include <raftkit/base/detail/exchange.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/record.hpp>
#include <raftkit/core/run.hpp>
#include <raftkit/port/detail/key_signals.hpp>
#include <raftkit/port/operation.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct node_options;

namespace detail {

class event_feed;

/// An operation that stays in progress until it is cancelled or the node is destroyed. A watch sets
/// `on_entry` and `on_skipped`, and a leadership listener sets `on_leadership`. A listener that
/// sets `on_stop` receives one call of that function instead of `finish`. A listener that sets
/// `on_feed` receives one call of that function on the event loop, and then finishes. A listener
/// that sets `on_signal` must not be cancelled.
struct listener : operation, signal_receiver {
    void (*on_entry)(listener&, const entry_view&, byte_span reply, bool replay,
                     index_t applied) noexcept = nullptr;
    void (*on_skipped)(listener&, index_t first, index_t last, bool replay) noexcept = nullptr;
    void (*on_leadership)(listener&, bool gained, term_t) noexcept = nullptr;
    void (*on_stop)(listener&, error cause) noexcept = nullptr;
    void (*on_feed)(listener&, event_feed&, const node_options&) noexcept = nullptr;
    index_t seen;                  // The last index that was reported to a watch.
    bool accepts_batches = false;  // Whether a watch may see a state that is ahead of its entry.
};

class listener_list {
public:
    listener_list() = default;
    listener_list(listener_list&&) = delete;
    ~listener_list() {
        report_stop({});
        for (listener* each : all_) each->finish(*each, {errc::stopped}, {});
    }

    void add(listener& added) noexcept {
        if (added.on_stop != nullptr) {
            added.next = stop_listeners_;
            stop_listeners_ = &added;
            return;
        }
        remove_cancelled();
        all_.push_back(&added);
        if (added.on_signal != nullptr) added.next_receiver = lean_exchange(receivers_, &added);
        has_watches_ |= added.on_entry != nullptr;
        if (term_reported_ && added.on_leadership != nullptr)
            added.on_leadership(added, true, term_reported_);
    }
    void remove_cancelled() noexcept {
        has_watches_ = false;
        all_.erase_if([this](listener* each) {
            const bool cancelled = each->cancel_asked.load(std::memory_order_relaxed);
            has_watches_ |= !cancelled && each->on_entry != nullptr;
            if (cancelled) each->finish(*each, {errc::cancelled}, {});
            return cancelled;
        });
    }

    bool has_watches() const noexcept { return has_watches_; }
    signal_receiver* receivers() const noexcept { return receivers_; }
    /// Returns the last of `entries` that may be applied before the watches receive the first. A
    /// batch contains only commands. Requires: `entries` is not empty.
    index_t batch_end(const run_view& entries) const noexcept {
        index_t last = entries.first;
        for (const listener* each : all_) {
            if (each->on_entry != nullptr && !each->accepts_batches) return last;
        }
        for (const entry_view entry : entries) {
            if (entry.kind != entry_kind::command) break;
            last = entry.at.index;
        }
        return last;
    }
    /// Sets the last entry that the log held when the node started. An earlier process may have
    /// applied the entries up to there, so watches receive them as a replay.
    void set_recovered(log_id last) noexcept { recovered_ = last; }
    /// Reports `entry` to every watch. The state machine has applied the log up to `applied`.
    /// `omits_new` leaves out the watches that have not seen the previous entry.
    void report_entry(const entry_view& entry, byte_span reply, index_t applied,
                      bool omits_new = false) noexcept {
        const bool replay = entry.at.index <= recovered_.index && entry.at.term <= recovered_.term;
        for (listener* each : all_) {
            if (omits_new && each->seen.next() < entry.at.index) continue;
            each->seen = entry.at.index;
            if (each->on_entry != nullptr) each->on_entry(*each, entry, reply, replay, applied);
        }
    }
    /// Calls `on_skipped` for each watch that has not seen all entries up to `applied`.
    void report_state(index_t applied) noexcept {
        for (listener* each : all_) {
            if (each->on_skipped == nullptr || each->seen >= applied) continue;
            each->on_skipped(*each, each->seen.next(), applied, applied <= recovered_.index);
            each->seen = applied;
        }
    }

    /// Returns the term of the leadership that was last gained, or 0 if it was lost.
    term_t term_led() const noexcept { return term_led_; }
    void gain(term_t term) noexcept {
        term_led_ = term;
        if (!holds_leadership_) release_leadership();
    }
    void lose() noexcept { gain({}); }
    /// Postpones the reports of gain() and lose(), because a step starts on another thread.
    void hold_leadership() noexcept { holds_leadership_ = true; }
    /// Reports how the leadership differs from the last report.
    void release_leadership() noexcept {
        holds_leadership_ = false;
        if (term_reported_ == term_led_) return;
        if (term_reported_) report_leadership(false, term_reported_);
        term_reported_ = term_led_;
        if (term_reported_) report_leadership(true, term_reported_);
    }

    void report_stop(error cause) noexcept {
        while (stop_listeners_ != nullptr) {
            auto& first = static_cast<listener&>(*stop_listeners_);
            stop_listeners_ = first.next;
            first.on_stop(first, cause);
        }
    }

private:
    void report_leadership(bool gained, term_t term) noexcept {
        for (listener* each : all_) {
            if (each->on_leadership != nullptr) each->on_leadership(*each, gained, term);
        }
    }

    lean_vector<listener*> all_;
    signal_receiver* receivers_ = nullptr;
    operation* stop_listeners_ = nullptr;
    bool has_watches_ = false, holds_leadership_ = false;
    log_id recovered_;
    term_t term_led_, term_reported_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
