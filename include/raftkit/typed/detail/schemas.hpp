#pragma once
// Decides which type decodes each snapshot schema of a typed state machine. The bytes have no type
// tags, so the bytes of one type often decode as a wrong value of another.

#include <type_traits>

#include <raftkit/typed/command_set.hpp>
#include <raftkit/typed/detail/misreading.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace typed {

/// An entry of typed::schemas. A snapshot of schema `Number` is decoded as a `State`, and passed to
/// the state machine's `restore(State&&)`.
template <u32 Number, class State>
struct state_in {
    using type = State;
    static constexpr u32 value = Number;
};

/// Lists the schemas that a state machine reads besides the one that it writes. The state machine
/// declares it as its member type `snapshot_schemas`. Each argument is a typed::state_in.
template <class... Entries>
struct schemas {
    /// Returns the number of entries for `schema`.
    static constexpr int count([[maybe_unused]] u32 schema) noexcept {
        return (0 + ... + int{Entries::value == schema});
    }
};

}  // namespace typed

namespace detail {

template <class T>
concept any_container =
    binary_format::has_allocator_argument<T> || binary_format::is_copy_on_write<T>;

/// Holds if `Other` is the same kind of type as `State`, but may give the same bytes another
/// meaning.
template <class Other, class State>
concept confusable_with =
    !std::is_same_v<Other, State> && sizeof(Other) != 0 &&
    ((std::is_arithmetic_v<Other> && std::is_arithmetic_v<State>) ||
     (binary_format::tuple<Other> && binary_format::tuple<State>) ||
     (any_container<Other> && any_container<State> && !binary_format::byte_string<Other>) ||
     (binary_format::plain_struct<Other> && binary_format::plain_struct<State>)) &&
    (binary_format::misreading<>::is_possible<Other, State>());

/// Converts to the types that are confusable with `State`, except for the commands of `Machine`.
/// Only unevaluated expressions use it.
template <class Machine, class State>
struct other_state {
    template <class Other>
        requires(!lists_command<Machine, std::remove_cv_t<Other>> &&
                 confusable_with<std::remove_cv_t<Other>, State>)
    operator Other() const;
};

/// Holds if `restore` has an overload for a second state type. That type must belong to another
/// schema, so decoding every schema as `State` would corrupt the state.
template <class Machine, class State = simple_copy_of<Machine>>
concept restores_other_state = !requires { &Machine::restore; } && !requires {
    &Machine::template restore<State>;
} && requires(Machine& machine) { machine.restore(other_state<Machine, State>{}); };

RAFTKIT_WARNING(unlisted_schemas,
                "the state machine declares a snapshot `schema`, but not the state types of the "
                "other schemas that it reads. If a type has changed, old snapshots are rejected or "
                "decoded incorrectly. Declare `snapshot_schemas`; see docs/guides/services.md");

/// Like schema_of, but reads() also rejects a schema whose state type is unknown.
template <class Machine>
struct typed_schema_of {
    static_assert(!lists_snapshot_schemas<Machine>,
                  "raftkit: a state machine with `snapshot_schemas` also needs `static constexpr "
                  "u32 schema` and `static bool reads(u32) noexcept`; see docs/guides/services.md");
};
template <versioned_machine Machine>
struct typed_schema_of<Machine> {
    static constexpr u32 schema = Machine::schema;
    static bool reads(u32 written) noexcept {
        return Machine::reads(written) && (written == schema || knows_type_of(written));
    }

private:
    static bool knows_type_of([[maybe_unused]] u32 written) noexcept {
        if constexpr (lists_snapshot_schemas<Machine>) {
            return Machine::snapshot_schemas::count(written) != 0;
        } else if constexpr (std::is_same_v<serializer_of<Machine>, typed::binary>) {
            warn_if<unlisted_schemas, Machine, (schema != 0 || restores_other_state<Machine>)>();
            return !restores_other_state<Machine>;
        } else {
            return true;  // Another serializer may store a version or type tags.
        }
    }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
