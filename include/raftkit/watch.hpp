#pragma once
// Callbacks that observe a node that open() started:
//
//   auto applied = node->watch([](const watch::event<words>& e) { std::cout << e.command; });
//   auto leading = node->on_leadership([](watch::leadership now) { std::cout << now.term.value; });
//
// All callbacks of a node run on its event loop or its apply thread, one at a time and in the order
// of their events. They may submit commands without waiting, but must not block or throw. See
// docs/guides/services.md.

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include <raftkit/io/detail/owning_process.hpp>
#include <raftkit/node/detail/compiled/erased_ptr.hpp>
#include <raftkit/node/detail/driver/listener_list.hpp>
#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A listener with the application's callback. The node and one watch::subscription share it, and
// the later of the two to call release() deletes it.
class shared_listener : public listener {
public:
    shared_listener(const void* adapted, erased_ptr callback) noexcept
        : machine(adapted), callback_(std::move(callback)) {
        finish = [](operation& done, error, byte_span) noexcept {
            static_cast<shared_listener&>(done).release();
        };
    }

    /// Calls the callback, which must have the type `Callback`, unless it has been cancelled.
    template <class Callback>
    void deliver(const auto& argument) noexcept {
        const std::lock_guard lock(mutex_);
        if (cancel_asked) return;
        running_ = true;
        (*static_cast<Callback*>(callback_.get()))(argument);
        running_ = false;
        if (cancel_asked) callback_ = {};
    }
    void cancel() noexcept {
        const std::lock_guard lock(mutex_);
        cancel_asked = true;
        if (!running_) callback_ = {};
    }
    void release() noexcept {
        if (--owners_ == 0) delete this;
    }

    const void* const machine;  // The state machine that the node runs.
    const owning_process process{};

private:
    // Held while the callback runs. It is recursive, because a callback may cancel itself.
    std::recursive_mutex mutex_;
    erased_ptr callback_;
    bool running_ = false;
    std::atomic<int> owners_{2};
};

}  // namespace detail

namespace watch {

/// The reason why a state machine has changed.
enum class cause : u8 {
    command,  ///< `apply` has executed a command.
    timer,    ///< `on_due` has run.
    skipped   ///< The state includes entries that the watch was not given, as after a snapshot.
};

/// One change of a state machine. Its views and its `state` are valid only during the callback.
template <class Machine>
struct event {
    /// Returns the command if it is a typed command of type `Command`, and nothing otherwise.
    template <class Command>
    std::optional<Command> as() const {
        return raftkit::detail::command_codec<Machine, Command>::parse(as_bytes(command));
    }
    /// Returns the result of `apply` as a result<>. as<Command>() must have returned a command.
    template <class Command>
    auto reply_to() const {
        return raftkit::detail::command_codec<Machine, Command>::decode({}, as_bytes(reply));
    }

    const Machine& state;  ///< The state machine, as of `index` (but see batched_event).
    cause why = cause::command;
    index_t index{};  ///< The log index, which is the same on every member.
    index_t first{};  ///< For cause::skipped, the first skipped index. Otherwise `index`.
    /// True if the entry was already in the log when the node started, so that an earlier process
    /// may or may not have seen it.
    bool replay = false;
    std::string_view command{};  ///< For cause::command, the bytes of the command.
    std::string_view reply{};    ///< For cause::command, the bytes of the reply.
};

/// An event whose `state` may also include the later commands of the same batch. A callback that
/// takes this type instead of `event` lets a batch_machine keep applying commands in batches.
template <class Machine>
struct batched_event : event<Machine> {
    /// The last log index that `state` includes. It is the same for all events of a batch.
    index_t state_index{};
};

/// A change of this node's leadership.
struct leadership {
    /// True if the node now leads and has applied all entries of earlier terms. False if it has
    /// lost the leadership that was reported before.
    bool gained = false;
    /// The term of that leadership. Every later leader has a higher one, so it is a fencing token.
    term_t term{};
};

/// Keeps a callback registered until it is cancelled or destroyed. It may outlive the node.
class [[nodiscard]] subscription {
public:
    subscription() = default;
    explicit subscription(raftkit::detail::shared_listener* listener) noexcept
        : listener_(listener) {}
    subscription(subscription&& other) noexcept
        : listener_(std::exchange(other.listener_, nullptr)) {}
    subscription& operator=(subscription&& other) noexcept {
        if (this != &other) {
            cancel();
            listener_ = std::exchange(other.listener_, nullptr);
        }
        return *this;
    }
    ~subscription() { cancel(); }

    /// Destroys the callback. If it is running on another thread, waits until it has returned, so
    /// the caller must not hold a lock that the callback takes. May be called on any thread,
    /// including from the callback itself.
    void cancel() noexcept {
        raftkit::detail::shared_listener* const listener = std::exchange(listener_, nullptr);
        // In a forked child, the mutex may be held by a thread that does not exist there.
        if (listener == nullptr || !listener->process.is_current()) return;
        listener->cancel();
        listener->release();
    }

private:
    raftkit::detail::shared_listener* listener_ = nullptr;
};

}  // namespace watch

namespace detail {

// Converts the entries that a node applies to the events that `Callback` receives.
template <class Machine, class Adapted, class Callback>
class event_source {
    using application = application_machine<Machine>;
    static constexpr bool is_exact = std::invocable<Callback&, const watch::event<application>&>;
    using event =
        std::conditional_t<is_exact, watch::event<application>, watch::batched_event<application>>;
    static_assert(
        std::invocable<Callback&, const event&>,
        "raftkit: the callback of watch() must accept a `const watch::event<Machine>&` or a `const "
        "watch::batched_event<Machine>&`, where Machine is the type without exactly_once");

public:
    static shared_listener* make(const void* machine, Callback callback) {
        auto* const made =
            new shared_listener(machine, erased_ptr(new Callback(std::move(callback))));
        made->accepts_batches = !is_exact && (batch_machine<adapted_machine<Machine>> ||
                                              transactional_machine<Adapted>);
        made->on_entry = &on_entry;
        made->on_skipped = [](listener& self, index_t first, index_t last, bool replay) noexcept {
            deliver(self, {{state_of(self), watch::cause::skipped, last, first, replay}, last});
        };
        return made;
    }

private:
    static const Adapted& machine_of(listener& self) noexcept {
        return *static_cast<const Adapted*>(static_cast<shared_listener&>(self).machine);
    }
    static const application& state_of(listener& self) noexcept {
        return unwrap_machine<application>(machine_of(self));
    }
    static void deliver(listener& self, const watch::batched_event<application>& change) noexcept {
        static_cast<shared_listener&>(self).deliver<Callback>(static_cast<const event&>(change));
    }
    // Omits the entries that did not reach the application's state machine.
    static void on_entry(listener& self, const entry_view& entry, byte_span reply, bool replay,
                         index_t applied) noexcept {
        const index_t index = entry.at.index;
        if constexpr (clocked_machine<Adapted>) {
            if (clock_entry::matches(entry) && machine_of(self).timer_state().fired)
                deliver(self,
                        {{state_of(self), watch::cause::timer, index, index, replay}, applied});
        }
        if (entry.kind != entry_kind::command) return;
        byte_span body = entry.body;
        if constexpr (keyed_machine<Machine>) {
            // An application's own wrapper may forward only last_skipped().
            if constexpr (requires { machine_of(self).was_skipped(index); }) {
                if (machine_of(self).was_skipped(index)) return;
            } else if (machine_of(self).last_skipped() == index) {
                return;
            }
            if (machine_of(self).takes_keys_now()) body = command_after_header(body);
        }
        deliver(self, {{state_of(self), watch::cause::command, index, index, replay, as_text(body),
                        as_text(reply)},
                       applied});
    }
};

// Connects `Callback` to a node whose state machine is `Machine`, which may be an exactly_once.
template <class Machine, std::move_constructible Callback>
class subscriber<Machine, Callback> {
public:
    static watch::subscription watch_entries(node_ref& node, Callback callback) {
        return watch::subscription(start_watch(node, std::move(callback)));
    }
    static watch::subscription watch_leadership(node_ref& node, Callback callback) {
        static_assert(std::invocable<Callback&, watch::leadership>,
                      "raftkit: the callback of on_leadership() must accept a watch::leadership");
        auto* const added =
            new shared_listener(nullptr, erased_ptr(new Callback(std::move(callback))));
        added->on_leadership = [](listener& self, bool gained, term_t term) noexcept {
            static_cast<shared_listener&>(self).deliver<Callback>(watch::leadership{gained, term});
        };
        node.submit(*added, operation::kind::listen);
        return watch::subscription(added);
    }
    static initial_watch watch_from_start(Callback callback) {
        const auto attach = [](node_ref& node, const void* stored) {
            start_watch(node, *static_cast<const Callback*>(stored))->release();
        };
        return {attach, std::make_shared<Callback>(std::move(callback)), &type_name<Machine>};
    }
    /// Creates a watch of the `Adapted` at `machine`, the state machine that the node runs.
    template <class Adapted>
    static shared_listener* make_watch(const void* machine, Callback callback) {
        return event_source<Machine, Adapted, Callback>::make(machine, std::move(callback));
    }

private:
    static shared_listener* start_watch(node_ref& node, Callback callback) {
        auto* const added = make_watch<adapted_machine<Machine>>(node.machine, std::move(callback));
        node.submit(*added, operation::kind::listen);
        return added;
    }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
