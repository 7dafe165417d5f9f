#pragma once
// Detects misspelled members in a Policies struct. A policy is overridden by redeclaring its
// member, so a misspelled name would compile and be ignored. C++20 cannot list member names, but
// aggregate initialization reveals member types. For example, if a struct has a member whose type
// is a snapshot trigger, but declares no member named `trigger`, the name is misspelled.
//
// Executors cannot be checked by type, because an application may keep an executor for its own jobs
// in the struct. Instead, an executor causes a warning if its name is a likely misspelling of
// `apply_on` or `work_on`.

#include <type_traits>
#include <utility>

#include <raftkit/concepts/detail/policy_kind.hpp>
#include <raftkit/concepts/diagnose/optional.hpp>
#include <raftkit/fwd.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Member, class Owner>
Owner* owner_of(Member Owner::*);

// Returns the policy_kind bits of the members that are declared in `Level` or in a class derived
// from it. `Level` is `Policies` or one of its bases. Reference and static members always count as
// declared, because there is no pointer to member that would reveal their class.
template <class Policies, class Level>
constexpr unsigned kinds_declared() noexcept {
    unsigned kinds = policy_kind::work_on;  // executors are checked by name instead
#define RAFTKIT_DECLARED(name)                                                                    \
    if constexpr (                                                                                \
        requires(Policies& all) { all.name; } &&                                                  \
        !requires {                                                                               \
            requires !std::is_convertible_v<decltype(detail::owner_of(&Policies::name)), Level*>; \
        })                                                                                        \
    kinds |= policy_kind::name
    RAFTKIT_DECLARED(trigger);
    RAFTKIT_DECLARED(compaction);
    RAFTKIT_DECLARED(retention);
    RAFTKIT_DECLARED(throttle);
    RAFTKIT_DECLARED(conflict);
    RAFTKIT_DECLARED(corruption);
    RAFTKIT_DECLARED(observer);
    RAFTKIT_DECLARED(quota);
    RAFTKIT_DECLARED(archive);
#undef RAFTKIT_DECLARED
    return kinds;
}

template <class Policies, class Level = Policies>
constexpr bool has_misspelt_policy() noexcept;

// Returns whether `Element`, a base or member of `Level`, is or contains a misspelled policy.
template <class Policies, class Level, class Element>
constexpr bool is_misspelt() noexcept {
    if constexpr (!std::is_class_v<Element> || std::is_same_v<Element, Level>) {
        return false;
    } else if constexpr (std::is_base_of_v<Element, Level>) {
        return has_misspelt_policy<Policies, Element>();
    } else {
        constexpr unsigned kinds = policy_kinds<Element>();
        return kinds != 0 && (kinds & kinds_declared<Policies, Level>()) == 0;
    }
}

// Probes for aggregate initialization: any_element converts to every type, and used_element only to
// types that are not misspelled policies. The conversions are never called, but without bodies
// clang warns if Policies has internal linkage.
struct any_element {
    template <class Element>
    operator Element() const {
        __builtin_unreachable();
    }
};
template <class Policies, class Level>
struct used_element {
    template <class Element>
    operator Element() const {
        __builtin_unreachable();
    }

private:
    // The conversion to a misspelled policy is private instead of deleted. If it were deleted,
    // clang would fall back on initializing the element's own members (brace elision).
    template <class Element>
        requires(is_misspelt<Policies, Level, std::remove_cv_t<Element>>())
    operator Element() const;
};

template <class Level, class Element, std::size_t... Each>
constexpr bool initializes(std::index_sequence<Each...>) noexcept {
    return requires { Level{(void(Each), Element{})...}; };
}

// Finds the largest number of initializers, up to `Count`, that `Level` accepts, and returns
// whether one of those elements is a misspelled policy.
template <class Policies, class Level, std::size_t Count>
constexpr bool has_misspelt_element() noexcept {
    constexpr std::make_index_sequence<Count> each{};
    if constexpr (Count == 0) {
        return false;
    } else if constexpr (initializes<Level, any_element>(each)) {
        return !initializes<Level, used_element<Policies, Level>>(each);
    } else {
        return has_misspelt_element<Policies, Level, Count - 1>();
    }
}

template <class Policies, class Level>
constexpr bool has_misspelt_policy() noexcept {
    if constexpr (std::is_aggregate_v<Level> && std::is_base_of_v<default_policies, Level> &&
                  !std::is_same_v<Level, default_policies>) {
        return has_misspelt_element<Policies, Level, 16>();
    } else {
        return false;
    }
}

// Describes likely misspellings of `apply_on` and `work_on`. It has the same interface as the
// structs that RAFTKIT_OPTIONAL defines, so that warn_of_near_miss() accepts it.
struct misspelt_executor {
    template <class Policies>
    static constexpr bool found = false;
#define RAFTKIT_RUNS(name) \
    requires(Policies & all, operation & job) { all.name.run(job); }
    template <class Policies>
    static constexpr bool resembled =
        RAFTKIT_RUNS(applyOn) || RAFTKIT_RUNS(applyon) || RAFTKIT_RUNS(aply_on) ||
        RAFTKIT_RUNS(apply_no) || RAFTKIT_RUNS(apply_in) || RAFTKIT_RUNS(apply_on_) ||
        RAFTKIT_RUNS(apply_executor) || RAFTKIT_RUNS(workOn) || RAFTKIT_RUNS(workon) ||
        RAFTKIT_RUNS(wrok_on) || RAFTKIT_RUNS(work_no) || RAFTKIT_RUNS(work_in) ||
        RAFTKIT_RUNS(work_on_) || RAFTKIT_RUNS(work_executor);
#undef RAFTKIT_RUNS
    [[deprecated(
        "raftkit: Policies has an executor whose name looks like a misspelling of `apply_on` or "
        "`work_on`, so the node ignores it. Correct the name, or choose a clearly different name "
        "if the executor is for your own jobs; see "
        "docs/reference/concepts.md")]] static constexpr void
    ignored() noexcept {}
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
