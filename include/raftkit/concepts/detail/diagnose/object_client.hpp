#pragma once
// Compile-time messages for a type that is not a valid object client (concepts/diagnose.hpp).

#include <raftkit/concepts/diagnose/say.hpp>
#include <raftkit/concepts/object_client.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class C>
struct diagnose_object_client {
    RAFTKIT_SAY(
        std::copyable<C>,
        "an object client must be copyable, because each snapshot reader gets its own copy");
    RAFTKIT_SAY(need::client_puts<C>,
                "an object client lacks `result<void> put(const std::string& name, byte_span)`");
    RAFTKIT_SAY(need::client_gets<C>,
                "an object client lacks "
                "`result<u64> get(const std::string& name, u64 offset, mutable_byte_span into)`");
    RAFTKIT_SAY(need::client_lists<C>,
                "an object client lacks `result<std::vector<std::string>> "
                "list(const std::string& prefix, const std::string& after)`");
    RAFTKIT_SAY(need::client_erases<C>,
                "an object client lacks `result<void> erase(const std::string& name)`");
    static constexpr bool checked = true;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
