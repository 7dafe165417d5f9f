// Prints what Prometheus reads of a node to which everything has happened; with an argument also
// under the names of other systems. promtool judges it (check.sh).

#include <cstdio>
#include <string>

#include <raftkit/node/status.hpp>
#include <raftkit/policy/observe/prometheus.hpp>

using namespace raftkit;

template <class... Events>
static void tell_all(prometheus& one, event_list<Events...>) {
    (tell(one, Events{}), ...);
}

int main(int count, char**) {
    prometheus one{.self = {.self = {1}}, .aliases = count > 1};
    tell_all(one, observed_events{});
    tell(one, snapshot_published{.bytes = 5000, .cause = "a \"quoted\" cause\n", .unix_ms = 1});
    tell(one, disk_measured{1u << 30});
    node_status now;
    now.peer_count = 2;
    now.peers[0].id = {2};
    now.peers[1].id = {3};
    std::string text;
    one.write(text, now);
    return std::fwrite(text.data(), 1, text.size(), stdout) == text.size() ? 0 : 1;
}
