// The client's side of the command protocol. The test plays the servers, and calls the router only
// when it has input or has asked to be called.
#include <raftkit/remote/detail/call_router.hpp>

#include <doctest/doctest.h>

#include <deque>

#include "support/memory_network.hpp"

namespace router_test {

using namespace raftkit;
using remote_support::memory_network;
namespace protocol = raftkit::detail::command_protocol;
using protocol::view_of;
using raftkit::detail::is_caused_by;
using raftkit::detail::remote_errors;
using link = memory_network::link;

constexpr u64 final_history = 1 | raftkit::detail::final_history_bit;

void append_directory(std::string& output, u64 self, const protocol::address_map& addresses) {
    std::string encoded;
    raftkit::detail::serialize_into<void>(encoded, addresses, 0);
    append(output, protocol::directory{{self}, view_of(encoded)});
}

// Node N has the address "nN:1". The servers answer greetings and locates, and record requests.
struct scripted_servers {
    struct server {
        bool is_up = true, is_silent = false;
        errc admission = errc::ok;
        error locate_failure{};
        u64 cluster = 1, history = final_history;
        bool node_hangs = false;  // The server sends heartbeats, but answers no locate.
    };
    struct call : protocol::client_call {
        std::optional<error> ended;
        std::string reply;
    };
    struct received {
        u64 node, link_id;
        protocol::request asked;
    };

    explicit scripted_servers(const remote::client_options& options = {})
        : router(network, {"n1:1", "n2:1", "n3:1"}, {}, options) {}

    call& begin(bool is_query = false, duration limit = seconds(30), u64 group = 1) {
        call& added = calls.emplace_back();
        added.group = group;
        added.is_query = is_query;
        added.deadline = now + limit;
        added.finish = [](protocol::client_call& base, error why, byte_span bytes) noexcept {
            CHECK_FALSE(std::exchange(static_cast<call&>(base).ended, why));
            static_cast<call&>(base).reply = as_text(bytes);
        };
        router.submit(added);
        return added;
    }
    call& begin_wait(duration limit = seconds(30)) {
        call& added = begin(true, limit);
        added.may_wait = true;
        return added;
    }
    // An exchange of messages takes no time.
    void run(duration length = {}) {
        const instant end = now + length;
        for (int exchanges = 0;; ++exchanges) {
            REQUIRE(exchanges < 2000);
            const instant due = router.advance(now);
            if (exchange()) continue;
            if (due > end) break;
            now = std::max(due, now + nanoseconds(1));
            for (auto& [id, each] : network.links) {
                if (each.other_end != 0 && !server_of(each).is_silent)
                    append(each.received, protocol::heartbeat{});
            }
        }
        now = end;
    }
    void reply(const received& to, error why = {}, u64 next_until = 5000) {
        append(network.links.at(to.link_id).received,
               protocol::reply{to.asked.group, to.asked.tag, why ? why.detail : next_until,
                               why.code, view_of(why ? why.where : "done")});
        run();
    }
    // Makes the route of group 1 find the leader.
    void warm_up() {
        begin(true);
        run(milliseconds(100));
        reply(requests.at(0));
        requests.clear();
        locates.clear();
    }
    link& link_to(u64 node) {
        const auto matches = [&](auto& each) { return node_of(each.second) == node; };
        const auto found = std::ranges::find_if(network.links, matches);
        REQUIRE((found != network.links.end()));
        return found->second;
    }

    memory_network network;
    protocol::call_router<memory_network> router;
    std::map<u64, server> servers;
    u64 leader = 1;
    instant now = instant{} + seconds(100), until{4000};
    std::deque<call> calls;
    std::deque<received> requests;
    std::vector<std::pair<u64, node_id>> locates;  // The receiver, and the unreachable node.

private:
    static u64 node_of(const link& to) { return static_cast<u64>(to.address[1] - '0'); }
    server& server_of(const link& to) { return servers[node_of(to)]; }

    bool exchange() {
        bool has_changed = false;
        for (auto each = network.links.begin(); each != network.links.end();) {
            link& to = each->second;
            if (!server_of(to).is_up) to.close({errc::io, 0, remote_errors.disconnected});
            if (!to.is_closed() && !server_of(to).is_silent) serve(to);
            const std::size_t before = to.received.size();
            if (before != 0 || to.is_closed()) router.on_change(to, now);
            has_changed |= to.is_closed() || to.received.size() != before;
            each = to.is_closed() ? network.links.erase(each) : std::next(each);
        }
        return has_changed;
    }
    void serve(link& to) {
        const server& self = server_of(to);
        const u64 node = to.other_end = node_of(to);
        const std::string input = std::exchange(to.unsent, {});
        for (std::string_view rest = input; !rest.empty();) {
            const protocol::frame next = protocol::first_frame(rest, ~u32{0}).value();
            rest.remove_prefix(next.head.frame_bytes());
            if (protocol::request asked; next.read(asked))
                requests.push_back({node, to.id(), asked});
            if (protocol::hello greeting; next.read(greeting)) {
                append(to.received, protocol::welcome{0, 1U << 20, self.admission});
                append_directory(to.received, node, {{1, "n1:1"}, {2, "n2:1"}, {3, "n3:1"}});
            }
            protocol::locate search;
            if (!next.read(search) || search.group == 0) continue;
            locates.emplace_back(node, search.unreachable);
            if (self.node_hangs) continue;
            const error why = self.locate_failure || node == leader
                                  ? self.locate_failure
                                  : error{errc::not_leader, 0, "", leader};
            why ? append(to.received,
                         protocol::reply{search.group, 0, why.detail, why.code, view_of(why.where)})
                : append(to.received, protocol::located{search.group, self.cluster, self.history,
                                                        until, seconds(40)});
        }
    }
};

TEST_CASE_FIXTURE(scripted_servers, "a request carries its number, expiry and remaining time") {
    leader = 3;
    call& first = begin(false, microseconds(1'000'001));
    begin(true, minutes(120));
    begin();
    begin(false, seconds(30), 2);
    run();
    REQUIRE(requests.size() == 4);
    std::ranges::stable_sort(requests, {}, [](const received& each) { return each.asked.group; });
    const auto ids = [&](std::size_t at) {
        const protocol::request& asked = requests.at(at).asked;
        return std::tuple(asked.number, asked.answered, asked.until.ns);
    };
    CHECK((ids(0) == std::tuple(1, 1, 4000) && ids(2) == std::tuple(2, 1, 4000)));
    CHECK((requests[1].asked.is_query && requests[1].asked.number == 0));
    CHECK((requests[3].asked.group == 2 && ids(3) == ids(0)));
    CHECK((requests[0].asked.timeout_ms == 1001 && requests[1].asked.timeout_ms == 3'600'000));

    reply(requests[2]);
    begin();
    run();
    CHECK((ids(4) == std::tuple(3, 1, 5000) && !first.ended));
    reply(requests[0], {}, 6000);
    begin();
    run();
    CHECK((ids(5) == std::tuple(4, 3, 6000) && first.reply == "done"));
    CHECK(router.sent_without_id() == 0);

    locates.clear();
    begin(true, seconds(30), 7);
    run();
    CHECK((locates.size() == 1 && locates[0].first == 3));
}

TEST_CASE_FIXTURE(scripted_servers, "only commands count as sent without a request id") {
    until = {};
    begin();
    begin(true);
    run();
    CHECK((requests.at(0).asked.number == 0 && router.sent_without_id() == 1));
}

TEST_CASE_FIXTURE(scripted_servers, "a reply counts only from the server that has the attempt") {
    warm_up();
    call& pending = begin();
    run();
    received wrong = requests.at(0);
    SUBCASE("another server") { wrong.link_id = link_to(2).id(); }
    SUBCASE("another group") { wrong.asked.group = 2; }
    SUBCASE("another tag") { ++wrong.asked.tag; }
    SUBCASE("the tag of a locate") { wrong.asked.tag = 0; }
    reply(wrong);
    reply(wrong, {errc::not_leader});
    run(milliseconds(500));
    CHECK((!pending.ended && requests.size() == 1 && locates.empty()));
}

TEST_CASE_FIXTURE(scripted_servers, "a lost connection is redialled, and requests keep their ids") {
    leader = 2;
    warm_up();
    for (int each = 0; each < 3; ++each) begin();
    run();
    reply(requests.at(1), {}, 6000);
    until = {7000};
    SUBCASE("a reset") { link_to(2).close({errc::io}); }
    SUBCASE("a corrupt frame") { link_to(2).received.assign(100, 'x'); }
    run();
    REQUIRE((locates.size() == 1 && locates[0] == std::pair(u64{2}, node_id{})));
    REQUIRE(requests.size() == 5);
    CHECK((requests[3].asked.number == 1 && requests[4].asked.number == 3));
    CHECK((requests[3].asked.until.ns == 5000 && requests[4].asked.until.ns == 5000));
}

TEST_CASE_FIXTURE(scripted_servers, "a search tells the servers which leader it cannot reach") {
    warm_up();
    SUBCASE("the leader is down") { servers[1].is_up = false; }
    SUBCASE("the leader is silent") {
        link_to(1).close({errc::io});
        servers[1].is_silent = true;
    }
    leader = 2;
    begin();
    run(milliseconds(600));
    CHECK((requests.at(0).node == 2 && locates.back().second == node_id{1}));
    reply(requests[0]);
    link_to(2).close({errc::io});
    begin();
    run();
    CHECK(locates.back().second == node_id{});
}

TEST_CASE_FIXTURE(scripted_servers, "a retry waits for the later commands, and closes the gaps") {
    warm_up();
    for (int each = 0; each < 3; ++each) begin();
    run();
    const error gap{errc::busy, 0, raftkit::detail::request_errors.previous_pending};
    reply(requests.at(0), {errc::too_large});
    reply(requests.at(1), gap);
    CHECK(requests.size() == 3);
    reply(requests.at(2), gap);
    REQUIRE((requests.size() == 5 && locates.empty()));
    CHECK((requests[3].asked.tag == requests[1].asked.tag && requests[3].asked.number == 4));
    CHECK((requests[3].asked.answered == 4 && requests[4].asked.number == 5));
}

TEST_CASE_FIXTURE(scripted_servers, "queries do not wait for a command that cannot commit") {
    warm_up();
    begin();  // The leader has appended this command, but the followers' disks are full.
    begin(false, milliseconds(300));
    run();
    REQUIRE(requests.size() == 2);
    SUBCASE("the next command is rejected") { reply(requests[1], {errc::busy}); }
    SUBCASE("the next command expires") { run(milliseconds(400)); }
    begin();
    const call& query = begin(true);
    run(milliseconds(200));
    REQUIRE(requests.size() == 3);
    CHECK(requests[2].asked.is_query);

    reply(requests[2], {errc::busy});
    run(milliseconds(200));
    REQUIRE(requests.size() == 4);
    reply(requests[3]);
    CHECK(query.reply == "done");

    reply(requests[0]);
    REQUIRE(requests.size() == 5);
    CHECK_FALSE(requests[4].asked.is_query);
}

TEST_CASE_FIXTURE(scripted_servers, "an expired command is sent again if a successor needs it") {
    warm_up();
    const call &needed = begin(false, milliseconds(100)), &patient = begin();
    const call& last = begin(false, milliseconds(100));
    run(milliseconds(200));
    CHECK(needed.ended.value().code == errc::outcome_unknown);
    CHECK(last.ended.value().code == errc::outcome_unknown);
    link_to(1).close({errc::io});
    run();
    REQUIRE(requests.size() == 5);
    CHECK((requests[3].asked.number == 1 && requests[3].asked.timeout_ms == 29'800));
    CHECK(requests[4].asked.number == 2);
    reply(requests[3]);
    reply(requests[4]);
    CHECK(patient.reply == "done");
    begin();
    run();
    CHECK((requests.at(5).asked.number == 4 && requests[5].asked.answered == 4));
}

TEST_CASE_FIXTURE(scripted_servers, "a rejection for overload is final unless there is doubt") {
    warm_up();
    const call& command = begin();
    run();
    bool is_in_doubt = false;
    SUBCASE("at the first attempt") {}
    SUBCASE("after a lost connection") {
        is_in_doubt = true;
        link_to(1).close({errc::io});
        run();
        locates.clear();
    }
    const std::size_t sent = requests.size();
    reply(requests.back(), raftkit::detail::overload_error);
    run(milliseconds(100));
    CHECK(command.ended.has_value() != is_in_doubt);
    CHECK(requests.size() == sent + u64{is_in_doubt});
    CHECK(locates.empty());
}

// The scripted servers answer each report with `located`, as servers before 0.6 do.
TEST_CASE_FIXTURE(scripted_servers, "a client reports its own rejections at most every 200 ms") {
    warm_up();
    constexpr std::size_t backlog = 100;
    for (std::size_t each = 0; each < backlog; ++each) begin();
    run();
    u64 rejected = 0, reported = 0;
    instant reported_at{};
    const auto run_and_count_reports = [&] {
        run();
        for (const auto& [node, report] : std::exchange(locates, {})) {
            REQUIRE((node == leader && report.value > protocol::rejection_report));
            CHECK(now - std::exchange(reported_at, now) >= milliseconds(200));
            reported += report.value - protocol::rejection_report;
        }
    };
    // The leader completes one command every 20 ms, so the backlog takes two seconds.
    for (std::size_t each = 0; each < backlog; ++each) {
        reply(requests.at(each));
        if (each >= 25 && each < 75) {
            const call& hasty = begin(false, milliseconds(100));
            run_and_count_reports();
            rejected +=
                is_caused_by(hasty.ended.value(), raftkit::detail::request_errors.overloaded);
        }
        run_and_count_reports();
        now = now + milliseconds(20);
    }
    CHECK((rejected == 50 && reported == 50));
    CHECK(requests.size() == backlog);
    for (std::size_t each = 1; each <= backlog; ++each) CHECK(calls[each].reply == "done");
}

TEST_CASE_FIXTURE(scripted_servers, "only the leader's latency lengthens the queue of a client") {
    leader = 2;
    warm_up();
    std::size_t answered = 0;
    // The leader completes one command every 20 ms, which is half of the load.
    const auto queue_after_report_of = [&](u64 node) {
        append(link_to(node).received, protocol::latency_report{1, milliseconds(200)});
        for (int round = 0; round < 200; ++round) {
            begin(false, seconds(1));
            begin(false, seconds(1));
            run(milliseconds(20));
            reply(requests.at(answered++));
        }
        return requests.size() - answered;
    };
    CHECK(queue_after_report_of(1) < 12);
    CHECK(queue_after_report_of(leader) > 18);
}

TEST_CASE_FIXTURE(scripted_servers, "a client does not mistake a full disk for a low capacity") {
    warm_up();
    for (int each = 0; each < 200; ++each) begin(false, seconds(300));
    run();
    // The leader has space for one command every ten seconds.
    bool has_space = false;
    for (int step = 1; step <= 600; ++step) {
        has_space |= step % 100 == 0;
        for (const received& each : std::exchange(requests, {})) {
            const error no_space{errc::busy, 0, "no space", u64(errc::no_space)};
            reply(each, std::exchange(has_space, false) ? error{} : no_space);
        }
        if (step % 100 == 1) begin(false, seconds(300));
        run(milliseconds(100));
    }
    CHECK(std::ranges::count(calls, "done", &call::reply) > 3);
    CHECK(std::ranges::none_of(calls, [](const call& each) { return each.ended && *each.ended; }));
}

TEST_CASE_FIXTURE(scripted_servers, "a held command reports its obstacle after a query succeeds") {
    warm_up();
    begin();
    const call& held = begin(false, milliseconds(500));
    run();
    reply(requests.at(1), {errc::busy, 0, "no space", u64(errc::no_space)});
    begin(true);
    run(milliseconds(100));
    reply(requests.at(2));
    run(milliseconds(400));
    CHECK(held.ended.value().detail == u64(errc::no_space));
}

TEST_CASE_FIXTURE(scripted_servers, "a busy leader is retried after pauses that a success resets") {
    warm_up();
    for (int round = 0; round < 2; ++round) {
        begin();
        run();
        const instant began = now;
        for (int attempt = 0; attempt < 4; ++attempt) {
            const std::size_t sent = requests.size();
            reply(requests.back(), {errc::busy});
            while (requests.size() == sent && now < began + seconds(1)) run(milliseconds(1));
        }
        CHECK((now - began >= milliseconds(75) && now - began <= milliseconds(154)));
        reply(requests.back());
    }
    CHECK(locates.empty());
}

TEST_CASE_FIXTURE(scripted_servers,
                  "each call expires at its own deadline, with its true outcome") {
    warm_up();
    call &late = begin(false, milliseconds(730)), &early = begin(true, milliseconds(310));
    call &waiting = begin_wait(milliseconds(420)), &overdue = begin(false, {});
    run(milliseconds(309));
    CHECK((overdue.ended.value().code == errc::timed_out && requests.size() == 3 && !early.ended));
    run(milliseconds(1));
    CHECK(is_caused_by(early.ended.value(), remote_errors.timed_out));
    run(milliseconds(110));
    CHECK((is_caused_by(waiting.ended.value(), remote_errors.wait_expired) && !late.ended));
    run(milliseconds(310));
    CHECK(is_caused_by(late.ended.value(), remote_errors.no_reply));
    CHECK(late.ended->detail == u64(errc::timed_out));
}

TEST_CASE_FIXTURE(scripted_servers, "a call without a reply moves only if another member leads") {
    warm_up();
    call& pending = begin();
    run(milliseconds(999));
    CHECK(locates.empty());
    run(milliseconds(300));
    CHECK((!locates.empty() && requests.size() == 1));
    leader = 2;
    run(seconds(2));
    REQUIRE((requests.size() == 2 && requests[1].node == 2));
    reply(requests[1], {errc::incompatible});
    CHECK(pending.ended.value().code == errc::outcome_unknown);
    locates.clear();
    run(seconds(3));
    CHECK(locates.empty());
}

TEST_CASE_FIXTURE(scripted_servers, "a leader that keeps replying is not suspected") {
    warm_up();
    for (int each = 0; each < 4; ++each) begin();
    for (std::size_t each = 0; each < 3; ++each) {
        run(milliseconds(900));
        reply(requests.at(each));
    }
    CHECK(locates.empty());
    run(milliseconds(1300));
    CHECK_FALSE(locates.empty());
}

TEST_CASE_FIXTURE(scripted_servers,
                  "a waiting query is sent once, while the client probes its leader") {
    warm_up();
    call& waiting = begin_wait();
    run(milliseconds(3600));
    CHECK((requests.size() == 1 && locates.size() >= 2 && locates.size() <= 3));
    CHECK(std::ranges::all_of(locates, [](const auto& each) { return each.first == 1; }));
    locates.clear();
    reply(requests[0], {errc::timed_out, 0, remote_errors.wait_expired});
    CHECK((requests.size() == 2 && locates.empty()));

    begin();
    run();
    leader = 2;
    reply(requests.at(2), {errc::not_leader, 0, "", 2});
    REQUIRE(requests.size() == 5);
    reply(requests[requests[3].asked.is_query ? 3 : 4]);
    CHECK(waiting.reply == "done");
}

TEST_CASE_FIXTURE(scripted_servers,
                  "an idle route renews its expiry after a quarter of the window") {
    warm_up();
    until = {7000};
    for (const i64 idle_ms : {9999, 10'000}) {
        run(milliseconds(idle_ms));
        begin();
        run();
        CHECK(requests.back().asked.until.ns == (idle_ms == 9999 ? 5000 : 7000));
        reply(requests.back());
    }
}

TEST_CASE("a client limits its calls, and the size of a request") {
    scripted_servers site({.calls_max = 2});
    site.warm_up();
    site.begin().body.assign(1U << 20, 'a');
    auto& oversized = site.begin();
    oversized.body.assign((1U << 20) + 1, 'a');
    CHECK(site.begin().ended.value().code == errc::busy);
    site.run();
    CHECK((oversized.ended.value().code == errc::too_large && site.requests.size() == 1));
    CHECK_FALSE(site.begin().ended);
    CHECK(site.begin().ended);
}

TEST_CASE_FIXTURE(scripted_servers, "a client limits the requests in flight and the unsent bytes") {
    warm_up();
    SUBCASE("the requests") {
        for (int each = 0; each < 16'386; ++each) begin();
        run();
        CHECK(requests.size() == 16'384);
        reply(requests[0]);
        CHECK(requests.size() == 16'385);
    }
    SUBCASE("the bytes") {
        for (int each = 0; each < 5; ++each) begin().body.assign(1U << 20, 'a');
        CHECK(router.advance(now) == now + milliseconds(1));
        CHECK((link_to(1).unsent.size() >> 20) == 4);
    }
}

TEST_CASE("a call fails before its timeout only if every server refuses") {
    for (const errc code : {errc::incompatible, errc::unauthentic}) {
        scripted_servers site;
        site.servers = {{1, {.admission = code}}, {2, {.admission = code}}, {3, {.is_up = false}}};
        auto& pending = site.begin();
        site.run(seconds(2));
        CHECK_FALSE(pending.ended);
        site.servers[3] = {.admission = code};
        site.run(seconds(2));
        CHECK(pending.ended.value().code == code);
    }
}

TEST_CASE("a call that was never sent fails with the most informative obstacle") {
    using server = scripted_servers::server;
    const std::pair<server, errc> by_rank[] = {
        {{.is_up = false}, errc::io},
        {{.locate_failure = {errc::not_member}}, errc::not_member},
        {{.locate_failure = {errc::not_leader}}, errc::not_leader},
        {{.admission = errc::busy}, errc::busy},
        {{.admission = errc::unauthentic}, errc::unauthentic}};
    for (const auto& [higher, lower] : {std::pair(1, 0), {2, 1}, {3, 2}, {4, 2}}) {
        for (u64 position = 1; position <= 3; ++position) {
            scripted_servers site;
            for (u64 id = 1; id <= 3; ++id)
                site.servers[id] = by_rank[id == position ? higher : lower].first;
            auto &soon = site.begin(false, seconds(1)), &late = site.begin(false, seconds(9));
            site.run(seconds(1));
            CHECK(soon.ended.value().code == by_rank[higher].second);
            site.servers[position] = {.is_up = false};
            site.run(seconds(8));
            CHECK(late.ended.value().code == by_rank[lower].second);
        }
    }
}

TEST_CASE_FIXTURE(scripted_servers,
                  "a connection closes after silence, but not while a frame arrives") {
    warm_up();
    const u64 first = link_to(1).id(), second = link_to(2).id();
    servers[1].is_silent = servers[2].is_silent = true;
    std::string frame;
    append(frame, protocol::reply{});
    run(milliseconds(1750));
    CHECK(network.links.contains(first));
    for (std::size_t at = 0; at < 3; ++at) {
        network.links.at(second).received += frame[at];
        run(seconds(1));
    }
    CHECK((!network.links.contains(first) && network.links.contains(second)));
}

TEST_CASE("a client follows a new history only from a provisional one, and never goes back") {
    for (const u64 known : {u64{1}, final_history}) {
        scripted_servers site;
        site.servers[1].history = known;
        site.warm_up();
        const auto is_accepted = [&](u64 cluster, u64 history) {
            site.link_to(1).close({errc::io});
            site.servers[1] = {.cluster = cluster, .history = history};
            const std::size_t sent = site.requests.size();
            site.begin(true, milliseconds(900));
            site.run(milliseconds(900));
            return site.requests.size() != sent;
        };
        CHECK((is_accepted(1, known) && !is_accepted(2, known)));
        CHECK(is_accepted(1, 2) == (known == 1));
        CHECK(is_accepted(1, known) == (known != 1));
    }
}

TEST_CASE("a server of another history gets no call for a new group, unless one was recovered") {
    for (const bool was_recovered : {false, true}) {
        scripted_servers site;
        site.warm_up();
        site.link_to(1).close({errc::io});
        site.servers[1] = {.cluster = was_recovered ? 2U : 1U, .history = final_history + 1};
        auto& known = site.begin(false, milliseconds(100));
        site.run(milliseconds(100));
        CHECK(known.ended.value().code == errc::foreign);
        site.begin(false, seconds(30), 2);
        site.run(milliseconds(100));
        CHECK(site.requests.size() == u64{was_recovered});
        site.link_to(1).close({errc::io});
        site.servers[1] = {};
        site.run(seconds(1));
        CHECK(site.requests.back().asked.group == 2);
    }
}

TEST_CASE_FIXTURE(scripted_servers, "a search waits half a second for a server whose node hangs") {
    servers[1].node_hangs = true;
    leader = 2;
    begin();
    run(milliseconds(10));
    link_to(3).close({errc::io});  // Another server's connection does not affect the search.
    run(milliseconds(489));
    CHECK(locates.size() == 1);
    run(milliseconds(1));
    CHECK(requests.at(0).node == 2);
}

TEST_CASE_FIXTURE(scripted_servers,
                  "a long search redials the servers that no call or route uses") {
    leader = 2;
    begin(true, seconds(30), 2);
    run();
    reply(requests.at(0));
    servers[2].node_hangs = true;
    leader = 1;
    begin();
    run(seconds(1));
    REQUIRE(requests.at(1).node == 1);
    const u64 with_call = link_to(1).id(), with_route = link_to(2).id(), idle = link_to(3).id();
    leader = 0;
    run(seconds(3));
    CHECK(network.links.contains(idle));
    run(seconds(4));
    CHECK((network.links.contains(with_call) && network.links.contains(with_route)));
    CHECK((!network.links.contains(idle) && network.last_id == 4));
}

TEST_CASE_FIXTURE(scripted_servers, "a command in doubt keeps its id, or fails with the history") {
    servers[1].history = 1;
    warm_up();
    call &command = begin(), &query = begin(true);
    run();
    link_to(1).close({errc::io});
    SUBCASE("the next leader offers no request ids") { until = {}; }
    SUBCASE("the history has changed") { servers[1].history = 2; }
    run(milliseconds(100));
    CHECK((!query.ended && requests.back().asked.is_query));
    if (servers[1].history == 2) {
        CHECK(is_caused_by(command.ended.value(), remote_errors.no_reply));
    } else {
        CHECK((requests.at(2).asked.number == 1 && requests[2].asked.until.ns == 5000));
    }
}

TEST_CASE_FIXTURE(scripted_servers, "a command that was rejected drops an id that is not offered") {
    warm_up();
    begin();
    run();
    until = {};
    reply(requests.at(0), {errc::not_leader});
    run(milliseconds(100));
    CHECK(requests.at(1).asked.number == 0);
}

TEST_CASE_FIXTURE(scripted_servers, "a former leader's late replies do not disturb the new route") {
    warm_up();
    for (int each = 0; each < 3; ++each) begin(true);
    run();
    leader = 2;
    reply(requests.at(0), {errc::not_leader, 0, "", 2});
    locates.clear();
    reply(requests.at(1), {}, 9999);
    reply(requests.at(2), {errc::stopped});
    begin();
    run();
    CHECK((requests.size() == 6 && locates.empty() && requests.back().asked.until == until));
}

TEST_CASE_FIXTURE(scripted_servers,
                  "a query stays with its server only during the attempt that runs") {
    warm_up();
    begin(true);
    run();
    reply(requests.at(0), {errc::busy, 0, protocol::still_running.data()});
    leader = 2;
    run(seconds(2));
    REQUIRE(requests.size() == 1);
    reply(requests[0], {errc::not_leader});
    leader = 3;
    run(seconds(2));
    CHECK((requests.size() == 3 && requests.back().node == 3));
}

TEST_CASE_FIXTURE(scripted_servers, "an old obstacle does not explain a later timeout") {
    warm_up();
    begin(true);
    run();
    reply(requests.at(0), {errc::busy});
    run(milliseconds(100));
    begin(false, {});
    run();
    CHECK(calls.back().ended.value().code == errc::busy);
    reply(requests.at(1));
    begin(false, {});
    run();
    CHECK(is_caused_by(calls.back().ended.value(), remote_errors.never_sent));
}

TEST_CASE_FIXTURE(scripted_servers, "queries that expire one after another share their scans") {
    warm_up();
    for (i64 count = 0; count < 20'000; ++count) begin(true, microseconds(10'000 + 5 * count));
    run(milliseconds(105));  // Fails after 2,000 wake-ups.
    const auto is_late = [&](const call& each) {
        return !each.ended && each.deadline + milliseconds(5) < now;
    };
    CHECK(std::ranges::none_of(calls, is_late));
}

TEST_CASE_FIXTURE(scripted_servers, "a waiting query leaves a leader that ignores its probe") {
    warm_up();
    begin_wait();
    run();
    servers[1].node_hangs = true;
    leader = 2;
    run(milliseconds(2600));
    CHECK((requests.size() == 2 && requests.back().node == 2));
}

TEST_CASE_FIXTURE(scripted_servers,
                  "a reply that reads like the notice of a slow query is a reply") {
    warm_up();
    const call& query = begin(true);
    run();
    append(link_to(1).received, protocol::reply{1, requests.at(0).asked.tag, 0, errc::ok,
                                                view_of(protocol::still_running)});
    run();
    CHECK(query.reply == protocol::still_running);
}

// The list of one client, whose application has given it the address "seed:1".
struct known_servers {
    known_servers() { list.add("seed:1", {}); }

    protocol::known_server* find(const std::string& address) {
        return list.find_if([&](const auto& each) { return each.address == address; });
    }
    error deliver(protocol::known_server& server, const std::string& bytes) {
        return list.on_frame(server, protocol::first_frame(bytes, ~u32{0}).value());
    }
    error announce(protocol::known_server& server, u64 self, const protocol::address_map& members) {
        std::string greeting, directory;
        append(greeting, protocol::welcome{});
        append_directory(directory, self, members);
        list.connect(server);
        if (!server.is_ready) REQUIRE_FALSE(deliver(server, greeting));
        return deliver(server, directory);
    }
    // Lets a second pass, in which only the servers that are ready stay connected.
    void pass_second() {
        for (int tick = 0; tick < 4; ++tick) {
            list.find_if([&](protocol::known_server& each) {
                if (!each.is_ready) list.on_closed(each, {errc::io});
                each.silence = {};
                return false;
            });
            list.tick();
        }
    }

    memory_network network;
    protocol::server_list<memory_network> list{network, {}, {}};
    protocol::known_server& seed() { return *find("seed:1"); }
};

TEST_CASE_FIXTURE(known_servers, "a client adds a limited number of valid, distinct addresses") {
    REQUIRE_FALSE(announce(seed(), 1, {{0, "zero:1"}, {1, "alias:1"}, {2, "no port"}, {3, "c:1"}}));
    CHECK((!find("zero:1") && !find("alias:1") && !find("no port") && find("c:1")));
    list.add("c:1", {4});
    for (u64 node = 3; node <= 257; ++node) list.add("n" + std::to_string(node) + ":1", {node});
    CHECK((find("n256:1") && !find("n257:1")));
}

TEST_CASE_FIXTURE(known_servers, "a client forgets only the addresses that no directory lists") {
    REQUIRE_FALSE(announce(seed(), 1, {{1, "seed:1"}, {2, "b:1"}, {3, "c:1"}}));
    const u64 id = find("b:1")->id;
    REQUIRE_FALSE(announce(seed(), 1, {{1, "seed:1"}}));
    pass_second();
    CHECK((find("b:1") && find("c:1")));
    REQUIRE_FALSE(announce(seed(), 1, {{1, "seed:1"}, {2, "b:1"}, {3, "moved:1"}}));
    pass_second();
    CHECK((find("b:1")->id == id && !find("c:1") && find("moved:1")));
    CHECK_FALSE(list.find_if([](const auto& each) { return each.is_extra; }));

    // The members of the confirmed leader's directory stay while the seed leads elsewhere.
    list.confirm(seed());
    REQUIRE_FALSE(announce(seed(), 1, {{1, "seed:1"}, {2, "b:1"}, {4, "d:1"}}));
    list.on_closed(seed(), {errc::io});
    REQUIRE_FALSE(announce(seed(), 2, {{2, "foreign:1"}, {5, "e:1"}}));
    pass_second();
    CHECK((find("b:1") && find("d:1") && !find("moved:1")));
    list.on_closed(seed(), {errc::io});
    CHECK(seed().listed.empty());
    REQUIRE_FALSE(announce(*find("b:1"), 2, {{2, "b:1"}, {4, "d:1"}}));
    pass_second();
    CHECK(find("seed:1"));
}

TEST_CASE_FIXTURE(known_servers,
                  "a new connection greets its server, and has its own time to reply") {
    seed().silence = seconds(2);
    link& first = list.connect(seed());
    std::string expected;
    append(expected, protocol::hello{});
    append(expected, protocol::extension_marker);
    append(expected, protocol::gapless_marker);
    CHECK((first.unsent == expected && first.deadline == never));
    for (int tick = 0; tick < 8; ++tick) list.tick();
    CHECK_FALSE(first.is_closed());
    list.tick();
    CHECK(first.failure().code == errc::timed_out);
}

TEST_CASE_FIXTURE(known_servers, "a member is reached through its most promising address") {
    for (const char* address : {"failed:1", "untried:1", "ready:1"}) list.add(address, {2});
    for (const char* address : {"failed:1", "ready:1"}) list.on_closed(*find(address), {errc::io});
    CHECK(list.of_node({2})->address == "untried:1");
    REQUIRE_FALSE(announce(*find("ready:1"), 2, {}));
    CHECK((list.of_node({2})->address == "ready:1" && !find("ready:1")->failure));
    pass_second();
    CHECK((!find("failed:1") && !find("untried:1") && find("ready:1") && find("seed:1")));
}

TEST_CASE_FIXTURE(known_servers, "a redirect leads to the address that its sender announces") {
    list.add("foreign:1", {});
    REQUIRE_FALSE(announce(*find("foreign:1"), 2, {{2, "foreign:1"}}));
    REQUIRE_FALSE(announce(seed(), 1, {{1, "seed:1"}, {2, "b:1"}}));
    CHECK((!list.redirect_target(seed(), {}) && !list.redirect_target(seed(), {9})));
    CHECK(list.redirect_target(seed(), {2})->address == "b:1");
    list.on_closed(*find("b:1"), {errc::io});
    CHECK(list.redirect_target(seed(), {2})->address == "foreign:1");
    list.add("alias:1", {});
    REQUIRE_FALSE(announce(*find("alias:1"), 2, {{2, "b:1"}}));
    CHECK(list.redirect_target(seed(), {2})->address == "alias:1");
}

TEST_CASE_FIXTURE(known_servers,
                  "a client stops dialling a balancer that leads to one member only") {
    const protocol::address_map members{{1, "seed:1"}, {2, "seed:1"}};
    REQUIRE_FALSE(announce(seed(), 1, members));
    const auto dialled_extra = [&] {
        return list.find_if([](const auto& each) { return each.is_extra && each.connection_id; });
    };
    int duplicates = 0;
    for (int tick = 0; tick < 128; ++tick) {
        seed().silence = {};
        list.tick();
        if (!dialled_extra()) continue;
        ++duplicates;
        REQUIRE(announce(*dialled_extra(), 1, members).code == errc::io);
        list.on_closed(*dialled_extra(), {errc::io});
    }
    CHECK(duplicates == 8);
    list.tick();
    REQUIRE(dialled_extra());
    CHECK_FALSE(announce(*dialled_extra(), 2, members));
    CHECK(list.of_node({2}) == dialled_extra());
    list.on_closed(*dialled_extra(), {errc::io});
    CHECK_FALSE(list.of_node({2}));
}

TEST_CASE_FIXTURE(known_servers, "a client rejects frames that are out of place or malformed") {
    std::string beat, greeting, directory;
    append(beat, protocol::heartbeat{});
    append(greeting, protocol::welcome{7, 0, errc::incompatible, view_of("a\nb")});
    append(directory, protocol::directory{{1}, view_of("\5")});
    CHECK(deliver(seed(), beat).code == errc::corrupt);
    CHECK(to_string(deliver(seed(), greeting)).c_str() == doctest::Contains("\"a?b\" version 7"));
    REQUIRE_FALSE(announce(seed(), 1, {}));
    CHECK_FALSE(deliver(seed(), beat));
    CHECK(deliver(seed(), greeting).code == errc::corrupt);
    CHECK(deliver(seed(), directory).code == errc::corrupt);
}

TEST_CASE("a frame is read only if it is complete, intact and of this protocol's version") {
    std::string bytes;
    append(bytes, protocol::reply{1, 2, 3, errc::ok, view_of("12345678")});
    for (std::size_t at = 0; at < bytes.size(); ++at) {
        CHECK_FALSE(protocol::first_frame(bytes.substr(0, at), 8).value().start);
        std::string changed = bytes + std::string(300, '\0');
        changed[at] = static_cast<char>(changed[at] ^ 1);
        const result<protocol::frame> next = protocol::first_frame(changed, 8);
        protocol::reply answer;
        CHECK((next ? !next->start || !next->read(answer) : next.why().code == errc::corrupt));
    }
    CHECK(protocol::first_frame(bytes, 8).value().start);
    CHECK(protocol::first_frame(bytes, 7).why().code == errc::corrupt);
    for (const bool has_other_kind : {false, true}) {
        encoded_frame encoded;
        raftkit::detail::frame_writer writer(encoded);
        if (!has_other_kind) writer(u64{1});
        writer.seal(has_other_kind ? 9 : protocol::heartbeat::kind, protocol::version);
        protocol::heartbeat beat;
        CHECK_FALSE(protocol::first_frame(as_text(encoded.head_span()), 0).value().read(beat));
    }
    for (const int version : {0x02, 0x42, 0x5f, 0x61}) {
        encoded_frame encoded;
        raftkit::detail::frame_writer(encoded).seal(protocol::heartbeat::kind,
                                                    static_cast<u8>(version));
        CHECK(protocol::first_frame(as_text(encoded.head_span()), 0).why().code ==
              (version >> 5 == 2 ? errc::incompatible : errc::corrupt));
    }
}

}  // namespace router_test
