#include "refusals.hpp"

#include <raftkit/base/error_text.hpp>
#include <serving/client_advice.hpp>

#include "statements.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;

void redirect(session& to, const request& asked, raftkit::node_id leader) {
    if (!leader && to.host().removed()) return to.answer(503, error_json(to.host().removal_text()));
    if (!leader) {
        return to.answer(
            503, error_json("no leader is known. Try again in a moment; if that "
                            "lasts, /overview shows which members are missing" +
                            serving::first_start_note(to.host().values(), to.host().status())));
    }
    const std::string address = to.address_of(leader);
    if (address.empty()) {
        const std::string id = std::to_string(leader.value);
        return to.answer(503, error_json("node " + id +
                                         " leads: ask it (--client-peers does not "
                                         "say where its clients are)"));
    }
    const std::string where = "Location: http://" + address + asked.target;
    to.answer(307,
              error_json("another node leads: ask " + address + ", or follow redirects (curl -L)"),
              "application/json", where + "\r\n");
}

void answer_error(session& to, const request& asked, error why) {
    const auto named = [&](const char* what, errc code) {
        return error_json(what + std::string(raftkit::name_of(code)) + ": " +
                          to_string(error{why.code}));
    };
    switch (raftkit::outcome_of(why.code)) {
        case raftkit::outcome::unknown:
            return to.answer(504, named("unknown outcome: ", static_cast<errc>(why.detail)));
        case raftkit::outcome::done: return to.answer(504, named("executed, but: ", why.code));
        case raftkit::outcome::not_done: break;
    }
    if (why.code == errc::not_leader) return redirect(to, asked, {why.detail});
    if (why.code == errc::leader_changed) return redirect(to, asked, to.host().status().leader);
    to.answer(why.code == errc::too_large ? 413 : 503,
              error_json("not executed: " + to_string(why)));
}

}  // namespace sqlited
