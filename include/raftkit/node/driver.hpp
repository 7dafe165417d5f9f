#pragma once
// The driver: turns what happened into inputs of the core and the core's effects into calls, in
// poll() and nowhere else. It owns no policy and no I/O.
//
//   poll(now):  events, mail, submissions -> core -> effects: wire, machine, disk -> finishes
//                     ^                                             |
//                     +---- again while that caused more, bounded --+
//
// The bodies are in driver/*.hpp, each named after what it does.

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/background.hpp>
#include <raftkit/node/detail/leader/autopilot.hpp>
#include <raftkit/node/detail/leader/leader_health.hpp>
#include <raftkit/node/detail/leader/level_keeper.hpp>
#include <raftkit/node/detail/leader/member_replacement.hpp>
#include <raftkit/node/detail/leader/overwritten_level.hpp>
#include <raftkit/node/detail/leader/priority_transfer.hpp>
#include <raftkit/node/detail/peers/bootstrap_mismatch.hpp>
#include <raftkit/node/detail/peers/expected_directories.hpp>
#include <raftkit/node/detail/requests/idempotent_requests.hpp>
#include <raftkit/node/detail/requests/read_index_requests.hpp>
#include <raftkit/node/detail/snapshots.hpp>
#include <raftkit/node/detail/startup/startup.hpp>
#include <raftkit/node/parts.hpp>
#include <raftkit/node/pending.hpp>
#include <raftkit/node/requests.hpp>
#include <raftkit/node/sleep_watch.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/policy/execute.hpp>
#include <raftkit/transport/refusal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
// One address a thread: tells whether status() is asked on the thread that polls.
inline const void* this_thread() noexcept {
    static thread_local const char here = 0;
    return &here;
}
}  // namespace detail

template <class Parts>
class driver {
public:
    explicit driver(Parts& parts) : parts_(parts), first_options_(parts.options) {}
    driver(driver&&) = delete;
    ~driver() { delete next_options_.load(); }

    // driver/bootstrap.hpp
    template <class Reader>
    result<bool> bootstrap_from(Reader& snapshot);
    template <class Opens>
    result<bool> bootstrap_if_new(Opens& opens);

    // driver/open_close.hpp
    result<void> open();
    void close(instant deadline) noexcept;
    void shut_down() noexcept;  // at once: for destructors
    bool stopped() const noexcept { return parts_.phase == node_phase::stopped; }
    const damage* found() const noexcept { return damage_.found(); }

    // driver/poll.hpp
    instant poll(instant now) noexcept;
    instant deadline() const noexcept;
    void publish() noexcept;
    node_status status() const noexcept;
    void release_thread() noexcept { polls_on_.store(nullptr, std::memory_order_relaxed); }
    // Called before a poll waits for the disk in its own thread: what is for clients goes out.
    void before_wait(void (*what)(void*) noexcept, void* with) noexcept {
        before_wait_ = what;
        before_wait_with_ = with;
    }

    // driver/requests.hpp
    void begin(operation& request) noexcept;
    void propose(byte_span command, operation& request) noexcept;
    template <class Reader>
    void replace_state(Reader& snapshot, operation& request) noexcept;
    result<void> reconfigure(const node_options& next) noexcept;

    // For the activities in background.hpp.
    const coordinator& saves() const noexcept { return snapshots_->saves(); }
    pending& proposals() noexcept { return pending_; }
    result<log_id> propose_part(byte_span of_a_state) noexcept;
    void flush_disk() noexcept;
    void log_archived() noexcept { snapshots_->log_archived(); }
    void log_damaged(const damage& seen);

    // For keyed_requests: driver/keyed.hpp
    void pass_on(node_id leader, u64 number, byte_span frame, byte_span command,
                 instant deadline) noexcept;
    bool keys_may_come() noexcept;
    void begin_plain(proposal& request) noexcept;

private:
    static constexpr u32 rounds_max = 8;
    static constexpr duration publish_every = milliseconds(1);
    // Followers that can take over do so within a round or two: whoever stops a node waits for it.
    static constexpr duration hand_over_max = seconds(1);

    static constexpr bool has_notes = need::transport_notes<typename Parts::transport_type>;
    static constexpr bool maybe_keyed = detail::maybe_keyed<typename Parts::machine_type>;
    static constexpr bool may_return =
        need::transport_begin_again<typename Parts::transport_type> &&
        requires { requires Parts::storage_type::stores_incarnation; };
    static constexpr u64 asked_bit = u64{1} << 63;  // of the rounds for questions
    static constexpr u32 asked_by_one_max = 32;     // that wait for a majority

    bool is_witness() const noexcept { return detail::keeps_no_state(parts_.machine); }

    // bootstrap
    error look();
    template <class Reader>
    result<bool> begin_with(Reader& snapshot);
    template <class Reader>
    [[gnu::cold]] error import(Reader& snapshot);
    void begin_behind_import(detail::on_disk& found);
    void begin_anew();
    void on_directory_refused(node_id peer) noexcept;
    bool founded_apart_from(node_id peer) const noexcept;
    void announce_return() noexcept;
    error superseded(const peer_book& book) const noexcept;

    // open_close
    result<void> bind_executors();
    void start_core() noexcept;
    void enter(node_phase next) noexcept;
    void advance_phase() noexcept;
    void fail(error why) noexcept;
    void stop_core(error why) noexcept;
    void hand_on() noexcept;
    void advance_close() noexcept;
    void finish_close() noexcept;

    // repair
    error restore_nothing();

    // poll
    bool take_events(u32& budget) noexcept;
    void handle(event& what) noexcept;
    void on(received& mail) noexcept { deliver(mail.mail); }
    void on(received_bulk& mail) noexcept { receive(mail.mail); }
    void on(peer_state& seen) noexcept;
    void on(applied& done) noexcept;
    void on(snapshot_step& step) noexcept;
    // A learner never campaigns, so the core goes on naming a leader that has gone silent.
    void deliver(const envelope& mail) noexcept {
        receive(mail);
        if (std::holds_alternative<append_request>(mail.body) && mail.peer == leader())
            leader_heard_at_ = parts_.now;
    }
    void receive(const envelope& mail) noexcept;
    void receive(const bulk_envelope& mail) noexcept;
    bool carry_out() noexcept;
    void do_wire(effects& what) noexcept;
    void flush_wire() noexcept;
    void do_machine(effects& what) noexcept;
    void do_rest(effects& what) noexcept;
    void hand_over(const run_view& entries) noexcept;
    bool step_machine() noexcept;
    void machine_stepped() noexcept;
    void end_unreported() noexcept;
    void refresh_time() noexcept;
    void describe(node_status& into) const noexcept;
    void report_commit() noexcept;
    void report_phase(node_phase before) noexcept;
    void note_recovery() noexcept;
    void judge(const envelope& dropped) noexcept;
    void describe_snapshots(node_status& into) const noexcept;
    void describe_readiness(node_status& into) const noexcept;

    // disk
    void do_disk(effects& what) noexcept;
    bool flush_waits() const noexcept;
    bool wait_for_disk() noexcept;
    bool has_room_for(u64 bytes) const noexcept;
    bool takes(const append_request& order) noexcept;
    bool connects(const append_request& order) const noexcept;  // with what our log has
    bool spends_reserve(const append_request& order) const noexcept;
    void make_way() noexcept;
    void on(persisted& done) noexcept;
    void on(loaded& read) noexcept;

    // requests
    bool take_submissions() noexcept;
    void begin_again(const detail::lean_vector<operation*>& waited) noexcept;
    bool knows_leader() const noexcept;
    bool holds(const operation& request) const noexcept;
    void take_changes() noexcept;
    error refuses(const operation& request, u64 bytes) const noexcept;
    void refuse(operation& request, error why, u64 bytes) noexcept;
    void appended(operation& request, const result<log_id>& where) noexcept;
    bool admits(const operation& proposal, u64 bytes) const noexcept;
    error judge_proposal(const operation& proposal, u64 bytes) noexcept;
    void not_appended(operation& request, error why) noexcept;
    void raise_level(operation& request) noexcept;
    result<log_id> append_command(byte_span command) noexcept;
    void propose_large(proposal& request) noexcept;
    void end_requests(errc why) noexcept;
    i64 stamp() const noexcept;
    node_id leader() const noexcept { return parts_.core ? parts_.core->leader() : node_id{}; }

    // notes
    void introduce_program() noexcept;
    bool wants_lead() noexcept;
    void announce_changes() noexcept;
    void programs_changed() noexcept;
    u8 speaks(node_id peer) const noexcept;
    void send_note(node_id to, const core::note& body) noexcept;
    void receive(const core::note_envelope& mail) noexcept;
    void process_ended(node_id peer, u64 process) noexcept;

    // keyed
    struct keyed_try : operation {
        driver* of = nullptr;
        node_id by;
        u64 number = 0;
        index_t at;
        error how;  // and `reply`: on their way from another thread
        buffer reply;
    };
    bool frames_commands() const noexcept {
        return maybe_keyed && (parts_.core->members().traits & core::trait_keyed) != 0;
    }
    void on_pass_ask(node_id by, bool known, const core::pass_ask& asked) noexcept;
    void on_pass_tell(node_id by, const core::pass_tell& answer) noexcept;
    void append_try(node_id by, u64 number, byte_span frame, byte_span command,
                    instant deadline) noexcept;
    bool is_own_try(const operation& request) const noexcept;
    static void try_applied(operation& self, error how, byte_span reply) noexcept;
    void try_ended(keyed_try& one, error how, byte_span reply, bool in_apply) noexcept;
    i64 stamp_for_keys() noexcept;

    // reads
    void read_stale(operation& request) noexcept;
    void serve_reads(operation& chain, index_t at) noexcept;
    void end_reads(operation& chain, error why) noexcept;
    bool knows_time(bool turn_begins) noexcept;
    bool may_use_lease(bool turn_begins) noexcept;
    void flush_reads(bool turn_begins) noexcept;
    void on(const read_ready& ready) noexcept;
    void ask_leader(bool turn_begins) noexcept;
    bool knows_it_is_removed() const noexcept;
    bool takes_questions(node_id leader) noexcept;
    void wait_for_leader(operation& chain) noexcept;
    void on_read_tell(node_id by, const core::read_tell& answer) noexcept;
    void on_read_ask(node_id by, const core::read_ask& question) noexcept;
    void confirm_asked(bool turn_begins) noexcept;
    void answer_asked(const read_ready& ready) noexcept;
    void tell(node_id to, const core::read_tell& answer) noexcept;

    struct mail_sink {
        driver* to;
        void operator()(const envelope& mail) noexcept { to->deliver(mail); }
        void operator()(const bulk_envelope& mail) noexcept { to->receive(mail); }
        void operator()(peer_state seen) noexcept { to->on(seen); }
        void take_note(const core::note_envelope& mail) noexcept { to->receive(mail); }
        void process_ended(node_id peer, u64 process) noexcept { to->process_ended(peer, process); }
        // A transport may tell whom it does not talk to, and who of the two does not want to.
        template <class Refusal>
            requires requires(const Refusal& seen) {
                { seen.peer } -> std::convertible_to<node_id>;
                { seen.by_peer } -> std::convertible_to<bool>;
            }
        void operator()(const Refusal& seen) noexcept {
            if constexpr (requires { u64(seen.cluster); }) {
                if (seen.cluster != 0) {
                    to->others_.see(seen.peer, seen.cluster, to->parts_.self.cluster,
                                    to->parts_.options, to->begins_from_);
                }
            }
            if constexpr (requires { seen.reason == refusal_reason{} && seen.answered_as; }) {
                // A running cluster never dials a node that it does not list, so such a node only
                // gets this refusal, which does not carry the cluster's id.
                const bool foreign = seen.reason == refusal_reason::other_cluster && seen.by_peer;
                if (foreign && !to->others_.peer) to->others_.peer = seen.peer;
                const bool directory = seen.reason == refusal_reason::other_incarnation;
                if (directory && seen.by_peer) to->on_directory_refused(seen.peer);
                if (directory && !seen.by_peer) {
                    to->steward_.met_stranger(seen.peer, seen.answered_as);
                    to->directories_.rejected(seen.peer);
                }
            }
            if constexpr (requires { rejected{seen.peer, seen.why, 1, seen.text}; }) {
                if (seen.why) return to->parts_.notify(rejected{seen.peer, seen.why, 1, seen.text});
            } else if constexpr (requires { error(seen.why); }) {
                if (seen.why) return to->parts_.notify(rejected{seen.peer, seen.why});
            }
            if constexpr (requires { seen.garbage(); }) {
                if (seen.garbage()) {
                    return to->parts_.notify(rejected{
                        seen.peer, {errc::corrupt, 0, "transport: damaged, connection closed"}});
                }
            }
            to->parts_.notify(
                rejected{seen.peer,
                         {errc::foreign, 0,
                          seen.by_peer ? "transport: the peer refuses this node"
                                       : "transport: the peer is another than it was"}});
        }
        // And whom it can't reach.
        template <class Unreached>
            requires requires(const Unreached& seen) {
                { seen.peer } -> std::convertible_to<node_id>;
                { seen.why } -> std::convertible_to<error>;
                requires !requires { seen.by_peer; };
            }
        void operator()(const Unreached& seen) noexcept {
            to->parts_.notify(peer_changed{seen.peer, false, seen.why});
        }
    };
    // The step of the machine queue as a job, for an executor of another thread.
    struct apply_job : operation {
        driver* of = nullptr;
        bool running = false;
        bool more = false;
    };
    struct with_keys {
        with_keys(Parts& parts, driver& node) noexcept : requests(parts, node) {}
        detail::keyed_requests<Parts, driver> requests;
        detail::lean_vector<detail::owned<keyed_try>> tries;
        keyed_try* spare = nullptr;  // a chain of those that are not under way
        detail::lean_vector<std::byte> entry;
        instant stamped_at = never;
        i64 stamp = 0;
    };
    struct without_keys {
        without_keys(Parts&, driver&) noexcept {}
    };
    struct asked_question {
        node_id by;
        core::read_ask question;
        request_id round;  // 0: not with the core yet
    };

    Parts& parts_;
    pending pending_;
    requests requests_;
    core::about program_;  // our own
    core::peer_programs programs_;
    instant unwell_until_{};  // it has given the lead away, and asks for none
    bool lacked_room_ = false;
    detail::level_keeper<Parts> level_{parts_, program_, programs_};
    detail::preferred_leader<Parts> preferred_leader_{parts_, programs_};
    detail::steward<Parts> steward_{parts_, programs_};
    detail::expected_directories<Parts> directories_{parts_};
    detail::member_replacement<Parts> replacement_{parts_};
    detail::overwritten_raise<Parts> overwritten_{parts_};
    std::conditional_t<maybe_keyed, with_keys, without_keys> keyed_{parts_, *this};
    bool wants_traits_ = false;
    detail::read_questions questions_;
    node_id denied_by_;  // who answered the last question with `not_leader`
    node_id unheard_;    // a leader that has not said what it speaks
    instant denied_since_{}, unheard_since_{};
    detail::lean_vector<asked_question> asked_;
    u64 asked_count_ = 0;
    suspension::watch sleeps_;
    using snapshots_type = detail::snapshots_of<Parts>;
    detail::owned<snapshots_type> snapshots_;  // made when the identity is known
    detail::background<Parts> background_{parts_};
    detail::unwell_leader<Parts> unwell_leader_{parts_};
    detail::damage_verdicts<Parts> damage_{parts_};
    detail::startup<Parts> startup_{parts_, damage_};
    std::optional<detail::on_disk> gathered_;  // by bootstrap_from(), until open()
    digest128 begins_from_{};                  // the state that it was given; else 0
    detail::other_members others_;
    error bootstrap_failed_;
    bool begins_behind_import_ = false;
    bool began_with_list_ = false;  // The directory was empty when this process opened it.
    std::optional<core::recovered> recovered_;  // until the core starts
    std::optional<snapshot_meta> restore_first_;
    std::optional<std::vector<snapshot_manifest>> listing_;  // of open(), until the first poll
    ticket opening_ticket_;  // of the bootstrap record; what the core issues comes after it
    bool opening_durable_ = true;
    bool returns_ = false;   // it has dropped its list, and is to ask for its place again
    ticket returns_behind_;  // the batch that makes that durable; 0: not given yet
    ticket stops_behind_;    // the batch that marks the directory as superseded; 0: none
    index_t serve_at_;       // the commit known at open
    index_t restoring_to_;   // at open; 0: nothing, or done
    recovery_progress recovery_;
    index_t replays_from_;
    instant recovery_report_at_{}, phase_since_{};
    apply_job apply_;
    void (*before_wait_)(void*) noexcept = nullptr;
    void* before_wait_with_ = nullptr;
    bool disk_waits_ = false;  // flush_disk() is still to come in this poll
    bool again_ = false;       // the last round of a poll caused more
    bool more_to_apply_ = false, stepped_this_poll_ = false;  // the slice of this poll is used up

    detail::lean_vector<event> events_;
    std::size_t next_event_ = 0;
    bool transport_open_ = false;
    instant full_until_;  // entries were left out, for which the log had no room
    index_t stuck_at_;    // the commit index, since `stuck_since_`
    instant stuck_since_{};
    instant storage_tick_at_{};  // a storage that prepares between turns
    u64 taken_bytes_ = 0;        // of entries since the last batch for the log
    // So many bytes, taken_bytes_ among them, are known to fit into the log: asked once a batch.
    u64 room_known_ = 0;
    index_t committed_reported_;
    ticket persisted_reported_;
    node_id upgrade_reported_;
    u64 rejected_reported_ = 0, prepare_failures_reported_ = 0;

    node_id led_before_;  // of a witness, as is the next
    instant hand_on_until_ = never;
    instant close_at_ = never, hand_over_until_ = never;
    bool handing_over_ = false, jobs_cancelled_ = false, jobs_cancelled_late_ = false;
    error fatal_;

    const node_options first_options_;  // read by any thread
    std::atomic<node_options*> next_options_{nullptr};
    std::atomic<const void*> polls_on_{nullptr};
    // Every status that is made on the polling thread is also an observation for these two.
    mutable detail::readiness_tracker readiness_;
    mutable instant leader_heard_at_ = never;
    published_status published_;
    instant published_at_{-1'000'000'000};
};

RAFTKIT_NAMESPACE_END

#include <raftkit/node/driver/bootstrap.hpp>
#include <raftkit/node/driver/disk.hpp>
#include <raftkit/node/driver/keyed.hpp>
#include <raftkit/node/driver/notes.hpp>
#include <raftkit/node/driver/open_close.hpp>
#include <raftkit/node/driver/poll.hpp>
#include <raftkit/node/driver/reads.hpp>
#include <raftkit/node/driver/repair.hpp>
#include <raftkit/node/driver/requests.hpp>
#include <raftkit/node/driver/status.hpp>
