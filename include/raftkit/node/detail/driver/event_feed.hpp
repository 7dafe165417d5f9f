#pragma once
// Passes the events of a node or a host to subscribers that arrive while it runs, such as the
// status server. The observer policy cannot do that, because it is fixed when the node is opened.

#include <atomic>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/node/detail/event_index.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

/// A line that a host logs by itself.
struct host_warning {
    const char* text;
};

/// The effects of earlier events that a subscriber cannot find in the status.
struct event_history {
    void on(const peer_changed& now) noexcept {
        connected.erase_if([&](node_id each) { return each == now.peer; });
        if (now.reachable) connected.push_back(now.peer);
    }
    void on(const phase_changed& now) noexcept {
        if (now.from <= node_phase::replaying) startup[static_cast<u8>(now.from)] = now.took;
    }
    void on(const log_persisted& now) noexcept {
        if (now.log_bytes != 0) log_bytes = now.log_bytes;
    }
    void on(const role_changed& now) noexcept { leader = now.leader; }
    void on(const disk_measured& now) noexcept { free_bytes = now.free_bytes; }
    void on(const damage_found& now) noexcept { corruption.reset(new damage_found(now)); }

    lean_vector<node_id> connected;
    node_id leader;
    duration startup[3]{};  // The time in each node_phase before `serving`.
    u64 log_bytes = 0, free_bytes = ~u64{0};
    owned<damage_found> corruption;  // The last one that was found.
};

struct event_subscriber {
    void (*on_start)(event_subscriber&, const event_history&) noexcept;
    // `index` is the event_index of `*what`. `group` is 0 except for the groups of a host's feed.
    void (*on_event)(event_subscriber&, u64 group, u32 index, const void* what) noexcept;
    void (*on_release)(event_subscriber&) noexcept;  // The last call.
    std::atomic<bool> cancelled{false};              // Any thread may set it.
    event_subscriber* next = nullptr;
};

/// Not thread-safe.
class event_feed {
public:
    event_feed() = default;
    event_feed(event_feed&&) = delete;
    ~event_feed() {
        while (first_ != nullptr) release(first_);
    }

    /// Adds a subscriber. Idempotent.
    void subscribe(event_subscriber& added) noexcept {
        for (const event_subscriber* each = first_; each != nullptr; each = each->next) {
            if (each == &added) return;
        }
        added.next = lean_exchange(first_, &added);
        added.on_start(added, history_);
    }
    bool has_subscribers() const noexcept { return first_ != nullptr; }

    template <class Event>
    void publish(const Event& what, u64 group = 0) noexcept {
        if constexpr (requires { history_.on(what); }) history_.on(what);
        static_assert(event_index<Event> != event_index<host_warning> ||
                      std::is_same_v<Event, host_warning>);
        if (first_ != nullptr) deliver(group, event_index<Event>, &what);
    }

private:
    [[gnu::noinline]] void deliver(u64 group, u32 index, const void* what) noexcept {
        for (event_subscriber** link = &first_; *link != nullptr;) {
            if ((*link)->cancelled.load()) {
                release(*link);
            } else {
                (*link)->on_event(**link, group, index, what);
                link = &(*link)->next;
            }
        }
    }
    static void release(event_subscriber*& link) noexcept {
        event_subscriber& removed = *link;
        link = removed.next;
        removed.on_release(removed);
    }

    event_subscriber* first_ = nullptr;
    event_history history_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
