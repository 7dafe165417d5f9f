#pragma once
// The snapshots of a node, as its driver sees them. The manager carries out what the snapshot state
// machines order, owns their jobs on the work executor, and asks the policies (trigger, compaction,
// retention, throttle, conflict).
//
//   core's effects ----> ship, accept, cancel, restore --> coordinator / sender / receiver
//   snapshot_step -----> stepped -----------------------^        | snapshot_actions
//   progress of apply -> captured, filled, committed ---^        v
//                                    orders, first to last: jobs, captures, inputs of the core
//                                    offers and pieces: the transport
//
// What happens is told in the files of snapshots/: save, ship, install, compact, durable; turn
// carries it out. The calling conventions are those of snapshot/{coordinator,sender,receiver}.hpp.
// Raft context only.

#include <memory>
#include <optional>
#include <vector>

#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/delta_states.hpp>
#include <raftkit/node/detail/apply/durable_marks.hpp>
#include <raftkit/node/detail/snapshots/none.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/node/restart_cost.hpp>
#include <raftkit/node/snapshots/progress.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/compaction/keep.hpp>
#include <raftkit/policy/snapshot_quota.hpp>
#include <raftkit/snapshot/catch_up.hpp>
#include <raftkit/snapshot/coordinator.hpp>
#include <raftkit/snapshot/detail/install_phase.hpp>
#include <raftkit/snapshot/jobs/consolidate_job.hpp>
#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>
#include <raftkit/snapshot/jobs/store_queue.hpp>
#include <raftkit/snapshot/receiver.hpp>
#include <raftkit/snapshot/scrubber.hpp>
#include <raftkit/snapshot/sender.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Parts>
class snapshot_manager {
public:
    using machine = typename Parts::machine_type;
    using store = typename Parts::store_type;
    using image = image_of<machine>;
    using writer = restore_writer_of<machine>;

    explicit snapshot_manager(Parts& parts);
    snapshot_manager(snapshot_manager&&) = delete;

    // ---- life ----
    void listed(const std::vector<snapshot_manifest>& listing);
    void starts_at(index_t applied) noexcept;
    // The start plan's restore: into the machine before anything is applied. Then done() of
    // opening.
    void restore_at_open(const snapshot_meta& of);
    void serving(bool on);
    void close(instant deadline);
    // No job is with an executor, nothing waits for one.
    bool idle() const noexcept;
    // Cancels whatever may be cancelled, so that idle() comes soon.
    void cancel_all();
    // Nothing goes on here any more: what other groups wait for is theirs.
    void give_back() noexcept;

    // ---- requests and effects ----
    void request(snapshot_ticket& waiter);
    void cancel_asked();
    void give_up(error why) { coordinator_.give_up(why, actions_); }
    void effect(snapshot_effect& what);
    void want(node_id from, const snapshot_want& wanted);
    void piece(node_id from, const snapshot_piece& got);
    [[gnu::cold]] void heard_done(node_id from, const snapshot_done& done);
    void peer_changed(node_id peer, bool reachable);
    void stepped(const snapshot_step& step);

    // ---- progress ----
    // After a step of the machine queue; before its progress is cleared.
    void machine_moved(typename applier<machine>::progress_t& moved);
    void stable_reached(index_t stable);
    void role_changed(bool leads);
    // Entries up to there can't be read any more: the log is to begin after them.
    void leave_behind(index_t corrupt);
    void log_archived() noexcept { ask_compaction_ = true; }
    // The log had no room for so much: a snapshot may give it some.
    void log_refused(u64 bytes) noexcept {
        refused_bytes_ = std::max(refused_bytes_, bytes);
        ask_trigger_ = ask_compaction_ = true;
    }
    // Not called by log_refused(): there the log's next file may just be on its way.
    void disk_is_full() noexcept { receiver_.space_ran_out(); }
    void advance();
    instant deadline() const noexcept;
    void reconfigure();

    const coordinator& saves() const noexcept { return coordinator_; }
    bool installing() const noexcept { return install_.runs(); }
    snapshot_activity activity() const noexcept;
    bool restoring_at_open() const noexcept { return opening_; }
    error open_failure() const noexcept { return open_failure_; }
    // Instead of failing: the core waits for a leader's snapshot, and the damaged one goes.
    void wait_for_install();
    // What of the disk was to blame for it, if anything.
    const std::optional<damage>& open_damage() const noexcept { return open_damage_; }
    // An in_place_machine that is neither what it was nor what it was to be: until an install.
    error machine_lost() const noexcept { return machine_lost_; }
    // Whether stable_reached() has anything to tell; most nodes never install.
    bool watches_stable() const noexcept { return watches_stable_; }
    // Requires: a restore is being committed.
    term_t restoring_term() const noexcept { return restoring_.of.id.at.term; }

private:
    static constexpr bool incremental = incremental_machine<machine> && chaining_store<store>;
    static constexpr duration measure_every = seconds(60);
    static constexpr u64 free_for_votes_bytes = u64{4} << 20;
    using progress_t = typename applier<machine>::progress_t;
    using save_t = save_job<image, store>;
    using restore_t = restore_job<writer, store>;
    // Lets images, and writers with old states in them, die on the work executor.
    struct drop_job : work_job {
        drop_job(std::optional<image> state, std::vector<writer> more, completion_port to)
            : work_job(&run_job_step<drop_job>, to, bulk_use::save),
              held(std::move(state)),
              writers(std::move(more)) {}
        void step() noexcept {
            held.reset();
            writers.clear();
            done = true;
        }
        std::optional<image> held;
        std::vector<writer> writers;
    };

    // ---- snapshots/turn.hpp ----
    void execute();
    void carry_out(snapshot_order& what) {
        what.visit([this](auto& order) { this->on(order); });
    }
    bool make_calls();
    void note_leaving();
    void run(work_job& job);
    void start(work_job& job);
    void on(order::run_job& what);
    void on(order::expedite_job& what);
    void let_go(std::optional<image> gone, std::vector<writer> writers = {});
    // Nothing begins any more but the last save.
    bool closing() const noexcept { return close_at_ != never; }

    // ---- snapshots/save.hpp ----
    void ask_trigger();
    growth facts() const noexcept;
    index_t slowest_match() const noexcept;
    bool log_takes(u64 bytes) const noexcept;
    bool log_is_full() noexcept;
    bool save_gives_room(const kept_snapshots::entry* newest) const noexcept;
    void note_replacement(progress_t& moved);
    void on(order::capture&);
    void capture();
    void captured(progress_t& moved);
    void on(order::start_save& what);
    void on(order::cancel_save&) { cancel_save(); }
    void cancel_save();
    void on(order::drop_image&) { drop_image(); }
    void drop_image();
    void save_stepped();
    void on(order::report_published& what);
    void on(order::finish_ticket& what);
    void on(order::save_failed& what);
    [[gnu::cold]] void report_save_failed(error why);
    const image* since() noexcept;
    void keep_state(progress_t& moved);
    void state_saved(bool well);
    void consolidate();
    bool consolidated(const operation* job);
    void stop_consolidating();
    i64 unix_ms() const noexcept {  // 0 without such a clock
        return parts_.clocks.unix_ns != nullptr ? parts_.clocks.unix_ns() / 1'000'000 : 0;
    }
    u64 stored_bytes(const snapshot_manifest& of) const noexcept {
        if constexpr (sized_store<store>) return parts_.snapshots.stored_bytes(of);
        return 0;
    }

    // ---- snapshots/ship.hpp ----
    void ship(const ship_snapshot& what);
    void send(const ship_snapshot& what);
    void stop_shipping(node_id to);
    void watch_followers();
    void on(order::report_ship_ended& what);

    // ---- snapshots/install.hpp ----
    [[gnu::cold]] void accept(const accept_snapshot& offered);
    void ask_conflict();
    [[gnu::cold]] void install_stored(const snapshot_manifest& stored);
    void on(order::report_received& what);
    void on(order::report_accept_failed& what);
    void install_ended(bool installed);
    void on(order::start_restore& what);
    void past_gate();
    void begin_restore(const snapshot_meta& of);
    [[gnu::cold]] void restore_begun(progress_t& moved);
    void restore_stepped();
    void on(order::report_filled& what);
    void commit_restore();
    [[gnu::cold]] void restored(duration pause);
    void on(order::cancel_restore&) { cancel_restore(); }
    void cancel_restore();
    void restore_gone();
    [[gnu::cold]] void restore_failed(error how, std::string file = {});
    [[gnu::cold]] void open_restore_failed(const snapshot_meta& of, error why,
                                           const std::string& file);
    [[gnu::cold]] bool fall_back(snapshot_id from);
    bool in_place() const noexcept { return restores_in_place(parts_.machine); }

    // ---- snapshots/compact.hpp ----
    void ask_compaction(snapshot_actions::compaction by);
    log_shape shape() const noexcept;
    void wake_policies();
    instant policies_wake_at() const noexcept;
    void ask_retention(bool held_alone);
    void on(order::remove_snapshot& what);
    void on(order::settle_snapshot& what);
    void on(order::quarantine_snapshot& what);
    void on(order::forget_staged&);
    void store_called();
    void note_damage(const store_outcome& seen);
    void scrubbed();
    void measure();
    bool measures() const noexcept {
        return measured_store<store> && is_heard<disk_measured>(parts_.policies.observer);
    }
    // Whether the policy is asked, and woken. Past its time a closing node gives up nothing more:
    // its last save may have ended before it was read back.
    bool compacts() const noexcept {
        const bool has_state = !coordinator_.kept().empty() || cuts_at_machine();
        return parts_.core && has_state && parts_.now < close_at_;
    }

    // ---- snapshots/durable.hpp ----
    // An archive needs snapshots, so a node that has one saves and cuts like any other.
    bool cuts_at_machine() const noexcept { return cuts_log(parts_.machine) && !parts_.archived; }
    void ask_trigger_for_mark();
    void set_mark();
    void cut_at_machine(index_t wanted, log_bounds bounds);
    bool state_is_only_in_machine() const noexcept;

    Parts& parts_;
    snapshot_actions actions_;
    install install_;
    coordinator coordinator_;
    snapshot_pins pins_;
    sender<store> sender_;
    receiver<store> receiver_;
    catch_up followers_;
    store_queue<store> calls_;
    scrubber<store> scrubber_;
    paced_jobs paced_;
    snapshots_on_their_way<Parts> progress_{parts_};
    detail::lean_vector<owned<drop_job>> drops_;
    bool serving_ = false;
    instant serving_since_{};
    instant close_at_ = never;
    bool ask_trigger_ = false, ask_compaction_ = false;  // in the next turn

    // Of what the groups of a process share; without a quota there is always one.
    using slot =
        typename bare<decltype(quota_of(std::declval<typename Parts::policies_type&>()))>::slot;
    slot save_slot_, install_slot_;

    // A save.
    std::optional<image> image_;  // captured, not yet with a job
    lean_optional<save_t> save_;
    const char* save_cause_ = "";
    instant save_began_{};  // when its capture was ordered
    duration capture_took_;
    snapshot_id made_from_;  // what is captured is a delta of that one
    struct no_states {};
    [[no_unique_address]] std::conditional_t<incremental, delta_states<image>, no_states> states_;
    using merge_t = std::conditional_t<merging_store<store>, consolidate_job<store>, no_states>;
    lean_optional<merge_t> merge_;  // a chain becomes one snapshot

    // Why the next one may be due.
    restart_cost cost_;
    u64 snapshot_bytes_ = 0;  // of the newest
    bool save_anew_ = false;  // what is stored was damaged, and the live state is sound
    u64 refused_bytes_ = 0;   // what the log had no room for; 0: nothing since it had
    index_t replaced_;        // where a state came through the log; 0: never

    // A full disk takes none for a while, instead of the same megabytes again and again.
    instant install_again_{};
    duration install_pause_{};

    // The machine is filled, by an install or at a start.
    machine_restore restoring_;
    lean_optional<restore_t> restore_job_;
    error machine_lost_;
    bool watches_stable_ = false;
    bool opening_ = false;
    error open_failure_;
    std::optional<damage> open_damage_;
    snapshot_id unreadable_;                   // where it is
    std::optional<snapshot_id> settle_first_;  // an install that a crash interrupted is finished
    // The corruption that made this start fall back to an older snapshot.
    std::optional<damage> skipped_corruption_;

    // Of a durable machine.
    index_t last_command_;
    durable_marks marks_;

    index_t corrupt_upto_;  // of the log, up to there; 0: nothing
    instant measure_at_{};
};

template <class Parts>
using snapshots_of = std::conditional_t<keeping_store<typename Parts::store_type>,
                                        snapshot_manager<Parts>, no_snapshots<Parts>>;

}  // namespace detail

RAFTKIT_NAMESPACE_END

#include <raftkit/node/detail/snapshots/compact.hpp>
#include <raftkit/node/detail/snapshots/durable.hpp>
#include <raftkit/node/detail/snapshots/install.hpp>
#include <raftkit/node/detail/snapshots/save.hpp>
#include <raftkit/node/detail/snapshots/ship.hpp>
#include <raftkit/node/detail/snapshots/turn.hpp>
