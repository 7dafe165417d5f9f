#include <raftkit/transport/detail/tcp/event_queue.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace raftkit;

namespace {

struct event_recorder {
    detail::event_queue events;
    std::string seen;
    u64 rejects_upto = 0;  // Each rejection causes that of the next peer, up to this one.

    void record(const std::string& kind, node_id peer) {
        seen += kind + std::to_string(peer.value) + " ";
    }
    void operator()(const peer_state& event) { record("reachable", event.peer); }
    void operator()(const peer_refused& event) {
        if (event.peer.value < rejects_upto) events.add_rejection({event.peer.next()});
        record(event.text, event.peer);
    }
    void take_note(const core::note_envelope& event) { record("capabilities", event.peer); }
    void process_ended(node_id peer, u64 /*process*/) { record("exit", peer); }
};

}  // namespace

TEST_CASE("peer events are delivered once, and reachability comes first") {
    event_recorder sink;
    sink.events.add_stream_failure({node_id{5}}, "expired");
    sink.events.add_exit({4}, 1);
    sink.events.add_capabilities({{2}, 0, core::about{}});
    sink.events.add_capabilities({{3}, 0, core::about{}});
    sink.events.drop_capabilities({3});
    sink.events.add_reachability({{2}, true});
    sink.events.deliver<true>(sink);
    sink.events.deliver<true>(sink);
    CHECK(sink.seen == "reachable2 capabilities2 exit4 expired5 ");
}

TEST_CASE("a peer event stays valid while its handler causes further ones") {
    event_recorder sink;
    sink.rejects_upto = 5;
    sink.events.add_rejection({node_id{1}});
    sink.events.deliver<false>(sink);
    CHECK(sink.seen == "1 2 3 4 5 ");
}

TEST_CASE("a peer event without a handler is discarded") {
    event_recorder sink;
    sink.events.add_exit({4}, 1);
    sink.events.add_rejection({node_id{1}});
    const auto minimal = [](const peer_state&) {};
    sink.events.deliver<false>(minimal);
    sink.events.deliver<false>(sink);
    CHECK(sink.seen.empty());
}
