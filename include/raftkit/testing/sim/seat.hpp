#pragma once
// One place of a simulated cluster: a real node on a simulated disk, through all of its lives. A
// crash keeps the disk, as a process death or a power cut would leave it; everything else begins
// anew. What a life draws follows from the seed, the place and the number of the life alone, so
// that a plan with one crash less changes no other place's dice.

#include <memory>
#include <optional>
#include <vector>

#include <raftkit/node/node.hpp>
#include <raftkit/testing/sim/cluster/foreign_state.hpp>
#include <raftkit/testing/sim/disk_actions.hpp>
#include <raftkit/testing/sim/member_options.hpp>
#include <raftkit/testing/sim/observed.hpp>
#include <raftkit/testing/sim/observed/member.hpp>
#include <raftkit/testing/sim/process.hpp>
#include <raftkit/testing/sim/switched_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct seat_policies : sim_policies {
    sim_apply_thread apply_on{};
};

using sim_node =
    node<observed_wal, sim_transport, switched_machine, observed_snapshots, seat_policies>;

/// Generates the options of node `id` of the cluster `in`.
inline seat_plan draw_seat_plan(const world& in, node_id id) {
    seat_plan made = draw_member_options(in.plan, id.value, !in.founds(id));
    configuration founders;
    for (const node_id each : in.founders)
        founders.members.push_back({each, member_role::voter, {}, 0, {}});
    made.options.who.cluster = cluster_id_of("sim", founders);
    if (in.founds(id)) made.options.bootstrap = founders;
    return made;
}

class sim_seat : public observed_member<sim_node> {
public:
    sim_seat(world& in, node_id id, seat_plan plan)
        : observed_member(in, id),
          plan_(std::move(plan)),
          disk_(in.plan.seed * 64 + id.value, capacity()),
          wake_(in.time, this, [](void* self) { static_cast<sim_seat*>(self)->wake(); }) {
        directory_.founder = directory_.has_list = plan_.options.bootstrap.has_value();
        directory_.rule = plan_.options.first_start;
    }
    sim_seat(sim_seat&&) = delete;
    ~sim_seat() {
        if (node_) kill(death::process, for_good);
    }

    sim_disk& disk() noexcept { return disk_; }
    std::size_t spares_too_many() const;
    u64 rotted() const noexcept { return rotted_; }

    void start();
    // It comes back after that time, unless somebody starts it before; `for_good`: never by itself.
    void kill(death how, duration down_for);
    static constexpr duration for_good{-1};
    // It is started again as soon as it has closed.
    void close(duration patience);
    // The process dies in a file operation to come.
    void kill_at(u64 nth, crash_moment moment, death how, duration down_for);
    void renumber(const life_numbers& next) { plan_.numbers = next; }
    void pause(duration how_long) {
        paused_until_ = in_->time.now() + how_long;
        clock_.resume_by(paused_until_);
    }
    /// Suspends the host: the node does no work and its clock stops. The caller is responsible for
    /// cutting its network links.
    void sleep(duration how_long) {
        if (!clock_.suspend(in_->time.now(), how_long)) return;
        paused_until_ = in_->time.now() + how_long;
        slept_ = slept_ + how_long;
    }
    void set_clock(i64 ppm) {
        if (clock_.set_drift(in_->time.now(), ppm)) nudge();  // Its deadlines have moved.
    }
    instant clock() const noexcept { return clock_.read(in_->time.now()); }
    // --- faults of its disk: sim/seat/disk.hpp. False: there was nothing to do it to.
    bool disturb(const disk_action& what, duration down_for);
    bool damage(const disk_action& what);
    void slow_disk(duration by, duration how_long);

    void kill(death how, raftkit::detail::chrono_duration auto time) {
        kill(how, duration::from(time));
    }
    void close(raftkit::detail::chrono_duration auto time) { close(duration::from(time)); }
    void kill_at(u64 nth, crash_moment moment, death how,
                 raftkit::detail::chrono_duration auto time) {
        kill_at(nth, moment, how, duration::from(time));
    }
    void pause(raftkit::detail::chrono_duration auto time) { pause(duration::from(time)); }
    void sleep(raftkit::detail::chrono_duration auto time) { sleep(duration::from(time)); }
    bool disturb(const disk_action& what, raftkit::detail::chrono_duration auto time) {
        return disturb(what, duration::from(time));
    }
    void slow_disk(raftkit::detail::chrono_duration auto by,
                   raftkit::detail::chrono_duration auto time) {
        slow_disk(duration::from(by), duration::from(time));
    }

    /// Gives the running node a fault that lasts until mend(), even across restarts. The caller is
    /// responsible for faults of the network.
    void impair(swarm::impairment how);
    /// Delays each step of the running node's apply thread until work_fast() or a restart.
    void delay_apply(duration by) { workshop_->apply_delay = by; }
    void mend();
    void work_fast();
    // --- its data directories: sim/seat/directories.hpp
    /// Stops the node and wipes its disk. The node stays down until renew().
    void lose();
    /// Starts the node on its empty disk, with its original bootstrap list if `from_list`.
    void renew(bool from_list, start_rule rule = start_rule::all);
    bool has_old_disk() const noexcept { return old_disk_ && !lost_ && !damaged_; }
    /// Exchanges the disk with the one that the node had before, and starts the node.
    void mount_old_disk();
    /// Instructs the running node to found the cluster.
    void found_cluster();
    /// The node runs the newest software version from now on, and is restarted if necessary.
    void upgrade();
    // Ends it, and looks at what it has stored: sim/seat/shelf.hpp
    void check_shelf();
    // Something was asked of the node, or arrived for it.
    void nudge() { schedule(in_->time.now()); }

private:
    struct old_disk {
        std::vector<std::pair<std::string, std::vector<std::byte>>> files;
        directory_state directory;
        bool stored_level_2 = false;
    };

    old_disk take_disk();
    node_options make_options();
    switched_machine make_machine();
    u64 capacity() const noexcept {
        return in_->plan.disk_bytes != 0 ? in_->plan.disk_bytes : sim_disk::unlimited;
    }
    void apply_impairment();
    // Identifies this process in the scheduler, which an unrelated cluster may share.
    u64 group() const noexcept {
        return (in_->own_network ? u64{1} << 63 : 0) | id_.value << 32 | life_;
    }
    void wake();
    void poll();
    void schedule(instant when);
    void look_around();
    void sort_out();
    void deliver();
    void rot();
    void gives_up();
    void refused(error why);
    void stopped(error why);
    void closed();
    power_cut_odds odds() const noexcept;
    bool must_repair() const noexcept;
    bool excused(error why) const noexcept;
    std::string log_surplus(index_t first) const;
    std::string leftovers() const;
    void make_workshop();
    void make_witness();

    seat_plan plan_;
    sim_disk disk_;
    u64 rotted_ = 0;
    prng dice_{0};  // of this life
    host_clock clock_;
    duration slept_;
    death dies_by_ = death::process;
    duration down_for_ = for_good;
    instant paused_until_;
    scheduler::alarm wake_;
    instant scheduled_ = never;
    bool polling_ = false, closing_ = false;
    bool disturbed_ = false;
    bool upgraded_ = false;
    std::optional<old_disk> old_disk_;
    bool stored_level_2_ = false;  // ever: the first release does not start there
    bool incurable_ = false;       // not all of its damage can be repaired
    duration troubled_for_;        // how long it is down when an error of its disk ends it
    duration slower_by_;
    instant slower_until_;
    swarm::impairment impairment_{};

    std::shared_ptr<sim_workshop> workshop_;
};

inline node_options sim_seat::make_options() {
    node_options options = plan_.options;
    options.who.self = id_;
    options.seed = dice_.next() | 1;
    options.first_start = directory_.rule;
    if (speaks_1()) options.care = {};  // Version 0.1 has no autopilot.
    if (!directory_.has_list) options.bootstrap.reset();
    apply_numbers(plan_.numbers, options);
    return options;
}

inline void sim_seat::found_cluster() {
    if (std::exchange(options_.founds_cluster, true)) return;
    if (!node_->reconfigure(options_))
        in_->fail(id_, "rejects the instruction to bootstrap a cluster");
    nudge();
}

inline void sim_seat::upgrade() {
    upgraded_ = true;
    if (!up() || !speaks_1()) return;
    kill(death::process, for_good);
    start();
}

inline void sim_seat::start() {
    RAFTKIT_ASSERT(!node_);
    ++life_;
    RAFTKIT_ASSERT(in_->plan.defect != sabotage::false_fact || life_ == 1);
    opened_ = closing_ = false;
    role_ = {};
    disturbed_ = disturbed_ && in_->faults;  // a disk that was mended excuses no later life
    dice_ = prng(in_->plan.seed * 0x9e3779b97f4a7c15ULL ^ group());
    clock_ = host_clock(in_->time.now(), dice_);
    dies_by_ = dice_.below(2) == 0 ? death::process : death::power;
    down_for_ = drawn(dice_, milliseconds(1), in_->plan.down_for * 2);
    if (in_->log.in_words()) in_->say(id_, "starts");
    make_workshop();
    make_witness();
    options_ = make_options();
    const life_numbers& numbers = plan_.numbers;
    wal_options log;
    log.directory = "log";
    log.segment_bytes = numbers.segment_bytes;
    log.seed = dice_.next() | 1;
    // Each life may write in the other way than the one before.
    const bool direct = (log.seed & 2) != 0 && !in_->plan.as_before;
    disk_.direct_writes(direct ? wal_disk::page_bytes : 0);
    log.background_rotation = !in_->plan.as_before;
    seat_policies rules{make_policies(in_->plan, numbers, sim_executor(workshop_))};
    if (in_->plan.machine.apply_thread) rules.apply_on = sim_apply_thread(workshop_);
    node_ = std::make_unique<sim_node>(options_, observed_wal(witness_, log, sim_runner(workshop_)),
                                       sim_transport(witness_), make_machine(),
                                       observed_snapshots(witness_), std::move(rules));
    in_->check.started(id_);
    sim_time_of_day = 0;
    node_->use_clocks({.unix_ns = &sim_unix_ns, .slept = in_->plan.sleeps ? &sim_sleep : nullptr});
    if (in_->plan.from_backup && options_.bootstrap) {
        foreign_state backup(in_->plan.seed, in_->plan.image_weight);
        (void)node_->bootstrap_from(backup);  // open() returns its error again.
    }
    const result<void> opened = node_->open();
    if (!opened && !disk_.crashed()) return refused(opened.why());
    opened_ = true;
    look_around();
    settled_ = false;
    rot();
    paused_until_ = {};
    apply_impairment();
    scheduled_ = never;
    sort_out();
    if (node_) nudge();
}

// What a dying process still does must not reach the disk: every call fails until the crash has
// been played.
inline void sim_seat::kill(death how, duration down_for) {
    if (in_->log.in_words()) in_->say(id_, how == death::power ? "loses power" : "is killed");
    if (!disk_.crashed()) disk_.crash_at(1);
    in_->time.drop(group());
    wake_.stop();
    in_->net.detach(id_);
    if (in_->plan.crashes_show && how == death::process) in_->net.process_ended(id_);
    in_->check.crashed(id_);
    opened_ = false;
    node_.reset();
    if (how == death::power) {
        disk_.power_cut(odds());
    } else {
        disk_.process_crash();
    }
    if (down_for == for_good) return;
    in_->time.after(down_for, 0, [this, life = life_] {
        if (!up() && !lost_ && life == life_ && in_->faults && in_->ok()) start();
    });
}

inline void sim_seat::kill_at(u64 nth, crash_moment moment, death how, duration down_for) {
    if (disk_.crashed()) return;
    disk_.crash_at(nth, moment);
    dies_by_ = how;
    down_for_ = down_for;
}

inline void sim_seat::close(duration patience) {
    if (in_->log.in_words()) in_->say(id_, "closes");
    closing_ = true;
    node_->close(clock() + patience);
    nudge();
}

inline void sim_seat::schedule(instant when) {
    if (polling_ || when == never) return;
    when = std::max({when, in_->time.now(), paused_until_});
    if (when >= scheduled_) return;
    scheduled_ = when;
    wake_.set(when);
}
inline void sim_seat::wake() {
    scheduled_ = never;
    if (in_->time.now() < paused_until_) return schedule(paused_until_);
    poll();
}

inline void sim_seat::poll() {
    if (disk_.crashed()) return sort_out();  // it died in a task of its own
    if (disk_.used_bytes() > capacity() / 2) disk_.commit_journal();
    polling_ = true;
    sim_slept = slept_;
    witness_->now = clock();
    // Clocks of machines differ by seconds, and one is a day ahead.
    if (in_->plan.keyed_every.ns != 0)
        sim_time_of_day = (witness_->now + minutes(id_.value == 2 ? 24 * 60 : 1)).ns;
    const instant next = node_->poll(clock());
    polling_ = false;
    settled_ = next > clock();
    sort_out();
    if (!node_ || next == never) return;
    // Jobs and messages that came up inside the poll may already have asked for an earlier one.
    duration wait = next > clock() ? next - clock() : duration{};
    if (in_->plan.defect == sabotage::restless) wait = std::min(wait, microseconds(50));
    schedule(in_->time.now() + clock_.real_time_for(wait) + nanoseconds(1000));
}

// After every entry into the node: the checker looks, messages leave, and a process that died in a
// call is buried.
inline void sim_seat::sort_out() {
    check_state();
    deliver();
    if (disk_.crashed()) {
        RAFTKIT_MARK(sim_died_in_a_call);
        return kill(dies_by_, down_for_);
    }
    if (node_ && node_->closed()) stopped(node_->status().stop_cause);
}

inline void sim_seat::deliver() {
    std::vector<parcel> leaving = std::exchange(witness_->leaving, {});
    for (parcel& mail : leaving) {
        check_sent(mail);
        in_->net.send(id_, std::move(mail));
    }
    leaving.clear();
    if (witness_->leaving.empty()) witness_->leaving.swap(leaving);  // Reuse the memory.
    for (const auto& [mail, keep] : std::exchange(witness_->notes_leaving, {})) {
        trace_sent(mail);
        in_->net.send_note(id_, mail);
    }
    if (!witness_->failed) return;
    if (in_->plan.machine.apply_thread) {
        const node_status now = node_->status();
        in_->check.applies_in_background(id_, std::min(now.commit, now.stable));
    }
    in_->check.failed(id_);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/sim/seat/directories.hpp>
#include <raftkit/testing/sim/seat/disk.hpp>
#include <raftkit/testing/sim/seat/shelf.hpp>
#include <raftkit/testing/sim/seat/wiring.hpp>
