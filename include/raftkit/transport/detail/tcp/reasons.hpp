#pragma once
// Builds the errors that explain a rejected connection. Each error names the peer and its address.
// The message texts are in base/detail/errors/transport.hpp.

#include <string>
#include <string_view>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/detail/errors/transport.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/transport/refusal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr const char* unknown_rejection_text = transport_errors.rejected_unknown;

// Returns the text for `error::where` that describes a rejected connection. `by_peer` is true if
// the peer rejected this node.
constexpr const char* rejection_text(refusal_reason reason, bool by_peer) noexcept {
    switch (reason) {
        case refusal_reason::other_cluster:
            return by_peer ? transport_errors.rejected_cluster : transport_errors.other_cluster;
        case refusal_reason::other_group:
            return by_peer ? transport_errors.rejected_group : transport_errors.other_group;
        case refusal_reason::wrong_target:
            return by_peer ? transport_errors.wrong_node_answered
                           : transport_errors.wrong_node_called;
        case refusal_reason::other_incarnation:
            return by_peer ? transport_errors.rejected_directory : transport_errors.other_directory;
        case refusal_reason::own_id:
            return by_peer ? transport_errors.rejected_duplicate : transport_errors.same_id;
        case refusal_reason::garbage:
            return by_peer ? transport_errors.entry_too_large : transport_errors.corrupt;
        case refusal_reason::other_version:
            return by_peer ? transport_errors.rejected_version : transport_errors.other_version;
        case refusal_reason::certificate:
            return by_peer ? transport_errors.rejected_unproven : transport_errors.unproven;
    }
    if (reason == hosting::host_and_node) return transport_errors.host_and_node;
    return unknown_rejection_text;
}

// Returns an error whose message names the peer. `address` is the address at which the peer is
// dialled, or the host from which it connected. It may be empty.
inline error peer_error(errc code, const char* place, node_id peer, std::string_view address) {
    std::string who = peer ? "node " + std::to_string(peer.value) : "a node";
    if (!address.empty()) who.append(" at ").append(address);
    return about({code, 0, place}, who);
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
