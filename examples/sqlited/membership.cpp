#include "membership.hpp"

#include <algorithm>
#include <vector>

#include <raftkit/base/error_text.hpp>
#include <raftkit/core/configuration_change.hpp>
#include <serving/member_changes.hpp>

#include "error_responses.hpp"
#include "statements.hpp"
#include "to_leader.hpp"

namespace sqlited {

using raftkit::errc;
using serving::member_change;

namespace {

constexpr std::size_t form_bytes_max = 32 * 1024;

// Collects the parameters from the URL and the form body in `into`. Returns an error message or "".
// A parameter that is repeated or not in `names` is an error. If a misspelt `id` were ignored, for
// example, leadership would be transferred to the wrong node.
std::string read_form(const request& req, std::vector<std::string_view> names, request& into) {
    std::string usage = std::string(req.path()) + " accepts only";
    for (const std::string_view each : names) usage += " " + std::string(each) + "=...";
    usage += " in the URL or as form data, each at most once, ";
    if (req.target.size() + req.body.size() > form_bytes_max)
        return usage + "in at most " + std::to_string(form_bytes_max) + " bytes";
    into.target = req.target + (req.target == req.path() ? "?" : "&") + req.body;
    std::string_view rest = std::string_view(into.target).substr(req.path().size());
    while (!rest.empty()) {
        rest.remove_prefix(1);  // skips the separator, ? or &
        const std::string_view pair = rest.substr(0, rest.find('&'));
        rest.remove_prefix(pair.size());
        const std::string_view name = pair.substr(0, pair.find('='));
        const bool has_value = pair.size() > name.size() + 1;
        if (!pair.empty() && (!has_value || std::erase(names, name) == 0))
            return usage + serving::not_this(std::string(pair.substr(0, 128)));
    }
    return {};
}

std::string read_id(const request& form, raftkit::node_id& into, const std::string& name = "id") {
    const std::string why =
        serving::take_number(form.parameter(name), 1, serving::no_limit, into.value);
    return why.empty() ? why : name + ": " + why;
}

std::string read_flag(const request& form, const std::string& name, bool& into) {
    const std::string text = form.parameter(name);
    into = text == "true";
    if (text.empty() || into || text == "false") return {};
    return name + ": give true or false, " + serving::not_this(text);
}

// Returns a callback that sends the HTTP response when the operation completes. It uses status 409
// for a failure that a retry cannot fix, because 503 makes clients retry. `success_body`, if given,
// provides the body of a 200.
server::answered answer_when_done(session& client, const request& req,
                                  std::string (*success_body)(const server&) = nullptr) {
    return client.continuation([=](session& waiter, raftkit::error why, const std::string&) {
        if (!why) return waiter.answer(200, success_body ? success_body(waiter.host()) : "{}");
        if (why.where == raftkit::core::no_majority_answers) {
            return waiter.answer(
                409, error_json(serving::no_quorum_text(why.detail, "GET /nodes", "force=true")));
        }
        if (why.code == errc::invalid_change || why.code == errc::not_member)
            return waiter.answer(409, error_json(to_string(why)));
        answer_error(waiter, req, why);
    });
}

// Older nodes may support the feature level but not the newest command version, so raising the
// level can succeed without enabling that version.
std::string raised_level_body(const server& host) {
    const raftkit::configuration* const members = host.members();
    if (members == nullptr || members->commands >= database::commands) return "{}";
    return R"({"warning":"the feature level was raised, but the newest SQL features are still )"
           R"(disabled, because a member runs an older sqlited: upgrade every member, then send )"
           R"(this request again"})";
}

void change_member(session& client, const request& req, member_change how) {
    request form;
    raftkit::node_id id;
    bool force = false, voter = false;
    std::string why = how == member_change::add ? read_form(req, {"id", "address", "voter"}, form)
                                                : read_form(req, {"id", "force"}, form);
    if (why.empty()) why = read_id(form, id);
    if (why.empty()) why = read_flag(form, "force", force);
    if (why.empty()) why = read_flag(form, "voter", voter);
    const std::string address = form.parameter("address");
    if (why.empty() && how == member_change::add && !serving::is_peer_address(address))
        why = "address: give the node's peer address as HOST:PORT, " + serving::not_this(address);
    if (!why.empty()) return client.answer(400, error_json(why));

    server& host = client.host();
    if (!host.leading()) return forward_or_redirect(client, req, host.status().leader);
    raftkit::configuration next = *host.members();
    why = serving::edit_members(next, voter ? member_change::add_voter : how, id, address);
    if (!why.empty()) return client.answer(409, error_json(why));
    host.change_members(std::move(next), force, answer_when_done(client, req));
}

}  // namespace

void add_member(session& client, request& req) { change_member(client, req, member_change::add); }
void promote_member(session& client, request& req) {
    change_member(client, req, member_change::promote);
}
void remove_member(session& client, request& req) {
    change_member(client, req, member_change::remove);
}

void replace_member(session& client, request& req) {
    request form;
    raftkit::node_id old_id, new_id;
    std::string why = read_form(req, {"id", "by", "address"}, form);
    if (why.empty()) why = read_id(form, old_id);
    if (why.empty()) why = read_id(form, new_id, "by");
    if (!why.empty()) return client.answer(400, error_json(why));
    server& host = client.host();
    if (!host.leading()) return forward_or_redirect(client, req, host.status().leader);
    why = serving::check_replacement(*host.members(), new_id, form.parameter("address"));
    if (!why.empty()) return client.answer(400, error_json("address: " + why));
    host.replace_member(old_id, new_id, form.parameter("address"), answer_when_done(client, req));
}

void bootstrap_cluster(session& client, request& /*asked*/) {
    const std::string why = client.host().found_cluster();
    why.empty() ? client.answer(200, "{}") : client.answer(409, error_json(why));
}

// The request must name the feature level, so that an operator cannot lock out older versions by
// accident.
void raise_level(session& client, request& req) {
    request form;
    raftkit::u64 level = 0;
    std::string why = read_form(req, {"level"}, form);
    if (!why.empty()) return client.answer(400, error_json(why));
    why = serving::take_number(form.parameter("level"), 2, raftkit::core::level_newest, level);
    if (!why.empty()) return client.answer(400, error_json("level: " + why));
    client.host().raise_level(answer_when_done(client, req, raised_level_body));
}

void transfer_leadership(session& client, request& req) {
    request form;
    raftkit::node_id to;
    std::string why = read_form(req, {"id"}, form);
    if (why.empty() && !form.parameter("id").empty()) why = read_id(form, to);
    if (!why.empty()) return client.answer(400, error_json(why));
    client.host().transfer(to, answer_when_done(client, req));
}

void set_client_peers(session& client, request& req) {
    request form;
    std::string why = read_form(req, {"list", "tls-client-peers"}, form);
    if (why.empty()) {
        why = client.host().change_client_peers(
            {.plain = form.parameter("list"), .tls = form.parameter("tls-client-peers")});
    }
    why.empty() ? client.answer(200, "{}") : client.answer(400, error_json(why));
}

}  // namespace sqlited
