#include "error_responses.hpp"

#include <raftkit/base/error_text.hpp>

#include "rqlite_results.hpp"
#include "statements.hpp"
#include "to_leader.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;

void answer_without_results(session& to, const request& asked, const std::string& message) {
    // The response to a queued write has no field in which clients look for an error.
    const bool reports_in_body = to.host().values().api == api_dialect::rqlite &&
                                 !has_parameter(asked.target, "queue") &&
                                 (asked.path() == "/db/execute" || asked.path() == "/db/request" ||
                                  asked.path() == "/db/load");
    if (reports_in_body) return to.answer(200, rqlite::request_error_json(message));
    to.answer(504, error_json(message));
}

void answer_error(session& to, const request& asked, error why) {
    const auto named = [&](const char* what, errc code) {
        return what + std::string(raftkit::name_of(code)) + ": " + to_string(error{why.code});
    };
    switch (raftkit::outcome_of(why.code)) {
        case raftkit::outcome::unknown:
            return answer_without_results(
                to, asked, named("unknown outcome: ", static_cast<errc>(why.detail)));
        case raftkit::outcome::done:
            return answer_without_results(to, asked, named("executed, but: ", why.code));
        case raftkit::outcome::not_done: break;
    }
    if (why.code == errc::not_leader) return forward_or_redirect(to, asked, {why.detail});
    if (why.code == errc::leader_changed)
        return forward_or_redirect(to, asked, to.host().status().leader);
    if (why.code == errc::busy && static_cast<errc>(why.detail) == errc::timed_out)
        return answer_overloaded(to);
    to.answer(why.code == errc::too_large ? 413 : 503,
              error_json("not executed: " + to_string(why)));
}

void answer_overloaded(session& to) {
    to.answer(503,
              error_json("not executed: this node is overloaded, and could not execute the request "
                         "within --request-ms. Send it again after a pause"),
              "application/json", "Retry-After: 1\r\n");
}

}  // namespace sqlited
