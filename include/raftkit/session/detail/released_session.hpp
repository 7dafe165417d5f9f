#pragma once
// The tombstone that replaces the record of a session whose client has released it. An attempt of
// that session may still be in transit, so the table rejects the session until every deadline
// (request_key::until) that it could have accepted has passed.

#include <array>
#include <string_view>

#include <raftkit/port/request_key.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct released_session {
    /// The size that a tombstone counts towards bounds::table_bytes. The table holds two copies.
    static constexpr u64 bytes = 80;

    /// Requires: `session` has `releasable_session_bytes`.
    released_session(std::string_view session, instant expiry) noexcept : expires(expiry) {
        session.copy(id.data(), id.size());
    }
    std::string_view name() const noexcept { return {id.data(), id.size()}; }

    static bool precedes(const released_session& one, std::string_view session) noexcept {
        return one.name() < session;
    }
    static bool expires_later(const released_session& a, const released_session& b) noexcept {
        return a.expires > b.expires;
    }

    std::array<char, releasable_session_bytes> id{};
    instant expires;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
