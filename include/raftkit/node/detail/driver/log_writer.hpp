#pragma once
// Passes the core's writes, reads and compactions to the storage, and tracks which writes are
// durable.
//
// A first start writes bootstrap records before the core exists. They use the first tickets, so the
// log writer shifts the core's tickets past them, and shifts them back when the storage answers.
//
// Invariants: the durable ticket never decreases, and the core starts only after the bootstrap
// records are durable. Event loop only.

#include <raftkit/node/detail/components/storage_adapter.hpp>
#include <raftkit/node/detail/driver/node_state.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Storage, class Policies>
class log_writer {
public:
    log_writer(node_state& state, Storage& storage, Policies& policies) noexcept
        : state_(state), storage_(storage), policies_(policies) {}

    /// Reserves the tickets up to `last` for the bootstrap records.
    void reserve_bootstrap_tickets(ticket last) noexcept { bootstrap_ticket_ = last; }
    bool bootstrap_is_durable() const noexcept { return durable_ >= bootstrap_ticket_; }
    ticket to_storage_ticket(ticket id) const noexcept {
        return {id.value + bootstrap_ticket_.value};
    }
    /// Returns 0 for the ticket of a bootstrap record.
    ticket to_core_ticket(ticket id) const noexcept {
        return {id.value - std::min(id, bootstrap_ticket_).value};
    }

    /// Writes `batch`. Returns the storage's answer if it contains progress or an error.
    std::optional<persisted> write(const persist_batch& batch) noexcept {
        RAFTKIT_ASSERT(state_.storage_open);
        for (const run_view& entries : batch.append) {
            state_.appended_entries += entries.count;
            state_.appended_bytes += entries.bytes;
            state_.appended_at = state_.now;
        }
        const persisted done = storage_.persist(batch);
        return done.upto > durable_ || done.status ? std::optional(done) : std::nullopt;
    }

    void load_and_compact(effects& todo) noexcept {
        if (todo.has & effects::loading) {
            for (const load_request& request : todo.load) storage_.load(request);
        }
        if (!(todo.has & effects::rarely) || !todo.rare.compact) return;
        storage_.compact(*todo.rare.compact);
        raftkit::tell(policies_.observer, compacted{todo.rare.compact->at.index.next()});
    }

    /// Starts the gathered writes. Returns the storage's answer if it contains anything new.
    std::optional<persisted> flush() noexcept {
        if (!state_.storage_open) return std::nullopt;
        const std::optional<persisted> done = storage_adapter::flush(storage_);
        // A compaction has no ticket, and shows only as a change of the log's size.
        const bool resized = done && done->log_bytes != 0 && done->log_bytes != state_.log_bytes;
        return done && (done->upto > durable_ || done->status || resized) ? done : std::nullopt;
    }

    /// Decides whether the flush should wait until the end of the iteration. A leader defers a
    /// blocking flush so that it answers its clients first. A follower flushes at once, because its
    /// leader is waiting for the acknowledgement.
    bool try_defer_flush() noexcept {
        return flush_deferred_ = storage_adapter::flush_blocks(storage_) && state_.leads();
    }
    bool flush_is_deferred() const noexcept { return flush_deferred_; }
    std::optional<persisted> run_deferred_flush() noexcept {
        RAFTKIT_ASSERT(flush_deferred_);
        flush_deferred_ = false;
        if (before_blocking_ != nullptr) before_blocking_(before_blocking_context_);
        return flush();
    }
    /// Sets the function that runs before a deferred flush blocks the event loop.
    void before_blocking(void (*callback)(void*) noexcept, void* context) noexcept {
        before_blocking_ = callback;
        before_blocking_context_ = context;
    }

    /// Records an answer of the storage, and reports it to the observer and the throttle.
    void record(const persisted& done) noexcept {
        if (done.log_bytes != 0) state_.log_bytes = done.log_bytes;
        raftkit::tell(policies_.observer, log_persisted{done.upto, done.log_bytes, done.write,
                                                        done.sync, done.status, done.compact});
        if constexpr (log_watching_throttle<bare<decltype((policies_.throttle))>>) {
            const duration took = done.write + done.sync;
            if (done.upto > durable_ && took > duration{})
                policies_.throttle.log_synced(took, state_.now);
        }
        durable_ = std::max(durable_, done.upto);
    }

    /// Runs the storage's periodic work. Returns true if that work may have failed, which only a
    /// flush reveals.
    bool tick() noexcept {
        if (state_.storage_open) next_tick_ = storage_adapter::tick(storage_, state_.now);
        return need::storage_tick<Storage> && next_tick_ <= state_.now;
    }
    instant deadline() const noexcept {
        return need::storage_tick<Storage> && state_.storage_open ? next_tick_ : never;
    }
    /// Returns how often the storage has failed to preallocate a file since the last call.
    u64 take_prepare_failures() noexcept {
        const u64 total = std::max(storage_adapter::prepare_failures(storage_), prepare_failures_);
        return total - std::exchange(prepare_failures_, total);
    }

private:
    node_state& state_;
    Storage& storage_;
    Policies& policies_;
    ticket bootstrap_ticket_, durable_;
    bool flush_deferred_ = false;
    void (*before_blocking_)(void*) noexcept = nullptr;
    void* before_blocking_context_ = nullptr;
    instant next_tick_{};
    u64 prepare_failures_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
