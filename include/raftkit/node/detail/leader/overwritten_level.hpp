#pragma once
// A configuration entry that raised the feature level can be overwritten by a later leader and
// still remain in the log's files. Version 0.1 rejects a log that contains such an entry anywhere,
// so the entry would prevent a downgrade. This duty takes snapshots and compacts the log until the
// entry is gone.
//
// Invariant: this duty has at most one snapshot request in progress.

#include <atomic>

#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/concepts/storage.hpp>
#include <raftkit/node/detail/leader/leader_duty.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Storage, class Store>
class overwritten_level : public leader_duty {
public:
    explicit overwritten_level(const auto& context) noexcept
        : leader_duty(context.state), storage_(context.storage) {}

    /// Sets the highest feature level that recovery found in the log's files.
    void set_stored_level(u32 level) noexcept { level_ = level; }

    void on_configuration_change() noexcept {
        const u32 level = state_.core->members().level;
        if constexpr (supported) {
            if (level == 1 && level_ > 1) storage_.shed_superseded();
            still_on_disk_ = level == 1 && storage_.holds_superseded();
        }
        level_ = level;
    }
    void advance() noexcept {
        if constexpr (supported) {
            if (still_on_disk_) request_snapshot();
        }
    }
    void describe(node_status& into) const noexcept {
        into.holds_overwritten_raise = still_on_disk_;
    }

private:
    static constexpr bool supported = keeping_store<Store> &&
                                      need::storage_shed_superseded<Storage> &&
                                      need::storage_holds_superseded<Storage>;

    struct snapshot_request : snapshot_ticket {
        std::atomic<bool> running{false};
    };

    // Requests a snapshot, so that compaction removes the overwritten entry. The pause between
    // requests doubles, because a lagging peer can prevent the compaction for a long time.
    [[gnu::cold]] void request_snapshot() noexcept {
        still_on_disk_ = storage_.holds_superseded();
        const bool due = state_.phase == node_phase::serving && !state_.closing &&
                         state_.now >= retry_at_ && state_.core->applied() >= state_.core->commit();
        if (!still_on_disk_ || !due || request_.running.exchange(true)) return;
        pause_ = std::clamp(pause_ * 2, state_.options.election_timeout_max, minutes(60));
        retry_at_ = state_.now + pause_;
        request_.what = operation::kind::snapshot;
        request_.trailing = 0;
        request_.finish = [](operation& request, error, byte_span) noexcept {
            const bool was_running =
                static_cast<snapshot_request&>(request).running.exchange(false);
            RAFTKIT_ASSERT(was_running);
        };
        state_.inbox.submit(request_);
    }

    Storage& storage_;
    u32 level_ = 1;
    bool still_on_disk_ = false;
    instant retry_at_{};
    duration pause_{};
    snapshot_request request_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
