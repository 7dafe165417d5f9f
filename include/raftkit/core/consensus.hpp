#pragma once
// The consensus core: a function (state, input) -> effects. It does no I/O, reads no clock, starts
// no thread and draws randomness only from its seed, so that every run can be replayed. Whatever
// must wait for the disk waits in here, so that a host can't get the order wrong: it may carry out
// the kinds of effects in any order.
//
// Threads: one, the raft context. Every call is noexcept; a steady state allocates nothing. The
// bodies are in core/consensus/*.hpp, a file for each thing that can happen.

#include <raftkit/base/detail/few.hpp>
#include <raftkit/core/configuration_change.hpp>
#include <raftkit/core/configuration_history.hpp>
#include <raftkit/core/detail/history.hpp>
#include <raftkit/core/effects.hpp>
#include <raftkit/core/election.hpp>
#include <raftkit/core/fence.hpp>
#include <raftkit/core/idle.hpp>
#include <raftkit/core/in_place.hpp>
#include <raftkit/core/introduction.hpp>
#include <raftkit/core/log.hpp>
#include <raftkit/core/peer_programs.hpp>
#include <raftkit/core/progress.hpp>
#include <raftkit/core/reads.hpp>
#include <raftkit/core/recovered.hpp>
#include <raftkit/core/snapshot_flow.hpp>
#include <raftkit/core/snapshot_meta.hpp>
#include <raftkit/core/stable_watermark.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

struct invariants;

// A template without a use for its parameter: a program that only includes this compiles nothing of
// its bodies, and one that has a node only what that calls.
template <class = void>
class basic_consensus {
public:
    // Requires: `found` passed reconcile() without damage, `numbers` passed validate().
    // A hosted group passes its host's memory as `shared`, and uses it until stop() or destruction.
    basic_consensus(const identity& who, const options& numbers, recovered&& found, u64 seed,
                    shared_blocks* shared = nullptr) noexcept;
    basic_consensus(basic_consensus&&) = delete;
    ~basic_consensus() {
        log_.tail().count_in(nullptr);
        count_in_host(0);
    }

    // Inputs: each changes the state and adds to the pending effects.
    void advance(instant now) noexcept;  // the only notion of time
    // The same without the timers: dates what is received before advance() judges the silence.
    void date(instant now) noexcept { now_ = std::max(now_, now); }
    void slept() noexcept;  // the machine did, perhaps unseen by its clock: leases are void
    void receive(const envelope& mail) noexcept;  // hostile input is counted and dropped
    /// Reports that `bytes` have arrived from a peer outside a complete Raft message, which may be
    /// waiting behind them. Returns true if they count as a sign of life from this node's leader.
    bool receive_progress(node_id from, u64 bytes) noexcept;
    // Copied and checksummed into the open block; unix_ns 0: not stamped. Errors: not_leader, busy,
    // too_large.
    result<log_id> propose(entry_kind kind, byte_span command, i64 unix_ns = 0) noexcept;
    // Large: becomes a run of its own without a copy if it has 40 bytes of headroom and 8 of room
    // behind.
    result<log_id> propose(entry_kind kind, buffer command, i64 unix_ns = 0) noexcept;
    // Behind a frame, which does not count for command_bytes_max.
    result<log_id> propose_framed(byte_span frame, byte_span command, i64 unix_ns) noexcept;
    // Forced: also if the voters that answer could not commit it.
    result<log_id> change_members(configuration next, bool forced = false) noexcept;
    // The same members at the level of `wanted`, whose members are not looked at. The host vouches
    // that all of them can follow.
    result<log_id> raise_level(const configuration& wanted) noexcept;
    // Lent for as long as this lives; again whenever it has changed. Above level 1 only those get
    // entries and snapshots who are known to read them. Without it all do.
    void programs_are(const peer_programs& known) noexcept {
        programs_ = &known;
        touch();
    }
    /// Starts a ReadIndex read, or a lease read if that is allowed. A `read_ready` completes it.
    result<void> read(request_id id, bool lease_allowed) noexcept;
    result<void> transfer_to(node_id target) noexcept;  // 0: the best follower
    // For a leader whose last entries most others can't store: one that has no more than what is
    // committed is to lead on without them.
    void give_way() noexcept;
    void peer_changed(node_id peer, bool reachable) noexcept;
    // Its process has ended, as far as anybody can tell, and had promised to take no lease. If it
    // led, nobody waits for its time-out. To be wrong costs an election.
    void peer_crashed(node_id peer) noexcept;
    void tell_commit(node_id peer) noexcept;  // now: a read waits for it there
    void persisted(ticket upto) noexcept;
    void loaded(request_id id, error status, std::span<const run> entries) noexcept;
    void applied(index_t upto) noexcept;
    void snapshot_published(const snapshot_meta& meta) noexcept;  // ours, durable and listed
    bool snapshot_received(
        const snapshot_meta& meta) noexcept;  // leader's, durable: restore it, or only keep it
    void snapshot_filled(snapshot_id id) noexcept;  // the restore writer is full
    void accept_failed(snapshot_id id, install_status status) noexcept;
    void install_stepped() noexcept { ++flow_.steps; }  // a step of its work is done
    // Which snapshot may be committed to the machine now, in an install or at start; none
    // otherwise.
    std::optional<accepted_install> accepted() const noexcept;
    void snapshot_restored(accepted_install what) noexcept;
    // At start: the snapshot that was to be restored is damaged, another one takes its place; null:
    // the log alone. False, and nothing changed: the log does not go on from there.
    bool restore_instead(const snapshot_meta* older) noexcept;
    // At start: none is left that can be restored. The node votes and stores entries, and asks its
    // leader for a snapshot. False, and nothing changed: it restores none, or a reset waits for it.
    bool wait_for_install() noexcept;
    void ship_ended(node_id to, snapshot_id id, errc why) noexcept;
    void compact_to(index_t keep_from) noexcept;
    // Needs no snapshot: the host vouches that the machine has synced all below `keep_from`.
    void compact_behind_machine(index_t keep_from) noexcept;
    void fence(const fence_mark& mark) noexcept;  // lifted by the core itself
    /// Gives up founding a cluster; from now on the node waits to be added. Returns false, and does
    /// nothing, if the node may vote or is being repaired.
    bool forget_first_list() noexcept;
    /// Records durably that `reported_by` belongs to an older cluster with the same id, in which
    /// this node's id has another directory. The node steps down and ignores all messages.
    void mark_superseded(node_id reported_by) noexcept;
    /// Stores the upper 48 bits of `value` in the peer book (detail/history.hpp). The history id is
    /// kept for good. Any other value is a directory, which is kept under one key while it is a
    /// member.
    void annotate(node_id key, u64 value) noexcept;
    // Requires: it is durable, and of the same directory.
    void set_incarnation(u64 stored) noexcept { who_.incarnation = stored; }
    void stop(error why) noexcept;
    result<void> reconfigure(const options& numbers) noexcept;  // effective at the next decision

    // The progress watchdog's interface. The measurements require that this node leads.
    /// Lets every heartbeat of this term begin a ReadIndex round. Returns the next round's number.
    u64 request_round() noexcept;
    /// Returns true if `round` has begun, and a quorum is active but has not confirmed it yet.
    bool awaits_round(u64 round) const noexcept;
    /// Returns the age of the oldest round for which awaits_round() holds, or 0.
    duration oldest_round_age() const noexcept;
    /// Returns true if the oldest unconfirmed round may still be queued behind entries.
    bool entries_precede_oldest_round() const noexcept;
    /// Estimates how many bytes of entries have delayed the requested round so far.
    /// With `single_message`, at most the largest message of this group counts.
    u64 bytes_ahead_of_heartbeat(bool single_message) const noexcept;
    /// Returns true if a peer's replies may be waiting behind other bytes that keep arriving.
    bool receives_large_message() const noexcept;
    /// Returns true if the active followers that have stored `upto`, or that wait for this
    /// leader's disk, form a quorum without the leader.
    bool followers_keep_up(index_t upto) const noexcept;
    /// Calls transfer_to(), and delays this node's campaigns for a minute.
    result<void> hand_over(node_id target) noexcept;
    /// Steps down, and delays this node's campaigns for a minute.
    void step_aside() noexcept;
    /// Sends TimeoutNow to `successor` without waiting for it to catch up, and calls step_aside().
    void step_aside_for(node_id successor) noexcept;

    // Inputs that only a hosted group receives.
    /// Records a batched heartbeat or its reply. Returns true if it came from this node's leader.
    bool heard(const peer_heard& batch) noexcept;
    /// Stops or resumes sending entries to a peer. Heartbeats are sent in either case.
    void congested(const peer_congested& report) noexcept;
    /// Decides whether this node is an idle leader, and returns what the host may do in its name.
    /// `reaches(peer)` is the host's view of each peer. Call it after every event-loop iteration.
    template <class Reaches>
    heartbeat_state update_idle(bool allowed, Reaches reaches) noexcept;
    /// Evicts every entry that is durable, applied and sent. Requires that the effects that were
    /// taken last have been carried out.
    void release_memory() noexcept;

    // Questions.
    bool admits(node_id from, term_t term,
                snapshot_id id) const noexcept;  // may this bulk message be looked at?
    // May it fetch here what its leader ships? For those who do not lead.
    bool lets_fetch(node_id from, term_t term) const noexcept;
    result<snapshot_basis> basis_at(index_t at) const noexcept;
    index_t install_floor() const noexcept;  // an install must bring more than this
    bool has_effects() const noexcept { return (u32{work_} | pending().has) != 0; }
    effects& take_effects() noexcept;   // the full one of the two; valid until the next call
    instant deadline() const noexcept;  // call advance() no later than this
    const core::status& status() const noexcept;
    const configuration& members() const noexcept { return members_.latest(); }
    const configuration& members_at(index_t at) const noexcept { return members_.at(at); }
    /// Returns the bootstrap list if the log shows that this node has been a voter ever since.
    const configuration* stored_bootstrap_list() const noexcept {
        return members_.bootstrap_list_of(who_.self);
    }
    const identity& who() const noexcept { return who_; }
    term_t term_at(index_t at) const noexcept { return log_.term_at(at); }
    term_t term() const noexcept { return hard_.term; }
    node_id leader() const noexcept;  // 0: none is known
    index_t applied() const noexcept { return applied_; }
    index_t commit() const noexcept { return commit_; }
    // The commit index last heard from a leader; a lagging log may end far below it.
    index_t leaders_commit() const noexcept {
        return leads() ? std::min(leaders_commit_, commit_) : leaders_commit_;
    }
    /// Returns the size of a leader's entries that have not been passed to the state machine yet.
    u64 uncommitted_bytes() const noexcept { return uncommitted_bytes_; }
    u64 rejected() const noexcept { return rejected_; }
    bool leads() const noexcept { return role_.template is<leader_state>(); }
    const peer_book& peers() const noexcept { return book_; }
    const core::options& numbers() const noexcept { return options_; }
    /// Returns the founders that have not registered this node's directory yet.
    std::vector<node_id> waits_for() const;
    /// Whether the node has recent proof that it has missed no committed membership change.
    bool membership_is_current() const noexcept;
    /// Returns whether this node holds anything that a leader wrote. An imported backup does not
    /// count.
    bool has_entries() const noexcept;
    bool peer_book_is_durable() const noexcept { return book_version_ <= durable_.book; }
    bool is_superseded() const noexcept { return superseded_; }

private:
    friend struct invariants;

    static constexpr std::size_t book_entries_max = 2 * peers_max;
    // A campaign's request, a vote, an introduction and its answer for each peer.
    static constexpr std::size_t held_messages_max = 4 * peers_max;

    // A probe is repeated with every heartbeat until it is answered, so copies of a large one would
    // fill a slow link.
    static constexpr u32 probe_bytes_max = 16U << 10;

    // What a message that is held back waits for: versions of what must be durable.
    struct stamp {
        u64 hard = 0, book = 0, reset = 0;
        bool reached(const stamp& by) const noexcept {
            return hard <= by.hard && book <= by.book && reset <= by.reset;
        }
    };
    struct held_message {
        stamp needs;
        term_t term;
        envelope mail;
    };
    struct issued_batch {
        ticket id;
        stamp carries;
    };
    struct lent_range {
        index_t last;
        u64 bytes = 0;
    };
    struct follower_state {
        node_id leader;
    };
    struct candidate_state {
        bool pre = false;
        u64 round = 0;
        ballots votes;
        u64 own_vote = 0;  // hard version that makes our own vote durable; 0: counted
    };
    struct transfer_state {
        node_id target;
        instant deadline;
        bool sent = false;
    };
    struct leader_state {
        detail::lean_vector<progress> peers;
        voter_table voters;  // positions in peers
        index_t barrier;     // first entry of this term
        read_queue reads;
        instant elected_at, heartbeat_at, quorum_at, notice_at = never;
        instant send_at = never;     // When entries that pacing has held back are due.
        u64 other_groups_bytes = 0;  // In flight when the requested round began.
        bool heartbeat_due = false;
        bool times_rounds = false;     // Every heartbeat begins a ReadIndex round.
        bool round_requested = false;  // The bytes ahead of the next round are to be recorded.
        bool lease_revoked = false;
        bool resigning = false;
        bool leaving = false;  // some peer is
        bool idle = false;     // The host sends the heartbeats to the reachable peers.
        std::optional<transfer_state> transfer;
    };
    // What the follower owes its leader: one reply a poll, a watermark.
    struct owed_reply {
        bool due = false, refuses = false;
        index_t rejected;
        log_id conflict;
        u64 read_round = 0, answered_round = 0;
        index_t acked;
    };
    // Effects, and what they lend until the next ones are taken.
    struct turn {
        effects out;
        hard_state hard;
        std::vector<run_view> append;
        std::vector<run> loads;  // for a laggard
        fence_mark fence;
        peer_book book;
        log_base base;
    };

    // consensus.hpp: shared helpers
    effects& out() noexcept { return filling_->out; }
    const effects& pending() const noexcept { return filling_->out; }
    // There is something to do when the effects are taken; touch(): perhaps for peers, too.
    void stir() noexcept {
        work_ = true;
        status_stale_ = true;
    }
    void touch() noexcept {
        stir();
        peers_due_ = true;
    }
    leader_state* leading() noexcept { return role_.template get_if<leader_state>(); }
    const leader_state* leading() const noexcept { return role_.template get_if<leader_state>(); }
    candidate_state* campaigning() noexcept { return role_.template get_if<candidate_state>(); }
    role_kind role() const noexcept;
    bool running() const noexcept { return !stopped_; }
    stamp now_stamp() const noexcept { return {hard_version_, book_version_, reset_version_}; }
    stamp carried() const noexcept { return issued_.empty() ? durable_ : issued_.back().carries; }
    bool hard_is_durable() const noexcept { return hard_version_ <= durable_.hard; }
    void hard_changed() noexcept;
    void book_changed() noexcept;
    void reject() noexcept;
    void announce_role() noexcept;
    void announce_members(const configuration& now) noexcept;
    template <class Body, class... Fields>
    void send_now(node_id to, const Fields&... fields) noexcept;
    template <class Body>
    void send_held(node_id to, const stamp& needs, const Body& body) noexcept;
    void make_room_to_hold(node_id to) noexcept;
    void release_held() noexcept;

    // consensus/identity.hpp
    bool named_in(const configuration& members) const noexcept;
    bool may_vote() const noexcept;
    bool waits_to_bootstrap() const noexcept;
    bool may_acknowledge() const noexcept;
    void try_join() noexcept;
    void campaign_now_if_only_voter() noexcept;
    void record_campaign(node_id by) noexcept;
    bool accepts_sender(const envelope& mail) noexcept;
    bool accepts_new_incarnation(const envelope& mail) noexcept;
    bool accepts_other_directory(const envelope& mail) noexcept;
    bool may_be_replacement(const envelope& mail) const noexcept;
    bool accepts_leader(node_id from, const append_request& request) noexcept;
    void register_directory(node_id id, u64 incarnation) noexcept;
    void introduce_self() noexcept;
    void handle_introduction(node_id from, const introduce& who) noexcept;
    void answer_introduction_of(node_id from, const introduce& question) noexcept;
    bool evict_oldest_non_member() noexcept;
    void forget_removed() noexcept;
    void forget_unnamed_learners() noexcept;

    // consensus/receive.hpp
    void receive_rare(node_id from, const message& body) noexcept;
    bool sender_is_ahead(const message& body) const noexcept;
    void handle_request_vote(node_id from, const vote_request& asked) noexcept;
    void handle_request_vote_reply(node_id from, const vote_reply& answer) noexcept;
    void handle_append_entries(node_id from, const append_request& request) noexcept;
    void handle_append_entries_reply(node_id from, const append_reply& reply) noexcept;
    void handle_timeout_now(node_id from, const timeout_now& order) noexcept;
    void handle_install_snapshot(node_id from, const snapshot_offer& offer) noexcept;
    void handle_install_snapshot_reply(node_id from, const snapshot_done& done) noexcept;
    bool follow(node_id from, term_t term) noexcept;
    bool follow_anew(node_id from, term_t term) noexcept;
    void take_entries(const append_request& request) noexcept;
    void take_above_base(const append_request& request, const run_view& entries,
                         bool has_members) noexcept;
    void take_sound(const run_view& entries, index_t previous, index_t commit,
                    bool has_members) noexcept;
    bool store_entries(const run_view& entries, bool has_members) noexcept;
    bool store_overlapping(const run_view& entries, bool has_members) noexcept;
    void refuse_append(index_t previous, term_t term) noexcept;
    void raise_commit(index_t to) noexcept;
    void flush_reply() noexcept;

    // consensus/elect.hpp
    void become_follower(term_t term, node_id leader) noexcept;
    void become_leader() noexcept;
    void leave_office() noexcept;
    void campaign(bool forced) noexcept;
    duration turn_to_campaign(node_id without) noexcept;
    void count_votes() noexcept;
    void own_vote_durable() noexcept;
    bool is_needed() const noexcept;
    const configuration* outgoing_members() const noexcept;
    bool may_campaign() const noexcept;
    bool sticky() const noexcept;
    duration promised() const noexcept {
        return options_.lease_reads ? promise_timeout_ : options_.election_timeout_min;
    }
    bool at_least_as_new_as_ours(log_id candidate) const noexcept;
    void check_quorum() noexcept;
    void lift_fence() noexcept;

    // consensus/replicate.hpp, consensus/persist.hpp
    void append_own(entry_kind kind, run_view& made) noexcept;
    result<void> may_propose(entry_kind kind, u64 bytes) const noexcept;
    result<log_id> append_copy(entry_kind kind, byte_span frame, byte_span command,
                               i64 unix_ns) noexcept;
    void empty(turn& taken) noexcept;
    void empty_rare(turn& taken, u32 has) noexcept;
    void flush_leader() noexcept;
    void flush_peer(leader_state& office, progress& peer, bool round_begins) noexcept;
    void send_append(leader_state& office, progress& peer, const run_view& entries) noexcept;
    void send_empty_probe(leader_state& office, progress& each) noexcept;
    void send_heartbeat(leader_state& office, progress& peer, index_t asked_for = {}) noexcept;
    void request_load(progress& peer) noexcept;
    void try_commit() noexcept;
    void flush_persist() noexcept;
    void flush_book(persist_batch& batch) noexcept;
    void flush_rare(persist_batch& batch) noexcept;
    void flush_apply() noexcept;
    void load_for_machine(index_t limit) noexcept;
    void handed_out(const run_view& range) noexcept;
    void release_replayed() noexcept;
    u64 resident_max() const noexcept;
    void evict() noexcept;
    progress* peer(node_id id) noexcept;

    // consensus/hosted.hpp
    void yield_to_pre_candidate(node_id from, log_id last) noexcept;
    bool has_nothing_to_do(leader_state& office) const noexcept;
    void send_idle_heartbeats(leader_state& office) noexcept;
    bool is_congested(node_id id) const noexcept {
        return !congested_.empty() && detail::is_among(id, congested_);
    }
    void count_in_host(u64 bytes) noexcept {
        if (bytes != counted_in_host_)
            shared_->recount_uncommitted(std::exchange(counted_in_host_, bytes), bytes);
    }
    bool host_memory_is_full() const noexcept { return shared_ != nullptr && shared_->is_full(); }

    // consensus/health.hpp
    void mark_requested_round(leader_state& office) noexcept;

    // consensus/read.hpp
    void confirm_reads() noexcept;
    void fail_reads(leader_state& office) noexcept;

    // consensus/change.hpp
    result<log_id> propose_members(configuration next, bool forced) noexcept;
    bool can_read(const progress& peer) const noexcept;
    void cancel_shipment(progress& each) noexcept;
    void count_failed_loads(progress& each, error status) noexcept;
    void reset_progress(progress& each) noexcept;
    bool answers(const progress& peer) const noexcept;
    error stops_cluster(const configuration& joint) noexcept;
    void name_learners() noexcept;
    u64 directory_of(const member& of) const noexcept;
    void forget_namesakes(const configuration& before, const configuration& next) noexcept;
    void name_members(const configuration& now, configuration& next) noexcept;
    void append_membership(configuration next) noexcept;
    void members_in_force() noexcept;
    void count_voters(leader_state& office) noexcept;
    void members_committed(index_t before) noexcept {
        const configuration& now = members_.latest();
        if (now.index > before && now.index <= commit_) members_committed(now);
    }
    void members_committed(const configuration& now) noexcept;
    void advance_transfer() noexcept;
    void let_campaign(leader_state& office, node_id next) noexcept;
    void end_transfer(error how) noexcept;

    // consensus/snapshot.hpp
    void weigh_offer(accept_snapshot offer) noexcept;
    void take_early_offer() noexcept;
    void answer_offer(install_status status, snapshot_id id, index_t match, node_id to) noexcept;
    void maybe_restore() noexcept;
    void close_flow_as_kept() noexcept;
    void move_base(index_t to) noexcept;
    bool has_state_to_ship() const noexcept { return newest_ || machine_base_; }
    void reset_log_to(const snapshot_meta& meta) noexcept;
    void snapshot_effects(snapshot_effect what) noexcept;

    identity who_;
    core::options options_;
    // The shortest and the longest election_timeout_min since the start: a lease counts on the one,
    // promises keep the other, because the numbers of one node alone must not stretch a lease.
    duration lease_timeout_, promise_timeout_;
    prng random_;
    instant now_{};
    bool started_ = false;  // advance() was called
    detail::one_of<follower_state, candidate_state, leader_state> role_{follower_state{}};
    hard_state hard_;
    peer_book book_;
    detail::lean_vector<node_id> book_order_;  // the book's ids in the order of their arrival
    fence_state fence_;
    shared_blocks* shared_;  // Null unless this is a hosted group.
    block_pool pool_;        // before everything that holds its blocks
    run_builder builder_;
    log log_;
    configuration_history members_;
    const peer_programs* programs_ = nullptr;
    stable_watermark stable_;

    index_t commit_, applied_, handed_, leaders_commit_;
    log_cursor apply_cursor_, persist_cursor_;
    ring<lent_range> lent_;
    u64 lent_bytes_ = 0;
    ring<run> replayed_;  // loaded for the machine, lent until applied
    request_id requests_, apply_load_;
    u64 uncommitted_bytes_ = 0;  // appended and not yet handed to the machine

    // Durability of what is not an entry.
    u64 hard_version_ = 0, book_version_ = 0, reset_version_ = 0;
    enum : u32 { hard_dirty = 1, fence_dirty = 2, reset_dirty = 4, book_dirty = 8 };
    u32 dirty_ = 0;  // not yet in a batch
    stamp durable_;
    ring<issued_batch> issued_;
    detail::lean_vector<held_message> held_;

    // Follower's view of its leader.
    index_t verified_;  // equal to the leader's log up to here, in this term
    instant heard_at_{};
    bool heard_ = false;
    detail::link_activity leader_activity_;
    instant keepalive_at_{};  // When this node last replied without having received a request.
    owed_reply reply_;

    election_timer timer_;
    u64 rounds_ = 0;
    instant refuse_votes_until_{};
    bool awaits_log_ = false;        // it stepped aside, and nothing became durable since
    bool unnamed_learners_ = false;  // some learner's incarnation is not in the configuration
    detail::lean_vector<std::pair<node_id, term_t>> introduced_;
    instant introduce_at_{};
    duration founding_pause_{};   // The time between the introductions of a hosted founder.
    bool founding_seen_ = false;  // Another founder has campaigned.
    bool superseded_ = false;
    u64 unlisted_leader_ = 0;  // the leader's incarnation, if the configuration names another
    // For a member's id, another directory that has declared itself a replacement.
    detail::lean_vector<std::pair<node_id, u64>> replacements_;

    snapshot_flow flow_;
    std::optional<accept_snapshot> early_offer_;  // before the term of its leader was durable
    std::optional<snapshot_meta> newest_;         // newest durable snapshot
    index_t machine_base_;          // the last base for which the machine stood in; else 0
    bool opening_restore_ = false;  // the start plan's restore is not finished

    detail::lean_vector<node_id> congested_;
    u64 counted_in_host_ = 0;  // This group's part of shared_blocks::uncommitted_bytes().
    // A command, a read or a rejected batch keeps a leader from being idle for a while.
    // update_idle() notes the time, because `now_` is out of date between the polls of an idle
    // node.
    bool had_request_ = false;
    bool ends_with_barrier_ = false;  // The last entry that this node created is a barrier.
    instant last_request_at_ = long_ago;

    error stopped_;
    u64 rejected_ = 0, elections_ = 0, leaderships_ = 0;
    role_change announced_{};

    turn turns_[2];
    turn* filling_ = turns_;
    bool work_ = true, peers_due_ = true;

    mutable core::status status_;
    mutable bool status_stale_ = true;
};
using consensus = basic_consensus<>;

}  // namespace core

RAFTKIT_NAMESPACE_END

// In this order: later files use helpers of earlier ones.
// clang-format off
#include <raftkit/core/consensus/state.hpp>
#include <raftkit/core/consensus/identity.hpp>
#include <raftkit/core/consensus/elect.hpp>
#include <raftkit/core/consensus/receive.hpp>
#include <raftkit/core/consensus/replicate.hpp>
#include <raftkit/core/consensus/persist.hpp>
#include <raftkit/core/consensus/read.hpp>
#include <raftkit/core/consensus/change.hpp>
#include <raftkit/core/consensus/snapshot.hpp>
#include <raftkit/core/consensus/hosted.hpp>
#include <raftkit/core/consensus/health.hpp>
// clang-format on
