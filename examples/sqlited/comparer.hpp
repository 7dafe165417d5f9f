#pragma once
// Compares the replicas' content at one log index, while writes continue.
//
//   leader       proposes a mark                     proposes a claim: its digest at the mark
//   log          ---[mark]------- writes -------------------[claim]------- writes ---
//   each member  opens a read transaction, and              compares the claim with
//                scans it on a background thread            its own digest
//
// The library's `digest_interval` uses the same two entries, but calls `digest()` on the apply
// thread, where a scan of the whole database would stall every write.
//
// Both entries hold one empty statement, whose parameters carry the numbers, and are told apart by
// a header byte that 0.1 and 0.2 ignore. A member of those releases executes them without effect.

#include <atomic>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "state_file.hpp"

namespace sqlited {

/// The header byte that makes a log entry part of a comparison. Unknown values are ignored.
enum class comparison_step : u8 { none, mark, claim };

/// This node's view of one comparison.
struct comparison {
    u64 id = 0;                        ///< Chosen at random by the proposer of the mark.
    raftkit::index_t at;               ///< The mark's index; 0 before the first comparison.
    std::optional<u64> digest;         ///< Set when this node's scan has succeeded.
    raftkit::error failure;            ///< Set when this node's scan has failed.
    std::optional<u64> leader_digest;  ///< Set when the claim has been applied.
    raftkit::node_id leader;           ///< The proposer of the claim.

    bool scan_finished() const noexcept { return digest || failure; }
    bool differs() const noexcept { return digest && leader_digest && digest != leader_digest; }
};

/// Returns the log entry that starts a comparison.
std::string mark_entry(u64 id);
/// Returns the log entry that publishes the digest which `leader` computed for the mark `at`.
std::string claim_entry(raftkit::index_t at, u64 digest, raftkit::node_id leader);

/// Takes part in the newest comparison. Thread-safe.
class comparer {
public:
    /// `on_change` receives every change of state, in order, on the apply thread or on the scan
    /// thread. It must not block or call this object.
    explicit comparer(std::function<void(const comparison&)> on_change);
    comparer(comparer&&) = delete;
    ~comparer() { stop(); }

    /// Starts to scan `state`, which was opened right after the mark was applied. A scan that is
    /// still running fails with `busy`, so a node that replays many marks holds only two states.
    void apply_mark(raftkit::index_t at, std::string_view body,
                    raftkit::result<pinned_state> state);
    /// Records the leader's digest. A claim for a mark that this process has not applied, for
    /// example because of a restart or a snapshot, is ignored.
    void apply_claim(std::string_view body);
    /// Cancels the scan and waits for its thread. `on_change` is not called afterwards.
    void stop();

private:
    void scan_until_stopped();

    std::function<void(const comparison&)> on_change_;
    std::mutex mutex_;
    std::condition_variable wake_;
    comparison newest_;
    std::optional<pinned_state> unscanned_;
    bool stopped_ = false;
    std::atomic<bool> cancelled_{false};  // The running scan is no longer wanted.
    std::thread scanner_;
};

}  // namespace sqlited
