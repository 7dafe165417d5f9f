// The rules of the router. The hosts are connected by scripted links, on which a frame moves only
// when the test says so.
#include <raftkit/transport/shared/router.hpp>

#include <set>

#include <doctest/doctest.h>

#include "transport/shared/host_support.hpp"

namespace router_test {

using namespace host_support;
using doctest::Contains;

struct sent_frame {
    node_id from, to;
    u64 process = 0;
    buffer bytes;
};
struct link_event {
    void (*link_sink::*report)(void*, node_id, u64) noexcept = nullptr;
    node_id peer;
    u64 number = 0;
};
struct link_script {
    node_id self;
    u64 process = 0;
    std::deque<sent_frame>* in_flight = nullptr;
    std::vector<sent_frame> arrived{};
    std::vector<link_event> events{};
    std::map<node_id, std::string> addresses{};
    u64 unsent = 0, invalid_frames = 0;
    bool is_full = false;
    const std::byte* last_tail = nullptr;
};

struct scripted_link {
    static result<void> attach(poller& /*loop*/) { return {}; }
    static result<void> open(const identity& /*host*/, completion_port /*port*/) { return {}; }
    void set_address(node_id peer, const std::string& address, bool /*pinned*/) const {
        script->addresses[peer] = address;
    }
    bool send(node_id to, route way, const encoded_frame& frame) const {
        if (script->is_full) return false;
        script->last_tail = frame.tail.data;
        script->in_flight->push_back(
            {script->self, to, way == route::bulk ? 0 : script->process,
             detail::concatenate(bytes_view::of(frame.head_span()), frame.tail)});
        return true;
    }
    u64 unsent_bytes(node_id /*peer*/) const { return script->unsent; }
    void drain(const link_sink& sink) const {
        for (const link_event& each : std::exchange(script->events, {}))
            (sink.*each.report)(sink.router, each.peer, each.number);
        for (const sent_frame& each : std::exchange(script->arrived, {})) {
            const auto head = detail::peek_tagged(each.bytes.bytes().data());
            if (!sink.on_frame(sink.router,
                               {each.from, each.process, &*head, each.bytes.owner(), 0}))
                ++script->invalid_frames;
        }
    }
    static void flush() {}
    static void close() {}
    static result<void> announce_metadata(std::string_view /*metadata*/) { return {}; }
    static std::string metadata_of(node_id /*peer*/) { return {}; }
    static std::string listening_at() { return {}; }

    link_script* script;
};

// Three connected hosts. The process id of host N is 100 + N.
struct hosts {
    explicit hosts(const router_options& options = {}) {
        for (u64 id = 1; id <= 3; ++id) {
            links[id] = {{id}, 100 + id, &in_flight};
            router& made =
                routers.try_emplace(id, scripted_link{&links[id]}, options).first->second;
            REQUIRE(made.open({9, 0, {id}, 0}, {}));
            for (u64 peer = 1; peer <= 3; ++peer) {
                if (peer != id) report(id, &link_sink::on_connection, peer, 100 + peer);
            }
        }
    }

    // Opens a replica with a new process id, which counts from 1.
    replica& open(u64 host, u64 group = 7, u64 incarnation = 0, u64 cluster = 1) {
        const identity who{
            cluster, group, {host}, incarnation != 0 ? incarnation : directory(host)};
        return replicas.emplace_back(routers.at(host), who, replicas.size() + 1,
                                     members_of({1, 2}));
    }
    void report(u64 host, decltype(link_event::report) what, u64 peer, u64 number) {
        links[host].events.push_back({what, {peer}, number});
        routers.at(host).receive(now);
    }
    void deliver(std::deque<sent_frame> frames) {
        for (sent_frame& each : frames) links[each.to.value].arrived.push_back(std::move(each));
        for (auto& [id, each] : routers) each.receive(now);
    }
    std::deque<sent_frame> intercept() { return std::exchange(in_flight, {}); }
    void settle() {
        for (int round = 0; !in_flight.empty(); ++round) {
            REQUIRE(round < 8);
            deliver(intercept());
        }
    }
    void settle_and_poll() {
        settle();
        for (replica& each : replicas) (void)each.poll();
    }
    void send_batches() {
        now = now + milliseconds(100);
        for (auto& [id, each] : routers) (void)each.advance(now);
    }
    void beat() {
        send_batches();
        settle();
    }
    router_counters counters(u64 host) const { return routers.at(host).counters(); }

    instant now;
    std::deque<sent_frame> in_flight;
    std::map<u64, link_script> links;
    std::map<u64, router> routers;
    std::deque<replica> replicas;
};

// Group 7 on hosts 1 and 2, after its replicas have met.
struct pair : hosts {
    explicit pair(const router_options& options = {}) : hosts(options) { settle_and_poll(); }
    void make_idle() {
        one.lead(5, 40);
        two.follow(1, 5, 40);
    }

    replica& one = open(1);
    replica& two = open(2);
};

// ---- groups and reachability

TEST_CASE("replicas announce themselves to each other when the second one opens") {
    hosts net;
    replica& one = net.open(1);
    net.settle();
    CHECK(one.poll() == "");
    CHECK_FALSE(one.transport.reaches({2}));
    replica& two = net.open(2);
    net.settle();
    CHECK(one.was_woken());
    CHECK(one.poll() == "up2 about2:2");
    CHECK(two.poll() == "up1 about1:1");
    CHECK(one.transport.reaches({2}));
}

TEST_CASE("a group cannot be opened twice, but can be reopened") {
    pair net;
    group_transport second = net.routers.at(1).transport_of(7);
    const result<void> opened = second.open({1, 7, {1}, directory(1)}, {});
    CHECK(opened.why().code == errc::busy);
    CHECK(to_string(opened.why()).c_str() == Contains("group 7 is already open"));
    second.close();
    net.two.send(1, 3);
    net.settle();
    CHECK(net.one.poll() == "term2:3");
    net.one.transport.close();
    CHECK(second.open({1, 7, {1}, directory(1)}, {}));
}

TEST_CASE("a group neither sends nor receives before it is adopted") {
    hosts net;
    replica& one = net.open(1);
    net.settle();
    mailbox box;
    group_transport two = net.routers.at(2).transport_of(7);
    REQUIRE(two.open({1, 7, {2}, directory(2)}, {&box}));
    two.send(envelope{{1}, 0, timeout_now{{3}}});
    one.send(2, 4);
    net.settle();
    CHECK(one.poll() == "");
    CHECK_FALSE(box.take_wake());
}

TEST_CASE("a handle may outlive its router, and a closed router opens no group") {
    pair net;
    net.two.send_entry(1, 100);
    net.settle();
    net.routers.at(1).close();
    CHECK(net.routers.at(1).transport_of(8).open({1, 8, {1}, 1}, {}).why().code == errc::stopped);
    net.routers.erase(1);
    net.one.send(2, 3);
    CHECK(net.one.poll() == "");
}

TEST_CASE("a router rejects options that are zero") {
    link_script script;
    router_options options;
    options.batch_items_max = 0;
    const result<void> opened = router(scripted_link{&script}, options).open({}, {});
    CHECK(opened.why().code == errc::invalid_option);
}

TEST_CASE("closing a group makes it unreachable and frees its queue") {
    pair net;
    net.one.send_entry(2, 1000);
    net.settle();
    CHECK(net.counters(2).queued_bytes > 1000);
    net.two.transport.close();
    CHECK(net.counters(2).queued_bytes == 0);
    net.settle();
    CHECK(net.one.poll() == "down2");
}

TEST_CASE("a frame for a closed group is answered with absent") {
    pair net;
    net.two.transport.close();
    (void)net.intercept();
    net.one.send(2, 3);
    net.settle();
    CHECK(net.one.poll() == "down2");
    CHECK(net.counters(2).frames_unroutable == 1);
}

TEST_CASE("only a leader's message makes a missing group wanted") {
    hosts net;
    std::string wanted;
    router_observer observer;
    observer.context = &wanted;
    observer.group_wanted = [](void* text, u64 group, u64 cluster, node_id from) noexcept {
        for (const u64 each : {group, cluster, from.value})
            *static_cast<std::string*>(text) += std::to_string(each) + " ";
    };
    net.routers.at(2).observe(observer);
    replica& one = net.open(1, 7, 0, 55);
    one.transport.send(envelope{{2}, 0, vote_request{}});
    one.transport.send(envelope{{2}, 0, introduce{}});
    net.settle();
    CHECK(wanted == "");
    one.transport.send(envelope{{2}, 0, append_request{}});
    net.settle();
    CHECK(wanted == "7 55 1 ");
}

TEST_CASE("a host is dialled as long as any group lists it") {
    hosts net;
    configuration members = members_of({1, 3});
    members.members[1].address = "three:7001";
    replica& first = net.open(1, 7);
    replica& second = net.open(1, 8);
    first.transport.members(members);
    second.transport.members(members);
    first.transport.close();
    CHECK(net.links[1].addresses[{3}] == "three:7001");
    second.transport.members(members_of({1}));
    CHECK(net.links[1].addresses[{3}] == "");
}

TEST_CASE("entries are not copied between the node and the link") {
    pair net;
    const conform::own_message sent = conform::mail_with_entries(1, 1, 1000);
    net.one.transport.send(envelope{{2}, 0, std::get<message>(sent.body)});
    CHECK(net.links[1].last_tail == sent.blocks[0].bytes().data());
    const byte_span frame = net.in_flight.front().bytes.bytes();
    net.settle();
    CHECK(net.two.poll() == "append1:1");
    CHECK(net.two.last_entries == frame.last(sent.blocks[0].size()).data());
}

TEST_CASE("a corrupt frame, or a Raft message on the bulk lane, is invalid") {
    pair net;
    net.one.send(2, 3);
    net.in_flight.back().bytes.data()[20] ^= std::byte{1};
    net.one.send(2, 4);
    net.in_flight.back().process = 0;
    net.settle();
    CHECK(net.links[2].invalid_frames == 2);
    CHECK(net.two.poll() == "");
}

TEST_CASE("corrupt entries are reported without disturbing the connection") {
    pair net;
    net.two.transport.distrust({1});
    net.two.transport.distrust({1});
    CHECK(net.two.poll() == "rejects1");
    CHECK(net.two.last_rejection.garbage());
    CHECK(net.two.transport.reaches({1}));
}

// ---- identity

TEST_CASE("a replica of another cluster is rejected, and both sides learn the other's id") {
    hosts net;
    replica& one = net.open(1, 7, 0, 55);
    net.settle();
    replica& two = net.open(2, 7, 0, 66);
    two.send(1, 3);
    net.settle();
    CHECK(one.poll() == "rejects2");
    CHECK(one.last_rejection.cluster == 66);
    CHECK(two.poll() == "rejected_by1");
    CHECK(two.last_rejection.reason == refusal_reason::other_cluster);
    CHECK(two.last_rejection.cluster == 55);
}

TEST_CASE("a wiped replica is rejected without disturbing other groups") {
    pair net;
    replica& other = net.open(1, 8);
    replica& other_peer = net.open(2, 8);
    net.one.transport.know({2}, directory(2));
    net.two.transport.close();
    net.settle_and_poll();
    replica& wiped = net.open(2, 7, directory(22));
    wiped.send(1, 3);
    other_peer.send(1, 4);
    net.settle();
    CHECK(net.one.poll() == "rejects2");
    CHECK(net.one.last_rejection.answered_as == directory(22));
    CHECK(wiped.poll() == "rejected_by1");
    CHECK(wiped.last_rejection.reason == refusal_reason::other_incarnation);
    CHECK(other.poll() == "term2:4");

    SUBCASE("the rejection is repeated only after an interval") {
        wiped.send(1, 3);
        net.settle();
        CHECK(wiped.poll() == "");
        net.now = net.now + milliseconds(500);
        wiped.send(1, 3);
        net.settle();
        CHECK(wiped.poll() == "rejected_by1");
    }
    SUBCASE("a request to return is reported at once") {
        wiped.transport.begin_again(directory(22) | core::return_mark);
        net.settle();
        CHECK(net.one.poll() == "rejects2");
        CHECK(core::asks_to_return(net.one.last_rejection.answered_as));
    }
    SUBCASE("the replica becomes reachable as soon as its directory is expected") {
        net.one.transport.know({2}, directory(22));
        net.settle();
        CHECK(net.one.poll() == "up2 about2:5");
    }
}

TEST_CASE("a frame for a replica's predecessor is dropped, and its sender decides the rejection") {
    pair net;
    net.one.transport.know({2}, directory(2));
    net.two.transport.close();
    replica& wiped = net.open(2, 7, directory(22));
    (void)net.intercept();
    net.one.send(2, 3);

    SUBCASE("the sender still expects the predecessor") {
        net.settle();
        CHECK(wiped.poll() == "rejected_by1");
        CHECK(net.one.poll() == "down2 rejects2");
    }
    SUBCASE("the sender has since learned of the replacement") {
        net.one.transport.know({2}, 0);
        net.settle();
        CHECK(wiped.poll() == "up1 about1:1");
    }
}

TEST_CASE("a late rejection does not reach a later replica of the group") {
    pair net;
    net.one.transport.know({2}, directory(20));
    CHECK(net.one.poll() == "down2 rejects2");
    std::deque<sent_frame> rejection = net.intercept();
    REQUIRE(rejection.size() == 1);
    net.two.transport.close();
    replica& successor = net.open(2, 7, directory(20));
    net.settle_and_poll();
    net.deliver(std::move(rejection));
    CHECK(successor.poll() == "");
}

TEST_CASE("a repaired replica is accepted, and counts as reconnected") {
    pair net;
    net.one.transport.know({2}, directory(2));
    net.two.transport.begin_again(directory(2) + 1);
    net.two.send(1, 3);
    net.settle();
    CHECK(net.one.poll() == "down2 up2 about2:2 term2:3");
    CHECK(net.one.last_incarnation == directory(2) + 1);
}

// ---- announcements and crash notices

TEST_CASE("a late announcement does not replace a newer one") {
    pair net;
    net.one.program.priority = 1;
    net.one.transport.announce_program(net.one.program);
    std::deque<sent_frame> older = net.intercept();
    net.one.program.priority = 2;
    net.one.transport.announce_program(net.one.program);
    net.settle();
    net.deliver(std::move(older));
    CHECK(net.two.poll() == "about1:1");
    CHECK(net.two.last_program.priority == 2);
}

TEST_CASE("an announcement that does not fit into the queue is sent later") {
    pair net;
    net.links[1].is_full = true;
    net.one.transport.announce_program(net.one.program);
    net.beat();
    net.links[1].is_full = false;
    CHECK(net.two.poll() == "");
    net.beat();
    CHECK(net.two.poll() == "about1:1");
}

TEST_CASE("announcements are exchanged again after a connection that only one side lost") {
    pair net;
    net.report(1, &link_sink::on_connection, 2, 0);
    CHECK(net.one.poll() == "down2");
    net.report(1, &link_sink::on_connection, 2, 102);
    net.settle();
    CHECK(net.one.poll() == "up2 about2:2");
    CHECK(net.two.poll() == "");
}

TEST_CASE("a crash notice names the nodes of the process that exited") {
    pair net;
    replica& other = net.open(2, 8);
    net.open(1, 8);
    net.settle_and_poll();
    net.report(2, &link_sink::on_connection, 1, 0);
    net.report(2, &link_sink::on_exit, 1, 101);
    CHECK(net.two.poll() == "down1 exited1:1");
    CHECK(other.poll() == "down1 exited1:4");
}

TEST_CASE("a crash notice does not apply to the nodes of another process") {
    pair net;
    net.report(2, &link_sink::on_connection, 1, 201);
    net.links[1].process = 201;
    (void)net.intercept();

    SUBCASE("the notice is for the old process, and the node is from the new one") {
        net.one.transport.announce_program(net.one.program);
        net.settle_and_poll();
        net.report(2, &link_sink::on_connection, 1, 0);
        net.report(2, &link_sink::on_exit, 1, 101);
    }
    SUBCASE("the notice is for the new process, which has announced no node") {
        net.report(2, &link_sink::on_connection, 1, 0);
        net.report(2, &link_sink::on_exit, 1, 201);
    }
    CHECK(net.two.poll() == "down1");
}

TEST_CASE("frames from a process that is no longer connected are dropped") {
    for (const u64 connected : {u64{0}, u64{201}}) {
        pair net;
        net.one.send(2, 3);
        std::deque<sent_frame> late = net.intercept();
        net.report(2, &link_sink::on_connection, 1, connected);
        net.deliver(std::move(late));
        CHECK(net.two.poll() == "down1");
    }
}

// ---- batched heartbeats

TEST_CASE("an idle group's heartbeat is recorded on both sides without waking either") {
    pair net;
    net.make_idle();
    net.beat();
    net.beat();
    CHECK_FALSE(net.one.was_woken());
    CHECK_FALSE(net.two.was_woken());
    CHECK(net.two.poll() == "heard1:5");
    CHECK(net.two.heard_at == net.now);
    CHECK(net.one.poll() == "heard2:5");
    CHECK(net.one.poll() == "");
    CHECK(net.counters(1).idle_leaders == 1);
}

TEST_CASE("a follower answers no unless its leader, term and commit index all match") {
    pair net;
    net.make_idle();
    SUBCASE("another leader") { net.two.follow(3, 5, 40); }
    SUBCASE("another term") { net.two.follow(1, 6, 40); }
    SUBCASE("another commit index") { net.two.follow(1, 5, 39); }
    SUBCASE("not a follower") { net.two.transport.report({{}, {1}, {5}, {40}}); }
    SUBCASE("closed") {
        net.two.transport.close();
        (void)net.intercept();
    }
    net.beat();
    CHECK(net.two.poll() == "");
    CHECK(net.one.was_woken());
    CHECK(net.one.poll() == "no2:5");
}

TEST_CASE("a batch from a data directory that has not passed the identity checks is rejected") {
    pair net;
    net.make_idle();
    SUBCASE("the heartbeat") {
        net.one.transport.begin_again(directory(11));
        (void)net.intercept();
        net.beat();
        CHECK(net.two.poll() == "");
    }
    SUBCASE("the heartbeat of a rejected peer") {
        net.two.transport.know({1}, directory(11));
        (void)net.intercept();
        net.beat();
        CHECK(net.two.poll() == "down1 rejects1");
    }
    SUBCASE("the reply") {
        net.two.transport.begin_again(directory(22));
        (void)net.intercept();
        net.beat();
    }
    CHECK(net.one.poll() == "no2:5");
}

TEST_CASE("a reply from an earlier term is ignored") {
    pair net;
    net.make_idle();
    net.send_batches();
    net.deliver(net.intercept());
    net.one.lead(7, 41);
    net.settle();
    CHECK(net.one.poll() == "");
}

TEST_CASE("heartbeats stop when the leader is no longer idle, closes, or removes the peer") {
    pair net;
    net.make_idle();
    SUBCASE("no longer idle") { net.one.transport.report({}); }
    SUBCASE("removes the peer") { net.one.transport.members(members_of({1})); }
    SUBCASE("closes") {
        net.one.transport.close();
        (void)net.intercept();
    }
    net.beat();
    CHECK(net.two.poll() == "");
    CHECK(net.counters(1).heartbeats_sent == 0);
}

TEST_CASE("a recorded heartbeat is delivered before queued messages and crash notices") {
    pair net;
    net.make_idle();
    net.one.send(2, 3);
    net.beat();
    net.report(2, &link_sink::on_connection, 1, 0);
    net.report(2, &link_sink::on_exit, 1, 101);
    CHECK(net.two.poll() == "heard1:5 term1:3 down1 exited1:1");
}

TEST_CASE("a large batch is split, and covers exactly the idle groups") {
    router_options options;
    options.batch_items_max = 7;
    hosts net(options);
    for (u64 group = 0; group < 100; ++group) {
        net.open(1, group << 33U).lead(group + 1, group << 20U);
        net.open(2, group << 33U).follow(1, group + 1, group << 20U);
    }
    for (u64 group = 0; group < 100; group += 3) net.replicas[2 * group].transport.close();
    net.settle_and_poll();
    net.send_batches();
    CHECK(net.in_flight.size() == 10 + 5);  // The five other directions carry an empty batch.
    net.settle();
    for (u64 group = 0; group < 100; ++group) {
        const std::string heard = group % 3 == 0 ? "" : "heard1:" + std::to_string(group + 1);
        CHECK(net.replicas[2 * group + 1].poll() == heard);
    }
}

TEST_CASE("no group may become idle if batches are turned off") {
    router_options options;
    options.batches_heartbeats = false;
    CHECK_FALSE(pair(options).one.transport.allows_idle());
    CHECK(pair().one.transport.allows_idle());
}

// ---- signs of life

TEST_CASE("bytes are a sign of life for every group only while the host's batch is overdue") {
    pair net;
    replica& bystander = net.open(2, 8);
    replica& unrelated = net.open(2, 9);
    net.open(1, 8);
    net.open(1, 9);
    net.settle_and_poll();
    unrelated.follow(3, 5, 40);
    for (int i = 0; i < 5; ++i) {
        net.beat();
        net.report(2, &link_sink::on_bytes, 1, 1U << 20);
    }
    CHECK(bystander.poll() == "");

    net.now = net.now + milliseconds(150);
    net.report(2, &link_sink::on_bytes, 1, 1);
    CHECK(bystander.was_woken());
    CHECK(bystander.poll() == "alive1");
    CHECK(net.two.poll() == "alive1");
    CHECK(unrelated.poll() == "");

    net.now = net.now + seconds(1);
    net.report(2, &link_sink::on_bytes, 1, 100);
    CHECK(bystander.poll() == "");  // A trickle of bytes is not enough.
}

TEST_CASE("a receiver that was paused does not mistake its own delay for a backlog") {
    pair net;
    net.now = net.now + seconds(1);
    net.send_batches();
    net.links[2].events.push_back({&link_sink::on_bytes, {1}, 1U << 20});
    net.settle();
    CHECK(net.two.poll() == "");
}

// ---- flow control

TEST_CASE("congested groups resume in order, and an overtaken group keeps its place") {
    router_options options;
    options.resumed_groups_max = 1;
    pair net(options);
    replica& second = net.open(1, 8);
    net.settle_and_poll();
    const auto set_unsent = [&](u64 bytes) {
        net.links[1].unsent = bytes;
        net.one.send_entry(2, 10);
        return net.routers.at(1).advance(net.now);
    };
    CHECK(set_unsent(options.unsent_bytes_max) > net.now);
    CHECK(net.one.poll() == "");
    set_unsent(options.unsent_bytes_max + 1);
    CHECK(net.one.poll() == "congested2");
    CHECK(second.poll() == "congested2");

    CHECK(set_unsent(0) == net.now);
    CHECK(net.one.was_woken());
    CHECK_FALSE(second.was_woken());
    CHECK(second.poll() == "congested2");
    set_unsent(options.unsent_bytes_max + 1);
    CHECK(net.one.poll() == "congested2");

    net.links[1].unsent = 0;
    (void)net.routers.at(1).advance(net.now);
    CHECK_FALSE(second.was_woken());
    CHECK(net.one.poll() == "resumed2");
    (void)net.routers.at(1).advance(net.now);
    CHECK(second.was_woken());
    CHECK(second.poll() == "resumed2");
    CHECK(net.routers.at(1).advance(net.now) > net.now);
}

TEST_CASE("a disconnection ends a congestion") {
    pair net;
    net.links[1].unsent = 2U << 20;
    net.one.send_entry(2, 10);
    CHECK(net.one.poll() == "congested2");
    net.report(1, &link_sink::on_connection, 2, 0);
    CHECK(net.one.poll() == "down2 resumed2");
}

TEST_CASE("the link is not read while too many bytes wait for their groups") {
    router_options options;
    options.queued_bytes_max = 1000;
    pair net(options);
    net.one.send_entry(2, 1000);
    net.settle();
    net.one.send(2, 3);
    net.settle();
    CHECK(net.routers.at(2).advance(net.now) > net.now);
    CHECK(net.two.poll() == "append1:1");
    CHECK(net.routers.at(2).advance(net.now) == net.now);
    net.routers.at(2).receive(net.now);
    CHECK(net.two.poll() == "term1:3");
}

TEST_CASE("an idle group with two peers takes a few hundred bytes") {
    CHECK(sizeof(detail::routed_group) + 2 * sizeof(detail::group_peer) <= 384);
}

TEST_CASE("the group table finds exactly the groups that were inserted and not erased") {
    detail::group_table<int> table;
    std::set<u64> expected;
    prng random(1);
    int group = 0;
    for (int step = 0; step < 5000; ++step) {
        const u64 id = random.below(60) * 0x1234567;
        REQUIRE((table.find(id) != nullptr) == expected.contains(id));
        expected.contains(id) ? table.erase(id) : table.insert(id, group);
        if (expected.erase(id) == 0) expected.insert(id);
    }
    std::size_t count = 0;
    table.for_each([&](int /*each*/) { ++count; });
    CHECK(count == expected.size());
}

}  // namespace router_test
