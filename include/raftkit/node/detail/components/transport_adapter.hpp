#pragma once
// Passes the node's message size limits to a Transport, and reads the transport's reports about
// rejected connections. A custom transport may omit the function and most fields of a report.

#include <algorithm>

#include <raftkit/base/detail/errors/transport.hpp>
#include <raftkit/concepts/observer.hpp>
#include <raftkit/concepts/transport.hpp>
#include <raftkit/core/detail/directory_evidence.hpp>
#include <raftkit/node/options.hpp>
#include <raftkit/transport/refusal.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

namespace transport_adapter {

template <class Transport>
void set_frame_limits([[maybe_unused]] Transport& transport, const node_options& options) noexcept {
    [[maybe_unused]] const u32 payload =
        std::max(options.message_bytes_max, options.command_bytes_max);
    if constexpr (need::transport_expect_frames<Transport>)
        transport.expect_frames(need::frame_sizes::for_payload(payload));
}

/// A transport's report that this node or a peer has rejected the connection between them.
template <class Report>
concept rejection_report = requires(const Report& report) {
    { report.peer } -> std::convertible_to<node_id>;
    { report.by_peer } -> std::convertible_to<bool>;
};
/// A transport's report that it cannot reach a peer.
template <class Report>
concept unreachable_report = requires(const Report& report) {
    { report.peer } -> std::convertible_to<node_id>;
    { report.why } -> std::convertible_to<error>;
    requires !requires { report.by_peer; };
};

/// A rejection_report, with defaults for the fields that a custom transport may omit.
struct rejection {
    rejected event;
    bool by_peer = false, other_cluster = false, other_directory = false;
    // The peer's cluster id, and the id of its data directory. Each is 0 if unknown.
    u64 cluster = 0, incarnation = 0;
    rejection_details details{};
};

rejection read_rejection(const rejection_report auto& report) noexcept {
    rejection read{{report.peer}, bool(report.by_peer)};
    if constexpr (requires { u64(report.cluster); }) read.cluster = u64(report.cluster);
    if constexpr (requires { report.reason == refusal_reason{} && report.answered_as; }) {
        read.other_cluster = report.reason == refusal_reason::other_cluster;
        read.other_directory = report.reason == refusal_reason::other_incarnation;
        read.incarnation = report.answered_as;
    }
    if constexpr (requires { rejection_details::unpack(report.peer_details); })
        read.details = rejection_details::unpack(report.peer_details);
    if constexpr (requires { error(report.why); }) read.event.why = error(report.why);
    if constexpr (requires { rejected{report.peer, report.why, 1, report.text}; }) {
        if (read.event.why) read.event.text = report.text;
    }
    if (read.event.why) return read;
    read.event.why = read.by_peer ? error{errc::foreign, 0, transport_errors.rejected}
                                  : error{errc::foreign, 0, transport_errors.unexpected_peer};
    if constexpr (requires { report.garbage(); }) {
        if (report.garbage()) read.event.why = {errc::corrupt, 0, transport_errors.corrupt_closed};
    }
    return read;
}

}  // namespace transport_adapter

}  // namespace detail
RAFTKIT_NAMESPACE_END
