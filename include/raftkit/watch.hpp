#pragma once
// Callbacks that observe a node that open() started:
//
//   auto applied = node->watch([](const watch::event<words>& e) { std::cout << e.command; });
//   auto leading = node->on_leadership([](watch::leadership now) { std::cout << now.term.value; });
//
// All callbacks of a node run on its event loop, one at a time and in the order of their events.
// They may submit commands without waiting, but must not block or throw. See
// docs/guides/services.md.

#include <memory>
#include <mutex>
#include <optional>
#include <string_view>
#include <utility>

#include <raftkit/node/detail/driver/listener_list.hpp>
#include <raftkit/open.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// A listener that is shared by the node, through `self`, and by a watch::subscription.
struct shared_listener : listener {
    // Held while the callback runs. It is recursive, because a callback may cancel itself.
    std::recursive_mutex running;
    std::shared_ptr<shared_listener> self;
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

    const Machine& state;  ///< The state machine, exactly as of `index`.
    cause why = cause::command;
    index_t index{};  ///< The log index, which is the same on every member.
    index_t first{};  ///< For cause::skipped, the first skipped index. Otherwise `index`.
    /// True if the entry was already in the log when the node started, so that an earlier process
    /// may have seen it.
    bool replay = false;
    std::string_view command{};  ///< For cause::command, the bytes of the command.
    std::string_view reply{};    ///< For cause::command, the bytes of the reply.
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
    explicit subscription(std::shared_ptr<raftkit::detail::shared_listener> listener) noexcept
        : listener_(std::move(listener)) {}
    subscription(subscription&&) noexcept = default;
    subscription& operator=(subscription&& other) noexcept {
        if (this != &other) {
            cancel();
            listener_ = std::move(other.listener_);
        }
        return *this;
    }
    ~subscription() { cancel(); }

    /// Stops the callbacks. If one is running on another thread, waits until it has returned, so
    /// the caller must not hold a lock that the callback takes. May be called on any thread,
    /// including from the callback itself.
    void cancel() noexcept {
        const std::shared_ptr listener = std::move(listener_);
        if (listener == nullptr) return;
        const std::scoped_lock lock(listener->running);
        listener->cancel_asked.store(true, std::memory_order_relaxed);
    }

private:
    std::shared_ptr<raftkit::detail::shared_listener> listener_;
};

}  // namespace watch

namespace detail {

// Connects `Callback` to a node whose state machine is `Machine`, which may be an exactly_once.
template <class Machine, std::move_constructible Callback>
class subscriber<Machine, Callback> : public shared_listener {
    using event = watch::event<application_machine<Machine>>;

public:
    subscriber(const host_base& host, Callback callback)
        : adapted_(*static_cast<const adapted_machine<Machine>*>(host.machine)),
          callback_(std::move(callback)) {}

    static watch::subscription watch_entries(host_base& host, Callback callback) {
        return watch::subscription(start_watch(host, std::move(callback)));
    }
    static watch::subscription watch_leadership(host_base& host, Callback callback) {
        static_assert(std::invocable<Callback&, watch::leadership>,
                      "raftkit: the callback of on_leadership() must accept a watch::leadership");
        const auto created = std::make_shared<subscriber>(host, std::move(callback));
        created->on_leadership = [](listener& base, bool gained, term_t term) noexcept {
            static_cast<subscriber&>(base).deliver(watch::leadership{gained, term});
        };
        return watch::subscription(submit(host, created));
    }
    static initial_watch watch_from_start(Callback callback) {
        const auto attach = [](host_base& host, const void* stored) {
            start_watch(host, *static_cast<const Callback*>(stored));
        };
        return {attach, std::make_shared<Callback>(std::move(callback)), &type_tag<Machine>};
    }

private:
    static std::shared_ptr<shared_listener> start_watch(host_base& host, Callback callback) {
        static_assert(std::invocable<Callback&, const event&>,
                      "raftkit: the callback of watch() must accept a `const "
                      "watch::event<Machine>&`, where Machine is the type without exactly_once");
        const auto created = std::make_shared<subscriber>(host, std::move(callback));
        created->on_entry = [](listener& base, const entry_view& entry, byte_span reply,
                               bool replay) noexcept {
            static_cast<subscriber&>(base).deliver_entry(entry, reply, replay);
        };
        created->on_skipped = [](listener& base, index_t first, index_t last,
                                 bool replay) noexcept {
            auto& watcher = static_cast<subscriber&>(base);
            watcher.deliver(event{watcher.state(), watch::cause::skipped, last, first, replay});
        };
        return submit(host, created);
    }
    static std::shared_ptr<shared_listener> submit(host_base& host,
                                                   std::shared_ptr<shared_listener> created) {
        created->self = created;
        created->finish = [](operation& done, error, byte_span) noexcept {
            const std::shared_ptr released = std::move(static_cast<shared_listener&>(done).self);
        };
        host.submit(*created, kind::listen);
        return created;
    }

    const application_machine<Machine>& state() const noexcept {
        return unwrap_machine<application_machine<Machine>>(adapted_);
    }
    void deliver(const auto& argument) noexcept {
        const std::scoped_lock lock(running);
        if (!cancel_asked.load(std::memory_order_relaxed)) callback_(argument);
    }
    // Omits the entries that did not reach the application's state machine.
    void deliver_entry(const entry_view& entry, byte_span reply, bool replay) noexcept {
        const index_t index = entry.at.index;
        if constexpr (clocked_machine<adapted_machine<Machine>>) {
            if (clock_entry::matches(entry) && adapted_.timer_state().fired)
                deliver(event{state(), watch::cause::timer, index, index, replay});
        }
        if (entry.kind != entry_kind::command) return;
        byte_span body = entry.body;
        if constexpr (keyed_machine<Machine>) {
            if (adapted_.last_skipped() == index) return;
            if (adapted_.takes_keys_now()) body = command_after_header(body);
        }
        deliver(event{state(), watch::cause::command, index, index, replay, as_text(body),
                      as_text(reply)});
    }

    const adapted_machine<Machine>& adapted_;
    Callback callback_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
