#pragma once
// A deterministic one-thread cluster of real nodes: the real driver, the real log and the real
// snapshot store on simulated disks and a simulated network. Clients are at work while a plan of
// faults is carried out (safety phase), then the faults stop, a minority may stay dead, and
// everybody else must come to rest in bounded time (liveness phase).
//
//      cluster(draw_swarm(seed)).run()              ->  run_outcome, with words if asked;
//                                                       the same seed gives the same run
//      cluster(swarm, admit(swarm, actions), false).run()
//                                                   ->  the same with a plan of one's own
//
// Three sources of chance: the clients' dice, the plan (drawn before), and the dice of the world
// and of each life. The plan's actions are no tasks of the scheduler, whose ties are drawn. After
// every step of a node the safety checker has seen its status, its batches, its messages and its
// applied entries.

#include <algorithm>
#include <memory>
#include <optional>

#include <raftkit/testing/check/liveness.hpp>
#include <raftkit/testing/sim/cluster/foreign_state.hpp>
#include <raftkit/testing/sim/core_cluster.hpp>
#include <raftkit/testing/sim/nemesis.hpp>
#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class cluster {
public:
    explicit cluster(const swarm& plan, bool in_words = false)
        : cluster(plan, draw_faults(plan), in_words) {}
    cluster(const swarm& plan, fault_plan faults, bool in_words)
        : world_(plan, voters_upto(plan.voters), in_words), faults_(std::move(faults)) {
        world_.watcher = this;
        world_.piece_taken = [](void* self, node_id taker) {
            static_cast<cluster*>(self)->piece_taken(taker);
        };
        world_.closed = [](void* self, node_id who) { static_cast<cluster*>(self)->closed(who); };
        if (world_.plan.from_backup) world_.check.begins_from_backup(foreign_state::position);
        for (u64 id = 1; id <= plan.voters + plan.spares; ++id) {
            all_.push_back({id});
            seats_.push_back(std::make_unique<sim_seat>(world_, node_id{id}, draw_seat(id)));
        }
        if (plan.links.is_limited()) limit_links();
    }
    ~cluster() { seats_.clear(); }  // before the operations that they know

    std::size_t tail_lines = 150;

    run_outcome run() {
        for (auto& each : seats_) {
            if (world_.ok()) each->start();
        }
        if (world_.plan.founds_on_request) request_founding();
        clients();
        under_faults();
        if (runs()) heal();
        if (world_.second_founder) check_second_cluster_stops();
        return report();
    }

private:
    // Whatever is asked of a node ends once, unless the node dies first.
    template <class Request>
    struct asked : Request {
        cluster* home = nullptr;
        node_id at;
        u64 life = 0;  // of its node: with it dies the answer
        bool over = false;
    };
    struct asked_write : asked<proposal> {
        bool refused = false;
        index_t began;
        std::vector<std::byte> bytes;
    };
    struct asked_read : asked<any_member::read> {
        index_t began;
        instant began_at;
    };
    // One request of a client that has a session, over all of its tries.
    struct keyed_request {
        std::string session;
        any_member::request_key key;
        std::vector<std::byte> bytes;
        index_t began;
        prng dice;
        u32 tries = 0, refused = 0;
        bool done = false, never = false;
    };
    struct asked_keyed : asked<any_member::write> {
        keyed_request* of = nullptr;
    };
    struct asked_replacement : asked<member_care::replacement> {};
    struct asked_import : asked<operation> {
        foreign_state state;
        bool refused = false;
    };

    sim_seat& seat(node_id id) { return *seats_[id.value - 1]; }
    bool runs() const noexcept { return world_.ok() && !world_.second_founder; }
    seat_plan draw_seat(u64 id) const;
    void limit_links();
    void run_until(instant until);
    sim_seat* somebody(prng& dice);
    void write(sim_seat& at, prng& dice, bool once = false);
    std::vector<std::byte> next_command(prng& dice);
    void acknowledged(node_id at, index_t began, byte_span command, byte_span reply);
    void read(prng& dice);
    void raise_level();
    void record_completed_index();
    index_t index_completed_by(instant then) const;
    void ended(asked_write& mine, error why, byte_span reply);
    void ended(asked_read& mine, error why, byte_span);
    void ended(asked_import& mine, error why, byte_span);
    template <class Request>  // what an operator asks for may end in any way
    void ended(asked<Request>&, error, byte_span) {}
    template <class Asked>
    std::unique_ptr<Asked> request(sim_seat& at);
    template <class Request, class Prepare>
    void ask(void (sim_node::*how)(Request&) noexcept, sim_seat& at, Prepare prepare);
    void clients();
    template <class Act>
    void client(u64 number, duration mean, Act act);
    void heal();
    void end_faults();
    bool converge();
    void note_features();
    bool come_to_rest(duration bound);
    template <class Asked>
    void check_answered(const char* what, const std::vector<std::unique_ptr<Asked>>& all);
    template <class Look>
    void look_at_requests(Look look);
    void closed(node_id who);
    std::vector<observed_node> observed(std::vector<node_status>& into);
    run_outcome report();

    // --- clients with keys: sim/cluster/keyed.hpp
    void start_idempotent_request(prng& dice);
    void send_idempotent_attempt(keyed_request& what, bool settles);
    void ended(asked_keyed& mine, error why, byte_span reply);
    void check_idempotent_requests();

    // --- the nemesis: sim/cluster/perform.hpp
    void under_faults();
    sim_seat* seat_of(aim whom);
    node_id id_of(aim whom);
    std::optional<configuration> changed(const fault::change& asked, sim_seat& at);
    void perform(const fault::kill& what);
    void perform(const fault::kill_in_call& what);
    void perform(const fault::blackout& what);
    void perform(const fault::restart& what);
    void perform(const fault::pause& what);
    void perform(const fault::clock& what);
    void perform(const fault::split& what);
    void perform(const fault::isolate& what);
    void perform(const fault::ring&) { world_.net.ring(all_); }
    void perform(const fault::bridge& what);
    void perform(const fault::cut& what);
    void perform(const fault::slow& what);
    void perform(const fault::join&) { world_.net.join_all(); }
    void perform(const fault::weather& what) { world_.net.faults = what.wire; }
    void perform(const fault::transfer& what);
    void perform(const fault::change& what);
    void perform(const fault::snapshot& what);
    void perform(const fault::disk& what);
    void perform(const fault::slow_disk& what);
    void perform(const fault::replace& what);
    void perform(const fault::interrupt& what) { interrupt_ = what; }
    void perform(const fault::replace_state& what);
    void piece_taken(node_id taker);
    void note_change();

    // --- lost disks, and what a run may expect after them: sim/cluster/fault_model.hpp
    void perform(const fault::old_disk& what);
    bool has_directory_of(const member& listed);
    template <class Counts>
    bool has_intact_quorum(Counts counts);
    bool quorum_is_up(node_id without = {});
    bool may_wipe_disk(node_id who, bool beyond_model);
    sim_seat* next_to_wipe();
    void renew(sim_seat& node, bool old_options);
    void watch_removal(node_id who, u32 wipes);
    void stop_nodes_permanently();
    bool can_detect_wipe(sim_seat& survivor);
    void check_loss_is_reported();
    bool first_cluster_contacts(node_id founder);
    void check_second_cluster_stops();

    // --- the operator: sim/cluster/replace.hpp
    struct operator_task {  // Makes `who` a voter under its present directory, unless it retires.
        node_id who;
        bool replaces = false, retires = false, wipes_used_disk = false, by_hand = false;
    };
    void perform(const fault::grow& what);
    sim_seat* reported_leader();
    void request_founding();
    operator_task* task_for(node_id who);
    void begin_task(const operator_task& task);
    void attend(node_id who);
    void add_spare(node_id except);
    bool advance_task(const operator_task& task);
    bool needs_removal(const operator_task& task, const member* listed);
    bool autopilot_replaces(const operator_task& task, const configuration& now);
    void mark_replaced(const operator_task& task);
    void replace_member(prng& dice);
    void ended(asked_replacement& mine, error why, byte_span);
    void ended(asked<membership_change>& mine, error why, byte_span);
    bool remove_offline_voter();
    bool remove_awaited_founders();
    bool replace_rejected_members();
    void finish_upgrade(duration bound);
    bool upgrade_reported_nodes();

    static constexpr u64 messages_max = 2'000'000;
    static constexpr u64 rest_steps_max = 10'000;  // a second; a few hundred are usual

    world world_;
    fault_plan faults_;
    std::vector<node_id> all_;
    std::vector<std::unique_ptr<asked_write>> writes_;
    std::vector<std::unique_ptr<asked_read>> reads_;
    std::vector<std::unique_ptr<asked_import>> imports_;
    std::vector<std::unique_ptr<asked<membership_change>>> changes_;
    std::vector<std::unique_ptr<asked<leadership_transfer>>> transfers_;
    std::vector<std::unique_ptr<asked<snapshot_ticket>>> tickets_;
    std::vector<std::unique_ptr<asked<operation>>> raises_;
    std::vector<std::unique_ptr<keyed_request>> keyed_;
    std::vector<std::unique_ptr<asked_keyed>> tries_;
    std::vector<std::unique_ptr<asked_replacement>> replacements_;
    std::vector<std::unique_ptr<sim_seat>> seats_;
    std::vector<operator_task> tasks_;
    // The leader rejected the last membership change because it would have left no quorum.
    bool change_lacked_quorum_ = false;
    index_t noted_change_;  // of the newest configuration that note_change() has seen
    std::optional<fault::interrupt> interrupt_;          // of the next snapshot that is sent
    std::vector<std::pair<instant, index_t>> answered_;  // since when clients have heard of each
    u64 next_value_ = 0;
    bool quiet_ = false;
    i64 rest_between_ = 1;  // times the clients' means
    run_outcome counted_;
};

inline seat_plan cluster::draw_seat(u64 id) const {
    prng dice(world_.plan.seed * 131 + id);
    seat_plan made;
    node_options& options = made.options;
    static_cast<core::options&>(options) = world_.plan.numbers;
    options.cluster_name = "sim";
    options.first_start = world_.plan.heals ? start_rule::returns : start_rule::all;
    if (world_.plan.trusted_start) options.first_start = start_rule::trusted;
    options.founds_cluster = !world_.plan.founds_on_request;
    options.lease_reads = world_.plan.lease_reads;
    options.snapshot_chunk_bytes = 4096;
    options.snapshot_window_chunks = one_of(dice, {1U, 2U, 0U});
    options.snapshot_initial_credit = one_of(dice, {0U, 1U, 8U});
    options.snapshot_lease = seconds(5);
    options.snapshot_fallback = dice.below(2) == 0;
    options.snapshot_verify_published = dice.below(4) == 0;
    options.snapshot_backoff_min = milliseconds(50);
    options.snapshot_backoff_max = seconds(1);
    options.snapshot_free_min = 0;
    options.snapshot_staging_ttl = world_.plan.staging_ttl;
    options.snapshot_chain_max = world_.plan.chain_max;
    options.digest_interval = world_.plan.digest_every;
    if (world_.plan.priorities)
        options.priority = static_cast<u32>(prng(world_.plan.seed * 733 + id).below(101));
    if (world_.plan.heals) {
        const duration timeout = options.election_timeout_max;
        options.care = {true, true, timeout, id > world_.plan.voters, timeout / 8, timeout};
    }
    made.numbers.snapshot_every = world_.plan.snapshot_every;
    made.numbers.trailing = world_.plan.trailing;
    made.numbers.persist_batches_max = one_of(dice, {1U, 4U});
    made.numbers.inflight_messages_max = options.inflight_messages_max;
    made.numbers.apply_batch_entries_max = options.apply_batch_entries_max;
    made.numbers.retained = options.snapshot_fallback || dice.below(2) == 0 ? 2 : 1;
    const configuration list = voters_upto(world_.plan.voters);
    options.who.cluster = cluster_id_of("sim", list);
    if (id <= world_.plan.voters) options.bootstrap = list;
    return made;
}

inline void cluster::limit_links() {
    const node_id only = world_.plan.limited_node;
    if (!only) return world_.net.limit(all_, world_.plan.links);
    for (const node_id other : all_) world_.net.limit({only, other}, world_.plan.links);
}

inline void cluster::run_until(instant until) {
    while (runs() && world_.time.next_at() <= until) {
        world_.time.step();
        note_change();
        if (world_.net.sent > messages_max)
            world_.fail({}, "the run exceeded its limit on messages");
    }
    if (runs()) world_.time.run_until(until);
}

// One request after another; each has dice of its own, so that what a fault does to one request
// does not change what the next one asks for.
template <class Act>
void cluster::client(u64 number, duration mean, Act act) {
    if (mean.ns == 0) return;
    prng dice(world_.plan.seed * 0x9e3779b97f4a7c15ULL ^ number);
    const duration wait{static_cast<i64>(1 + dice.below(static_cast<u64>(mean.ns) * 2))};
    const i64 scale = world_.faults ? i64{world_.plan.time_scale} : rest_between_;
    world_.time.after(wait * scale, 0, [this, number, mean, act, dice]() mutable {
        if (!quiet_) act(dice);
        client(number + 2, mean, act);
    });
}

inline sim_seat* cluster::somebody(prng& dice) {
    std::vector<sim_seat*> up, leaders;
    for (auto& each : seats_) {
        if (!each->up()) continue;
        up.push_back(each.get());
        if (each->leads()) leaders.push_back(each.get());
    }
    if (up.empty()) return nullptr;
    if (!leaders.empty() && dice.below(4) != 0) return leaders[dice.below(leaders.size())];
    return up[dice.below(up.size())];
}

template <class Asked>
std::unique_ptr<Asked> cluster::request(sim_seat& at) {
    auto made = std::make_unique<Asked>();
    made->home = this;
    made->at = at.id();
    made->life = at.life();
    made->finish = [](operation& self, error why, byte_span reply) noexcept {
        auto& mine = static_cast<Asked&>(self);
        if (std::exchange(mine.over, true))
            return mine.home->world_.fail(mine.at, "a request completed twice");
        mine.home->ended(mine, why, reply);
    };
    return made;
}

inline std::vector<std::byte> cluster::next_command(prng& dice) {
    const u64 padding =
        world_.plan.value_bytes_max == 0 ? 0 : dice.below(world_.plan.value_bytes_max);
    return register_command(register_op::add, static_cast<u32>(dice.below(5)), ++next_value_,
                            static_cast<u32>(padding));
}

inline void cluster::write(sim_seat& at, prng& dice, bool once) {
    auto mine = request<asked_write>(at);
    mine->began = world_.clients.begin();
    mine->bytes = next_command(dice);
    mine->command = byte_span(mine->bytes);
    if (dice.below(2) == 0) mine->deadline = instant{never.ns - 1};
    if (once) {
        mine->deadline = at.clock() + drawn(dice, milliseconds(50), seconds(3));
        at.node().propose_once(static_cast<proposal&>(*mine));
    } else {
        at.node().propose(static_cast<proposal&>(*mine));
    }
    writes_.push_back(std::move(mine));
    at.nudge();
}

inline void cluster::acknowledged(node_id at, index_t began, byte_span command, byte_span reply) {
    if (reply.size() != 8) return world_.fail(at, "a write succeeded without the expected reply");
    world_.check.acknowledged_command(at, {load_le<u64>(reply.data())}, command);
    world_.clients.write_ended(began, {load_le<u64>(reply.data())});
    record_completed_index();
}

inline void cluster::ended(asked_write& mine, error why, byte_span reply) {
    if (seat(mine.at).disk().crashed()) return;  // nobody hears a dead process
    switch (outcome_of(why.code)) {
        case outcome::done:
            if (why.code == errc::reply_lost) {
                RAFTKIT_MARK(sim_reply_lost);
                return;
            }
            return acknowledged(mine.at, mine.began, mine.bytes, reply);
        case outcome::not_done:
            RAFTKIT_MARK(sim_write_refused);
            mine.refused = true;  // said to be certainly not executed
            return;
        case outcome::unknown: RAFTKIT_MARK(sim_write_unknown); return;
    }
}

template <class Request, class Prepare>
void cluster::ask(void (sim_node::*how)(Request&) noexcept, sim_seat& at, Prepare prepare) {
    auto mine = request<asked<Request>>(at);
    prepare(*mine);
    (at.node().*how)(*mine);
    at.nudge();
    if constexpr (std::is_same_v<Request, membership_change>)
        changes_.push_back(std::move(mine));
    else if constexpr (std::is_same_v<Request, leadership_transfer>)
        transfers_.push_back(std::move(mine));
    else
        tickets_.push_back(std::move(mine));
}

inline void cluster::raise_level() {
    sim_seat* at = seat_of({0, true});
    if (at == nullptr || at->speaks_1()) return;
    raises_.push_back(request<asked<operation>>(*at));
    at->node().raise_level(*raises_.back());
    at->nudge();
}

inline void cluster::clients() {
    client(0, world_.plan.write_every, [this](prng& dice) {
        sim_seat* at = somebody(dice);
        if (at == nullptr) return;
        for (u64 burst = dice.below(8) == 0 ? dice.below(20) : 1; burst > 0; --burst) {
            write(*at, dice);
        }
    });
    client(1, world_.plan.read_every, [this](prng& dice) { read(dice); });
    client(u64{1} << 32, world_.plan.raise_every, [this](prng&) { raise_level(); });
    client(u64{2} << 32, world_.plan.keyed_every,
           [this](prng& dice) { start_idempotent_request(dice); });
    if (world_.plan.heals)
        client(u64{3} << 32, world_.plan.change_every,
               [this](prng& dice) { replace_member(dice); });
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/sim/cluster/fault_model.hpp>
#include <raftkit/testing/sim/cluster/import.hpp>
#include <raftkit/testing/sim/cluster/keyed.hpp>
#include <raftkit/testing/sim/cluster/perform.hpp>
#include <raftkit/testing/sim/cluster/read.hpp>
#include <raftkit/testing/sim/cluster/replace.hpp>

#include <raftkit/testing/sim/cluster/phases.hpp>
