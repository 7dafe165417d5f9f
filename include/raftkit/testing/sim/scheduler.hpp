#pragma once
// The simulator's clock and only source of order: a heap of tasks by virtual time. Tasks of the
// same instant run in an order drawn from the seed, never in the order in which they were added,
// because code that depends on that order is right by accident (known bug 38). The same seed gives
// the same run on every machine.
//
//      at(when, group, f) ->  [ heap by (when, drawn tie) ]  -> step(): now = when, f()
//                                    ^ drop(group): a crash takes the tasks of one life with it
//      alarm::set(when)   ->  [ one place each ]             -> the same, the last setting alone

#include <algorithm>
#include <utility>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/base/prng.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

class scheduler {
    struct moment {
        instant when = never;
        u64 tie = 0;
        friend bool operator<(const moment& a, const moment& b) noexcept {
            return a.when != b.when ? a.when < b.when : a.tie < b.tie;
        }
    };

public:
    // A task that is put off again and again, as a node's next turn is: no heap holds its former
    // times.
    class alarm {
    public:
        alarm(scheduler& in, void* who, void (*ring)(void* who))
            : in_(&in), who_(who), ring_(ring) {
            in.alarms_.push_back(this);
        }
        alarm(alarm&&) = delete;
        ~alarm() { std::erase(in_->alarms_, this); }

        void set(instant when) noexcept { at_ = in_->moment_of(when); }
        void stop() noexcept { at_ = {}; }

    private:
        friend class scheduler;
        scheduler* in_;
        void* who_;
        void (*ring_)(void* who);
        moment at_;
    };

    explicit scheduler(u64 seed) noexcept : dice_(seed) {}
    scheduler(scheduler&&) = delete;
    ~scheduler() {
        for (const place& each : tasks_) each.what->destroy(each.what);
    }

    instant now() const noexcept { return now_; }
    std::size_t waiting() const noexcept { return tasks_.size(); }
    u64 steps() const noexcept { return steps_; }

    // `group` names what the task belongs to, for drop(); 0 belongs to nobody. A time in the past
    // means now.
    template <class Run>
    void at(instant when, u64 group, Run run) {
        auto* made = new task_of<Run>(std::move(run));
        made->group = group;
        tasks_.push_back({moment_of(when), made});
        std::push_heap(tasks_.begin(), tasks_.end(), later);
    }
    template <class Run>
    void after(duration delay, u64 group, Run run) {
        at(now_ + delay, group, std::move(run));
    }
    template <class Run>
    void after(raftkit::detail::chrono_duration auto delay, u64 group, Run run) {
        after(duration::from(delay), group, std::move(run));
    }

    // Forgets every waiting task of the group. O(waiting).
    void drop(u64 group) noexcept {
        const auto gone = std::partition(tasks_.begin(), tasks_.end(), [group](const place& each) {
            return each.what->group != group;
        });
        for (auto each = gone; each != tasks_.end(); ++each) each->what->destroy(each->what);
        tasks_.erase(gone, tasks_.end());
        std::make_heap(tasks_.begin(), tasks_.end(), later);
    }

    // Runs the earliest task. False if there is none.
    bool step() { return step_if_due(never); }
    /// Runs the earliest task if it is due at or before `until`. Returns false otherwise.
    bool step_if_due(instant until) {
        alarm* const first = next_alarm();
        if (first == nullptr && tasks_.empty()) return false;
        const bool rings = first != nullptr && (tasks_.empty() || first->at_ < tasks_.front().at);
        if ((rings ? first->at_ : tasks_.front().at).when > until) return false;
        ++steps_;
        if (rings) {
            now_ = std::exchange(first->at_, {}).when;
            first->ring_(first->who_);
            return true;
        }
        std::pop_heap(tasks_.begin(), tasks_.end(), later);
        const place next = tasks_.back();
        tasks_.pop_back();
        RAFTKIT_ASSERT(next.at.when >= now_);
        now_ = next.at.when;
        next.what->call(*next.what);
        next.what->destroy(next.what);
        return true;
    }
    // Runs everything that is due at or before `until`, then moves the clock there.
    void run_until(instant until) {
        while (step_if_due(until)) {
        }
        now_ = until < now_ ? now_ : until;
    }
    instant next_at() const noexcept {
        const alarm* const first = next_alarm();
        const instant other = tasks_.empty() ? never : tasks_.front().at.when;
        return first == nullptr ? other : earliest(first->at_.when, other);
    }

private:
    struct task {
        void (*call)(task&) = nullptr;
        void (*destroy)(task*) noexcept = nullptr;
        u64 group = 0;
    };
    struct place {  // the order beside the task: a heap looks at little else
        moment at;
        task* what;
    };
    template <class Run>
    struct task_of : task {
        explicit task_of(Run&& body) : run(std::move(body)) {
            this->call = [](task& self) { static_cast<task_of&>(self).run(); };
            this->destroy = [](task* self) noexcept { delete static_cast<task_of*>(self); };
        }
        Run run;
    };
    static constexpr auto later = [](const place& a, const place& b) { return b.at < a.at; };
    moment moment_of(instant when) noexcept { return {when < now_ ? now_ : when, dice_.next()}; }
    alarm* next_alarm() const noexcept {
        alarm* first = nullptr;
        for (alarm* each : alarms_) {
            const bool set = each->at_.when != never;
            if (set && (first == nullptr || each->at_ < first->at_)) first = each;
        }
        return first;
    }

    prng dice_;
    instant now_;
    u64 steps_ = 0;
    std::vector<place> tasks_;
    std::vector<alarm*> alarms_;  // few: one a node
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
