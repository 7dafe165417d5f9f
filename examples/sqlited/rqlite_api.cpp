#include "rqlite_api.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>

#include <nlohmann/json.hpp>

#include <raftkit/config.hpp>
#include <raftkit/io/clock.hpp>

#include "json_text.hpp"
#include "requests.hpp"
#include "rqlite_results.hpp"
#include "rqlite_statements.hpp"
#include "statements.hpp"

namespace sqlited::rqlite {

using nlohmann::json;

namespace {

constexpr std::size_t script_bytes_max = 3u << 20;  // A script must fit into one log entry.

// rqlite's clients expect an increasing number for each queued write. Starting from the time keeps
// the numbers increasing across restarts.
raftkit::i64 next_sequence_number() {
    static std::atomic<raftkit::i64> last{raftkit::unix_ms() * 1000};
    return ++last;
}

statement_call make_call(const request& req, batch translated) {
    result_options options{std::move(translated.group_sizes), translated.independent,
                           has_parameter(req.target, "associative"),
                           has_parameter(req.target, "blob_array")};
    const auto format = [options = std::move(options), queued = has_parameter(req.target, "queue"),
                         timed = has_parameter(req.target, "timings"),
                         start = std::chrono::steady_clock::now()](std::string_view reply) {
        std::string body = translate_reply(reply, options);
        body.pop_back();  // reopens the object for more fields
        if (queued) body += R"(,"sequence_number":)" + std::to_string(next_sequence_number());
        const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start;
        if (timed) body += R"(,"time":)" + json_text(elapsed.count());
        body += '}';
        return http_reply{200, std::move(body)};
    };
    return {std::move(translated.statements), translated.independent, format,
            translated.without_foreign_keys};
}

batch translate_body(const request& req) {
    return translate_request(
        req.body, has_parameter(req.target, "transaction") || has_parameter(req.target, "atomic"));
}

// A read from the leader satisfies any `freshness`, and is what `auto` means on a voter.
std::string read_level(const request& req) {
    const std::string level = req.parameter("level");
    if (level == "auto" || (level == "none" && has_parameter(req.target, "freshness")))
        return "weak";
    return level.empty() ? "strong" : level;
}

void run_writes(session& client, const request& req, batch translated) {
    if (!translated.error.empty()) return client.answer(400, error_json(translated.error));
    execute_statements(client, req, make_call(req, std::move(translated)));
}

void run_queries(session& client, const request& req, batch translated) {
    if (!translated.error.empty()) return client.answer(400, error_json(translated.error));
    query_statements(client, req, read_level(req), make_call(req, std::move(translated)));
}

std::string id_text(raftkit::node_id id) { return id ? std::to_string(id.value) : ""; }

std::vector<raftkit::member> members_of(const server& host) {
    const raftkit::configuration* current = host.members();
    if (current == nullptr) return {};
    return {current->members.begin(), current->members.end()};
}

json store_json(const server& host) {
    const raftkit::node_status now = host.status();
    json nodes = json::array();
    for (const raftkit::member& each : members_of(host)) {
        nodes.push_back(
            {{"id", id_text(each.id)},
             {"addr", host.peer_address(each.id)},
             {"suffrage", each.role == raftkit::member_role::voter ? "Voter" : "Nonvoter"}});
    }
    const json leader{{"node_id", id_text(now.leader)},
                      {"addr", now.leader ? host.peer_address(now.leader) : ""}};
    const json raft{{"state", host.leading() ? "Leader" : "Follower"},
                    {"term", now.term.value},
                    {"applied_index", now.applied.value},
                    {"commit_index", now.commit.value},
                    {"last_log_index", now.last.value}};
    return {{"node_id", id_text(now.self)},
            {"addr", host.peer_address(now.self)},
            {"ready", host.readiness().ready},
            {"leader", leader},
            {"nodes", nodes},
            {"raft", raft},
            {"sqlite3", {{"version", sqlite3_libversion()}}}};
}

// Clients connect to every node that is listed as reachable, so that requires an address.
json node_json(session& client, const raftkit::member& node) {
    const server& host = client.host();
    const std::string address = client.address_of(node.id);
    json fields{{"id", id_text(node.id)},
                {"addr", host.peer_address(node.id)},
                {"voter", node.role == raftkit::member_role::voter},
                {"reachable", !address.empty() && !host.is_silent(node.id)},
                {"leader", node.id == host.status().leader}};
    if (address.empty()) {
        fields["error"] = "the client address of this node is not known: set --client-peers";
    } else {
        fields["api_addr"] = (client.link().secured() ? "https://" : "http://") + address;
    }
    return fields;
}

}  // namespace

void handle_execute(session& client, request& req) { run_writes(client, req, translate_body(req)); }

void handle_query(session& client, request& req) {
    if (const std::string why = take_query_from_url(req); !why.empty())
        return client.answer(400, error_json(why));
    // rqlite runs every query, even after an error in a transaction.
    run_queries(client, req, translate_request(req.body, false));
}

void handle_request(session& client, request& req) {
    batch translated = translate_body(req);
    req.read_only = translated.read_only;
    if (!translated.error.empty() || req.read_only)
        return run_queries(client, req, std::move(translated));
    if (client.who.current_role() < serving::role::write) {
        return client.answer(403, error_json("user " + client.who.name() +
                                             " has the role read, and this request contains a "
                                             "write: log in as a user with the role write"));
    }
    run_writes(client, req, std::move(translated));
}

void handle_backup(session& client, request& req) {
    if (const std::string format = req.parameter("fmt"); !format.empty() && format != "binary") {
        return client.answer(400, error_json("only fmt=binary is supported: to get SQL, download "
                                             "the backup and run sqlite3 FILE .dump"));
    }
    back_up_at_level(client, req, has_parameter(req.target, "noleader") ? "none" : "weak");
}

// In rqlite, a SQLite file replaces the database, but a script runs against the existing one.
void handle_load(session& client, request& req) {
    if (req.taken != 0 || !is_plain_sql(req.body)) return load_database(client, req);
    if (req.body.size() > script_bytes_max) {
        client.close_after_answer();
        return client.answer(413,
                             error_json("the SQL script is larger than 3 MiB: build a database "
                                        "from it with sqlite3, and send that file"));
    }
    if (!req.whole) return client.take_more();
    run_writes(client, req, translate_script(req.body));
}

void handle_status(session& client, request& /*req*/) {
    const server& host = client.host();
    const std::string version = "sqlited " + std::to_string(RAFTKIT_VERSION_MAJOR) + "." +
                                std::to_string(RAFTKIT_VERSION_MINOR) + "." +
                                std::to_string(RAFTKIT_VERSION_PATCH);
    json fields = status_json(host);
    fields["build"] = {{"version", version}};
    fields["http"] = {{"auth", client.who.needs_login() ? "enabled" : "disabled"}};
    fields["node"] = fields["runtime"] = json::object();  // In rqlite, these describe Go.
    fields["store"] = store_json(host);
    client.answer(200, json_text(fields));
}

void handle_nodes(session& client, request& req) {
    const bool as_list = req.parameter("ver") == "2";
    json nodes = as_list ? json::array() : json::object();
    for (const raftkit::member& each : members_of(client.host())) {
        if (each.role != raftkit::member_role::voter && !has_parameter(req.target, "nonvoters"))
            continue;
        (as_list ? nodes.emplace_back() : nodes[id_text(each.id)]) = node_json(client, each);
    }
    client.answer(200, json_text(as_list ? json{{"nodes", nodes}} : nodes));
}

// With `noleader`, rqlite reports only that the process is alive.
void handle_ready(session& client, request& req) {
    has_parameter(req.target, "noleader") ? client.answer(200, "{}")
                                          : report_readiness(client, req);
}

}  // namespace sqlited::rqlite
