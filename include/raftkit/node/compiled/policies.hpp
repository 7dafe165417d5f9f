#pragma once
// Policies as the compiled part sees them: one table of functions for each type, made where the
// type is known. What a policy can do beyond the least is a null pointer where it can't.

#include <type_traits>
#include <utility>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/detail/parts.hpp>
#include <raftkit/policy/execute.hpp>
#include <raftkit/snapshot/store/file.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Into, class From>
class archive_job;

namespace detail {

struct archive_work;

// ---- events of observers, by their place in the list ----

template <class Event, class... Events>
constexpr u32 place_in(event_list<Events...>) noexcept {
    u32 place = 0;
    (void)((std::is_same_v<Event, Events> || (++place, false)) || ...);
    return place;
}
template <class Event>
inline constexpr u32 event_place = place_in<Event>(observed_events{});

template <class Observer, class... Events>
constexpr u32 heard_by(event_list<Events...>) noexcept {
    return ((hears<Observer, Events> ? u32{1} << event_place<Events> : 0) | ...);
}

template <class Observer, class... Events>
void tell_one(event_list<Events...>, Observer& observer, u32 place, const void* what) noexcept {
    const auto tell_if = [&]<class Event>(const Event* event) {
        if constexpr (hears<Observer, Event>) {
            if (event_place<Event> == place) observer.on(*event);
        }
    };
    (tell_if(static_cast<const Events*>(what)), ...);
}

// ---- the table ----

struct slot_calls {
    bool (*take)(void*, instant now, instant until) noexcept;
    bool (*came)(void*) noexcept;
    bool (*waits)(void*) noexcept;
    void (*give)(void*) noexcept;
    void (*destroy)(void*) noexcept;
};

struct policy_calls {
    result<void> (*validate)(const void*) noexcept;
    trigger_verdict (*due)(void*, const growth&, instant now) noexcept;
    index_t (*keep_from)(void*, const log_shape&) noexcept;
    bool (*keeps)(const void*, const kept_snapshot&, instant now) noexcept;
    instant (*admit)(void*, const bulk_request&, instant now) noexcept;
    clash_verdict (*clash)(const void*, const install_clash&) noexcept;
    damage_verdict (*damaged)(const void*, const damage&) noexcept;
    void (*bind)(void*, completion_port) noexcept;
    void (*apply_on)(void*, operation&) noexcept;
    void (*work_on)(void*, operation&) noexcept;
    bool applies_in_poll, keeps_for_ever;
    u32 heard;  // a bit for each event
    // Null: there is no such member.
    void (*notify)(void*, u32 place, const void* event) noexcept;
    instant (*trigger_wakes)(const void*, const growth&) noexcept;
    instant (*compaction_wakes)(const void*, const log_shape&) noexcept;
    void (*log_synced)(void*, duration took, instant now) noexcept;
    void* (*slot)(void*, bulk_use, completion_port);
    const slot_calls* slots;
    archive_work* (*archive_work_new)(void*, file_snapshots& from, completion_port);
    void (*archive_work_delete)(archive_work*) noexcept;
    duration (*archive_every)(const void*) noexcept;
    u64 (*archive_piece_bytes)(const void*) noexcept;
};

// ---- the node's side ----

struct policy_stand_in : stand_in {
    policy_stand_in(void* policies, const policy_calls& how) noexcept
        : policies_(policies), calls_(&how) {}

protected:
    void* policies_;
    const policy_calls* calls_;
};

struct trigger_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    result<void> validate() const noexcept { return calls_->validate(policies_); }  // of them all
    trigger_verdict due(const growth& since, instant now) noexcept {
        return calls_->due(policies_, since, now);
    }
    instant wake_at(const growth& since) const noexcept {
        return calls_->trigger_wakes ? calls_->trigger_wakes(policies_, since) : never;
    }
};
struct compaction_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    index_t keep_from(const log_shape& log) noexcept { return calls_->keep_from(policies_, log); }
    instant wake_at(const log_shape& log) const noexcept {
        return calls_->compaction_wakes ? calls_->compaction_wakes(policies_, log) : never;
    }
    bool keeps_for_ever() const noexcept { return calls_->keeps_for_ever; }
};
struct retention_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    bool keeps(const kept_snapshot& kept, instant now) const noexcept {
        return calls_->keeps(policies_, kept, now);
    }
};
struct throttle_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    instant admit(const bulk_request& request, instant now) noexcept {
        return calls_->admit(policies_, request, now);
    }
    void log_synced(duration took, instant now) noexcept {
        if (calls_->log_synced) calls_->log_synced(policies_, took, now);
    }
    bool spares_log() const noexcept { return calls_->log_synced != nullptr; }
};
struct conflict_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    clash_verdict decide(const install_clash& clash) const noexcept {
        return calls_->clash(policies_, clash);
    }
};
struct corruption_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    static constexpr bool repairs = true;
    damage_verdict decide(const damage& found) const noexcept {
        return calls_->damaged(policies_, found);
    }
};
struct apply_on_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    void bind(completion_port to) noexcept { calls_->bind(policies_, to); }  // the other one, too
    void run(operation& job) noexcept { calls_->apply_on(policies_, job); }
    bool runs_in_poll() const noexcept { return calls_->applies_in_poll; }
};
struct work_on_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    void run(operation& job) noexcept { calls_->work_on(policies_, job); }
};
struct observer_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    template <class Event>
    bool is_heard() const noexcept {
        return (calls_->heard >> event_place<Event> & 1) != 0;
    }
    template <class Event>
    void on(const Event& what) noexcept {
        if (is_heard<Event>()) calls_->notify(policies_, event_place<Event>, &what);
    }
};

struct quota_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    // Without a quota there is always one.
    class slot {
    public:
        slot(const quota_stand_in& from, bulk_use use, completion_port to)
            : calls_(from.calls_->slots) {
            if (calls_ != nullptr) slot_ = from.calls_->slot(from.policies_, use, to);
        }
        slot(slot&&) = delete;
        ~slot() {
            if (slot_ != nullptr) calls_->destroy(slot_);
        }
        bool take(instant now, instant until = never) noexcept {
            return slot_ == nullptr || calls_->take(slot_, now, until);
        }
        bool came() noexcept { return slot_ != nullptr && calls_->came(slot_); }
        bool waits() const noexcept { return slot_ != nullptr && calls_->waits(slot_); }
        void give() noexcept {
            if (slot_ != nullptr) calls_->give(slot_);
        }

    private:
        const slot_calls* calls_;
        void* slot_ = nullptr;
    };
};

struct archive_stand_in : policy_stand_in {
    using policy_stand_in::policy_stand_in;
    // With a null pointer, if there is no archive.
    template <class Owner>
    Owner make_work(file_snapshots& from, completion_port to) {
        if (calls_->archive_work_new == nullptr) return {nullptr, nullptr};
        return {calls_->archive_work_new(policies_, from, to), calls_->archive_work_delete};
    }
    duration every() const noexcept { return calls_->archive_every(policies_); }
    u64 piece_bytes() const noexcept { return calls_->archive_piece_bytes(policies_); }
};

struct policies_stand_in {
    policies_stand_in(void* real, const policy_calls& how) noexcept
        : trigger(real, how),
          compaction(real, how),
          retention(real, how),
          throttle(real, how),
          conflict(real, how),
          corruption(real, how),
          apply_on(real, how),
          work_on(real, how),
          observer(real, how),
          quota(real, how),
          archive(real, how) {}

    trigger_stand_in trigger;
    compaction_stand_in compaction;
    retention_stand_in retention;
    throttle_stand_in throttle;
    conflict_stand_in conflict;
    corruption_stand_in corruption;
    apply_on_stand_in apply_on;
    work_on_stand_in work_on;
    observer_stand_in observer;
    quota_stand_in quota;
    archive_stand_in archive;
};

// ---- the table of one type, where it is known ----

template <class Slot>
inline constexpr slot_calls slot_calls_of{
    [](void* self, instant now, instant until) noexcept {
        return static_cast<Slot*>(self)->take(now, until);
    },
    [](void* self) noexcept { return static_cast<Slot*>(self)->came(); },
    [](void* self) noexcept { return static_cast<Slot*>(self)->waits(); },
    [](void* self) noexcept { static_cast<Slot*>(self)->give(); },
    [](void* self) noexcept { delete static_cast<Slot*>(self); }};

template <class Policies>
struct policy_table {
    static Policies& of(void* self) noexcept { return *static_cast<Policies*>(self); }
    static const Policies& of(const void* self) noexcept {
        return *static_cast<const Policies*>(self);
    }
    static result<void> validate(const void* self) noexcept {
        const Policies& rules = of(self);
        return validate_all(rules.trigger, rules.compaction, rules.retention, rules.throttle,
                            quota_of(rules));
    }
    static void bind(void* self, completion_port to) noexcept {
        Policies& rules = of(self);
        if constexpr (bindable_executor<bare<decltype((rules.apply_on))>>) rules.apply_on.bind(to);
        if constexpr (bindable_executor<bare<decltype((rules.work_on))>>) rules.work_on.bind(to);
    }
    static constexpr policy_calls made() noexcept;

private:
    using observer = bare<decltype((std::declval<Policies&>().observer))>;
    using trigger = bare<decltype((std::declval<Policies&>().trigger))>;
    using compaction_t = bare<decltype((std::declval<Policies&>().compaction))>;
    using throttle = bare<decltype((std::declval<Policies&>().throttle))>;

    static constexpr void add_refinements(policy_calls& calls) noexcept;
    static constexpr void add_archive(policy_calls& calls) noexcept;
};

template <class Policies>
constexpr policy_calls policy_table<Policies>::made() noexcept {
    policy_calls calls{};
    calls.validate = &validate;
    calls.due = [](void* self, const growth& since, instant now) noexcept {
        return of(self).trigger.due(since, now);
    };
    calls.keep_from = [](void* self, const log_shape& log) noexcept {
        return of(self).compaction.keep_from(log);
    };
    calls.keeps = [](const void* self, const kept_snapshot& kept, instant now) noexcept {
        return of(self).retention.keeps(kept, now);
    };
    calls.admit = [](void* self, const bulk_request& request, instant now) noexcept {
        return of(self).throttle.admit(request, now);
    };
    calls.clash = [](const void* self, const install_clash& clash) noexcept {
        return of(self).conflict.decide(clash);
    };
    calls.damaged = [](const void* self, const damage& found) noexcept {
        return of(self).corruption.decide(found);
    };
    calls.bind = &bind;
    calls.apply_on = [](void* self, operation& job) noexcept { of(self).apply_on.run(job); };
    calls.work_on = [](void* self, operation& job) noexcept { of(self).work_on.run(job); };
    calls.applies_in_poll = runs_in_poll<decltype(Policies::apply_on)>;
    calls.keeps_for_ever = compaction::keeps_for_ever<compaction_t>();
    add_refinements(calls);
    return calls;
}

template <class Policies>
constexpr void policy_table<Policies>::add_refinements(policy_calls& calls) noexcept {
    if constexpr (timed_trigger<trigger>) {
        calls.trigger_wakes = [](const void* self, const growth& since) noexcept {
            return of(self).trigger.wake_at(since);
        };
    }
    if constexpr (timed_compaction<compaction_t>) {
        calls.compaction_wakes = [](const void* self, const log_shape& log) noexcept {
            return of(self).compaction.wake_at(log);
        };
    }
    if constexpr (log_watching_throttle<throttle>) {
        calls.log_synced = [](void* self, duration took, instant now) noexcept {
            of(self).throttle.log_synced(took, now);
        };
    }
    calls.heard = heard_by<observer>(observed_events{});
    if constexpr (heard_by<observer>(observed_events{}) != 0) {
        calls.notify = [](void* self, u32 place, const void* what) noexcept {
            tell_one(observed_events{}, of(self).observer, place, what);
        };
    }
    if constexpr (requires(Policies& rules) { rules.quota; }) {
        using slot = typename bare<decltype((std::declval<Policies&>().quota))>::slot;
        calls.slots = &slot_calls_of<slot>;
        calls.slot = [](void* self, bulk_use use, completion_port to) -> void* {
            return new slot(of(self).quota, use, to);
        };
    }
    if constexpr (requires(Policies& rules) { rules.archive; }) add_archive(calls);
}

template <class Policies>
constexpr void policy_table<Policies>::add_archive(policy_calls& calls) noexcept {
    using into = bare<decltype((std::declval<Policies&>().archive.store))>;
    using job = archive_job<into, file_snapshots>;
    calls.archive_work_new = [](void* self, file_snapshots& from,
                                completion_port to) -> archive_work* {
        return new job(of(self).archive.store, from, to);
    };
    calls.archive_work_delete = [](archive_work* made) noexcept { delete static_cast<job*>(made); };
    calls.archive_every = [](const void* self) noexcept { return of(self).archive.every; };
    calls.archive_piece_bytes = [](const void* self) noexcept {
        return of(self).archive.piece_bytes;
    };
}

template <class Policies>
inline constexpr policy_calls policy_calls_of = policy_table<Policies>::made();

}  // namespace detail

RAFTKIT_NAMESPACE_END
