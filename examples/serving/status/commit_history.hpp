#pragma once
// Remembers when entries were committed, so that a follower's lag can be given in seconds.

#include <algorithm>
#include <cstddef>
#include <deque>

#include <raftkit/base/instant.hpp>
#include <raftkit/core/types.hpp>

namespace serving {

/// Samples the commit index at most once a second, and keeps the samples of at least an hour.
class commit_history {
public:
    static constexpr std::size_t samples_max = 3600;

    /// Records that `commit` is the commit index at `now`. Call it in every event-loop iteration.
    void record(raftkit::index_t commit, raftkit::instant now) {
        if (now < next_sample_at_ || (!samples_.empty() && commit <= samples_.back().commit))
            return;
        if (samples_.size() == samples_max) samples_.pop_front();
        samples_.push_back({commit, now});
        next_sample_at_ = now + raftkit::seconds(1);
    }

    /// Returns the age of the oldest sample that has entries after `match`, or 0 if there is none.
    raftkit::duration lag_of(raftkit::index_t match, raftkit::instant now) const {
        const auto lacked = std::ranges::upper_bound(samples_, match, {}, &sample::commit);
        return lacked == samples_.end() ? raftkit::duration{} : now - lacked->at;
    }

private:
    struct sample {
        raftkit::index_t commit;
        raftkit::instant at;
    };
    std::deque<sample> samples_;
    raftkit::instant next_sample_at_{};
};

}  // namespace serving
