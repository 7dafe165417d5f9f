#pragma once
// Determines which members of Policies a type could serve as, from the concepts that it satisfies.

#include <raftkit/concepts/observer.hpp>
#include <raftkit/concepts/policies.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

namespace policy_kind {  // one bit for each member of Policies
enum : unsigned {
    trigger = 1u << 0,
    compaction = 1u << 1,
    retention = 1u << 2,
    throttle = 1u << 3,
    conflict = 1u << 4,
    corruption = 1u << 5,
    work_on = 1u << 6,
    observer = 1u << 7,
    quota = 1u << 8,
    archive = 1u << 9,
};
}  // namespace policy_kind

template <class T>
concept is_archive = requires(T& archive) {
    archive.store;
    archive.every;
    archive.piece_bytes;
};

template <class T>
constexpr unsigned policy_kinds() noexcept {
    unsigned kinds = 0;
    if (snapshot_trigger<T>) kinds |= policy_kind::trigger;
    if (compaction_policy<T>) kinds |= policy_kind::compaction;
    if (retention_policy<T>) kinds |= policy_kind::retention;
    if (throttle_policy<T>) kinds |= policy_kind::throttle;
    if (install_conflict_policy<T>) kinds |= policy_kind::conflict;
    if (corruption_policy<T>) kinds |= policy_kind::corruption;
    if (executor<T>) kinds |= policy_kind::work_on;
    if (event_observer<T>) kinds |= policy_kind::observer;
    if (group_quota<T>) kinds |= policy_kind::quota;
    if (is_archive<T>) kinds |= policy_kind::archive;
    return kinds;
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
