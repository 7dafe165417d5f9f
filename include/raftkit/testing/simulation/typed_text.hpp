#pragma once
// Encodes the commands of a workload, and writes typed commands, replies and states as text for
// failure reports, such as `acquire{"a", 5s}`.
//
// This header must not include typed_commands.hpp, whose names could clash with those of older
// programs. A typed state machine has already included it.

#include <ranges>
#include <string>
#include <string_view>
#include <variant>

#include <raftkit/node/detail/machines/adapted.hpp>
#include <raftkit/testing/simulation/journal.hpp>
#include <raftkit/typed/detail/fields.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

/// Returns the bytes to propose for `made`, which the workload has returned.
template <class Machine, class Command>
std::string command_bytes(const Command& made) {
    if constexpr (std::convertible_to<const Command&, std::string_view>) {
        return std::string(std::string_view(made));
    } else if constexpr (std::convertible_to<const Command&, byte_span>) {
        return std::string(as_text(byte_span(made)));
    } else if constexpr (requires { std::variant_size<Command>::value; }) {
        return std::visit([](const auto& one) { return command_bytes<Machine>(one); }, made);
    } else if constexpr (raftkit::detail::typed_command_of<Machine, Command>) {
        return std::string(raftkit::detail::command_codec<Machine, Command>(made).text());
    } else {
        static_assert(sizeof(Command) == 0,
                      "raftkit: the workload must return a std::string, a std::vector<std::byte>, "
                      "or a command from the `command_set` of a typed state machine");
        return {};
    }
}

/// Returns the name of `T` without its namespaces.
template <class T>
std::string type_name() {
    std::string_view name = __PRETTY_FUNCTION__;  // "... [with T = app::acquire; ...]"
    name.remove_prefix(name.find("T = ") + 4);
    name = name.substr(0, name.find_first_of(";]"));
    const std::size_t scope = name.substr(0, name.find('<')).rfind("::");
    return std::string(scope == std::string_view::npos ? name : name.substr(scope + 2));
}

/// Returns `value` in a notation like that of a C++ initializer.
template <class T>
std::string value_text(const T& value) {
    std::string items;
    [[maybe_unused]] const auto add = [&items](const auto&... each) {
        ((items += (items.empty() ? "" : ", ") + value_text(each)), ...);
    };
    if constexpr (std::same_as<T, bool>) {
        return value ? "true" : "false";
    } else if constexpr (std::is_enum_v<T>) {
        return value_text(static_cast<std::underlying_type_t<T>>(value));
    } else if constexpr (requires { std::to_string(value); }) {
        return std::to_string(value);
    } else if constexpr (std::is_class_v<T> && std::convertible_to<const T&, std::string_view>) {
        return excerpt(value);
    } else if constexpr (std::same_as<T, instant> || std::same_as<T, duration>) {
        if (value.ns == never.ns) return "never";
        if (value.ns % seconds(1).ns == 0) return std::to_string(value.ns / seconds(1).ns) + "s";
        const std::string text = decimal(static_cast<double>(value.ns) / 1e9, 9);
        return text.substr(0, text.find_last_not_of('0') + 1) + "s";
    } else if constexpr (raftkit::detail::chrono_duration<T>) {
        return value_text(duration::from(value));
    } else if constexpr (requires { value.has_value() ? void(*value) : void(); }) {
        return value.has_value() ? value_text(*value) : "nullopt";
    } else if constexpr (requires { std::variant_size<T>::value; }) {
        return std::visit([](const auto& one) { return value_text(one); }, value);
    } else if constexpr (std::ranges::range<const T>) {
        for (const auto& each : value) add(each);
    } else if constexpr (requires { std::tuple_size<T>::value; }) {
        std::apply(add, value);
    } else if constexpr (raftkit::detail::binary_format::plain_struct<T>) {
        raftkit::detail::binary_format::visit_fields(value, add);
    } else {
        return "?";
    }
    return "{" + items + "}";
}

/// Holds for a typed state machine with the default serializer, whose values value_text() can show.
template <class Machine>
concept has_readable_values =
    raftkit::detail::typed_machine<Machine> && !requires { typename Machine::serializer; };

/// Holds for a typed state machine whose snapshots are written by typed::binary.
template <class Machine>
concept has_canonical_snapshots = raftkit::detail::typed_machine<Machine> &&
                                  raftkit::detail::typed_adapter<Machine>::has_canonical_snapshots;

/// Returns the encoded `command` as text, or else the encoded `reply` to it if that is not null.
/// Returns an empty string if the bytes cannot be shown as a typed value.
template <class Machine>
std::string typed_text([[maybe_unused]] byte_span command,
                       [[maybe_unused]] const byte_span* reply) {
    std::string text;
    if constexpr (raftkit::detail::typed_machine<Machine>) {
        if (command.size() < sizeof(u16)) return text;
        Machine::command_set::find(load_le<u16>(command.data()), [&]<class Id>(Id) {
            using codec = raftkit::detail::command_codec<Machine, typename Id::type>;
            if (reply == nullptr) text = type_name<typename Id::type>();
            if constexpr (has_readable_values<Machine>) {
                if (reply == nullptr) {
                    if (const auto parsed = codec::parse(command)) text += value_text(*parsed);
                } else if constexpr (!std::is_void_v<typename codec::reply>) {
                    if (const auto decoded = codec::decode({}, *reply)) text = value_text(*decoded);
                }
            } else if (reply == nullptr) {
                text += " " + excerpt(as_text(command.subspan(sizeof(u16))));
            }
        });
    }
    return text;
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
