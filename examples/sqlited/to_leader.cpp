#include "to_leader.hpp"

#include <serving/client_advice.hpp>

#include "forwarder.hpp"
#include "requests.hpp"
#include "statements.hpp"

namespace sqlited {

namespace {

struct leader_at {
    std::string id, address;
};

// Redirects the client to the leader at `address`. `hindrance` is the reason why this node could
// not forward the request, or "" if such requests are never forwarded.
void redirect(session& to, const std::string& target, const std::string& address,
              const std::string& hindrance) {
    std::string text = "this node is not the leader: send the request to " + address +
                       ", or follow redirects (curl " +
                       (to.who.needs_login() ? "--location-trusted)" : "-L)");
    if (!hindrance.empty()) text += ". This node could not forward the request: " + hindrance;
    const std::string scheme = to.link().secured() ? "https://" : "http://";
    to.answer(307, error_json(text), "application/json",
              "Location: " + scheme + address + target + "\r\n");
}

std::string why_not_forwardable(session& from, const request& asked) {
    if (asked.forwarded) return "another node has already forwarded it";
    if (from.host().values().protection.ca_file.empty())
        return "the leader's certificate cannot be verified without --tls-ca-cert-file";
    if (asked.target.size() + asked.body.size() > forwarder::request_bytes_max)
        return "the request is larger than 256 KiB";
    return {};
}

serving::secret text_of(session& from, const request& asked, const std::string& address) {
    const std::string head =
        asked.method + " " + asked.target + " HTTP/1.1\r\nHost: " + address + "\r\n" +
        forwarded_header + ": " + std::to_string(from.host().values().id.value) +
        "\r\nContent-Length: " + std::to_string(asked.body.size()) + "\r\nAuthorization: ";
    const std::string_view parts[] = {head, from.authorization().reveal(), "\r\n\r\n", asked.body};
    std::size_t bytes = 0;
    for (const std::string_view each : parts) bytes += each.size();
    serving::secret made = serving::secret::with_room(bytes);
    for (const std::string_view each : parts) made.add(each);
    return made;
}

void relay_response(session& to, const std::string& target, forwarding kind,
                    const leader_at& leader, const forwarded_answer& got) {
    using fate = forwarded_answer::fate;
    if (got.was == fate::answered) {
        std::string_view body = got.body;
        if (body.ends_with('\n')) body.remove_suffix(1);  // answer() appends the newline again
        return to.answer(got.status, body, "application/json",
                         got.headers + "Sqlited-Answered-By: " + leader.id + "\r\n");
    }
    const std::string where = "node " + leader.id + " at " + leader.address;
    to.host().to_leader().warn("forwarding to " + where + " failed: " + got.why +
                               ". Clients that connect to the leader directly are not affected");
    if (got.was == fate::not_sent || kind == forwarding::of_query)
        return redirect(to, target, leader.address, got.why);
    to.answer(504, error_json("unknown outcome: the request was forwarded to the leader, " + where +
                              ", but " + got.why +
                              ". Check whether the request took effect before you repeat it"));
}

void forward(session& from, const request& asked, forwarding kind, const leader_at& leader) {
    // Wait longer than the leader does, because its timeout error is more informative. A query may
    // need the timeout twice: once to reach a quorum, and once to execute.
    const raftkit::duration patience = from.host().values().request;
    const auto relay = from.continuation(
        [target = asked.target, kind, leader](session& to, const forwarded_answer& got) {
            relay_response(to, target, kind, leader, got);
        });
    from.host().to_leader().send({leader.address, from.authorization(),
                                  text_of(from, asked, leader.address), patience,
                                  patience * 2 + raftkit::milliseconds(500), relay});
}

}  // namespace

void leave_to_leader(session& from, const request& asked, raftkit::node_id leader) {
    server& host = from.host();
    if (!leader && host.removed()) return from.answer(503, error_json(host.removal_text()));
    if (!leader && host.status().readiness == raftkit::node_readiness::state::not_added) {
        return from.answer(503,
                           error_json("this node is not a member yet" +
                                      serving::first_start_note(host.values(), host.status())));
    }
    if (!leader) {
        return from.answer(503,
                           error_json("no leader is known. Try again in a moment. If the error "
                                      "persists, /overview shows which members are missing" +
                                      serving::first_start_note(host.values(), host.status())));
    }
    const leader_at there{std::to_string(leader.value), from.address_of(leader)};
    const bool secured = from.link().secured();
    if (there.address.empty()) {
        return from.answer(
            503,
            error_json(
                "node " + there.id +
                " is the leader: send the request there. This node cannot redirect you, because " +
                (secured ? "--tls-client-peers" : "--client-peers") +
                " does not list the leader's address"));
    }
    const forwarding kind = rules_of(asked).passed_on;
    if (kind == forwarding::none || !secured || !from.who.needs_login())
        return redirect(from, asked.target, there.address, "");
    if (const std::string why = why_not_forwardable(from, asked); !why.empty())
        return redirect(from, asked.target, there.address, why);
    forward(from, asked, kind, there);
}

}  // namespace sqlited
