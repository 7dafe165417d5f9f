#pragma once
// What one node knows of itself and of its cluster at a moment, for people (overview_page.hpp) and
// for programs (overview_json). What its users named stays text in both.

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
        std::string address, client_address;  // of the second: empty if this node was not told
        bool voter = true;
        bool silent = false;  // as far as this node can tell
        // Entries of the log; only a leader knows them of the others.
        raftkit::u64 match = raftkit::unmeasured, lag = raftkit::unmeasured;
    };
    struct transfer {  // a snapshot on its way
        const char* what = "";
        raftkit::node_id peer;  // send and receive: the other side
        raftkit::u64 index = 0, bytes = 0;
        raftkit::u64 bytes_total = 0;  // 0: not known yet
        raftkit::error waits{};        // not ok: why it has not started
    };

    std::string program, cluster_name, directory;
    raftkit::node_status now;
    std::vector<member> members;
    std::vector<transfer> transfers;
    raftkit::u64 free_bytes = raftkit::unmeasured;
    raftkit::duration uptime{}, without_leader{};
    raftkit::i64 unix_ms = 0;
    std::vector<std::string> warnings;  // lines of the log, the newest first
    bool removed = false;               // this node is no member any more
    bool secured = false;               // who asks came with TLS
    struct protected_by {
        std::string peers, clients;
        std::vector<std::pair<std::string, std::string>> certificates;  // file, and its end
        std::vector<std::string> open;                                  // ports, a sentence each
        std::vector<std::string> pressing;  // what will shut somebody out
    } protection;
    raftkit::server_tools::join_steps join;  ///< How this node would join a cluster.

    const member* find(raftkit::node_id id) const;
    // How far logs and snapshots are: of `now`, the members that are known, and the reports.
    void add_progress(const snapshot_sends& sends);
};

enum class health : raftkit::u8 { ok, warning, problem };
constexpr const char* name_of(health how) {
    return how == health::ok ? "ok" : how == health::warning ? "warning" : "problem";
}
struct verdict {
    health how = health::ok;
    std::string text;  // sentences: what is wrong, and what it means
};
verdict judge(const overview& of);

// What the care of the members waits for, in sentences; empty: for nothing.
std::string care_text(const raftkit::node_status& now);
bool needs_operator(const raftkit::member_care::status& care);

const char* role_of(const overview& of, const overview::member& who);

std::string overview_json(const overview& of);
// Within quotes. Bytes that are no UTF-8 become U+FFFD.
std::string json_text(std::string_view text);

}  // namespace serving
