#pragma once
// Compile-time messages for a type that is not a valid policy or observer (concepts/diagnose.hpp).

#include <raftkit/concepts/detail/diagnose/misspelt_policy.hpp>
#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/concepts/policies.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace lax {

template <class T>
concept due = requires(T& t, const growth& g, instant n) {
    { t.due(g, n) } -> std::same_as<trigger_verdict>;
};
template <class T>
concept wake_at = requires(T& t, const growth& g) { t.wake_at(g); };
template <class C>
concept wake_at_shape = requires(C& c, const log_shape& l) { c.wake_at(l); };
template <class C>
concept keep_from = requires(C& c, const log_shape& l) {
    { c.keep_from(l) } -> std::same_as<index_t>;
};
template <class R>
concept keeps = requires(R& r, const kept_snapshot& s, instant n) {
    { r.keeps(s, n) } -> std::same_as<bool>;
};
template <class T>
concept admit = requires(T& t, const bulk_request& r, instant n) {
    { t.admit(r, n) } -> std::same_as<instant>;
};
template <class T>
concept log_synced = requires(T& t, duration took, instant n) { t.log_synced(took, n); };
template <class C>
concept decide_clash = requires(C& c, const install_clash& k) {
    { c.decide(k) } -> std::same_as<clash_verdict>;
};
template <class C>
concept decide_damage = requires(C& c, const damage& d) {
    { c.decide(d) } -> std::same_as<damage_verdict>;
};
template <class C>
concept repairs = requires { requires C::repairs || !C::repairs; };
template <class C>
concept decides_on_damage = repairs<C> || requires(C& c, const damage& d) { c.decide(d); };
template <class X>
concept run = requires(X& x, operation& job) {
    { x.run(job) } -> std::same_as<void>;
};
template <class X>
concept bind = requires(X& x, completion_port p) { x.bind(p); };

}  // namespace lax

template <class T>
struct diagnose_trigger {
    RAFTKIT_SAY_BOTH(lax::due<T>, snapshot_trigger<T>, "a snapshot trigger",
                     "trigger_verdict due(const growth&, instant now)", "noexcept");
    RAFTKIT_SAY(!lax::wake_at<T> || !snapshot_trigger<T> || timed_trigger<T>,
                "a snapshot trigger's optional `wake_at` must be declared as `instant "
                "wake_at(const growth&) const noexcept`");
    static constexpr bool checked = true;
};
template <class C>
struct diagnose_compaction {
    RAFTKIT_SAY_BOTH(lax::keep_from<C>, compaction_policy<C>, "a compaction policy",
                     "index_t keep_from(const log_shape&)", "noexcept");
    RAFTKIT_SAY(!lax::wake_at_shape<C> || !compaction_policy<C> || timed_compaction<C>,
                "a compaction policy's optional `wake_at` must be declared as `instant "
                "wake_at(const log_shape&) const noexcept`");
    static constexpr bool checked = true;
};
template <class R>
struct diagnose_retention {
    RAFTKIT_SAY_BOTH(lax::keeps<R>, retention_policy<R>, "a retention policy",
                     "bool keeps(const kept_snapshot&, instant now)", "const noexcept");
    static constexpr bool checked = true;
};
template <class T>
struct diagnose_throttle {
    RAFTKIT_SAY_BOTH(lax::admit<T>, throttle_policy<T>, "a throttle",
                     "instant admit(const bulk_request&, instant now)", "noexcept");
    RAFTKIT_SAY(!lax::log_synced<T> || !throttle_policy<T> || log_watching_throttle<T>,
                "a throttle's optional `log_synced` must be declared as `void log_synced(duration "
                "took, instant now) noexcept`");
    static constexpr bool checked = true;
};
template <class C>
struct diagnose_install_conflict {
    RAFTKIT_SAY_BOTH(lax::decide_clash<C>, install_conflict_policy<C>, "an install conflict policy",
                     "clash_verdict decide(const install_clash&)", "const noexcept");
    static constexpr bool checked = true;
};
template <class C>
struct diagnose_corruption {
    RAFTKIT_SAY(lax::repairs<C>, "a corruption policy lacks `static constexpr bool repairs`");
    RAFTKIT_SAY_BOTH(lax::decide_damage<C>, (corruption_policy<C> || !lax::repairs<C>),
                     "a corruption policy", "damage_verdict decide(const damage&)",
                     "const noexcept");
    static constexpr bool checked = true;
};
template <class X>
struct diagnose_executor {
    RAFTKIT_SAY_BOTH(lax::run<X>, executor<X>, "an executor", "void run(operation& job)",
                     "noexcept");
    RAFTKIT_SAY(
        !lax::bind<X> || !executor<X> || bindable_executor<X>,
        "an executor's optional `bind` must be declared as `void bind(completion_port) noexcept`");
    static constexpr bool checked = true;
};
template <class Q>
struct diagnose_quota {
    RAFTKIT_SAY(group_quota<Q>,
                "the optional `quota` policy must have a type `slot` with the member functions "
                "`take`, `came`, `waits` and `give`");
    static constexpr bool checked = true;
};
template <class Observer>
struct diagnose_observer {
    RAFTKIT_SAY((std::same_as<Observer, null_observer> || observed_events::any_heard<Observer>),
                "an observer handles no event; it needs `void on(const Event&) noexcept` for at "
                "least one event type");
    RAFTKIT_SAY(
        !observed_events::any_refused<Observer>,
        "each event handler of an observer must be declared as `void on(const Event&) noexcept`");
    static constexpr bool checked = true;
};

// Checks that Policies has the member `name`, and if so applies `diagnose` to its type.
#define RAFTKIT_SAY_MEMBER(name, diagnose)                                       \
    RAFTKIT_SAY(                                                                 \
        requires(P& p) { p.name; }, "Policies lacks the member `" #name "`");    \
    static_assert([] {                                                           \
        if constexpr (requires(P& p) { p.name; }) {                              \
            return diagnose<bare<decltype((std::declval<P&>().name))>>::checked; \
        }                                                                        \
        return true;                                                             \
    }())

template <class P>
struct diagnose_policies {
    RAFTKIT_SAY_MEMBER(trigger, diagnose_trigger);
    RAFTKIT_SAY_MEMBER(compaction, diagnose_compaction);
    RAFTKIT_SAY_MEMBER(retention, diagnose_retention);
    RAFTKIT_SAY_MEMBER(throttle, diagnose_throttle);
    RAFTKIT_SAY_MEMBER(conflict, diagnose_install_conflict);
    RAFTKIT_SAY_MEMBER(corruption, diagnose_corruption);
    RAFTKIT_SAY_MEMBER(apply_on, diagnose_executor);
    RAFTKIT_SAY_MEMBER(work_on, diagnose_executor);
    RAFTKIT_SAY_MEMBER(observer, diagnose_observer);
    RAFTKIT_SAY(!has_misspelt_policy<P>(),
                "Policies has a policy under a name that the node ignores; name the member "
                "`trigger`, `compaction`, `retention`, `throttle`, `conflict`, `corruption`, "
                "`observer`, `quota` or `archive`");
    static_assert(check_near_misses<P>(optional_members<misspelt_executor>{}));
    static_assert([] {
        if constexpr (requires(P& p) { p.quota; })
            return diagnose_quota<bare<decltype((std::declval<P&>().quota))>>::checked;
        return true;
    }());
    static constexpr bool checked = true;
};

struct no_diagnosis {
    static constexpr bool checked = true;
};
// Selects the messages for a type that satisfies no policy concept, by the member that reveals
// which policy it was meant to be. A template or an overloaded member has no address, so it is
// recognized by a call.
// clang-format off
#define RAFTKIT_HAS(name, ...) \
    (requires { &T::name; } || requires(T& policy) { policy.name(__VA_ARGS__); })
template <class T>
using diagnose_intended_policy =
    std::conditional_t<RAFTKIT_HAS(due, std::declval<const growth&>(), instant{}),
                       diagnose_trigger<T>,
    std::conditional_t<RAFTKIT_HAS(keep_from, std::declval<const log_shape&>()),
                       diagnose_compaction<T>,
    std::conditional_t<RAFTKIT_HAS(keeps, std::declval<const kept_snapshot&>(), instant{}),
                       diagnose_retention<T>,
    std::conditional_t<RAFTKIT_HAS(admit, std::declval<const bulk_request&>(), instant{}),
                       diagnose_throttle<T>,
    std::conditional_t<lax::decides_on_damage<T>, diagnose_corruption<T>,
    std::conditional_t<RAFTKIT_HAS(decide, std::declval<const install_clash&>()),
                       diagnose_install_conflict<T>,
    std::conditional_t<requires { &T::on; } || observed_events::any_heard<T>, diagnose_observer<T>,
    std::conditional_t<RAFTKIT_HAS(run, std::declval<operation&>()), diagnose_executor<T>,
    std::conditional_t<requires { typename T::slot; }, diagnose_quota<T>,
    std::conditional_t<requires { &T::trigger; }, diagnose_policies<T>,
    no_diagnosis>>>>>>>>>>;
#undef RAFTKIT_HAS
// clang-format on

}  // namespace detail

RAFTKIT_NAMESPACE_END
