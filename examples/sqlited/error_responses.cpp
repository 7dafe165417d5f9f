#include "error_responses.hpp"

#include <raftkit/base/error_text.hpp>

#include "statements.hpp"
#include "to_leader.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;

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
    if (why.code == errc::not_leader) return forward_or_redirect(to, asked, {why.detail});
    if (why.code == errc::leader_changed)
        return forward_or_redirect(to, asked, to.host().status().leader);
    to.answer(why.code == errc::too_large ? 413 : 503,
              error_json("not executed: " + to_string(why)));
}

}  // namespace sqlited
