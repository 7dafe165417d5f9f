#include "membership.hpp"

#include <algorithm>
#include <vector>

#include <raftkit/base/error_text.hpp>
#include <raftkit/core/configuration_change.hpp>
#include <serving/member_changes.hpp>

#include "refusals.hpp"
#include "statements.hpp"

namespace sqlited {

using raftkit::errc;
using serving::member_change;

namespace {

constexpr std::size_t form_bytes_max = 32 * 1024;

// Anything but `names`, each at most once, is refused: a transfer that overlooked a misspelt id
// would go to another node.
std::string read_form(const request& asked, std::vector<std::string_view> names, request& into) {
    std::string usage = std::string(asked.path()) + " takes";
    for (const std::string_view each : names) usage += " " + std::string(each) + "=...";
    usage += " in the URL or as a form, each once, ";
    if (asked.target.size() + asked.body.size() > form_bytes_max)
        return usage + "in at most " + std::to_string(form_bytes_max) + " bytes";
    into.target = asked.target + (asked.target == asked.path() ? "?" : "&") + asked.body;
    std::string_view rest = std::string_view(into.target).substr(asked.path().size());
    while (!rest.empty()) {
        rest.remove_prefix(1);  // ? or &
        const std::string_view one = rest.substr(0, rest.find('&'));
        rest.remove_prefix(one.size());
        const std::string_view name = one.substr(0, one.find('='));
        const bool has_value = one.size() > name.size() + 1;
        if (!one.empty() && (!has_value || std::erase(names, name) == 0))
            return usage + serving::not_this(std::string(one.substr(0, 128)));
    }
    return {};
}

std::string read_id(const request& form, raftkit::node_id& into) {
    const std::string why =
        serving::take_number(form.parameter("id"), 1, serving::no_limit, into.value);
    return why.empty() ? why : "id: " + why;
}

// 409 where waiting would not help; 503 makes clients try again.
server::answered answer_when_done(session& from, const request& asked) {
    return [who = from.still_there(), asked](raftkit::error why, const std::string&) {
        if (*who == nullptr) return;
        session& to = **who;
        if (!why) return to.answer(200, "{}");
        if (why.where == raftkit::core::no_majority_answers) {
            return to.answer(
                409, error_json(serving::no_majority_text(why.detail, "GET /nodes", "force=true")));
        }
        if (why.code == errc::invalid_change || why.code == errc::not_member)
            return to.answer(409, error_json(to_string(why)));
        answer_error(to, asked, why);
    };
}

void change(session& from, const request& asked, member_change how) {
    request form;
    raftkit::node_id id;
    std::string why =
        read_form(asked, {"id", how == member_change::add ? "address" : "force"}, form);
    if (why.empty()) why = read_id(form, id);
    const std::string force = form.parameter("force");
    if (why.empty() && !force.empty() && force != "true" && force != "false")
        why = "force: give true or false, " + serving::not_this(force);
    const std::string address = form.parameter("address");
    if (why.empty() && how == member_change::add && !serving::is_peer_address(address))
        why = "address: give the node's peer address as HOST:PORT, " + serving::not_this(address);
    if (!why.empty()) return from.answer(400, error_json(why));

    server& host = from.host();
    if (!host.leading()) return redirect(from, asked, host.status().leader);
    raftkit::configuration next = *host.members();
    why = serving::edit_members(next, how, id, address);
    if (!why.empty()) return from.answer(409, error_json(why));
    host.change_members(std::move(next), force == "true", answer_when_done(from, asked));
}

}  // namespace

void add_member(session& from, request& asked) { change(from, asked, member_change::add); }
void promote_member(session& from, request& asked) { change(from, asked, member_change::promote); }
void remove_member(session& from, request& asked) { change(from, asked, member_change::remove); }

void transfer_lead(session& from, request& asked) {
    request form;
    raftkit::node_id to;
    std::string why = read_form(asked, {"id"}, form);
    if (why.empty() && !form.parameter("id").empty()) why = read_id(form, to);
    if (!why.empty()) return from.answer(400, error_json(why));
    from.host().transfer(to, answer_when_done(from, asked));
}

void set_client_peers(session& from, request& asked) {
    request form;
    std::string why = read_form(asked, {"list"}, form);
    if (why.empty()) why = from.host().change_client_peers(form.parameter("list"));
    why.empty() ? from.answer(200, "{}") : from.answer(400, error_json(why));
}

}  // namespace sqlited
