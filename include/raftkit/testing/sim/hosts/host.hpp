#pragma once
// One simulated host: the real scheduler, shared log and router on a simulated disk and network.
// The disk survives a crash, and everything else is created again. `Replica` is sim_replica, which
// in turn refers to this class.

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include <raftkit/node/hosting/snapshot_files.hpp>
#include <raftkit/testing/sim/disk_actions.hpp>
#include <raftkit/testing/sim/host_network.hpp>
#include <raftkit/testing/sim/hosts/coverage.hpp>
#include <raftkit/testing/sim/hosts/plan.hpp>
#include <raftkit/testing/sim/process.hpp>
#include <raftkit/testing/sim/runner.hpp>
#include <raftkit/testing/sim/world.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// The state that the hosts and groups of one run share.
struct hosts_world {
    hosts_world(hosts_plan drawn, bool in_words)
        : plan(std::move(drawn)),
          shared(std::make_shared<environment>(plan.common, in_words)),
          time(shared->time),
          net(shared->net),
          log(shared->log),
          links(net, time) {
        links.next_process = plan.first_process;
        constexpr u64 commands_per_batch = 40, other_records = 32U << 10;
        for (const group_plan& each : plan.groups) {
            bytes_beyond_limits += commands_per_batch * each.features.value_bytes_max +
                                   plan.common.numbers.message_bytes_max + other_records;
        }
    }

    bool ok() const noexcept { return failure.empty(); }
    void fail(const std::string& why) {
        if (ok()) failure = why;
    }
    /// Takes over the failure of a group, if it has one.
    void collect(const world& group) {
        if (!ok() || group.ok()) return;
        failure = group.label + group.what();
        failed_label = group.label;
    }

    const hosts_plan plan;
    std::shared_ptr<environment> shared;
    scheduler& time;
    network& net;
    trace& log;
    host_network links;
    /// The limits on the log and on memory reject further entries, but each group may still add the
    /// batch that crosses a limit, as well as its votes, barriers and configurations.
    u64 bytes_beyond_limits = 0;
    bool faults = true;  ///< False once the faults have ended.
    std::string failure, failed_label;
    /// The addresses that the operator has changed, by host id. They outlast restarts.
    std::map<u64, std::string> changed_addresses;
    /// One bit for each id under which a host of an unrelated cluster is connected, and for those
    /// among them that rule H6 in node/README.md must keep from opening a group here.
    u64 foreign_hosts = 0, barred_hosts = 0;
};

inline std::string address_of_host(node_id id) {
    return "host" + std::to_string(id.value) + ":7000";
}

template <class Replica>
class basic_sim_host {
public:
    static constexpr duration for_good{-1};
    static constexpr const char* snapshot_root = "data/snap";

    /// The objects of one start of the host.
    struct process {
        process(const hosts_plan& plan, const wal_options& disk, sim_files files,
                const std::shared_ptr<sim_workshop>& work, host_network& links,
                host_options options, const hosting::scheduler_options& limits)
            : log(disk, files, sim_runner(work), plan.log),
              router(links.link(), plan.router),
              groups(std::move(options), log, router, limits),
              quota(plan.quota) {}

        hosting::shared_log log;
        hosting::router router;
        hosting::scheduler groups;
        snapshot_quota quota;
        const hosting::group_resources* resources = nullptr;  ///< Null until a group has opened.
        u64 peak_live_bytes = 0;
    };

    basic_sim_host(hosts_world& in, node_id id)
        : in_(&in),
          id_(id),
          disk_(in.plan.common.seed * 64 + id.value, capacity()),
          wake_(in.time, this, [](void* self) { static_cast<basic_sim_host*>(self)->poll(); }) {}
    basic_sim_host(basic_sim_host&&) = delete;

    node_id id() const noexcept { return id_; }
    bool up() const noexcept { return running_ != nullptr; }
    process& running() noexcept { return *running_; }
    hosts_world& run() noexcept { return *in_; }
    sim_disk& disk() noexcept { return disk_; }
    instant clock() const noexcept { return clock_.read(in_->time.now()); }
    /// Returns the number of polls of groups so far.
    u64 polls() const noexcept { return polls_; }
    /// Returns whether corruption keeps the host from starting.
    bool is_broken() const noexcept { return broken_; }
    /// Returns whether a spare segment had an unreadable sector, which a later write may fall on.
    bool has_bad_spare() const noexcept { return bad_spare_; }
    /// Returns whether injected faults may still make disk operations fail.
    bool has_faults() const noexcept { return in_->faults || stays_full_; }
    /// Returns whether `why` is an error that an injected fault of the disk explains.
    bool excuses(error why) const noexcept {
        return disturbed_ && (why.code == errc::io || why.code == errc::no_space);
    }

    void add_replica(u64 group, Replica& replica) { replicas_[group] = &replica; }
    /// Returns a new queue for snapshot jobs. As on a real host, each group has its own.
    sim_executor make_executor() const { return sim_executor(workshop_); }
    sim_apply_thread make_apply_thread() const { return sim_apply_thread(workshop_); }
    void count_poll() noexcept { ++polls_; }
    /// Calls `task` after `delay`, unless the host has crashed or stopped by then.
    template <class Task>
    void after(duration delay, Task task) {
        in_->time.after(delay, task_group(), [this, task] {
            if (!disk_.crashed()) task();
            nudge();
        });
    }

    void start();
    /// Crashes the host, and starts it again after `down_for` unless that is `for_good`.
    void kill(death how, duration down_for);
    /// Crashes the host in one of its next file operations.
    void kill_at(u64 nth, crash_moment moment, death how, duration down_for) {
        if (disk_.crashed()) return;
        disk_.crash_at(nth, moment);
        dies_by_ = how;
        down_for_ = down_for;
    }
    /// Shuts the host down cleanly, and starts it again as soon as it has stopped.
    void stop(duration timeout) {
        say("stops");
        stopping_ = true;
        running_->groups.stop(timeout);
    }
    void pause(duration how_long) {
        paused_until_ = in_->time.now() + how_long;
        clock_.resume_by(paused_until_);
        scheduled_ = never;
        nudge();
    }
    /// Pauses the host and stops its clock. The caller must cut the host's links.
    void suspend(duration how_long) {
        if (!clock_.suspend(in_->time.now(), how_long)) return;
        RAFTKIT_MARK(hosts_suspended);
        slept_ = slept_ + how_long;
        pause(how_long);
    }
    void set_clock(i64 ppm) {
        if (clock_.set_drift(in_->time.now(), ppm)) nudge();
    }

    // --- faults of the disk: sim/hosts/host_disk.hpp
    void slow_disk(duration by, duration how_long) {
        workshop_->slower_by = by;
        workshop_->slower_until = in_->time.now() + how_long;
    }
    void hang_disk(duration how_long) { workshop_->hangs_until = in_->time.now() + how_long; }
    /// Makes each batch of the groups that have an apply thread take `by` longer, until a restart.
    void delay_apply(duration by) { workshop_->apply_delay = by; }
    /// Fills the disk, or makes one of its next calls fail.
    void disturb(const disk_action& what, duration down_for);
    /// Takes all free space of the disk, including space that is freed later, until end_faults().
    void keep_disk_full();
    /// Restarts the host, and corrupts a file while it is down.
    void damage(const disk_action& what);
    /// Corrupts a log segment other than the newest one, and makes the host scrub its log.
    void decay(u64 choice);
    /// Crashes the host and erases its disk. The host stays down until start().
    void wipe();
    /// Ends all faults of the host, and starts it if it is down.
    void end_faults();
    /// Returns whether the log is larger than reclaim leaves it.
    bool has_unreclaimed_log();
    /// Checks the sizes of the log and of the files of a host that has been idle for a while.
    void check_idle_disk();

    void on(const rejected& event) noexcept {
        if (event.why.where != raftkit::detail::router_errors.other_deployment.where) return;
        RAFTKIT_MARK(hosts_deployment_rejected);
        say(to_string(event.why));
    }
    /// Receives an event of the scheduler.
    void on(const hosting::group_wanted& wanted) noexcept {
        if ((in_->foreign_hosts >> wanted.from.value & 1) != 0) {
            const auto& own = running_->groups.resources().deployment;
            if (knows_rivals() && own.stored_in != 0 &&
                (in_->barred_hosts >> wanted.from.value & 1) != 0)
                fail("I-23 opens a group for an unrelated deployment");
            return;  // The replica would rightly join the other cluster, which has other checkers.
        }
        after({}, [this, wanted] { replicas_.at(wanted.group)->on_wanted(wanted.cluster); });
    }

private:
    bool knows_rivals() const noexcept { return (in_->plan.older_hosts >> id_.value & 1) == 0; }
    u64 task_group() const noexcept { return id_.value << 32 | life_; }
    void say(const std::string& text) {
        if (in_->log.in_words()) in_->log.say(in_->time.now(), "h" + words(id_) + " " + text);
    }
    void fail(const std::string& why) { in_->fail("host " + words(id_) + ": " + why); }
    u64 capacity() const noexcept {
        return in_->plan.disk_bytes != 0 ? in_->plan.disk_bytes : sim_disk::unlimited;
    }
    void take_free_space();
    void make_workshop();
    void make_process();
    void on_failure(error why);
    void nudge() { schedule(in_->time.now()); }
    void schedule(instant when);
    void poll();
    void scrub();
    void mark_damaged();
    void check_bounds();
    void note_interrupted_imports();

    hosts_world* in_;
    node_id id_;
    sim_disk disk_;
    std::map<u64, Replica*> replicas_;
    u64 life_ = 0, polls_ = 0;
    prng dice_{0};
    host_clock clock_;
    duration slept_;
    scheduler::alarm wake_;
    instant scheduled_ = never, paused_until_;
    death dies_by_ = death::process;
    duration down_for_;  // After a crash in a file operation, or after an error of the disk.
    bool stopping_ = false, disturbed_ = false, damaged_ = false, broken_ = false;
    bool bad_spare_ = false, stays_full_ = false;
    std::set<std::string> interrupted_imports_;
    std::shared_ptr<sim_workshop> workshop_;
    std::unique_ptr<process> running_;
};

template <class Replica>
void basic_sim_host<Replica>::make_workshop() {
    workshop_ = std::make_shared<sim_workshop>();
    workshop_->time = &in_->time;
    workshop_->group = task_group();
    workshop_->dice = prng(dice_.next());
    workshop_->commit_max = workshop_->job_max = workshop_->apply_max =
        in_->faults ? in_->plan.common.disk_max : microseconds(500);
    workshop_->who = this;
    workshop_->durable = [](void*, const persisted&) {};  // The checkers hear it from each group.
    // Any other wake-up must come through the scheduler's mailbox, as it does on a real host.
    workshop_->posted = [](void* who, error) {
        auto* self = static_cast<basic_sim_host*>(who);
        if (self->disk_.crashed()) self->nudge();
    };
}

template <class Replica>
void basic_sim_host<Replica>::make_process() {
    const hosts_plan& plan = in_->plan;
    wal_options disk;
    disk.directory = "data";
    disk.segment_bytes = plan.segment_bytes;
    disk.seed = dice_.next() | 1;
    disk_.direct_writes((disk.seed & 2) != 0 ? wal_disk::page_bytes : 0);
    host_options options;
    static_cast<core::options&>(options.node) = plan.common.numbers;
    options.node.snapshot_chunk_bytes = 4096;
    options.self(id_.value).name("sim").observe(*this);
    const auto& changed = in_->changed_addresses;
    for (u64 id = 1; id <= plan.common.voters; ++id)
        options.peer(id, changed.contains(id) ? changed.at(id) : address_of_host({id}));
    options.spread_leaders = plan.spread_leaders;
    hosting::scheduler_options limits = plan.scheduler;
    limits.knows_rivals = knows_rivals();
    limits.clocks.unix_ns = &sim_unix_ns;
    if (plan.common.sleeps) limits.clocks.slept = &sim_sleep;
    running_ = std::make_unique<process>(plan, disk, disk_.files(), workshop_, in_->links,
                                         std::move(options), limits);
    running_->groups.inbox().on_wake(
        [](void* self) noexcept { static_cast<basic_sim_host*>(self)->nudge(); }, this);
}

template <class Replica>
void basic_sim_host<Replica>::start() {
    RAFTKIT_ASSERT(!up());
    say("starts");
    ++life_;
    dice_ = prng(in_->plan.common.seed * 0x9e3779b97f4a7c15ULL ^ task_group());
    clock_ = host_clock(in_->time.now(), dice_);
    dies_by_ = dice_.below(2) == 0 ? death::process : death::power;
    down_for_ = drawn(dice_, milliseconds(1), in_->plan.common.down_for * 2);
    disturbed_ = disturbed_ && has_faults();
    stopping_ = false;
    paused_until_ = {};
    make_workshop();
    make_process();
    const result<void> opened =
        hosting::open_with_snapshots(running_->groups, disk_.files(), snapshot_root);
    if (disk_.crashed()) return kill(dies_by_, down_for_);
    if (!opened) return on_failure(opened.why());
    if (running_->log.found() != nullptr && !damaged_ && !disturbed_)
        return fail("I-13 salvages a log that was not corrupted");
    note_interrupted_imports();
    for (const auto& [group, replica] : replicas_) replica->reopen();
    nudge();
}

// A dying process must not reach the disk or the network, so both are cut off first.
template <class Replica>
void basic_sim_host<Replica>::kill(death how, duration down_for) {
    say(how == death::power ? "loses power" : "is killed");
    if (!disk_.crashed()) disk_.crash_at(1);
    in_->links.crash(id_);
    if (in_->plan.common.crashes_show && how == death::process) in_->net.process_ended(id_);
    mark_totals(running_->log.counters());
    mark_totals(running_->router.counters());
    for (const auto& [group, replica] : replicas_) replica->on_host_killed();
    running_.reset();
    in_->time.drop(task_group());
    wake_.stop();
    scheduled_ = never;
    if (how == death::power) {
        disk_.power_cut(draw_power_cut(prng(dice_.next())));
    } else {
        disk_.process_crash();
    }
    if (down_for == for_good) return;
    in_->time.after(down_for, 0, [this, life = life_] {
        if (!up() && life == life_ && !broken_) start();
    });
}

// The host has failed to open, or its log has failed.
template <class Replica>
void basic_sim_host<Replica>::on_failure(error why) {
    say("fails: " + to_string(why));
    if (excuses(why)) {
        RAFTKIT_MARK(hosts_log_failed);
        return kill(death::process, has_faults() ? down_for_ : duration{});
    }
    // A corrupt log is salvaged into a copy, which may not fit on a finite disk.
    const bool cannot_salvage = why.code == errc::no_space && running_->log.found() != nullptr;
    if (!damaged_ || (why.code != errc::corrupt && why.code != errc::io && !cannot_salvage))
        return fail("fails: " + to_string(why));
    RAFTKIT_MARK(hosts_open_failed);
    broken_ = true;
    kill(death::process, for_good);
}

template <class Replica>
void basic_sim_host<Replica>::schedule(instant when) {
    when = std::max(when, paused_until_);
    if (!up() || when >= scheduled_) return;
    scheduled_ = when;
    wake_.set(when);
}

template <class Replica>
void basic_sim_host<Replica>::poll() {
    scheduled_ = never;
    if (disk_.crashed()) return kill(dies_by_, down_for_);
    if (disk_.used_bytes() > capacity() / 2) disk_.commit_journal();
    // The wall clocks of the hosts differ by seconds, and one is a day ahead.
    sim_time_of_day = (clock() + minutes(id_.value == 2 ? 24 * 60 : 1)).ns;
    sim_slept = slept_;
    hosting::scheduler& groups = running_->groups;
    const u64 polls_before = polls_;
    groups.inbox().woke(false);
    const instant next = groups.poll(clock());
    if (disk_.crashed()) {
        RAFTKIT_MARK(sim_died_in_a_call);
        return kill(dies_by_, down_for_);
    }
    if (groups.stopped()) {
        if (groups.failure() || !stopping_) return on_failure(groups.failure());
        RAFTKIT_MARK(hosts_stopped);
        return kill(death::process, {});
    }
    check_bounds();
    const duration busy = in_->plan.poll_cost * static_cast<i64>(polls_ - polls_before);
    paused_until_ = in_->time.now() + busy + microseconds(1);
    if (next <= clock() || !groups.inbox().may_sleep()) return nudge();
    if (next != never) schedule(in_->time.now() + clock_.real_time_for(next - clock()));
}

}  // namespace testing

RAFTKIT_NAMESPACE_END

#include <raftkit/testing/sim/hosts/host_disk.hpp>
