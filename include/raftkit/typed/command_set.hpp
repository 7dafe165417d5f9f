#pragma once
// The list of a typed state machine's commands, and their encoding in the log:
//
//   u16 id (little-endian) | the command, encoded by the state machine's serializer

#include <algorithm>
#include <array>
#include <type_traits>

#include <raftkit/base/detail/errors/service.hpp>
#include <raftkit/node/detail/machines/adapted.hpp>
#include <raftkit/typed/binary.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace typed {

/// An entry of typed::commands. `Id` identifies `Command` in the log, so it must never change or be
/// reused. `Since` is the command version (the state machine's `commands`) that introduced it.
template <u16 Id, class Command, u32 Since = 0>
struct id {
    using type = Command;
    static constexpr u16 value = Id;
    static constexpr u32 since = Since;
};

/// Lists the commands of a state machine, which declares it as its member type `command_set`. Each
/// argument is a typed::id.
template <class... Ids>
struct commands : raftkit::detail::command_list, Ids... {
    /// The newest command version in which one of the commands was introduced.
    static constexpr u32 newest = std::max({u32{0}, Ids::since...});
    /// Has the bit `id % 64` for each command. Members announce it to each other.
    static constexpr u64 id_bits = (u64{0} | ... | (u64{1} << Ids::value % 64));

    /// Calls `visit(Id{})` for the entry whose id is `wanted`. Returns false if there is none.
    template <class Visit>
    static constexpr bool find([[maybe_unused]] u16 wanted, [[maybe_unused]] const Visit& visit) {
        return ((Ids::value == wanted && (visit(Ids{}), true)) || ...);
    }

private:
    template <class Id>
    static constexpr int matches =
        ((Ids::value == Id::value || std::is_same_v<typename Ids::type, typename Id::type>)+...);
    static_assert(((matches<Ids> == 1) && ...),
                  "raftkit: each id and each type may appear only once in typed::commands");
};

}  // namespace typed

namespace detail {

inline constexpr std::size_t command_id_bytes = sizeof(u16);
inline constexpr std::size_t command_stack_bytes_max = 16384;

template <class Machine>
struct serializer_choice {
    using type = typed::binary;
};
template <class Machine>
    requires requires { typename Machine::serializer; }
struct serializer_choice<Machine> {
    using type = typename Machine::serializer;
};
template <class Machine>
using serializer_of = typename serializer_choice<Machine>::type;

// Finds the entry of `Command` among the base classes of a typed::commands.
template <class Command, u16 Id, u32 Since>
constexpr u16 id_in(const typed::id<Id, Command, Since>&) noexcept {
    return Id;
}
template <class Machine, class Command>
concept lists_command = requires { detail::id_in<Command>(typename Machine::command_set{}); };

template <class Machine, class Command>
concept applies_with_entry = requires(Machine& machine, const Command& typed,
                                      const command& entry) { machine.apply(typed, entry); };
/// Calls the overload of `apply` for `Command`, with the log entry if the overload takes one.
template <class Machine, class Command>
auto apply_typed(Machine& machine, const Command& typed, [[maybe_unused]] const command& entry) {
    if constexpr (applies_with_entry<Machine, Command>) {
        return machine.apply(typed, entry);
    } else if constexpr (requires { machine.apply(typed); }) {
        return machine.apply(typed);
    } else {
        static_assert(sizeof(Command) == 0,
                      "raftkit: the state machine lacks `apply(const Command&)` for a type in its "
                      "`command_set`; see docs/guides/services.md");
    }
}
template <class Machine, class Command>
using typed_reply = decltype(detail::apply_typed(std::declval<Machine&>(), std::declval<Command>(),
                                                 std::declval<command>()));

/// Decodes `bytes`, and calls `use(const Command&, u32 since)` with the command that they hold.
/// Returns the cause if they hold none of the commands of `Machine`.
template <class Machine, class Use>
result<void> decode_command(byte_span bytes, const Use& use) {
    result<void> decoded = error{errc::incompatible, 0, service_errors.unknown_command};
    if (bytes.size() < command_id_bytes) return decoded;
    Machine::command_set::find(load_le<u16>(bytes.data()), [&]<class Id>(Id) {
        scratch<typename Id::type, command_stack_bytes_max> typed;
        decoded = serializer_of<Machine>::decode(bytes.subspan(command_id_bytes), *typed);
        if (decoded) use(*typed, Id::since);
    });
    return decoded;
}

/// Returns the command version that the fields of `typed` require.
template <class Machine, class Command>
u32 version_of_fields([[maybe_unused]] const Command& typed) {
    u32 version = 0;
    if constexpr (requires { serializer_of<Machine>::version(typed); })
        version = serializer_of<Machine>::version(typed);
    if constexpr (requires { Machine::version_of(typed); })
        version = std::max<u32>(version, Machine::version_of(typed));
    else
        static_assert(
            !requires(Machine& machine) { machine.version_of(typed); },
            "raftkit: the state machine's `version_of` must be a static member function");
    return version;
}

/// The encoded form of a command or a reply. It allocates only if the value needs more than
/// `Capacity` bytes.
template <std::size_t Capacity>
class encoded_value {
public:
    /// Encodes `value` after `offset` bytes that the caller fills in.
    template <class Serializer, class Value>
    encoded_value(std::type_identity<Serializer>, const Value& value, std::size_t offset) {
        const std::size_t size = offset + Serializer::size(value);
        if (size > Capacity) large_.resize(size);
        bytes = {size > Capacity ? large_.data() : small_.data(), size};
        Serializer::encode(value, bytes.subspan(offset));
    }
    encoded_value(encoded_value&&) = delete;

    std::span<std::byte> bytes;

private:
    std::array<std::byte, Capacity> small_;
    std::vector<std::byte> large_;
};
// Twice the size of a fixed-size value is enough for its varints and field counts.
template <class Value>
using encoded_form =
    encoded_value<std::clamp<std::size_t>(2 * sizeof(Value) + 64, 256, command_stack_bytes_max)>;

}  // namespace detail

RAFTKIT_NAMESPACE_END
