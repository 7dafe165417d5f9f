#pragma once
// Passes observer events through a function pointer. An event is identified by the index of its
// type in `observed_events`, and any other type has the index that follows the last one.

#include <type_traits>

#include <raftkit/concepts/observer.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

template <class Event, class... Events>
constexpr u32 index_in(event_list<Events...>) noexcept {
    u32 index = 0;
    (void)((std::is_same_v<Event, Events> || (++index, false)) || ...);
    return index;
}
template <class Event>
inline constexpr u32 event_index = index_in<Event>(observed_events{});

// Passes the event at `payload` to the observer. `index` is the position of the event's type in
// `Events`.
template <class Observer, class... Events>
void dispatch_event(event_list<Events...>, Observer& observer, u32 index,
                    const void* payload) noexcept {
    const auto dispatch_if = [&]<class Event>(const Event* typed) {
        if constexpr (hears<Observer, Event>) {
            if (event_index<Event> == index) observer.on(*typed);
        }
    };
    (dispatch_if(static_cast<const Events*>(payload)), ...);
}

}  // namespace detail
RAFTKIT_NAMESPACE_END
