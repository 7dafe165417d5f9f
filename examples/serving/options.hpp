#pragma once
// What every server made of a node is told: its members, ports and directory, the node's numbers.
// One table of options is the command line and the configuration file; the command line wins. A
// server adds rows of its own.

#include <limits>
#include <map>
#include <span>
#include <string>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/core/types.hpp>

namespace serving {

enum class log_level { nothing, problems, all };

struct protection_options {
    bool protected_mode = false;
    std::string users_file, metrics;
    raftkit::u64 tls_port = 0;  // 0: none
    std::string cert_file, key_file, ca_file;
    std::string auth_clients = "yes";                      // or no, or optional
    std::map<raftkit::node_id, std::string> client_peers;  // for clients with TLS
    std::string tls_cluster = "no";                        // or both, or yes
    std::string cluster_cert_file, cluster_key_file, cluster_ca_file, cluster_secret_file;
    std::string peer_name;  // with {id}
    raftkit::u64 reload_seconds = 60;
    std::string admin;
    std::vector<std::string> administrators;

    bool uses_tls() const { return tls_port != 0 || tls_cluster != "no" || !admin.empty(); }
    bool names_tls_files() const {
        return !(cert_file + key_file + ca_file + cluster_cert_file + cluster_key_file +
                 cluster_ca_file + cluster_secret_file)
                    .empty();
    }
};

struct options {
    raftkit::node_id id;
    std::map<raftkit::node_id, std::string> cluster;       // peer addresses
    std::map<raftkit::node_id, std::string> client_peers;  // where clients reach the members
    std::string client, data, listen, cluster_name;
    // As earlier versions read it, quotes included; empty: the same. The cluster may have been made
    // with it, and then it stays; `cluster_name_refused` says why no new one can have it.
    std::string older_cluster_name, cluster_name_refused;
    std::string begin_with;  // a snapshot's directory; empty: with nothing
    raftkit::u64 join = 0;   // the cluster that is to add this node; 0: the members begin one
    raftkit::u64 snapshot_entries = 100'000;
    bool snapshot_entries_given = false;  // If false, the library's standard trigger decides.
    bool incremental_snapshots = false;   // Only kvd has a flag for it.
    raftkit::u64 trailing = 10'000;
    bool trailing_given = false;  // else large entries are not all kept
    raftkit::u64 segment_bytes = 64u << 20;
    raftkit::u64 directory_bytes_max = 0;
    raftkit::duration election_min = raftkit::seconds(1), election_max = raftkit::seconds(2);
    raftkit::duration heartbeat{};  // 0: election_min / 10
    raftkit::duration request = raftkit::seconds(5);
    raftkit::u64 client_memory = 512u << 20;                 // of all clients' buffers; 0: no limit
    raftkit::u64 idle_seconds = 0, keepalive_seconds = 300;  // 0: never
    std::string advice;                                      // a line for the log; empty: none
    std::vector<std::string> allowed_hosts;  // names by which browsers may ask (browser_rules.hpp)
    log_level log = log_level::all;
    bool lease_reads = false;
    raftkit::u64 disk_format = 2, priority = 100;
    bool heal = false, stand_by = false;
    raftkit::u64 replace_after_seconds = 0, level_after_seconds = 86'400;
    bool cluster_name_given = false;
    protection_options protection;
    /// Returns the server's own requests that add node `id` at `address` and promote it, for use
    /// in messages. If null, messages describe these steps without naming requests.
    std::string (*add_and_promote)(const std::string& id, const std::string& address) = nullptr;
    bool founds_on_request = false;
    raftkit::u64 snapshot_free_min = 128u << 20;
    /// The server's own request that founds a cluster, for use in messages.
    const char* found_request = "the bootstrap request";
    bool resume_superseded = false;
};

struct option_row {
    const char* name;
    const char* value;
    const char* help;  // ends with "(default: X)" if the option has a default
    std::string (*take)(options&, const std::string&);  // why not, or empty
};

struct program {
    const char* name;
    const char* about;
    std::span<const option_row> rows;  // beside those that every server has
};

enum class wish { run, help, version, wrong, new_user, new_token };

struct parsed {
    wish want = wish::wrong;
    std::string message;  // wrong: what to do about it; new_user, new_token: NAME:ROLE
};

parsed parse_options(const program& of, options& into, int count, char** words);
std::string usage(const program& of);
// While the server runs: why not, or empty. A list that is refused changes nothing.
std::string change_client_peers(options& into, const std::string& list);
std::string change_tls_client_peers(options& into, const std::string& list);

// Sentences about ports that are not on the loopback; empty: nothing to say.
struct open_ports {
    std::string peers, both, clients;  // whoever comes may do everything
    std::string passwords;             // whoever listens learns them
};
open_ports open_ports_of(const options& values);
bool is_tls_only(const options& values);  // for clients
/// Returns whether `text` is a numeric loopback address. A host name never counts as loopback,
/// because listen_at() listens on all addresses when it is given a host name.
bool is_loopback(const std::string& text);
std::span<const option_row> access_rows();
std::span<const option_row> tls_rows();
std::string check_protection(options& values);  // why not, or empty

// For rows.
inline constexpr raftkit::u64 no_limit = std::numeric_limits<raftkit::u64>::max();
std::string take_number(const std::string& text, raftkit::u64 low, raftkit::u64 high,
                        raftkit::u64& into);
std::string take_yes_or_no(const std::string& text, bool& into);
std::string take_text(const std::string& text, std::string& into);
std::string take_address(const std::string& text, std::string& into);
std::string take_addresses(const std::string& text, std::map<raftkit::node_id, std::string>& into);
std::string without_blanks_around(const std::string& text);  // an element of a list
std::string not_this(const std::string& text);  // "not 'TEXT'", and what in it only looks right

}  // namespace serving
