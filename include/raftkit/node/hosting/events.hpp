#pragma once
// The events that a host reports to its observer, and its description of a group. An observer has a
// function `void on(const Event&) noexcept` for each event that it wants to receive.

#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace hosting {

/// Reports that the role, the term or the known leader of an open group has changed on this host.
/// A group that closes reports the role `follower` without a leader.
struct group_role {
    u64 group = 0;
    role_kind role = role_kind::follower;
    term_t term;
    node_id leader;  ///< 0 if no leader is known.
};

/// Reports that the leader `from` has addressed a group that this host does not store. To accept
/// the replica, open the group with join(cluster) from another thread. The event repeats until
/// then.
struct group_wanted {
    u64 group = 0, cluster = 0;
    node_id from;
};

/// Describes a group that a host stores.
struct group_info {
    u64 group = 0;
    u64 cluster = 0;  ///< The argument of group_options::join() for another replica.
    node_phase phase = node_phase::stopped;  ///< `stopped` if the group is not open.
    role_kind role = role_kind::follower;
    term_t term;
    node_id leader;  ///< 0 if the group is not open or knows no leader.

    friend bool operator==(const group_info&, const group_info&) noexcept = default;
};

/// A type-erased reference to the observer of a host. `peer_changed`, `rejected`, `log_persisted`,
/// `damage_found` and `stopped` describe the host's connections, its log and the host itself, not
/// any one group.
template <class... Events>
class basic_host_observer {
public:
    /// Creates a reference to no observer, which discards all events.
    basic_host_observer() noexcept = default;
    template <class Observer>
        requires(!std::is_same_v<Observer, basic_host_observer>)
    explicit basic_host_observer(Observer& observer) noexcept
        : observer_(&observer), notify_(&notify<Observer>) {
        static_assert((hears<Observer, Events> || ...),
                      "raftkit: the observer of a host needs a function such as `void on(const "
                      "hosting::group_role&) noexcept`; see docs/reference/groups.md");
    }

    template <class Event>
        requires(std::is_same_v<Event, Events> || ...)
    void on(const Event& event) const noexcept {
        if (notify_ != nullptr) notify_(observer_, position_of<Event>(), &event);
    }

private:
    // Identifies an event type. Unlike an address, it is the same in every shared library.
    template <class Event>
    static constexpr int position_of() noexcept {
        int position = 0;
        (void)((++position, std::is_same_v<Event, Events>) || ...);
        return position;
    }

    template <class Observer>
    static void notify(void* observer, int type, const void* event) noexcept {
        Observer& typed = *static_cast<Observer*>(observer);
        ((type == position_of<Events>() ? raftkit::tell(typed, *static_cast<const Events*>(event))
                                        : void()),
         ...);
    }

    void* observer_ = nullptr;
    void (*notify_)(void*, int type, const void* event) noexcept = nullptr;
};

using host_observer = basic_host_observer<group_role, group_wanted, peer_changed, rejected,
                                          log_persisted, damage_found, stopped>;

}  // namespace hosting

RAFTKIT_NAMESPACE_END
