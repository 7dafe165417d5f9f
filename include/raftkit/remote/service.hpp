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

#include <string>
#include <string_view>
#include <type_traits>

#include <raftkit/base/detail/errors/remote.hpp>
#include <raftkit/base/error_text.hpp>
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
        if (!Service::is_valid(request)) return {errc::invalid_option, 0, remote_errors.invalid};
    }
    return {};
}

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

/// Returns `machine.answer(query)`. Call it inside a read of the node. The logic of a
/// rocks::state_machine also receives a transaction, and the call fails if a read of RocksDB fails.
template <class Machine, class Query>
result<reply_to<Query>> answer(const Machine& machine, const Query& query) {
    static_assert(!std::is_void_v<reply_to<Query>>, "raftkit: a query needs `using reply = ...`");
    if constexpr (raftkit::detail::keyed_machine<Machine>) {
        return remote::answer(machine.machine(), query);
    } else if constexpr (requires { machine.answer(query); }) {
        return reply_to<Query>(machine.answer(query));
    } else {
        static_assert(
            requires { machine.state_directory(); },
            "raftkit: the state machine lacks `answer(const Query&) const` for a type in the "
            "`query_set`; see docs/reference/remote.md");
        return machine.query(
            [&](const auto& data) -> reply_to<Query> { return machine.answer(data, query); });
    }
}

}  // namespace remote

RAFTKIT_NAMESPACE_END
