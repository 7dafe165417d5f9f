#pragma once
// Policies override by declaring a member again, so a misspelt one would compile and never
// be asked. C++20 can't list the names of members, but aggregate initialization shows their types:
// a struct that has a trigger and does not declare `trigger` has misspelt it.
//
// A program may keep an executor there for jobs of its own, so the type proves nothing of those. An
// executor under a likely misspelling of `apply_on` or `work_on` is a warning.

#include <type_traits>
#include <utility>

#include <raftkit/concepts/detail/policy_kind.hpp>
#include <raftkit/concepts/diagnose/optional.hpp>
#include <raftkit/fwd.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Member, class Owner>
Owner* owner_of(Member Owner::*);

// The members that `Level`, a base of `Policies` or itself, declares, or a class derived from it.
// There is no pointer to a member that is a reference or static: those count as declared.
template <class Policies, class Level>
constexpr unsigned kinds_declared() noexcept {
    unsigned kinds = policy_kind::work_on;  // executors are judged by their names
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

// `Element` is a base or a member of `Level`.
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

// Never called. Without bodies clang warns where Policies has internal linkage.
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
    // Were it deleted, clang would go on to initialize the element's own members.
    template <class Element>
        requires(is_misspelt<Policies, Level, std::remove_cv_t<Element>>())
    operator Element() const;
};

template <class Level, class Element, std::size_t... Each>
constexpr bool initializes(std::index_sequence<Each...>) noexcept {
    return requires { Level{(void(Each), Element{})...}; };
}

// With as many elements as `Level` takes, of the first `Count`.
template <class Policies, class Level, std::size_t Count>
constexpr bool refuses_an_element() noexcept {
    constexpr std::make_index_sequence<Count> each{};
    if constexpr (Count == 0) {
        return false;
    } else if constexpr (initializes<Level, any_element>(each)) {
        return !initializes<Level, used_element<Policies, Level>>(each);
    } else {
        return refuses_an_element<Policies, Level, Count - 1>();
    }
}

template <class Policies, class Level>
constexpr bool has_misspelt_policy() noexcept {
    if constexpr (std::is_aggregate_v<Level> && std::is_base_of_v<default_policies, Level> &&
                  !std::is_same_v<Level, default_policies>) {
        return refuses_an_element<Policies, Level, 16>();
    } else {
        return false;
    }
}

// In the form of an optional member, for warn_of_near_miss().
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
