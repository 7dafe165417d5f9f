#include "options.hpp"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <set>
#include <utility>

#include <raftkit/io/socket.hpp>
#include <raftkit/remote/http/browser_rules.hpp>
#include <raftkit/server_tools.hpp>

#include "config/config_file.hpp"
#include "config/help_text.hpp"
#include "config/library_options.hpp"
#include "config/pasted_text.hpp"

namespace serving {

using raftkit::u64;

namespace {

bool parse_number(const std::string& text, u64& value) {
    const auto [end, why] = std::from_chars(text.data(), text.data() + text.size(), value);
    return why == std::errc{} && end == text.data() + text.size() && !text.empty();
}

std::string check_address(const std::string& text) {
    if (raftkit::server_tools::may_be_address(text) && text.size() <= raftkit::address_bytes_max)
        return {};
    return "expected an address as HOST:PORT, " + not_this(text);
}

}  // namespace

std::string without_blanks_around(const std::string& text) {
    const std::size_t first = text.find_first_not_of(" \t\r\n");
    if (first == std::string::npos) return {};
    return text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

std::string not_this(const std::string& text) {
    const std::string looks = describe_lookalike(text);
    return "not '" + escape_for_message(text) + "'" +
           (looks.empty() ? "" : ", which contains " + looks);
}

std::string take_number(const std::string& text, u64 low, u64 high, u64& into) {
    u64 value = 0;
    if (!parse_number(text, value) || value < low || value > high) {
        const bool open = high == no_limit;
        return "expected a whole number of at least " + std::to_string(low) +
               (open ? "" : " and at most " + std::to_string(high)) + ", " + not_this(text);
    }
    into = value;
    return {};
}

std::string take_addresses(const std::string& text, std::map<raftkit::node_id, std::string>& into) {
    into.clear();
    std::size_t at = 0;
    while (at <= text.size()) {
        const std::size_t comma = std::min(text.find(',', at), text.size());
        const std::string one = without_blanks_around(text.substr(at, comma - at));
        const std::size_t equals = std::min(one.find('='), one.size());
        u64 id = 0;
        if (!parse_number(without_blanks_around(one.substr(0, equals)), id) || id == 0 ||
            id == no_limit || equals == one.size()) {
            return "expected a list like 1=127.0.0.1:7101,2=127.0.0.1:7102 with ids of 1 or "
                   "more, " +
                   not_this(one);
        }
        const std::string address = without_blanks_around(one.substr(equals + 1));
        if (std::string why = check_address(address); !why.empty()) return why;
        if (!into.emplace(raftkit::node_id{id}, address).second) {
            return "id " + std::to_string(id) + " appears twice";
        }
        at = comma + 1;
    }
    if (into.size() > raftkit::peers_max)
        return "a cluster can have at most " + std::to_string(raftkit::peers_max) + " members";
    return {};
}

std::string take_text(const std::string& text, std::string& into) {
    if (text.empty()) return "must not be empty: give a value, or leave the option out";
    into = text;
    return {};
}

std::string take_address(const std::string& text, std::string& into) {
    into = text;
    return check_address(text);
}

std::string take_yes_or_no(const std::string& text, bool& into) {
    if (text != "yes" && text != "no") return "expected yes or no, " + not_this(text);
    into = text == "yes";
    return {};
}

namespace {

constexpr u64 milliseconds_max = 600'000;
constexpr u64 seconds_max = 1'000'000'000;  // 31 years

std::string take_milliseconds(const std::string& text, u64 low, raftkit::duration& into,
                              u64 high = milliseconds_max) {
    u64 value = 0;
    std::string why = take_number(text, low, high, value);
    if (why.empty()) into = raftkit::milliseconds(static_cast<raftkit::i64>(value));
    return why;
}

std::string take_range(options& into, const std::string& given) {
    const std::string text =
        normalize_punctuation(given);  // a dash that a word processor made longer
    const std::size_t dash = text.find('-');
    if (dash == std::string::npos) return "expected MIN-MAX in milliseconds, " + not_this(text);
    raftkit::duration low, high;
    const std::string first = without_blanks_around(text.substr(0, dash));
    const std::string last = without_blanks_around(text.substr(dash + 1));
    if (std::string why = take_milliseconds(first, 5, low); !why.empty()) return why;
    if (std::string why = take_milliseconds(last, 5, high); !why.empty()) return why;
    if (low >= high) return "MIN must be below MAX in '" + text + "'";
    into.election_min = low;
    into.election_max = high;
    return {};
}

bool is_directory(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::is_directory(path, ignored);
}

// What a shell would have replaced, as a part of a sentence; empty: nothing.
std::string left_by_shell(const std::string& path) {
    if (path[0] == '~') return "'~'";
    for (std::size_t at = path.find('$'); at != std::string::npos; at = path.find('$', at + 1)) {
        const char next = at + 1 < path.size() ? path[at + 1] : ' ';
        if (next == '{' || next == '(' || next == '_' || (next >= 'A' && next <= 'Z') ||
            (next >= 'a' && next <= 'z')) {
            return "'$'";
        }
    }
    return {};
}

// A directory that does not have the name that was meant is a node without its state. One that is
// there has a name of its own choice.
std::string take_directory(const std::string& text, std::string& into) {
    if (text.empty()) return "must not be empty: give a value, or leave the option out";
    if (!is_directory(text)) {
        const std::string end = " (if that really is the name, create the directory first)";
        if (const std::string left = left_by_shell(text); !left.empty())
            return "the " + left + " in '" + escape_for_message(text) +
                   "' was not expanded by a shell: write the full path" + end;
        const std::vector<character> all = split_characters(text);
        for (const character& each : {all.front(), all.back()}) {
            if (each.is_space() && each.bytes.size() > 1)
                return "the path '" + escape_for_message(text) + "' begins or ends with " +
                       describe_lookalike(each.bytes) + end;
        }
        if (all[0].is_quote())
            return "the quotes in " + escape_for_message(text) +
                   " would become part of the directory name: leave them out" + end;
    }
    into = text;
    return {};
}

std::string take_names(const std::string& text, std::vector<std::string>& into) {
    into.clear();
    for (std::size_t at = 0; at <= text.size();) {
        const std::size_t comma = std::min(text.find(',', at), text.size());
        const std::string one = without_blanks_around(text.substr(at, comma - at));
        into.push_back(raftkit::remote::http::normalize_host_name(one));
        if (into.back().empty()) {
            return "expected host names without a port, such as db.example.com, or .example.com to "
                   "include all subdomains, " +
                   not_this(one);
        }
        at = comma + 1;
    }
    return {};
}

std::string take_cluster(const std::string& text, u64& into) {
    const char* const end = text.data() + text.size();
    const auto [read, why] = std::from_chars(text.data(), end, into, 16);
    if (why == std::errc{} && read == end && into != 0) return {};
    return "expected the cluster id that a member's status page (/overview) shows, " +
           not_this(text);
}

std::string take_level(const std::string& text, log_level& into) {
    if (text != "all" && text != "problems" && text != "nothing")
        return "expected all, problems or nothing, " + not_this(text);
    into = text == "all"        ? log_level::all
           : text == "problems" ? log_level::problems
                                : log_level::nothing;
    return {};
}

constexpr option_row required_rows[] = {
    {"id", "N", "id of this node; must be one of the ids in --cluster",
     [](options& o, const std::string& t) { return take_number(t, 1, no_limit - 1, o.id.value); }},
    {"cluster", "LIST",
     "peer address of every member (ID=HOST:PORT,...). The list defines the membership only at the "
     "first start; later it only supplies addresses",
     [](options& o, const std::string& t) { return take_addresses(t, o.cluster); }},
    {"client", "ADDR", "HOST:PORT on which this node accepts clients",
     [](options& o, const std::string& t) { return take_address(t, o.client); }},
    {"data", "DIR", "data directory for the log and the snapshots; created if missing",
     [](options& o, const std::string& t) { return take_directory(t, o.data); }},
};

constexpr option_row address_rows[] = {
    {"client-peers", "LIST",
     "address at which clients reach each member (ID=HOST:PORT,...). The node uses the list to "
     "redirect clients to the leader",
     [](options& o, const std::string& t) { return take_addresses(t, o.client_peers); }},
    {"listen", "ADDR",
     "HOST:PORT on which this node accepts connections from other nodes (default: this node's "
     "address in --cluster)",
     [](options& o, const std::string& t) { return take_address(t, o.listen); }},
    {"cluster-name", "NAME",
     "name of the cluster; nodes with a different name are rejected (default: the name of the "
     "program)",
     [](options& o, const std::string& t) { return take_text(t, o.cluster_name); }},
};

constexpr option_row first_start_rows[] = {
    {"join", "ID",
     "do not bootstrap a cluster; wait to be added to the existing cluster whose cluster id is ID. "
     "Each member's status page shows the cluster id",
     [](options& o, const std::string& t) { return take_cluster(t, o.join); }},
    {"begin-with", "DIR",
     "bootstrap a new cluster from the snapshot in DIR. Give every member the same snapshot. "
     "Ignored once the data directory holds data",
     [](options& o, const std::string& t) { return take_text(t, o.begin_with); }},
    {"found", "WHEN",
     "when a node with an empty data directory bootstraps a new cluster: 'automatic' does so at "
     "start-up, and 'on-request' waits for the operator's command (default: automatic)",
     [](options& o, const std::string& t) {
         o.founds_on_request = t == "on-request";
         if (o.founds_on_request || t == "automatic") return std::string();
         return "expected automatic or on-request, " + not_this(t);
     }},
    {"resume-superseded", "yes|no",
     "use a replica or a data directory that another cluster has marked as outdated. Stop that "
     "cluster "
     "first, and give this option for one start only (default: no)",
     [](options& o, const std::string& t) { return take_yes_or_no(t, o.resume_superseded); }},
};

constexpr option_row storage_rows[] = {
    {"snapshot-entries", "N",
     "take a snapshot after N applied entries, or earlier if the log is large or old; 0 takes "
     "snapshots only on request or when the node needs one "
     "(default: 100000, once the log is as large as the last snapshot)",
     [](options& o, const std::string& t) {
         o.snapshot_entries_given = true;
         return take_number(t, 0, no_limit, o.snapshot_entries);
     }},
    {"trailing", "N",
     "number of recent log entries to keep after a snapshot, so that a lagging follower can catch "
     "up from the log (default: 10000, limited to 64 MiB)",
     [](options& o, const std::string& t) {
         o.trailing_given = true;
         return take_number(t, 0, no_limit, o.trailing);
     }},
    {"snapshot-free-min", "N",
     "number of bytes that a snapshot must leave free on its volume, unless the log is short of "
     "space; 0 disables the check "
     "(default: 134217728)",
     [](options& o, const std::string& t) {
         return take_number(t, 0, no_limit, o.snapshot_free_min);
     }},
    {"directory-bytes-max", "N",
     "treat the data directory as a disk of N bytes, at least 2097152 (default: 0, no limit)",
     [](options& o, const std::string& t) {
         return take_number(t, 0, no_limit, o.directory_bytes_max);
     }},
    {"segment-bytes", "N",
     "size of each log file in bytes, at least 16384 (default: 67108864, or 1/64 of a "
     "--directory-bytes-max below 4 GiB)",
     [](options& o, const std::string& t) {
         return take_number(t, 16 * 1024, u64{4} << 30, o.segment_bytes);
     }},
    {"disk-format", "1|2",
     "format of the log files. Format 1 is slower, but lets version 0.1 open the data directory "
     "even after a crash (default: 2)",
     [](options& o, const std::string& t) { return take_number(t, 1, 2, o.disk_format); }},
};

constexpr option_row election_rows[] = {
    {"election-ms", "MIN-MAX",
     "range of the random election timeout, in milliseconds (default: 1000-2000)",
     [](options& o, const std::string& t) { return take_range(o, t); }},
    {"heartbeat-ms", "N",
     "interval between the leader's heartbeats, in milliseconds; at most a fifth of the minimum "
     "election timeout (default: a tenth of the minimum election timeout)",
     [](options& o, const std::string& t) { return take_milliseconds(t, 1, o.heartbeat, 60'000); }},
    {"priority", "N",
     "preference for this node as leader, from 0 to 100. A leader transfers leadership to an "
     "up-to-date voter with a higher priority (default: 100)",
     [](options& o, const std::string& t) { return take_number(t, 0, 100, o.priority); }},
    {"lease-reads", "yes|no",
     "let the leader answer reads under a lease, without contacting a quorum. Leases rely on the "
     "hosts' clocks. Set this option on all nodes (default: no)",
     [](options& o, const std::string& t) { return take_yes_or_no(t, o.lease_reads); }},
};

constexpr option_row autopilot_rows[] = {
    {"heal", "yes|no",
     "let the leader automatically re-add a member whose data directory was wiped. Set this option "
     "on all nodes (default: no)",
     [](options& o, const std::string& t) { return take_yes_or_no(t, o.heal); }},
    {"stand-by", "yes|no",
     "while this node is a learner, let the leader promote it to replace a failed voter (default: "
     "no)",
     [](options& o, const std::string& t) { return take_yes_or_no(t, o.stand_by); }},
    {"replace-after", "SECONDS",
     "replace a voter with a standby learner once the voter has not responded for SECONDS; 0 never "
     "replaces a voter (default: 0)",
     [](options& o, const std::string& t) {
         return take_number(t, 0, seconds_max, o.replace_after_seconds);
     }},
    {"level-after", "SECONDS",
     "raise the feature level once all members have run the new version for SECONDS; raising the "
     "level is irreversible (default: 86400)",
     [](options& o, const std::string& t) {
         return take_number(t, 0, seconds_max, o.level_after_seconds);
     }},
};

constexpr option_row client_rows[] = {
    {"request-ms", "N", "timeout for a client's request, in milliseconds (default: 5000)",
     [](options& o, const std::string& t) { return take_milliseconds(t, 1, o.request); }},
    {"max-client-memory", "N",
     "limit on the total size of all clients' buffers, in bytes; 0 means no limit (default: "
     "536870912)",
     [](options& o, const std::string& t) {
         if (t == "0") return take_number(t, 0, 0, o.client_memory);
         return take_number(t, 1u << 20, no_limit, o.client_memory);
     }},
    {"timeout", "SECONDS",
     "close a client connection that has been idle for SECONDS; 0 keeps idle connections open "
     "(default: 0)",
     [](options& o, const std::string& t) {
         return take_number(t, 0, seconds_max, o.idle_seconds);
     }},
    {"tcp-keepalive", "SECONDS",
     "send TCP keepalive probes to a client that has been silent for SECONDS; 0 disables the "
     "probes (default: 300)",
     [](options& o, const std::string& t) {
         return take_number(t, 0, 32767, o.keepalive_seconds);  // as Linux takes it
     }},
    {"allowed-hosts", "LIST",
     "comma-separated host names by which web browsers may address this server. IP addresses and "
     "local names are always allowed",
     [](options& o, const std::string& t) { return take_names(t, o.allowed_hosts); }},
};

constexpr option_row general_rows[] = {
    {"log", "LEVEL", "how much to log to stderr: 'all', 'problems' or 'nothing' (default: all)",
     [](options& o, const std::string& t) { return take_level(t, o.log); }},
};

// The options under one heading of --help.
struct option_group {
    std::string heading;
    std::span<const option_row> rows;
};

std::vector<option_group> groups_of(const program& of) {
    return {{"Required options", required_rows},
            {"Addresses and cluster name", address_rows},
            {"First start", first_start_rows},
            {"Log files and snapshots", storage_rows},
            {"Elections and leadership", election_rows},
            {"Autopilot and upgrades", autopilot_rows},
            {"Client connections", client_rows},
            {"Options specific to " + std::string(of.name), of.rows},
            {"Access control", access_rows()},
            {"TLS", tls_rows()},
            {"General options", general_rows}};
}

const option_row* find(const program& of, const std::string& name) {
    for (const option_group& group : groups_of(of)) {
        for (const option_row& each : group.rows) {
            if (name == each.name) return &each;
        }
    }
    return nullptr;
}

// The one check of a value, wherever it was given.
std::string take(const option_row& row, options& into, const std::string& value) {
    const bool control = std::any_of(value.begin(), value.end(), [](char each) {
        return (each >= 0 && each < ' ' && each != '\t') || each == '\x7f';
    });
    if (control && !is_directory(value) && row.name != std::string_view("requirepass")) {
        const std::string what = describe_lookalike(value);
        return "the value '" + escape_for_message(value) + "' contains " +
               (what.empty() ? "a control character: remove it" : what);
    }
    return row.take(into, value);
}

void advise(options& into, const std::string& what) {
    into.advice += (into.advice.empty() ? "" : "; ") + what;
}

bool has_node(const std::string& directory) {
    std::error_code ignored;
    return std::filesystem::exists(directory + "/node.identity", ignored);
}

// Earlier versions took quotes for a part of the name, and made such directories. A node that has
// one must not begin without it; empty: it has none.
std::string take_older_directory(const config_line& line, options& into, bool& taken) {
    taken = false;
    const bool differs = line.raw_value != line.value;
    if (line.name != "data" || (!differs && line.why.empty()) || !has_node(line.raw_value))
        return {};
    if (line.why.empty() && has_node(line.value)) {
        return "both " + escape_for_message(line.value) + " and " +
               escape_for_message(line.raw_value) +
               " hold a node's data. Earlier versions used the second directory, whose name "
               "includes quotes or spaces. Rename the directory that does not belong to this node";
    }
    taken = true;
    into.data = line.raw_value;
    if (!line.why.empty()) return {};
    advise(into, "data: using the directory " + escape_for_message(line.raw_value) +
                     ", whose name includes the quotes or spaces from the configuration file; to "
                     "fix the name, stop the node and rename the directory to " +
                     escape_for_message(line.value));
    return {};
}

// What is wrong with a cluster's name matters only if the cluster was not made with it.
void take_cluster_name(const option_row& row, options& into, const config_line& line,
                       const std::string& where) {
    const std::string why = line.why.empty() ? take(row, into, line.value) : line.why;
    into.cluster_name_given = true;
    into.cluster_name_refused = why.empty() ? "" : where + why;
    const bool same = why.empty() && line.raw_value == line.value;
    into.older_cluster_name = same ? "" : line.raw_value;
}

std::string settle_cluster_name(options& values) {
    if (!values.older_cluster_name.empty() &&
        belongs_to_cluster(values, values.older_cluster_name)) {
        values.cluster_name = values.older_cluster_name;
        return {};
    }
    return values.cluster_name_refused;
}

// A shared file may have a place in them that each node's command line fills.
bool takes_any_text(const std::string& name) {
    return name == "data" || name == "cluster-name" || name == "begin-with";
}

// `given`: names on the command line, which win.
std::string read_file(const program& of, const std::string& path,
                      const std::set<std::string>& given, options& into) {
    const config_file file = read_config(path);
    const auto where = [&](const config_line& line) {
        return path + ":" + std::to_string(line.number) + ": ";
    };
    std::map<const option_row*, int> last;  // the line that counts
    for (const config_line& line : file.lines) {
        const option_row* known = find(of, line.name);
        if (known == nullptr)
            return where(line) + "unknown option '" + escape_for_message(line.name) +
                   "'; see --help";
        const int before = std::exchange(last[known], line.number);
        if (before != 0 && given.count(line.name) == 0) {
            advise(into, path + ": " + line.name + " appears twice; line " +
                             std::to_string(line.number) + " overrides line " +
                             std::to_string(before));
        }
    }
    for (const config_line& line : file.lines) {
        const option_row* known = find(of, line.name);
        if (last[known] != line.number) continue;
        if (given.count(line.name) != 0 && takes_any_text(line.name)) continue;
        if (line.name == "cluster-name") {
            take_cluster_name(*known, into, line, where(line) + line.name + ": ");
            continue;
        }
        bool taken = false;
        std::string why = take_older_directory(line, into, taken);
        if (why.empty() && !taken) why = line.why;
        if (why.empty() && !taken) why = take(*known, into, line.value);
        if (!why.empty()) return where(line) + line.name + ": " + why;
    }
    return file.why;
}

// Where the members find one another: each at a place of its own.
std::string check_places(const std::map<raftkit::node_id, std::string>& cluster) {
    std::map<std::string, raftkit::node_id> seen;
    for (const auto& [id, address] : cluster) {
        if (address.ends_with(":0"))
            return "--cluster: other nodes cannot connect to port 0 in '" + address + "'";
        const auto [at, fresh] = seen.emplace(address, id);
        if (!fresh) {
            return "--cluster: ids " + std::to_string(at->second.value) + " and " +
                   std::to_string(id.value) + " have the same address " + address;
        }
    }
    return {};
}

// What only all options together can say.
std::string check(options& values) {
    if (!values.id) return "--id is missing: give this node's id, e.g. --id 1";
    if (values.cluster.empty())
        return "--cluster is missing: give every member, e.g. --cluster 1=127.0.0.1:7101";
    if (values.cluster.count(values.id) == 0) {
        return "--id " + std::to_string(values.id.value) +
               " is not in --cluster: use one of the ids listed there";
    }
    if (std::string why = check_places(values.cluster); !why.empty()) return why;
    if (values.client.empty())
        return "--client is missing: give an address for clients, e.g. --client 127.0.0.1:6101";
    if (values.data.empty()) return "--data is missing: give a directory that only this node uses";
    if (values.join != 0 && !values.begin_with.empty())
        return "--join cannot be combined with --begin-with: a joining node gets its data from the "
               "cluster";
    for (const auto& [id, address] : values.client_peers) {
        if (values.cluster.count(id) == 0) {
            return "--client-peers names id " + std::to_string(id.value) +
                   ", which is not in --cluster: add its peer address to --cluster, or remove the "
                   "id from --client-peers";
        }
    }
    if (values.heartbeat.ns == 0) {
        values.heartbeat = std::max(values.election_min / 10, raftkit::milliseconds(1));
    }
    if (values.heartbeat * 5 > values.election_min) {
        return "--heartbeat-ms: must be at most a fifth of the minimum election timeout "
               "(--election-ms MIN-MAX)";
    }
    const auto replace_after =
        raftkit::seconds(static_cast<raftkit::i64>(values.replace_after_seconds));
    if (replace_after.ns != 0 && replace_after < values.election_max)
        return "--replace-after: must be 0, or at least the maximum election timeout "
               "(--election-ms MIN-MAX)";
    return {};
}

std::string unknown_word(const char* what, const std::string& word) {
    const std::string looks = describe_lookalike(word);
    return what + escape_for_message(word) + "'" +
           (looks.empty() ? "; see --help" : " contains " + looks);
}

}  // namespace

parsed parse_options(const program& of, options& into, int count, char** words) {
    parsed made;
    into.cluster_name = of.name;
    std::vector<std::pair<const option_row*, std::string>> given;
    std::string file;
    std::set<std::string> seen;
    const auto wrong = [&](std::string why) {
        made.message = std::move(why);
        return made;
    };
    for (int k = 1; k < count; ++k) {
        std::string name = words[k], value;
        if (name == "--help" || name == "-h") return made.want = wish::help, made;
        if (name == "--version") return made.want = wish::version, made;
        if (name.rfind("--", 0) != 0) return wrong(unknown_word("unexpected argument '", name));
        name.erase(0, 2);
        const std::size_t equals = name.find('=');
        const bool inline_value = equals != std::string::npos;
        if (inline_value) {
            value = name.substr(equals + 1);
            name.erase(equals);
        }
        const option_row* known = find(of, name);
        const bool new_user = name == "new-user" || name == "new-token";
        if (known == nullptr && name != "config" && !new_user)
            return wrong(unknown_word("unknown option '", "--" + name));
        if (!inline_value) {
            if (k + 1 == count) return wrong("--" + name + " needs a value; see --help");
            value = words[++k];
        }
        if (new_user) return {name == "new-user" ? wish::new_user : wish::new_token, value};
        if (!seen.insert(name).second) return wrong("--" + name + " appears twice; give it once");
        if (known == nullptr) {
            file = value;
        } else {
            given.emplace_back(known, value);
        }
    }
    if (seen.count("config") != 0) {
        if (std::string why = read_file(of, file, seen, into); !why.empty())
            return wrong(std::move(why));
    }
    for (const auto& [known, value] : given) {
        if (known->name == std::string_view("cluster-name")) {
            take_cluster_name(*known, into, {0, known->name, value, value, {}}, "--cluster-name: ");
            continue;
        }
        if (std::string why = take(*known, into, value); !why.empty()) {
            return wrong("--" + std::string(known->name) + ": " + why);
        }
    }
    if (std::string why = check(into); !why.empty()) return wrong(std::move(why));
    if (std::string why = settle_cluster_name(into); !why.empty()) return wrong(std::move(why));
    if (std::string why = check_protection(into); !why.empty()) return wrong(std::move(why));
    made.want = wish::run;
    return made;
}

std::string change_client_peers(options& into, const std::string& list) {
    options changed;
    std::string why = take(*find({"", "", {}}, "client-peers"), changed, list);
    if (why.empty()) into.client_peers = std::move(changed.client_peers);
    return why;
}

std::string change_tls_client_peers(options& into, const std::string& list) {
    options changed;
    std::string why = take(*find({"", "", {}}, "tls-client-peers"), changed, list);
    if (why.empty()) into.protection.client_peers = std::move(changed.protection.client_peers);
    return why;
}

std::string usage(const program& of) {
    const std::string name = of.name;
    std::string text = name + ": " + of.about + "\n\nusage: " + name +
                       " --id N --cluster LIST --client ADDR --data DIR [OPTION...]\n       " +
                       name + " --config FILE [OPTION...]\n";
    for (const option_group& group : groups_of(of)) {
        text += "\n" + group.heading + ":\n";
        for (const option_row& each : group.rows)
            text += help_entry("--" + std::string(each.name) + " " + each.value, each.help);
    }
    // These have no row, because a configuration file cannot contain them.
    text += help_entry("--config FILE",
                       "read options from FILE, which contains one 'name = value' per line. The "
                       "command line overrides the file");
    text += "\nActions that do not start a node:\n";
    text += help_entry(
        "--new-user NAME:ROLE",
        "read a password and print a line for the users file. ROLE is 'read', 'write' or 'admin'");
    text += help_entry("--new-token NAME:ROLE",
                       "generate a random token, print the token to stderr, and print its line for "
                       "the users file to stdout");
    text += help_entry("--version", "print the version");
    text += help_entry("--help", "print this help");
    text += "\nExit codes:\n";
    text += help_entry("0", "the server was asked to stop");
    text += help_entry("1", "the server failed at run time, or lacked a resource at startup");
    text += help_entry("2", "an option is invalid");
    text += help_entry("3",
                       "the data directory is unusable: corrupt, in use, or owned by another node "
                       "or cluster; or the "
                       "backup of --begin-with is unusable");
    return text;
}

}  // namespace serving
