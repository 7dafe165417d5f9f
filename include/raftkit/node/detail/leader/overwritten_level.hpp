#pragma once
// A raise of the level that was overwritten stays in the log's files, and the first release refuses
// every list that it meets there. So who has one saves and compacts until it is gone. Raft context
// only.

#include <atomic>

#include <raftkit/node/parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class overwritten_raise {
public:
    explicit overwritten_raise(Parts& parts) noexcept : parts_(parts) {}
    overwritten_raise(overwritten_raise&&) = delete;

    // The highest level of the lists that the log's files have held.
    void stored(u32 level) noexcept { level_ = level; }
    // After the batch that puts this list into the log, or takes later ones out.
    void in_force(const configuration& now) noexcept {
        if constexpr (possible) {
            if (now.level == 1 && level_ > 1) parts_.storage.shed_superseded();
            held_ = now.level == 1 && parts_.storage.holds_superseded();
        }
        level_ = now.level;
    }
    bool held() const noexcept { return held_; }
    void advance() noexcept {
        if constexpr (possible) {
            if (held_) save();
        }
    }

private:
    static constexpr bool possible = keeping_store<typename Parts::store_type> &&
                                     need::storage_shed_superseded<typename Parts::storage_type> &&
                                     need::storage_holds_superseded<typename Parts::storage_type>;

    struct save_request : snapshot_ticket {
        std::atomic<bool> under_way{false};
    };

    // Less and less often: a peer that lags may keep the log for long.
    [[gnu::cold]] void save() noexcept {
        held_ = parts_.storage.holds_superseded();
        const bool may = parts_.phase == node_phase::serving && !parts_.closing &&
                         parts_.now >= again_at_ && parts_.core->applied() >= parts_.core->commit();
        if (!held_ || !may || request_.under_way.exchange(true)) return;
        pause_ = std::clamp(pause_ * 2, parts_.options.election_timeout_max, minutes(60));
        again_at_ = parts_.now + pause_;
        request_.what = operation::kind::snapshot;
        request_.trailing = 0;
        request_.finish = [](operation& self, error, byte_span) noexcept {
            static_cast<save_request&>(self).under_way = false;
        };
        parts_.inbox.submit(request_);
    }

    Parts& parts_;
    u32 level_ = 1;
    bool held_ = false;
    instant again_at_{};
    duration pause_{};
    save_request request_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
