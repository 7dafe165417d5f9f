// The admin server's connections and limits, its handlers, and its client. The test plays the node.
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/admin_client.hpp>

#include <doctest/doctest.h>

#include <filesystem>
#include <iterator>
#include <sstream>
#include <thread>

#include <groups/support/hosts.hpp>

#include "support/manual_node.hpp"

namespace admin_service_test {

using namespace remote_support;
using raftkit::detail::admin_handler;
using raftkit::detail::admin_record;
using raftkit::detail::admin_request;
using raftkit::detail::connection;
using testing_support::eventually;
using testing_support::hang_timeout;

// Runs an admin server and its clients on one thread, and keeps the requests that it dispatches.
struct stepped_service {
    struct target {
        void dispatch(admin_request request, admin_handler) const {
            dispatched->push_back(std::move(request));
        }
        std::vector<admin_request>* dispatched;
    };

    stepped_service() {
        std::filesystem::create_directories(directory);
        REQUIRE_FALSE(service.listen(directory, "", {}));
        REQUIRE(clients.open());
    }
    connection& connect(const std::string& text) {
        connection& client =
            clients.adopt(remote::admin_protocol::connect_to_data_socket(directory).value());
        client.output() += text;
        return client;
    }
    void run_until(const auto& condition) {
        REQUIRE(eventually([&] {
            for (int round = 0; round < 4; ++round) {
                service.wake();
                service.step();
                for (connection* each : clients.wait({})) {
                    received[each->id()] += each->input();
                    each->consume(each->input().size());
                }
            }
            return condition();
        }));
    }
    // Sends `text` on a new connection, and returns the output once the server has closed it.
    std::string refusal_of(const std::string& text) {
        const u64 id = connect(text).id();
        run_until([&] { return clients.find(id) == nullptr; });
        return received[id];
    }
    connection& start(const std::string& text) {
        const std::size_t before = requests.size();
        connection& client = connect(text);
        run_until([&] { return requests.size() > before; });
        return client;
    }

    group_tests::hosts places{1};
    std::string directory = places.directory(1);
    std::vector<admin_request> requests;
    raftkit::detail::admin_service service{target{&requests}, {}, seconds(7)};
    raftkit::detail::connection_set clients{{.greeting_timeout = minutes(5)}};
    std::map<u64, std::string> received;
};

TEST_CASE_FIXTURE(stepped_service, "an admin connection runs one complete line at a time") {
    connection& client = start("status\nhello\nsave timeout=1500\nsave timeout=99999999999\nsav");
    client.output() += "e";
    start("status\n");  // The server has now also read the input that arrived earlier.
    REQUIRE((requests.size() == 2 && requests[1].client != requests[0].client));
    requests.pop_back();
    CHECK(requests[0].timeout == seconds(7));
    requests[0].succeed("body");
    run_until([&] { return requests.size() == 2; });
    CHECK(requests[1].timeout == milliseconds(1500));
    requests[1].fail(errc::busy, "a b");
    run_until([&] { return requests.size() == 3; });
    CHECK(requests[2].timeout == minutes(24 * 60));
    requests[2].fail(errc::io, std::string(5000, '\n'));
    run_until([&] { return received[client.id()].ends_with("%0a\n"); });
    CHECK(received[client.id()].starts_with("ok bytes=4\nbodyok bytes=0\nerror code=" +
                                            std::to_string(u64(errc::busy)) + " text=a%20b\n"));
    CHECK(received[client.id()].size() < remote::admin_protocol::line_bytes_max);
    client.output() += "\n";
    run_until([&] { return requests.size() == 4; });
    CHECK(refusal_of(std::string(4096, 'a')).starts_with("refused unknown request"));
}

TEST_CASE_FIXTURE(stepped_service, "at most four admin connections read snapshots") {
    connection& first = start("open\nopen\n");
    for (const char* line : {"open\n", "snapshot\n", "open\n"}) start(line);
    for (const char* line : {"open\n", "snapshot\n"})
        CHECK(refusal_of(line).starts_with("refused 4 others are reading"));
    requests[2].fail(errc::io, "for inspect");
    requests[0].succeed("");
    run_until([&] { return requests.size() == 5; });
    CHECK((requests[0].pin->is_released && !requests[4].pin->is_released));
    CHECK(received[first.id() + 2] == "refused for inspect\n");
    clients.find(first.id() + 2)->output() += "snapshot\n";
    run_until([&] { return requests.size() == 6; });
    CHECK(requests[5].pin == requests[2].pin);

    first.close();
    run_until([&] { return requests[4].pin->is_released; });
    start("open\n");
    service.finish();
    CHECK((requests[1].pin->is_released && requests[1].exchange->server == nullptr));
}

TEST_CASE_FIXTURE(stepped_service,
                  "the requests of closed admin connections count until they end") {
    for (int each = 0; each < 256; ++each) start("save\n").close();
    CHECK(refusal_of("save\n").starts_with("refused too many requests"));
    requests[0].succeed("");
    start("save\n");
}

// Runs admin requests on a scripted leader with a voter, a learner and a pending voter.
struct scripted_admin {
    scripted_admin() {
        node.config.members = {{{1}, member_role::voter, {}, 0, "a:1"},
                               {{2}, member_role::voter, {}, 0, "b:1"},
                               {{3}, member_role::learner, {}, 0, "c:1"}};
        node.config.away = {{{3}, member_role::voter, {}, 0, "c:1"}};
        node.now.role = role_kind::leader;
        node.now.peer_count = 2;
        node.now.peers[0] = {
            {2}, member_role::voter, core::peer_mode::replicating, true, true, {21}, {}, 22};
        node.now.peers[1] = {{3}, member_role::learner, core::peer_mode::probing, true, false, {},
                             {}};
    }
    void start(std::string_view line) {
        exchange->replies.clear();
        const admin_record fields = admin_record::parse(line).value();
        raftkit::detail::find_admin_handler(fields)(node, {fields, hang_timeout, 0, exchange});
        node.poll();
    }
    std::string reply() const {
        return exchange->replies.empty() ? "" : exchange->replies[0].second;
    }
    bool has_replied(std::string_view part) const {
        return reply().find(part) != std::string::npos;
    }
    // Returns whether the status has a record with all the fields of `line`.
    bool reports(const std::string& line) {
        start("status");
        std::istringstream lines(reply());
        for (std::string each; std::getline(lines, each);) {
            std::istringstream words(line);
            const auto is_in_line = [&](const std::string& word) {
                return (" " + each + " ").find(" " + word + " ") != std::string::npos;
            };
            if (std::all_of(std::istream_iterator<std::string>(words), {}, is_in_line)) return true;
        }
        return false;
    }

    manual_node node;
    std::shared_ptr<raftkit::detail::admin_exchange> exchange =
        std::make_shared<raftkit::detail::admin_exchange>();
};

TEST_CASE_FIXTURE(scripted_admin,
                  "the admin status reports each field of the node and its members") {
    node_status& now = node.now;
    now.group = 4, now.cluster = 5, now.history = 6, now.term = {7}, now.level = 2,
    now.commands = 3;
    now.last = {15}, now.stable = {14}, now.commit = {13}, now.applied = {12}, now.snapshot = {11};
    now.digest_at = {10}, now.digest = 31, now.digest_kind = 32, now.snapshot_work.bytes = 33;
    node.config.index = {13};
    CHECK(reports("node id=1"));
    CHECK(
        reports("group id=4 cluster=5 history=6 role=leader term=7 leader=1 level=2 commands=3 "
                "last=15 commit=13 applied=12 snapshot=11 digest_at=10 digest=31 digest_kind=32 "
                "snapshot_progress=33 readiness=ready health=ok leadership_obstacle=starting "
                "snapshot_obstacle=starting configuration=13 changing=0"));
    CHECK((!has_replied("rival") && !has_replied("foreign_peer")));
    CHECK(reports("member id=1 address=a:1 voter=1 responsive=1 match=14"));
    CHECK(reports(
        "member id=2 voter=1 match=21 lag=22 unfit=0 responsive=1 wiped=0 mode=replicating"));
    CHECK((reports("member id=3 voter=0 responsive=0 mode=probing") && reports("pending id=3")));

    now.peers[0].reachable = false;
    now.peers[0].unfit_to_lead = now.peers[1].directory_changed = true;
    CHECK((reports("id=2 responsive=0 unfit=1 wiped=0") && reports("id=3 unfit=0 wiped=1")));
    now.rival = {8}, now.rival_cluster = 9, now.foreign_peer = {6};
    node.config.joint = true;
    CHECK(reports("group rival=8 rival_cluster=9 foreign_peer=6 changing=1"));
    node.config.joint = false;
    node.config.index = {14};
    CHECK(reports("group changing=1"));
    node.config = {};
    CHECK((reports("group id=4") && !reports("member")));
}

TEST_CASE_FIXTURE(scripted_admin,
                  "an admin transfer needs a connected target, and explains a timeout") {
    node.now.peers[1].reachable = false;
    start("transfer id=3");
    CHECK((has_replied("not%20connected") && node.pending.empty()));
    start("transfer id=2");
    REQUIRE(node.pending.at(0)->what == operation::kind::transfer);
    CHECK(static_cast<leadership_transfer*>(node.pending[0])->to == node_id{2});
    node.complete({errc::timed_out});
    CHECK(has_replied("did%20not%20take%20over"));
    for (const errc code : {errc::ok, errc::not_leader}) {
        start("transfer id=1");
        REQUIRE(node.pending.at(0)->what == operation::kind::read);
        node.complete({code});
        CHECK((reply() == "ok bytes=1\n1") == (code == errc::ok));
    }
}

TEST_CASE_FIXTURE(scripted_admin,
                  "an admin request raises the feature level only to the named one") {
    node.now.level = 1;
    for (const u64 level : {u64{0}, u64{1}, u64{core::level_newest}, core::level_newest + u64{1}}) {
        start("raise level=" + std::to_string(level));
        REQUIRE(node.pending.size() == u64{level == 1 || level == core::level_newest});
        if (node.pending.empty()) continue;
        CHECK((node.pending[0]->what == operation::kind::read) == (level == 1));
        node.complete({errc::invalid_change, 0, core::no_majority_answers, 2});
        CHECK(has_replied("no%20quorum:%202%20more"));
    }
}

TEST_CASE("each admin request has its own handler, and needs the ids that it uses") {
    using namespace raftkit::detail;
    const std::pair<const char*, admin_handler> expected[] = {
        {"add id=2", &edit_one_member<member_edit::add>},
        {"address id=2", &edit_one_member<member_edit::set_address>},
        {"promote id=2", &edit_one_member<member_edit::promote>},
        {"remove id=2", &edit_one_member<member_edit::remove>},
        {"replace id=2 old=1", &replace_one_member},
        {"allow id=2", &reject_allowance},
        {"snapshot", &open_for_export},
        {"add", nullptr},
        {"other id=2 old=1", nullptr},
        {"open stale=yes", nullptr},
        {"raise level=new", nullptr},
        {"save timeout=1s", nullptr}};
    for (const auto& each : expected)
        CHECK_MESSAGE((find_admin_handler(admin_record::parse(each.first).value()) == each.second),
                      each.first);
}

TEST_CASE_FIXTURE(scripted_admin, "a backup waits for a quorum unless it may be stale") {
    const raftkit::detail::admin_calls without_store{};
    for (const std::string line : {"open", "open stale=1"}) {
        exchange->replies.clear();
        const auto pin = std::make_shared<raftkit::detail::snapshot_pin>();
        raftkit::detail::open_for_backup(node, {admin_record::parse(line).value(), hang_timeout, 0,
                                                exchange, pin, &without_store});
        node.poll();
        REQUIRE(node.pending.size() == u64{line == "open"});
        if (line == "open") {
            CHECK(node.pending[0]->what == operation::kind::read_anywhere);
            node.complete({errc::timed_out});
        }
        CHECK(has_replied(line == "open" ? "--stale" : "snapshot%20failed"));
    }
}

TEST_CASE_FIXTURE(scripted_admin, "an export is polled, and warns if no quorum has confirmed it") {
    const raftkit::detail::admin_calls without_store{};
    const auto pin = std::make_shared<raftkit::detail::snapshot_pin>();
    const auto poll_export = [&] {
        exchange->replies.clear();
        raftkit::detail::open_for_export(
            node, {admin_record("snapshot"), hang_timeout, 0, exchange, pin, &without_store});
        node.poll();
        return reply();
    };
    node.now.snapshot_work.bytes = 3;
    node.now.snapshot_work.bytes_total = 9;
    for (int each = 0; each < 2; ++each) CHECK(poll_export() == "saving 3 9\n");
    REQUIRE((node.pending.size() == 1 && node.pending[0]->what == operation::kind::read));
    node.complete();
    CHECK(poll_export().starts_with("refused the snapshot failed"));
    for (const u64 leader : {0U, 1U, 2U}) {
        node.now.leader = {leader};
        CHECK(raftkit::detail::stale_snapshot_warning(node.now).starts_with(
            leader == 2 ? "node 1 is a follower of node 2" : "node 1 cannot"));
    }
    node.stop();
    CHECK((pin->is_released && exchange->pins.empty()));
}

TEST_CASE_FIXTURE(scripted_admin, "a failed admin request gets the advice that fits its cause") {
    start("save");
    node.complete({errc::no_space});
    CHECK(has_replied("free%20some%20space"));
    const auto blames_peer = [&](const std::string& line, errc code) {
        exchange->replies.clear();
        raftkit::detail::change_configuration<raftkit::detail::basic_call<operation>>(
            node, {admin_record::parse(line).value(), {}, 0, exchange}, operation::kind::read);
        node.poll();
        node.complete({code});
        return has_replied("does%20not%20respond");
    };
    CHECK((blames_peer("promote id=3", errc::busy) && !blames_peer("promote id=2", errc::busy)));
    CHECK((!blames_peer("add id=3", errc::busy) && !blames_peer("promote id=3", errc::io)));
    CHECK_FALSE(has_replied("quorum"));
    blames_peer("remove id=1", errc::ok);
    CHECK((has_replied("configuration role=none") && node.pending.empty()));
}

TEST_CASE("an admin record keeps every byte of a value") {
    std::string value;
    for (int byte = 0; byte < 256; ++byte) value += static_cast<char>(byte);
    const admin_record sent = admin_record("a").set("b", "replaced").set("c", 7).set("b", value);
    const std::string line = sent.encode();
    CHECK((admin_record::parse(line.substr(0, line.size() - 1)) == sent));
    CHECK((sent.text("b") == value && sent.number("c") == 7 && sent.number("b") == 0));
    CHECK(std::ranges::all_of(
        line, [](char each) { return each == '\n' || (each >= ' ' && each <= '~'); }));
}

TEST_CASE("an admin client tells replies, refusals and unknown outcomes apart") {
    group_tests::hosts places(1);
    const std::string directory = places.directory(1);
    std::filesystem::create_directories(directory);
    raftkit::detail::data_socket_file socket_file;
    raftkit::detail::connection_set server({.greeting_timeout = minutes(5)});
    REQUIRE((server.open() && server.listen(socket_file.listen(directory).value())));
    std::atomic<bool> is_done = false;
    // Sends the field `reply` of each request, and closes after a trailing "!".
    std::thread replying([&] {
        while (!is_done) {
            for (connection* each : server.wait(never)) {
                if (!each->input().ends_with('\n')) continue;
                const std::string_view line = each->input().substr(0, each->input().size() - 1);
                const admin_record asked = admin_record::parse(line).value();
                each->consume(each->input().size());
                each->output() += asked.name == "hello" ? "ok\n" : asked.text("reply");
                if (asked.name == "time") each->output() += asked.text("timeout");
                if (asked.text("reply").ends_with('!')) each->close_after_sending();
            }
        }
    });
    remote::admin_client client(directory);
    const auto answers = [&](const char* reply, errc code, std::string_view text) {
        const remote::admin_reply got =
            client.call(admin_record("a").set("reply", reply), hang_timeout);
        return got.code == code && got.reached && got.text.find(text) != std::string::npos;
    };
    const std::string busy = "error code=" + std::to_string(u64(errc::busy)) + " text=later\n";
    CHECK(answers("ok bytes=3\na\nb", errc::ok, "a\nb"));
    CHECK(answers(busy.c_str(), errc::busy, "later"));
    CHECK(answers("refused no\n", errc::invalid_option, "no"));
    CHECK(answers("ok bytes=2\n!", errc::outcome_unknown, "closed"));
    for (const char* reply : {"error\n", "ok code=1\n", "HTTP/1.1 400\n", "ok bytes=67108865\n"})
        CHECK(answers(reply, errc::outcome_unknown, "malformed"));
    CHECK(client.call(admin_record("time").set("reply", "ok bytes=5\n"), seconds(25)).text ==
          "25000");
    const auto give_up = [] { return false; };
    CHECK(client.call(admin_record("silent"), minutes(60), give_up).code == errc::outcome_unknown);
    is_done = true;
    server.wake();
    replying.join();
}

}  // namespace admin_service_test
