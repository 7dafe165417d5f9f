#pragma once
// Type-erased proxies for the policies. In precompiled mode, the user's translation unit builds one
// function table for its struct of policies, and impl.cpp calls through that table.

#include <type_traits>
#include <utility>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/node/detail/compiled/erased_ptr.hpp>
#include <raftkit/node/detail/compiled/store_proxy.hpp>
#include <raftkit/node/detail/event_index.hpp>
#include <raftkit/policy/compaction/combine.hpp>
#include <raftkit/policy/detail/parts.hpp>
#include <raftkit/policy/execute.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Into, class From>
class archive_job;

namespace detail {

struct archive_work;

template <class Policies>
concept policies_with_quota = requires(Policies& policies) { policies.quota; };
template <class Policies>
concept policies_with_archive = requires(Policies& policies) { policies.archive; };

// Returns a mask with one bit for each event that `Observer` handles.
template <class Observer, class... Events>
constexpr u32 event_mask(event_list<Events...>) noexcept {
    return ((hears<Observer, Events> ? u32{1} << event_index<Events> : 0) | ...);
}

// ---- The layout of the function table ----

struct slot_calls {
    bool (*take)(void*, instant now, instant until) noexcept;
    bool (*came)(void*) noexcept;
    bool (*waits)(void*) noexcept;
    void (*give)(void*) noexcept;
};

struct policy_calls {
    result<void> (*validate)(const void*) noexcept;
    trigger_verdict (*due)(void*, const growth&, instant now) noexcept;
    index_t (*keep_from)(void*, const log_shape&) noexcept;
    bool (*keeps)(const void*, const kept_snapshot&, instant now) noexcept;
    instant (*admit)(void*, const bulk_request&, instant now) noexcept;
    bool (*allows_large_steps)(const void*) noexcept;
    clash_verdict (*clash)(const void*, const install_clash&) noexcept;
    damage_verdict (*damaged)(const void*, const damage&) noexcept;
    void (*bind)(void*, completion_port) noexcept;
    void (*apply_on)(void*, operation&) noexcept;
    void (*work_on)(void*, operation&) noexcept;
    bool applies_in_poll, keeps_for_ever;
    u32 event_mask;  // One bit for each event that the observer handles.
    // Each of the following pointers is null if the policies lack the optional member that it
    // calls.
    void (*notify)(void*, u32 index, const void* payload) noexcept;
    instant (*trigger_wakes)(const void*, const growth&) noexcept;
    instant (*compaction_wakes)(const void*, const log_shape&) noexcept;
    void (*log_synced)(void*, duration took, instant now) noexcept;
    erased_ptr (*slot)(void*, bulk_use, completion_port);
    const slot_calls* quota_slot;
    archive_work* (*archive_work_new)(void*, store_proxy& from, completion_port);
    void (*archive_work_delete)(archive_work*) noexcept;
    duration (*archive_every)(const void*) noexcept;
    u64 (*archive_piece_bytes)(const void*) noexcept;
};

// ---- The proxies, which the node uses in place of the policies ----

struct policy_proxy : type_erased_proxy {
    void* policies;
    const policy_calls* calls;
};

struct trigger_proxy : policy_proxy {
    // Validates all policies, not only the trigger.
    result<void> validate() const noexcept { return calls->validate(policies); }
    trigger_verdict due(const growth& since, instant now) noexcept {
        return calls->due(policies, since, now);
    }
    instant wake_at(const growth& since) const noexcept {
        return calls->trigger_wakes ? calls->trigger_wakes(policies, since) : never;
    }
};
struct compaction_proxy : policy_proxy {
    index_t keep_from(const log_shape& log) noexcept { return calls->keep_from(policies, log); }
    instant wake_at(const log_shape& log) const noexcept {
        return calls->compaction_wakes ? calls->compaction_wakes(policies, log) : never;
    }
    bool keeps_for_ever() const noexcept { return calls->keeps_for_ever; }
};
struct retention_proxy : policy_proxy {
    bool keeps(const kept_snapshot& kept, instant now) const noexcept {
        return calls->keeps(policies, kept, now);
    }
};
struct throttle_proxy : policy_proxy {
    instant admit(const bulk_request& request, instant now) noexcept {
        return calls->admit(policies, request, now);
    }
    void log_synced(duration took, instant now) noexcept {
        if (calls->log_synced) calls->log_synced(policies, took, now);
    }
    bool adapts_to_log_latency() const noexcept { return calls->log_synced != nullptr; }
    bool allows_large_steps() const noexcept { return calls->allows_large_steps(policies); }
};
struct conflict_proxy : policy_proxy {
    clash_verdict decide(const install_clash& clash) const noexcept {
        return calls->clash(policies, clash);
    }
};
struct corruption_proxy : policy_proxy {
    static constexpr bool repairs = true;
    damage_verdict decide(const damage& found) const noexcept {
        return calls->damaged(policies, found);
    }
};
struct apply_on_proxy : policy_proxy {
    // Binds both executors, `apply_on` and `work_on`.
    void bind(completion_port to) noexcept { calls->bind(policies, to); }
    void run(operation& job) noexcept { calls->apply_on(policies, job); }
    bool runs_in_poll() const noexcept { return calls->applies_in_poll; }
};
struct work_on_proxy : policy_proxy {
    void run(operation& job) noexcept { calls->work_on(policies, job); }
};
struct observer_proxy : policy_proxy {
    template <class Event>
    bool observes_event() const noexcept {
        return (calls->event_mask >> event_index<Event> & 1) != 0;
    }
    template <known_event Event>
    void on(const Event& payload) noexcept {
        if (observes_event<Event>()) calls->notify(policies, event_index<Event>, &payload);
    }
};

struct quota_proxy : policy_proxy {
    // A claim on the quota that limits concurrent snapshot work. If the policies have no quota,
    // take() always succeeds.
    class slot {
    public:
        slot(const quota_proxy& from, bulk_use use, completion_port to)
            : calls_(from.calls->quota_slot) {
            if (calls_ != nullptr) slot_ = from.calls->slot(from.policies, use, to);
        }
        slot(slot&&) = delete;
        bool take(instant now, instant until = never) noexcept {
            return calls_ == nullptr || calls_->take(slot_.get(), now, until);
        }
        bool came() noexcept { return calls_ != nullptr && calls_->came(slot_.get()); }
        bool waits() const noexcept { return calls_ != nullptr && calls_->waits(slot_.get()); }
        void give() noexcept {
            if (calls_ != nullptr) calls_->give(slot_.get());
        }

    private:
        const slot_calls* calls_;
        erased_ptr slot_;
    };
};

struct archive_proxy : policy_proxy {
    // Creates the job that writes to the archive, and returns it in the owning pointer `Owner`. The
    // pointer is null if the policies have no archive.
    template <class Owner>
    Owner make_work(store_proxy& from, completion_port to) {
        if (calls->archive_work_new == nullptr) return {nullptr, nullptr};
        return {calls->archive_work_new(policies, from, to), calls->archive_work_delete};
    }
    duration every() const noexcept { return calls->archive_every(policies); }
    u64 piece_bytes() const noexcept { return calls->archive_piece_bytes(policies); }
};

struct policies_proxy {
    policies_proxy(void* policies, const policy_calls& calls) noexcept
        : policies_proxy(policy_proxy{{}, policies, &calls}) {}
    explicit policies_proxy(policy_proxy all) noexcept
        : trigger{all},
          compaction{all},
          retention{all},
          throttle{all},
          conflict{all},
          corruption{all},
          apply_on{all},
          work_on{all},
          observer{all},
          quota{all},
          archive{all} {}

    trigger_proxy trigger;
    compaction_proxy compaction;
    retention_proxy retention;
    throttle_proxy throttle;
    conflict_proxy conflict;
    corruption_proxy corruption;
    apply_on_proxy apply_on;
    work_on_proxy work_on;
    observer_proxy observer;
    quota_proxy quota;
    archive_proxy archive;
};

// ---- The function table, which the user's translation unit instantiates ----

template <class Slot>
inline constexpr slot_calls slot_calls_of{
    [](void* self, instant now, instant until) noexcept {
        return static_cast<Slot*>(self)->take(now, until);
    },
    [](void* self) noexcept { return static_cast<Slot*>(self)->came(); },
    [](void* self) noexcept { return static_cast<Slot*>(self)->waits(); },
    [](void* self) noexcept { static_cast<Slot*>(self)->give(); }};

template <class Policies>
struct policy_table {
    static Policies& of(void* self) noexcept { return *static_cast<Policies*>(self); }
    static const Policies& of(const void* self) noexcept {
        return *static_cast<const Policies*>(self);
    }
    static result<void> validate(const void* self) noexcept {
        const Policies& policies = of(self);
        return validate_all(policies.trigger, policies.compaction, policies.retention,
                            policies.throttle, quota_of(policies));
    }
    static void bind(void* self, completion_port to) noexcept {
        Policies& policies = of(self);
        if constexpr (bindable_executor<bare<decltype((policies.apply_on))>>)
            policies.apply_on.bind(to);
        if constexpr (bindable_executor<bare<decltype((policies.work_on))>>)
            policies.work_on.bind(to);
    }
    static constexpr policy_calls make() noexcept;

private:
    using observer = bare<decltype((std::declval<Policies&>().observer))>;
    using trigger = bare<decltype((std::declval<Policies&>().trigger))>;
    using compaction_t = bare<decltype((std::declval<Policies&>().compaction))>;
    using throttle = bare<decltype((std::declval<Policies&>().throttle))>;

    static constexpr void add_refinements(policy_calls& calls) noexcept;
    static constexpr void add_archive(policy_calls& calls) noexcept;
};

template <class Policies>
constexpr policy_calls policy_table<Policies>::make() noexcept {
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
    calls.allows_large_steps = [](const void* self) noexcept {
        return detail::allows_large_steps(of(self).throttle);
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
    calls.event_mask = event_mask<observer>(observed_events{});
    if constexpr (event_mask<observer>(observed_events{}) != 0) {
        calls.notify = [](void* self, u32 index, const void* payload) noexcept {
            dispatch_event(observed_events{}, of(self).observer, index, payload);
        };
    }
    if constexpr (policies_with_quota<Policies>) {
        using slot = typename bare<decltype((std::declval<Policies&>().quota))>::slot;
        calls.quota_slot = &slot_calls_of<slot>;
        calls.slot = [](void* self, bulk_use use, completion_port to) {
            return erased_ptr(new slot(of(self).quota, use, to));
        };
    }
    if constexpr (policies_with_archive<Policies>) add_archive(calls);
}

template <class Policies>
constexpr void policy_table<Policies>::add_archive(policy_calls& calls) noexcept {
    using archive_store = bare<decltype((std::declval<Policies&>().archive.store))>;
    using job = archive_job<archive_store, store_proxy>;
    calls.archive_work_new = [](void* self, store_proxy& from,
                                completion_port to) -> archive_work* {
        return new job(of(self).archive.store, from, to);
    };
    calls.archive_work_delete = [](archive_work* work) noexcept { delete static_cast<job*>(work); };
    calls.archive_every = [](const void* self) noexcept { return of(self).archive.every; };
    calls.archive_piece_bytes = [](const void* self) noexcept {
        return of(self).archive.piece_bytes;
    };
}

template <class Policies>
inline constexpr policy_calls policy_calls_of = policy_table<Policies>::make();

// Returns the table of `Policies`. An overload for one type can spare its users from compiling it.
template <class Policies>
const policy_calls& precompiled_calls_of(const Policies*) noexcept {
    return policy_calls_of<Policies>;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
