#pragma once
// The peers of a TCP transport: what is known of each, when to dial it, and over which connection
// to send. A node dials every peer whose address it knows, once a lane (bulk only when there is
// something to send), and sends on what it dialled; until that is open, and for peers without an
// address, it sends on what the peer dialled. Appends are answered over the connection that brought
// them: TCP then acknowledges each with its answer, not with a packet of its own.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/flat_map.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/transport/tcp/connection.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

// Exponential, jittered, so that restarted nodes don't dial in step.
class reconnect_delay {
public:
    duration next(const tcp_options& options, prng& random) noexcept {
        const i64 least = options.reconnect_min.ns, most = options.reconnect_max.ns;
        const i64 base = std::clamp(last_.ns == 0 ? least : last_.ns * 2, least, most);
        last_ = {base};
        const auto quarter = static_cast<u64>(base / 4);
        return {std::min(most, base + static_cast<i64>(random.below(quarter + 1)))};
    }
    duration last() const noexcept { return last_; }
    void reset() noexcept { last_ = {}; }

private:
    duration last_;
};

struct parked_piece {  // waits for the bulk connection that it asked for
    bulk_envelope mail;
    buffer keep;
};

namespace detail {

template <class Stream>
struct basic_link {  // one lane to one peer
    using tcp_connection = basic_connection<Stream>;

    tcp_connection* dialled = nullptr;
    tcp_connection* accepted = nullptr;
    reconnect_delay delay;
    instant retry_at{};
    bool wanted = false;
    bool resolving = false;               // the name; dialled when it has an address
    std::vector<socket_address> untried;  // others of its addresses, in this attempt
    bool dropped = false;  // the last connection that was dialled opened, and ended soon
    u32 taken_over = 0;    // times that a hello came while the connection before it was alive
    instant taken_over_at{};
    detail::lean_vector<parked_piece> parked;
    u64 parked_bytes = 0;
    tcp_connection* trial = nullptr;  // to be secured, beside a plain `dialled`
    instant trial_at{};
    bool plain_next = false;  // the last attempt to secure it failed

    void drop_parked() noexcept {
        parked.clear();
        parked_bytes = 0;
    }
    tcp_connection* sender() const noexcept {
        if (dialled != nullptr && dialled->is_open()) return dialled;
        return accepted != nullptr && accepted->is_open() ? accepted : nullptr;
    }
    tcp_connection* answerer() const noexcept {
        return accepted != nullptr && accepted->brought_append ? accepted : sender();
    }
};

template <class Stream>
struct basic_peer {
    using tcp_link = basic_link<Stream>;

    std::string address;  // empty: it must dial us
    bool pinned = false;  // the address is ours, the configuration's does not count
    bool listed = false;  // in the configuration
    u64 incarnation = 0;  // expected; 0: whatever it says
    bool reachable = false;
    tcp_link control, bulk;
    instant unreached_since = never, unreached_reported = never;
    // A member of an earlier version hangs up on frames that are larger than its own limit.
    u64 refused_bytes = 0;               // 0: none is known
    u32 hang_ups = 0;                    // in a row
    instant large_again{};               // no such frame is sent before
    std::optional<core::about> program;  // as the host was told
    std::string metadata;                // the last announcement; it outlasts the connection
    // What the connection that opened last said of itself; 0: nothing, or its end was reported.
    u64 process = 0;
    instant opened_last{}, probe_again{};

    void moved_to(const std::string& where) {
        if (address == where) return;
        address = where;
        control.untried.clear();
        bulk.untried.clear();
    }
    tcp_link& link(wire_lane lane) noexcept { return lane == wire_lane::bulk ? bulk : control; }
    bool has_open_connection() const noexcept {
        return control.sender() != nullptr || bulk.sender() != nullptr;
    }
    bool connected() const noexcept {
        return control.dialled != nullptr || control.accepted != nullptr ||
               bulk.dialled != nullptr || bulk.accepted != nullptr;
    }
};

}  // namespace detail

using tcp_link = detail::basic_link<tcp_streams::plain_stream>;
using tcp_peer = detail::basic_peer<tcp_streams::plain_stream>;

RAFTKIT_NAMESPACE_END
