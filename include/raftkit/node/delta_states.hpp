#pragma once
// What the next save of an incremental machine may be a delta of: the machine as it was at the
// newest snapshot. It gives that itself, O(1), beside each image and after each restore.
//
//   capture ──▶ taken ──saved──▶ stored ──▶ `since` of the next capture
//                 └──failed──▶ let go           restored ──▶ stored

#include <optional>
#include <utility>

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/state_machine.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Apply context, behind entry `at`. Null, or a state that the machine does not know any more: all
// of it.
template <class Machine>
result<image_of<Machine>> image_since(Machine& machine, const image_of<Machine>* since,
                                      index_t at = {}) noexcept {
    const auto capture = [&]() -> result<image_of<Machine>> {
        if constexpr (detail::maybe_incremental<Machine>) {
            if (since != nullptr) {
                if (auto delta = machine.capture_delta(*since)) return delta;
            }
        }
        return machine.capture();
    };
    return detail::call_machine(
        capture, [at] { return detail::call_at(at, "capture", detail::advice::save); });
}
template <class Machine>
std::optional<image_of<Machine>> state_of(Machine& machine, index_t at = {}) noexcept {
    if constexpr (detail::maybe_incremental<Machine>) {
        if (auto made = image_since(machine, nullptr, at)) return std::move(*made);
    }
    return std::nullopt;
}

namespace detail {

/// Returns the base for the delta after `captured`, which is an unread image of the current state.
/// An image that can provide the base itself spares the state machine a second capture.
template <class Machine>
std::optional<image_of<Machine>> delta_base_after(Machine& machine,
                                                  const image_of<Machine>& captured,
                                                  index_t at) noexcept {
    if constexpr (is_proxy<image_of<Machine>>) {
        if (!captured.provides_delta_base()) return state_of(machine, at);
    }
    if constexpr (requires { captured.next_delta_base(); }) {
        return captured.next_delta_base();
    } else {
        return state_of(machine, at);
    }
}

}  // namespace detail

// Raft context. Every change returns what is not needed any more: it may hold much of an old state,
// and should die where that hurts nobody.
template <class Image>
class delta_states {
public:
    using state = std::optional<Image>;

    state taken(state now, index_t at) noexcept { return replace(taken_, {std::move(now), at}); }
    state restored(state now, index_t at) noexcept {
        return replace(stored_, {std::move(now), at});
    }
    state save_ended(bool well) noexcept {
        if (well) std::swap(taken_, stored_);
        return replace(taken_, {});
    }
    const Image* stored_at(index_t index) const noexcept {
        return stored_.held && stored_.at == index ? &*stored_.held : nullptr;
    }

private:
    struct entry {
        state held;
        index_t at;
    };
    static state replace(entry& old, entry next) noexcept {
        return std::exchange(old, std::move(next)).held;
    }
    entry taken_, stored_;
};

RAFTKIT_NAMESPACE_END
