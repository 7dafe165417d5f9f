#pragma once
// The follower's side of an install: it decides about offers, fetches what it lacks, verifies it
// into the store and leads it through the restore. Raft §7. The core keeps
// the gates, this class keeps the bytes.
//
// Its phases are those of install_phase.hpp:
//
//   accept -> asking, go -> creating .. publishing -> deciding, received -> restoring
//   restore_ended -> filled, committed -> answered -> none; cancel, or an error -> none
//
// Comparing copies what snapshots here hold already (copy_plan.hpp, receiver/copy.hpp).
//
// Fetching keeps at most snapshot_window_chunks pieces asked for or in memory, in `slots_`: chunks
// below `next_` that are in no slot are in the store, so nothing grows with the snapshot and a
// hostile manifest reserves nothing. After a loss, a reconnect or a change of leader only slots are
// asked for again: that is the resume. After a restart, or when a leader was silent for too long,
// the store's writer knows what is staged (resumable_writer), and only the rest is asked for. A
// piece that no slot asked for, or that differs in place or length from what the manifest says, is
// dropped.
//
// Calling convention as in coordinator.hpp. What the driver must call, beside advance() and
// stepped():
//   accept         effect accept_snapshot
//   go, refuse     in phase `asking`, before the turn ends: what coordinator.install_began said
//   piece          after core.admits()
//   received       after order::report_received: core.snapshot_received's answer
//   restore_ended  the restore job is filled, or failed
//   committed      after the restore writer's commit() and core.snapshot_restored
//   answered       when snapshot_done leaves
//   cancel         effect cancel_accept, with the commit index
//   log_reached    when the stable index rose: the marker `installing` goes only when the log
//                  reaches the snapshot; until then a crash leaves a log that ends before it

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/actions.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/snapshot/copy_plan.hpp>
#include <raftkit/snapshot/detail/install_phase.hpp>
#include <raftkit/snapshot/install_rules.hpp>
#include <raftkit/snapshot/jobs/receive_job.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/offer.hpp>
#include <raftkit/snapshot/options.hpp>
#include <raftkit/snapshot/pins.hpp>
#include <raftkit/snapshot/transfer_chunks.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct receive_counts {
    u64 pieces = 0, dropped = 0, asked_again = 0, bytes = 0;
    u64 reused = 0;  // chunks that an earlier install had staged, or a snapshot here held
};

template <class Store>
class receiver {
public:
    // retry_after: the least silence after which wants are repeated. piece_bytes_max:
    // message_bytes_max.
    receiver(Store& store, detail::install& install, snapshot_pins& pins,
             const snapshot_options& options, u64 incarnation, duration retry_after,
             u32 piece_bytes_max, completion_port to)
        : store_(&store),
          install_(&install),
          pins_(&pins),
          options_(options),
          incarnation_(incarnation),
          retry_after_(retry_after),
          piece_bytes_max_(piece_bytes_max),
          port_(to) {}
    receiver(receiver&&) = delete;

    // Asked about each offer: why the machine could do nothing with that snapshot, or ok.
    using readable_fn = error (*)(const snapshot_manifest&) noexcept;
    void ask_first(readable_fn readable) noexcept { readable_ = readable; }

    // The store may hold what an earlier process staged.
    void opened(instant now) noexcept {
        moved_at_ = now;
        staged_ = true;
    }
    // What is staged only saves time, so it gives way to the log and to saves.
    void space_ran_out() noexcept { space_ran_out_ = staged_; }
    void reconfigure(const snapshot_options& options) noexcept { options_ = options; }
    [[gnu::cold]] void accept(const accept_snapshot& offered, index_t commit,
                              const kept_snapshots& kept, instant now, snapshot_actions& out);
    void go(instant now, snapshot_actions& out);
    void refuse(snapshot_actions& out);
    void piece(node_id from, const snapshot_piece& got, instant now, snapshot_actions& out);
    void received(bool restore, snapshot_actions& out);
    // `file`: of damage, if the store can tell.
    void restore_ended(error status, snapshot_actions& out, std::string file = {});
    void committed(snapshot_id id) noexcept;
    void answered(snapshot_id id, install_status status, snapshot_actions& out);
    // `closing`: the next process goes on with what is here.
    void cancel(snapshot_id id, index_t commit, snapshot_actions& out, bool closing = false);
    void log_reached(index_t stable, snapshot_actions& out);

    void peer_changed(node_id peer, bool reachable, instant now, snapshot_actions& out);
    bool owns(const operation* job) const noexcept;
    void stepped(const operation* job, instant now, snapshot_actions& out);
    void advance(instant now, snapshot_actions& out);
    instant deadline() const noexcept;

    detail::install_phase phase() const noexcept { return install_->phase(); }
    snapshot_id id() const noexcept { return manifest_.meta.id; }
    // Of what was accepted last: the leader, what it offered, and how much of it is in the store.
    node_id from() const noexcept { return from_; }
    const snapshot_meta& offered() const noexcept { return manifest_.meta; }
    u64 bytes_stored() const noexcept { return bytes_stored_; }
    const receive_counts& counts() const noexcept { return counts_; }
    // Chunks asked for or in memory; the bound of the latter.
    std::size_t outstanding() const noexcept { return slots_.size(); }
    bool idle() const noexcept { return !install_->runs() && retiring_.empty() && !job_; }

private:
    using phase_t = detail::install_phase;
    struct slot {
        transfer_chunk place;
        node_id source;
        instant asked_at;
        enum state_t : u8 { asked, held, writing } state = asked;  // held: in memory
        bool again = false;  // asked for more than once: its answer says nothing of the link
    };

    // The first pieces come on the heels of their offer, and often in one turn with it, before its
    // effect is carried out.
    struct early_piece {
        node_id from;
        snapshot_piece got;
        buffer keep;  // what `got` points to
    };

    install_stage stage() const noexcept;
    bool uses_leftovers() const noexcept {
        return need::leftover_store<Store> && options_.snapshot_reuse;
    }
    duration gap_max() const noexcept { return options_.snapshot_lease / 8; }
    [[gnu::cold]] void begin(const accept_snapshot& effect, offered_snapshot offered,
                             const kept_snapshots& kept);
    [[gnu::cold]] void create(instant now, snapshot_actions& out);
    void keep_early(node_id from, const snapshot_piece& got);
    void fill_window(instant now, snapshot_actions& out);
    void want(slot& one, instant now, snapshot_actions& out);
    void ask_again(instant now, snapshot_actions& out);
    instant retry_at() const noexcept;
    void write_held(snapshot_actions& out);
    void written(instant now, snapshot_actions& out);
    void began(instant now, snapshot_actions& out);
    void reuse(instant now, snapshot_actions& out);
    void want_digests(instant now, snapshot_actions& out);
    void digests_came(node_id from, const snapshot_piece& got, instant now, snapshot_actions& out);
    void give_up_digests(instant now, snapshot_actions& out);
    node_id source_of(const transfer_chunk& one) const noexcept;
    void drop_holder(node_id gone, instant now, snapshot_actions& out);
    void drop_late_holders(instant now, snapshot_actions& out);
    instant holder_late_at() const noexcept;
    void go_on(instant now, snapshot_actions& out);
    void run(typename receive_job<Store>::command_t command, snapshot_actions& out);
    void obeyed(instant now, snapshot_actions& out);
    [[gnu::cold]] void retired(const operation* job, snapshot_actions& out);
    [[gnu::cold]] void decide(bool published, snapshot_actions& out);
    void fail(install_status status, snapshot_actions& out, error why = {});
    void close(bool installed, snapshot_actions& out);
    instant forget_at() const noexcept;

    using job_t = receive_job<Store>;
    static constexpr u32 digest_wants_max = 4;  // of the same; then it is as if there were none

    Store* store_;
    detail::install* install_;
    snapshot_pins* pins_;
    snapshot_options options_;
    u64 incarnation_;
    duration retry_after_;
    u32 piece_bytes_max_;
    readable_fn readable_ = nullptr;
    completion_port port_;

    node_id from_;
    term_t term_;
    snapshot_manifest manifest_;
    bool stored_ = false;  // listed here under this very id
    std::vector<node_id> connected_;
    std::vector<node_id> holders_;  // who has it beside the leader, and has not let us down
    detail::lean_vector<section_plan> plan_;
    struct {
        u32 section = 0;
        u64 chunk = 0;   // of the section: the first that was not looked at
        u64 wanted = 0;  // chunks whose digests are to come; 0: none
        u32 asked = 0;   // how often
        instant asked_at{};
    } copying_;
    // What was put together for it was wrong: next time every byte is the leader's.
    snapshot_id distrusted_;
    transfer_chunks chunks_;
    detail::lean_vector<slot> slots_;
    detail::lean_vector<early_piece> early_;  // until the end of the turn in which they came
    detail::lean_vector<chunk> held_;         // arrived, not yet handed to the job
    u64 next_ = 0;                            // first chunk that was never in a slot
    u64 credit_ = 0;                          // chunks that come unasked
    u64 written_ = 0;                         // chunks in the store, and their bytes
    u64 bytes_stored_ = 0;
    instant moved_at_{};          // the last progress of the transfer
    bool staged_ = false;         // an install ended early, and nobody has gone on with it
    bool space_ran_out_ = false;  // since then
    snapshot_id left_;            // which one that was, if it was of this process
    duration retry_gap_;          // of silence, before wants are repeated; doubled each time
    duration usual_gap_;          // what it is when something came
    detail::owned<job_t> job_;
    // Cancelled, their last step still to come.
    detail::lean_vector<detail::owned<job_t>> retiring_;
    detail::lean_vector<snapshot_id> unsettled_;
    receive_counts counts_;
};

RAFTKIT_NAMESPACE_END

#include <raftkit/snapshot/receiver/accept.hpp>
#include <raftkit/snapshot/receiver/copy.hpp>
#include <raftkit/snapshot/receiver/fetch.hpp>
#include <raftkit/snapshot/receiver/finish.hpp>
