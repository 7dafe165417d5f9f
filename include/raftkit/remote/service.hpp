#pragma once
// The definition of a service, which its server and its clients share:
//
//   struct add { using reply = long; long amount; };
//   struct total { using reply = long; };
//   struct counter_service {
//       static constexpr std::string_view service_name = "counter";
//       using command_set = typed::commands<typed::id<1, add>>;
//       using query_set = remote::queries<typed::id<1, total>>;
//   };
//
// See docs/reference/remote.md.

#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include <raftkit/base/detail/errors/remote.hpp>
#include <raftkit/base/detail/warning.hpp>
#include <raftkit/base/error_text.hpp>
#include <raftkit/port/detail/key_signals.hpp>
#include <raftkit/port/detail/machine_call.hpp>
#include <raftkit/typed/command_set.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Request>
struct declared_reply : std::type_identity<void> {};
template <class Request>
    requires requires { typename Request::reply; }
struct declared_reply<Request> : std::type_identity<typename Request::reply> {};

// Presents the queries of a service as a command_set, because they are encoded like commands.
template <class Service>
struct queries_of {
    using command_set = typed::commands<>;
};
template <class Service>
    requires requires { typename Service::query_set; }
struct queries_of<Service> {
    using command_set = typename Service::query_set;
    using serializer = serializer_of<Service>;
};

inline constexpr std::size_t service_name_bytes_max = 64;
struct service_id {
    std::string_view name;
    u32 version = 0;
};
template <class Service>
constexpr service_id service_id_of() noexcept {
    constexpr std::string_view name = Service::service_name;
    static_assert(!name.empty() && name.size() <= service_name_bytes_max &&
                      name.find_first_of(" =") == name.npos,
                  "raftkit: service_name must have 1 to 64 characters, and no space or '='");
    if constexpr (requires { Service::service_version; }) return {name, Service::service_version};
    return {name};
}

template <class Service, class Request>
concept validates =
    requires(Service& offered, const Request& request) { offered.is_valid(request); };
template <class Service, class Request>
error validate_request([[maybe_unused]] const Request& request) {
    if constexpr (validates<Service, Request>) {
        const error invalid{errc::invalid_option, 0, remote_errors.invalid};
        return call_checked([&] { return Service::is_valid(request) ? error{} : invalid; });
    }
    return {};
}

template <class Query>
concept waiting_query = requires(Query& query) { query.wait_key(); };
template <class Query, class Reply = typename declared_reply<Query>::type>
using answer_to = std::conditional_t<waiting_query<Query>, std::optional<Reply>, Reply>;

RAFTKIT_WARNING(converted_answer,
                "`answer` returns another type than the query's `reply`, and the conversion may "
                "change the value; see docs/reference/remote.md");

template <class Reply, class Value>
result<Reply> to_reply(Value&& value) {
    using given = std::remove_cvref_t<Value>;
    if constexpr (requires {
                      requires std::is_same_v<given, result<typename given::value_type>>;
                  }) {
        if (!value) return value.why();
        return detail::to_reply<Reply>(*std::forward<Value>(value));
    } else {
        constexpr bool is_text =
            std::is_same_v<Reply, std::string> && std::is_convertible_v<Value, std::string_view>;
        constexpr bool is_widened = std::is_arithmetic_v<Reply> && std::is_arithmetic_v<given> &&
                                    requires { Reply{std::declval<given>()}; };
        constexpr bool is_exact =
            std::is_same_v<Reply, given> || std::is_same_v<Reply, std::optional<given>>;
        warn_if<converted_answer, Reply(Value), !is_exact && !is_text && !is_widened>();
        return Reply(std::forward<Value>(value));
    }
}

struct empty_query {
    int operator()(const auto& /*data*/) const { return 0; }
};

/// Encodes `value` into `bytes`, after `offset` bytes that the caller fills in.
template <class Service, class Value>
mutable_byte_span serialize_into(std::string& bytes, const Value& value, std::size_t offset) {
    bytes.resize(offset + serializer_of<Service>::size(value));
    const mutable_byte_span all(reinterpret_cast<std::byte*>(bytes.data()), bytes.size());
    serializer_of<Service>::encode(value, all.subspan(offset));
    return all;
}

}  // namespace detail

namespace remote {

/// Lists the queries of a service, which declares it as its member type `query_set`. Each argument
/// is a typed::id. The ids are independent of those of the commands.
template <class... Ids>
using queries = typed::commands<Ids...>;

/// The type of the reply to a command or a query: `Request::reply`, or void if there is none.
template <class Request>
using reply_to = typename raftkit::detail::declared_reply<Request>::type;

/// Returns `machine.answer(query)`, or its error or exception. For a query with a `wait_key()`, the
/// value is a std::optional. Call it inside a read of the node. The logic of a rocks::state_machine
/// also receives a transaction, and the call fails if a read of RocksDB fails.
template <class Machine, class Query>
result<raftkit::detail::answer_to<Query>> answer(const Machine& machine, const Query& query) {
    namespace internal = raftkit::detail;
    using reply = internal::answer_to<Query>;
    static_assert(!std::is_void_v<reply_to<Query>>, "raftkit: a query needs `using reply = ...`");
    if constexpr (internal::keyed_machine<Machine>) {
        return remote::answer(machine.machine(), query);
    } else if constexpr (requires { machine.answer(query); }) {
        return internal::call_checked(
            [&] { return internal::to_reply<reply>(machine.answer(query)); });
    } else if constexpr (requires { machine.query(internal::empty_query()); }) {
        // A failed read of the database takes precedence over the exception that it may cause.
        result<result<reply>> found = machine.query([&](const auto& data) {
            return internal::call_checked(
                [&] { return internal::to_reply<reply>(machine.answer(data, query)); });
        });
        return found ? *std::move(found) : found.why();
    } else {
        static_assert(
            sizeof(Machine) == 0,
            "raftkit: the state machine lacks `answer(const Query&) const` for a type in the "
            "`query_set`; see docs/reference/remote.md");
        return error{errc::incompatible};
    }
}

/// Makes the queries whose `wait_key()` is `key` run again after this batch of entries. Call it in
/// `apply` or `on_due`. It has no effect elsewhere, and cannot fail.
inline void signal_key(std::string_view key) noexcept { raftkit::detail::send_signal(&key); }

}  // namespace remote

RAFTKIT_NAMESPACE_END
