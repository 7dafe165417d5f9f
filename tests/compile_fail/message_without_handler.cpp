// expect: no match
// The compilers word this error differently; both begin with these words.
#include <raftkit/core/message.hpp>

using namespace raftkit;

void handle(const message& body) {
    const detail::overloaded handlers{
#ifdef FIXED
        [](const timeout_now&) {},
#endif
        [](const vote_request&) {}, [](const append_request&) {},
        detail::ignoring<vote_reply, append_reply, introduce, snapshot_offer, snapshot_done>{}};
    detail::dispatch(body, handlers);
}
