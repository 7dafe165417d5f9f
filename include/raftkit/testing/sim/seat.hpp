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
#include <raftkit/testing/sim/observed.hpp>
#include <raftkit/testing/sim/observed/keyed_machine.hpp>
#include <raftkit/testing/switched_repair.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

struct sim_policies : manual_policies {
    switched_repair corruption{};
    trigger::entries trigger{};
    compaction::trailing compaction{};
    throttle::none throttle{};
    sim_executor work_on{};
};
using sim_node =
    node<observed_wal, sim_transport, sim_keyed_machine, observed_snapshots, sim_policies>;

struct seat_plan {  // what the cluster draws beside the swarm
    life_numbers numbers;
    node_options options;
};

// What a node reads that asks how long its machine has slept: that of the seat which polls.
inline thread_local duration sim_slept;
inline suspension::reading sim_sleep() noexcept { return {sim_slept, sim_slept}; }
inline thread_local i64 sim_time_of_day;  // the same for stamps
inline i64 sim_unix_ns() noexcept { return sim_time_of_day; }

// How a life ends: the process dies, or the power goes and takes what was not synced.
enum class death : u8 { process, power };

class sim_seat {
public:
    sim_seat(world& in, node_id id, seat_plan plan)
        : in_(&in),
          id_(id),
          plan_(std::move(plan)),
          disk_(in.plan.seed * 64 + id.value),
          wake_(in.time, this, [](void* self) { static_cast<sim_seat*>(self)->wake(); }) {
        directory_.founder = directory_.has_list = plan_.options.bootstrap.has_value();
        directory_.rule = plan_.options.first_start;
    }
    sim_seat(sim_seat&&) = delete;
    ~sim_seat() {
        if (node_) kill(death::process, for_good);
    }

    node_id id() const noexcept { return id_; }
    bool up() const noexcept { return node_ != nullptr; }
    bool leads() const noexcept { return up() && role_ == role_kind::leader; }
    sim_node& node() noexcept { return *node_; }
    sim_disk& disk() noexcept { return disk_; }
    u64 incarnation() const noexcept { return witness_ ? witness_->incarnation : 0; }
    u64 installs() const noexcept { return installs_; }
    std::size_t spares_too_many() const;
    bool speaks_1() const noexcept { return witness_ && witness_->speaks_1; }
    u64 life() const noexcept { return life_; }
    u64 rotted() const noexcept { return rotted_; }
    // It refused to start for what happened to its disk, and stays down.
    bool lost() const noexcept { return lost_; }
    // Others can't do without one more.
    bool weak() const noexcept;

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
        set_at_ = std::min(set_at_, paused_until_);  // if it slept
    }
    // --- its machine: sim/seat/clock.hpp
    void sleep(duration how_long);
    void set_clock(i64 ppm);
    instant clock() const noexcept { return local(in_->time.now()); }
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
    /// Whether this is the directory that the bootstrap list stands for.
    bool is_founder() const noexcept { return directory_.founder; }
    bool has_joined() const noexcept { return directory_.joined; }
    start_rule rule() const noexcept { return directory_.rule; }
    bool corrupted() const noexcept { return damaged_; }
    u32 wipes() const noexcept { return wipes_; }
    /// The node's newest configuration when it last ran.
    const configuration& newest_members() const noexcept { return directory_.members; }
    term_t term() const noexcept { return node_->status().term; }
    bool has_reported_a_peer() const noexcept {
        return witness_->rejected_a_directory || node_->status().rejected != 0;
    }
    /// Whether the node has bound the id of `peer` to a directory other than `incarnation`.
    bool expects_other_directory(node_id peer, u64 incarnation) const noexcept {
        const u64* known = witness_->known.find(peer);
        return known != nullptr && *known != 0 && !same_directory(*known, incarnation);
    }
    /// Whether the node has sent a message to `peer` since the faults ended.
    bool has_contacted(node_id peer) const noexcept {
        return (witness_->contacted >> peer.value & 1) != 0;
    }
    /// Instructs the running node to found the cluster.
    void found_cluster();
    /// The node runs the newest software version from now on, and is restarted if necessary.
    void upgrade();
    // Ends it, and looks at what it has stored: sim/seat/shelf.hpp
    void check_shelf();
    bool renewed() const noexcept { return directory_.renewed; }
    // Something was asked of the node, or arrived for it.
    void nudge() { schedule(in_->time.now()); }

private:
    struct directory_state {
        bool founder = false, renewed = false, remounted = false, has_list = false, joined = false;
        start_rule rule = start_rule::all;
        configuration members{};
    };
    struct old_disk {
        std::vector<std::pair<std::string, std::vector<std::byte>>> files;
        directory_state directory;
        bool stored_level_2 = false;
    };

    old_disk take_disk();
    bool stops_as_superseded(error why);
    void record_answer_of_wiped_founder(node_id asker);
    void check_joining(const node_status& now);
    node_options make_options();
    u64 group() const noexcept { return id_.value << 32 | life_; }
    instant local(instant at) const noexcept;
    duration real(duration local_wait) const noexcept;
    void look();
    void check_level(const node_status& now);
    void check_change(const node_status& now);
    void check_vote(const message& sent);
    void count_transfer();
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
    machine_watch watch() noexcept;
    sim_keyed_machine::frame_watch frame_watch() noexcept;

    world* in_;
    node_id id_;
    seat_plan plan_;
    sim_disk disk_;
    u64 life_ = 0, installs_ = 0, rotted_ = 0;
    prng dice_{0};  // of this life
    // Its clock showed `shown_` at `set_at_`, and gains since; until then its machine sleeps.
    instant shown_, set_at_;
    i64 gains_ppm_ = 0;
    duration slept_;
    death dies_by_ = death::process;
    duration down_for_ = for_good;
    instant paused_until_;
    scheduler::alarm wake_;
    instant scheduled_ = never;
    bool polling_ = false, opened_ = false, closing_ = false;
    bool disturbed_ = false, damaged_ = false, lost_ = false;
    bool ever_joined_ = false, upgraded_ = false;
    u32 wipes_ = 0;
    directory_state directory_;
    std::optional<old_disk> old_disk_;
    node_options options_;         // of this life
    bool stored_level_2_ = false;  // ever: the first release does not start there
    u32 level_ = 1;                // of its newest list, at the last look
    index_t list_at_;              // the same
    bool incurable_ = false;       // not all of its damage can be repaired
    duration troubled_for_;        // how long it is down when an error of its disk ends it
    u64 snapshots_max_ = 0;        // that it may keep in this life
    duration slower_by_;
    instant slower_until_;
    bool settled_ = false;  // its core wants nothing that the checker has not heard of
    node_phase phase_{};    // at the last look, as is its role
    role_kind role_{};

    std::shared_ptr<sim_workshop> workshop_;
    witness_handle witness_;
    std::unique_ptr<sim_node> node_;
};

inline node_options sim_seat::make_options() {
    node_options options = plan_.options;
    options.who.self = id_;
    options.seed = dice_.next() | 1;
    options.first_start = directory_.rule;
    if (speaks_1()) options.care = {};  // Version 0.1 has no autopilot.
    if (!directory_.has_list) options.bootstrap.reset();
    options.persist_batches_max = plan_.numbers.persist_batches_max;
    options.inflight_messages_max = plan_.numbers.inflight_messages_max;
    options.apply_batch_entries_max = plan_.numbers.apply_batch_entries_max;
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
    shown_ = {static_cast<i64>(dice_.below(10'000'000'000))};
    set_at_ = in_->time.now();
    gains_ppm_ = 0;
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
    sim_policies rules;
    rules.trigger.count = numbers.snapshot_every != 0 ? numbers.snapshot_every : ~u64{0};  // never
    rules.compaction.entries = numbers.trailing;
    rules.retention.count = numbers.retained;
    rules.corruption.on = in_->plan.repairs;
    rules.work_on = sim_executor(workshop_);
    const bool misreads = in_->plan.defect == sabotage::misread_command;
    node_ = std::make_unique<sim_node>(
        options_, observed_wal(witness_, log, sim_runner(workshop_)), sim_transport(witness_),
        sim_keyed_machine(sim_machine(watch(), misreads, in_->plan.image_weight), frame_watch()),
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
    node_->close(local(in_->time.now()) + patience);
    nudge();
}

inline void sim_seat::look() {
    if (!node_ || !opened_) return;
    const node_status now = node_->status();
    const configuration* list = node_->members();
    if (list != nullptr && *list != directory_.members) directory_.members = *list;
    check_joining(now);
    const auto& seen = in_->check.of(id_).seen;
    if (seen) mark_change(*seen, now);
    in_->check.observe(id_, now);
    if (now.digest_at) RAFTKIT_MARK(sim_digest_taken);
    if (now.divergences != 0) in_->fail(id_, "its state digest differs from the leader's");
    if (now.snapshots_kept > snapshots_max_)
        in_->fail(id_, "I-12 exceeds its retention limit with " +
                           std::to_string(now.snapshots_kept) + " snapshots");
    if (in_->plan.raise_every.ns != 0) check_level(now);
    check_change(now);
    phase_ = now.phase;
    role_ = now.role;
}

// I-17: a level is raised with the word of every member, and never falls.
inline void sim_seat::check_level(const node_status& now) {
    const configuration* list = node_->members();
    if (list == nullptr) return;
    if (now.level > 1) RAFTKIT_MARK(sim_level_raised);
    if (now.level > 1) in_->raised_at = std::min(in_->raised_at, now.commit);
    if (list->level == 1 && now.commit >= in_->raised_at)
        in_->fail(id_, "I-17 the feature level fell");
    const bool raises = std::exchange(level_, list->level) < list->level &&
                        role_ == role_kind::leader && now.role == role_;
    for (const member& each : list->members) {
        const core::about* theirs = witness_->programs.find(each.id);
        if (raises && each.id != id_ && (theirs == nullptr || theirs->level_max < list->level))
            in_->fail(id_, "I-17 raises the feature level without confirmed support from node " +
                               words(each.id));
    }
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
    polling_ = true;
    sim_slept = slept_;
    witness_->now = local(in_->time.now());
    // Clocks of machines differ by seconds, and one is a day ahead.
    if (in_->plan.keyed_every.ns != 0)
        sim_time_of_day = (witness_->now + minutes(id_.value == 2 ? 24 * 60 : 1)).ns;
    const instant next = node_->poll(local(in_->time.now()));
    polling_ = false;
    settled_ = next > local(in_->time.now());
    sort_out();
    if (!node_ || next == never) return;
    // Jobs and messages that came up inside the poll may already have asked for an earlier one.
    duration wait = next > local(in_->time.now()) ? next - local(in_->time.now()) : duration{};
    if (in_->plan.defect == sabotage::restless) wait = std::min(wait, microseconds(50));
    schedule(in_->time.now() + real(wait) + nanoseconds(1000));
}

// After every entry into the node: the checker looks, messages leave, and a process that died in a
// call is buried.
inline void sim_seat::sort_out() {
    if (opened_) look();
    if (opened_ && settled_) {
        in_->check.check_commit(id_);
        // The core of a node that has stopped may hold a configuration that never reached the log.
        const bool logs = !disk_.crashed() && !witness_->failed && !node_->closed();
        if (logs && node_->members() != nullptr) in_->check.check_in_force(id_, *node_->members());
        // At a start a node counts what it restores as applied before the machine has it, and it
        // may stop in the middle of that.
        const bool runs = phase_ == node_phase::replaying || phase_ == node_phase::serving;
        if (runs) in_->check.check_applied(id_);
    }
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
        in_->log.note(id_.value << 56 ^ static_cast<u64>(in_->time.now().ns));
        in_->log.note(mail.peer().value << 32 | mail.checksum());
        if (const envelope* letter = mail.letter()) {
            if (in_->log.in_words())
                in_->say(id_, "-> " + words(letter->peer) + " " + words(letter->body));
            in_->check.sending(id_, *letter);
            mark_sent(letter->body);
            if (renewed()) check_vote(letter->body);
            const auto* introduction = std::get_if<introduce>(&letter->body);
            if (introduction != nullptr && introduction->answer)
                record_answer_of_wiped_founder(letter->peer);
            if (!in_->faults && std::holds_alternative<timeout_now>(letter->body)) count_transfer();
        } else {
            mark_sent(mail.bulk()->body);
        }
        if (!in_->faults) witness_->contacted |= u64{1} << mail.peer().value;
        in_->net.send(id_, std::move(mail));
    }
    for (const auto& [mail, keep] : std::exchange(witness_->notes_leaving, {})) {
        in_->log.note(id_.value << 56 ^ mail.peer.value << 48 ^ mail.body.index());
        if (in_->log.in_words())
            in_->say(id_, "-> " + words(mail.peer) + " " + note_words(mail.body));
        in_->net.send_note(id_, mail);
    }
    if (witness_->failed) in_->check.failed(id_);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/sim/seat/clock.hpp>
#include <raftkit/testing/sim/seat/directories.hpp>
#include <raftkit/testing/sim/seat/disk.hpp>
#include <raftkit/testing/sim/seat/members.hpp>
#include <raftkit/testing/sim/seat/shelf.hpp>
#include <raftkit/testing/sim/seat/wiring.hpp>
