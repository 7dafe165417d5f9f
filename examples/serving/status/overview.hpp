#pragma once
// A node's view of itself and its cluster at one moment, for the status page (overview_page.hpp)
// and for overview_json(). Both outputs escape all names that users supplied.

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/policy/observe/tally.hpp>
#include <raftkit/server_tools.hpp>

#include "snapshot_sends.hpp"

namespace serving {

struct overview {
    struct member {
        raftkit::node_id id;
        /// `client_address` is empty if it is not configured.
        std::string address, client_address;
        bool voter = true;
        bool unresponsive =
            false;  ///< Whether the member is unresponsive, as far as this node can tell.
        /// The match index and the lag in entries. Only a leader knows them for other members.
        raftkit::u64 match = raftkit::unmeasured, lag = raftkit::unmeasured;
    };
    /// A snapshot that is being saved, transferred or restored.
    struct transfer {
        const char* activity = "";
        raftkit::node_id peer;  ///< The node that sends the snapshot to this one, or receives it.
        raftkit::u64 index = 0, bytes = 0;
        raftkit::u64 bytes_total = 0;  ///< The total size, or 0 if it is not known yet.
        raftkit::error wait_reason{};  ///< Why the transfer has not started, if it is waiting.
        raftkit::u64 group = 0;        ///< The snapshot's group, or 0 on a server with one group.
    };
    /// This node's replica of one group, on a server with several groups.
    struct group {
        raftkit::u64 number = 0;
        std::string slots;        ///< The range of hash slots, such as "0-4095".
        raftkit::node_id leader;  ///< 0 if no leader is known.
        std::vector<raftkit::node_id> voters, learners;
        raftkit::u64 term = 0, commit = 0, applied = 0, keys = 0;
        raftkit::node_readiness::state readiness = raftkit::node_readiness::state::ready;
        bool diverged = false;  ///< Whether this replica's state differs from the leader's.
    };

    std::string program, cluster_name, directory;
    /// With several groups, this is the status of the first group that is not ready, if there is
    /// one. Its sizes of the log and of the snapshots are then the totals of all groups.
    raftkit::node_status status;
    std::vector<member> members;
    std::vector<transfer> transfers;
    raftkit::u64 free_bytes = raftkit::unmeasured;
    raftkit::duration uptime{}, since_leader_changed{};
    raftkit::i64 unix_ms = 0;
    std::vector<std::string> warnings;  ///< Recent warnings from the node's log, newest first.
    bool removed = false;               ///< Whether this node was removed from the cluster.
    bool secured = false;               ///< Whether the requesting client uses TLS.
    struct security_summary {
        std::string peers, clients;
        /// The path and the expiry time of each certificate file.
        std::vector<std::pair<std::string, std::string>> certificates;
        std::vector<std::string> open_ports;  ///< One sentence for each unprotected port.
        std::vector<std::string>
            urgent_warnings;  ///< Problems that will soon lock out peers or clients.
    } protection;
    raftkit::server_tools::join_steps join;  ///< Instructions for adding this node to a cluster.
    std::vector<group> groups;               ///< Empty unless the server runs with --groups.

    /// Returns the number of `groups` whose leader is `id`.
    raftkit::u64 groups_led_by(raftkit::node_id id) const;
    /// Returns the number of `groups` in which `id` is a member.
    raftkit::u64 groups_with_member(raftkit::node_id id) const;
    const member* find(raftkit::node_id id) const;
    /// Fills in the replication progress and `transfers`. Requires that `status` and `members` are
    /// set.
    void add_progress(const snapshot_sends& sends);
};

enum class health : raftkit::u8 { ok, warning, problem };
constexpr const char* name_of(health severity) {
    return severity == health::ok ? "ok" : severity == health::warning ? "warning" : "problem";
}
struct health_report {
    health severity = health::ok;
    std::string text;  ///< Sentences that describe the problems and their consequences.

    void add(health level, const std::string& sentences) {
        severity = std::max(severity, level);
        text += sentences;
    }
};
/// Assesses the health of the node and its cluster.
health_report assess_health(const overview& view);

/// Describes what the autopilot (automatic membership management) is waiting for, or returns "" if
/// it is not waiting.
std::string autopilot_text(const raftkit::node_status& now);
bool needs_operator(const raftkit::member_care::status& autopilot);

const char* role_of(const overview& view, const overview::member& node);

std::string overview_json(const overview& view);
/// Escapes text for a JSON string, without adding quotes. Invalid UTF-8 becomes U+FFFD.
std::string json_text(std::string_view text);

}  // namespace serving
