#pragma once
// Builds a set of policies without declaring a struct, so no member name can be misspelled. Each
// argument replaces the default policy of its kind, and their order does not matter:
//
//   auto mine = presets::with(trigger::entries{10'000}, retention::newest{3});
//
// An argument that is an executor replaces the `work_on` policy, never `apply_on`. With open(), use
// open_options::with() instead.

#include <utility>

#include <raftkit/concepts/detail/diagnose/missing_adapter.hpp>
#include <raftkit/concepts/detail/diagnose/policies.hpp>
#include <raftkit/concepts/detail/policy_kind.hpp>
#include <raftkit/policy/defaults.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Derives from `Base`, and hides the member for the policy kind `Kind` with one of type `Policy`.
template <unsigned Kind, class Base, class Policy>
struct overriding;
#define RAFTKIT_OVERRIDING(name)                                \
    template <class Base, class Policy>                         \
    struct overriding<policy_kind::name, Base, Policy> : Base { \
        Policy name;                                            \
    }
RAFTKIT_OVERRIDING(trigger);
RAFTKIT_OVERRIDING(compaction);
RAFTKIT_OVERRIDING(retention);
RAFTKIT_OVERRIDING(throttle);
RAFTKIT_OVERRIDING(conflict);
RAFTKIT_OVERRIDING(corruption);
RAFTKIT_OVERRIDING(work_on);
RAFTKIT_OVERRIDING(observer);
RAFTKIT_OVERRIDING(quota);
RAFTKIT_OVERRIDING(archive);
#undef RAFTKIT_OVERRIDING

// Takes the place of an argument that override_policies() must skip.
struct not_a_policy {};

template <unsigned Given = 0, class Base>
Base override_policies(Base base) {
    return base;
}
template <unsigned Given = 0, class Base, class Policy, class... More>
auto override_policies(Base base, Policy policy, More... more) {
    constexpr bool skipped = std::is_same_v<Policy, not_a_policy>;
    constexpr unsigned kind = policy_kinds<Policy>();
    constexpr bool ambiguous = (kind & (kind - 1)) != 0;
    if constexpr (kind == 0 && !skipped) {
        static_assert(diagnose_missing_adapter<Policy>::checked);
        static_assert(diagnose_intended_policy<Policy>::checked);
    }
    static_assert(
        kind != 0 || skipped,
        "raftkit: an argument of with() satisfies no policy concept; check the name, signature and "
        "noexcept of its member function against docs/reference/concepts.md");
    static_assert(!ambiguous,
                  "raftkit: an argument of with() satisfies more than one policy concept; declare "
                  "it as a named member of a struct that derives from default_policies instead");
    static_assert((kind & Given) == 0,
                  "raftkit: with() was given two policies of the same kind; combine them into one, "
                  "for example with trigger::any_of or tee");
    if constexpr (skipped) {
        return detail::override_policies<Given>(std::move(base), std::move(more)...);
    } else if constexpr (kind == 0 || ambiguous) {
        return base;  // avoids follow-up errors after the static_assert
    } else {
        return detail::override_policies<Given | kind>(
            overriding<kind, Base, Policy>{std::move(base), std::move(policy)}, std::move(more)...);
    }
}

}  // namespace detail

namespace presets {

/// Returns the policy struct `Base`, with each argument replacing the policy of the same kind.
/// Compilation fails unless each argument satisfies exactly one policy concept, and all arguments
/// are of different kinds.
template <class Base = default_policies, class... Policy>
auto with(Policy... each) {
    return raftkit::detail::override_policies(Base{}, std::move(each)...);
}

}  // namespace presets

RAFTKIT_NAMESPACE_END
