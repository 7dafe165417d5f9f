#pragma once
// Typed commands, replies and snapshots. A state machine lists its commands, and has one overload
// of `apply` for each:
//
//   struct counter {
//       using command_set = typed::commands<typed::id<1, add>, typed::id<2, reset>>;
//       long apply(const add&);
//       void apply(const reset&, const raftkit::command& entry);
//       totals snapshot() const;
//       void restore(totals&&);
//   };
//   result<long> add_two(replicated<counter>& node) { return node.execute(add{2}, 5s); }
//
// See docs/guides/services.md, and docs/reference/serialization.md for the format.

#include <string_view>
#include <type_traits>
#include <utility>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/typed/command_set.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// Provides the snapshots of a typed state machine whose snapshot() returns a copy of its state.
template <class Machine>
class serialized_snapshots : public schema_of<Machine> {
    static_assert(
        requires(Machine& machine) { machine.restore(std::as_const(machine).snapshot()); },
        "raftkit: a typed state machine needs `State snapshot() const` and `void "
        "restore(State&&)`, or else `capture` and `restore` as a full state machine has them; see "
        "docs/guides/services.md");
    static_assert(diagnose_machine_extras<Machine>::checked);
    using state = simple_copy_of<Machine>;
    using serializer = serializer_of<Machine>;

public:
    static constexpr u32 commands = commands_of<Machine>;
    static constexpr bool needs_time = timed_machine<Machine>;
    /// True if equal states give equal bytes, so that a simulation can compare snapshots exactly.
    static constexpr bool has_canonical_snapshots = std::is_same_v<serializer, typed::binary>;

    serialized_snapshots() = default;
    explicit serialized_snapshots(Machine machine) : machine_(std::move(machine)) {}

    result<simple_image> capture() const {
        return simple_image(owned_copy(calls, new state(machine_.snapshot())));
    }
    result<simple_restore_writer> restore(const snapshot_meta&) {
        return simple_restore_writer(&machine_, calls);
    }
    u64 digest() const noexcept
        requires digesting_machine<Machine>
    {
        return machine_.digest();
    }
    const Machine& machine() const noexcept { return machine_; }

protected:
    Machine& mutable_machine() noexcept { return machine_; }

private:
    static result<void> write(const void* copy, byte_sink& into) {
        const state& value = *static_cast<const state*>(copy);
        // The log is compacted after a snapshot, so one that cannot be restored must not be saved.
        if constexpr (requires { serializer::check(value); }) {
            if (result<void> restorable = serializer::check(value); !restorable) return restorable;
        }
        into.bytes().resize(serializer::size(value));
        serializer::encode(value, into.bytes());
        return {};
    }
    static error read(byte_source& from, void*& copy) {
        state value{};
        if (const error why = serializer::decode(from.read(from.left()), value).why()) return why;
        copy = new state(std::move(value));
        return {};
    }
    static constexpr copy_calls calls{
        &write, &read,
        [](void* machine, void* copy) {
            static_cast<Machine*>(machine)->restore(std::move(*static_cast<state*>(copy)));
        },
        [](void* copy) noexcept { delete static_cast<state*>(copy); }};

    Machine machine_;
};

// Provides the snapshots of a typed state machine that has `capture` and `restore`. Inheritance
// also exposes its optional members, such as `capture_delta` and `durable_index`, to the node.
template <class Machine>
class streamed_snapshots : public Machine {
public:
    streamed_snapshots() = default;
    explicit streamed_snapshots(Machine machine) : Machine(std::move(machine)) {}
    const Machine& machine() const noexcept { return *this; }

protected:
    Machine& mutable_machine() noexcept { return *this; }
};

template <class Machine>
using typed_snapshots =
    std::conditional_t<need::machine_captures<Machine>, streamed_snapshots<Machine>,
                       serialized_snapshots<Machine>>;

// The leader's validation of a command before it enters the log. It keeps out every command that
// some member could not decode, because such a command would stop that member.
template <class Machine>
error check_typed_command(byte_span bytes, u32 agreed_version) noexcept {
    u32 needed = 0;
    const auto measure = [&](const auto& typed, u32 since) {
        needed = std::max(since, version_of_fields<Machine>(typed));
    };
    if (!decode_command<Machine>(bytes, measure))
        return {errc::incompatible, 0, service_errors.unknown_command};
    if (needed <= agreed_version) return {};
    if (needed > commands_of<Machine>)
        return {errc::incompatible, 0, service_errors.undeclared_version, needed};
    return {errc::incompatible, 0, service_errors.version_not_agreed, needed};
}

// Makes a full state machine from a typed one. Use it only on the apply thread.
template <class Machine>
class typed_adapter : public typed_snapshots<Machine> {
    static_assert(Machine::command_set::newest <= commands_of<Machine>,
                  "raftkit: the state machine needs `static constexpr u32 commands` with the "
                  "newest version in its `command_set`; see docs/guides/services.md");

public:
    static constexpr command_check check_command = &check_typed_command<Machine>;

    typed_adapter() = default;
    explicit typed_adapter(Machine machine) : typed_snapshots<Machine>(std::move(machine)) {}

    result<void> apply(const command& entry, reply_sink& replies) {
        const auto execute = [&]<class Command>(const Command& typed, u32) {
            using reply = typed_reply<Machine, Command>;
            if constexpr (std::is_void_v<reply>) {
                detail::apply_typed(this->mutable_machine(), typed, entry);
            } else {
                const encoded_form<reply> encoded(
                    std::type_identity<serializer_of<Machine>>(),
                    detail::apply_typed(this->mutable_machine(), typed, entry), 0);
                replies.reply(entry.at.index, encoded.bytes);
            }
        };
        if (decode_command<Machine>(entry.body, execute)) return {};
        return error{errc::incompatible, 0, service_errors.undecodable_entry, entry.at.index.value};
    }
};

template <class Machine, class Command>
class command_codec {
    using machine = application_machine<Machine>;
    using serializer = serializer_of<machine>;

public:
    using reply = typed_reply<machine, Command>;
    static constexpr u16 id = id_in<Command>(typename machine::command_set{});

    explicit command_codec(const Command& typed)
        : encoded_(std::type_identity<serializer>(), typed, command_id_bytes) {
        store_le(encoded_.bytes.data(), id);
    }
    std::string_view text() const noexcept { return as_text(encoded_.bytes); }

    /// Converts the outcome of the command to the return type of its `apply`.
    static result<reply> decode(error failure, [[maybe_unused]] byte_span bytes) {
        if constexpr (std::is_void_v<reply>) {
            // `reply_lost` means that the command was executed, and a void reply loses nothing.
            return failure.code == errc::reply_lost ? error{} : failure;
        } else {
            if (failure) return failure;
            reply value{};
            if (serializer::decode(bytes, value)) return value;
            return error{errc::reply_lost, 0, service_errors.undecodable_reply};
        }
    }
    /// Returns the command in `bytes`, or nothing if they hold a command of another type.
    static std::optional<Command> parse(byte_span bytes) {
        if (bytes.size() < command_id_bytes || load_le<u16>(bytes.data()) != id) return {};
        Command typed{};
        if (!serializer::decode(bytes.subspan(command_id_bytes), typed)) return {};
        return typed;
    }

private:
    encoded_form<Command> encoded_;
};

// Reports a command that is not listed, and prevents further compiler errors.
template <class Machine, class Command>
    requires(!lists_command<application_machine<Machine>, Command>)
class command_codec<Machine, Command> {
public:
    using reply = void;
    explicit command_codec(const Command&) {
        static_assert(sizeof(Command) == 0,
                      "raftkit: this type is not in the state machine's `command_set`; see "
                      "docs/guides/services.md");
    }
    static std::string_view text() noexcept { return {}; }
    static result<void> decode(error failure, byte_span) { return failure; }
};

}  // namespace detail

namespace typed {

/// The state machine type to pass to node<>, merge_log or restore_to() for a typed `Machine`. It is
/// constructed from a `Machine`, and machine() returns that object. open(), exactly_once and
/// simulation() add the adapter themselves.
template <class Machine>
using adapter = raftkit::detail::adapted_machine<Machine>;

/// Returns `command` as the bytes that node::propose() expects. Thread-safe.
template <class Machine, class Command>
std::string encode(const Command& command) {
    return std::string(raftkit::detail::command_codec<Machine, Command>(command).text());
}
/// Converts the arguments of a proposal's `finish` callback to the reply of `Command`. Thread-safe.
/// Returns `failure` if it is set, and fails with `reply_lost` if `reply` cannot be decoded.
template <class Machine, class Command>
auto decode_reply(error failure, byte_span reply) {
    return raftkit::detail::command_codec<Machine, Command>::decode(failure, reply);
}

}  // namespace typed

RAFTKIT_NAMESPACE_END
