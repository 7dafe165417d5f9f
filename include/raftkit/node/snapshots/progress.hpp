#pragma once
// How far each snapshot is that is being saved, sent, received or restored here, and when observers
// hear of it. Of each use there is one at a time, but of sends one a peer.

#include <algorithm>
#include <optional>
#include <utility>

#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct snapshot_move {
    bulk_use use{};
    node_id peer;  // send and receive: the other side
    snapshot_id id;
    u64 bytes = 0, bytes_total = 0;  // total 0: not known yet
    instant began{}, report_at{};
};

namespace detail {

template <class Parts>
class snapshots_on_their_way {
public:
    explicit snapshots_on_their_way(Parts& parts) noexcept : parts_(parts) {}

    // Goes on with what moves already, if it is the same snapshot.
    void begin(snapshot_move what) {
        snapshot_move* known = moving(what.use, what.peer);
        if (known != nullptr && known->id == what.id) return;
        if (known == nullptr) known = &moving_.emplace_back();
        what.began = parts_.now;
        what.report_at = parts_.now + parts_.options.progress_interval;
        *known = what;
        waiting_.erase_if([&](const auto& each) { return same_way(each, what); });
    }
    // Called again and again while it can't start; a short wait is not reported.
    void waits(snapshot_move what, error why) {
        auto known = first_where(waiting_, [&](const auto& each) { return same_way(each, what); });
        what.began = parts_.now;
        what.report_at = parts_.now + parts_.options.progress_interval;
        if (known == waiting_.end()) {
            waiting_.emplace_back(what);
        } else if (known->id != what.id) {
            *known = what;
        } else if (parts_.now >= known->report_at) {
            known->report_at = what.report_at;
            report(*known, why);
        }
    }
    void note(bulk_use use, u64 bytes, node_id peer = {}) {
        snapshot_move* one = moving(use, peer);
        if (one == nullptr) return;
        // What got lost is sent again, and is no more than there is.
        one->bytes = one->bytes_total != 0 ? std::min(bytes, one->bytes_total) : bytes;
        if (parts_.now < one->report_at) return;
        one->report_at = parts_.now + parts_.options.progress_interval;
        report(*one);
    }
    // All of it is there: reported however short the way was. Returns how long it took.
    duration arrived(bulk_use use, u64 bytes, node_id peer = {}) {
        std::optional<snapshot_move> gone = end(use, peer);
        if (!gone) return {};  // it was here already
        gone->bytes = gone->bytes_total = bytes;
        report(*gone);
        return parts_.now - gone->began;
    }
    // Well or not; nothing if it never began.
    std::optional<snapshot_move> end(bulk_use use, node_id peer = {}) noexcept {
        snapshot_move* known = moving(use, peer);
        if (known == nullptr) return std::nullopt;
        const snapshot_move gone = *known;
        moving_.erase(moving_.begin() + (known - moving_.data()));
        return gone;
    }
    void end_all(bulk_use use) noexcept {
        moving_.erase_if([use](const auto& each) { return each.use == use; });
        waiting_.erase_if([use](const auto& each) { return each.use == use; });
    }

    const snapshot_move* find(bulk_use use, node_id peer = {}) const noexcept {
        const auto at = first_where(moving_, [&](const auto& each) {
            return each.use == use && (use != bulk_use::send || each.peer == peer);
        });
        return at != moving_.end() ? &*at : nullptr;
    }

private:
    snapshot_move* moving(bulk_use use, node_id peer) noexcept {
        return const_cast<snapshot_move*>(std::as_const(*this).find(use, peer));
    }
    static bool same_way(const snapshot_move& one, const snapshot_move& other) noexcept {
        return one.use == other.use && one.peer == other.peer;
    }
    void report(const snapshot_move& one, error why_it_waits = {}) {
        parts_.notify(snapshot_progress{one.use, one.id, one.peer, one.bytes, one.bytes_total,
                                        parts_.now - one.began, why_it_waits});
    }

    Parts& parts_;
    detail::lean_vector<snapshot_move> moving_, waiting_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
