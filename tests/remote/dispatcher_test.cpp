// The server's side of the command protocol. The test plays both the clients and the node.
#include <raftkit/remote/detail/command_dispatcher.hpp>

#include <doctest/doctest.h>

#include <functional>
#include <optional>

#include "support/manual_node.hpp"
#include "support/memory_network.hpp"

namespace dispatcher_test {

using namespace remote_support;
namespace protocol = raftkit::detail::command_protocol;
using protocol::view_of;
using raftkit::detail::clients_of_process;
using raftkit::detail::remote_errors;
using raftkit::detail::served_call;
using link = memory_network::link;
using kind = operation::kind;

// The query "wait:KEY" has no answer until `has_answers` is set. Any other query is the size of its
// reply.
struct service_node : manual_node {
    static const service_node& of(const void* machine) {
        return *static_cast<const service_node*>(static_cast<const manual_node*>(machine));
    }
    static error answer(const void* machine, std::string& bytes, std::optional<std::string>& key) {
        of(machine).while_answering();
        if (!bytes.starts_with("wait:")) {
            bytes.assign(std::stoul(bytes), 'x');
        } else if (!of(machine).has_answers) {
            key = bytes.substr(5);
        }
        return {};
    }

    raftkit::detail::service_calls service{
        [](byte_span text) {
            return as_text(text) == "invalid" ? error{errc::invalid_option} : error{};
        },
        &answer,
        [](const void*, bool if_enabled) { return instant{if_enabled ? 0 : 77}; },
        minutes(3),
        [](byte_span query) { return as_text(query).starts_with("wait:"); },
        [](byte_span text, u32 agreed) { return as_text(text) == "new" && agreed < 2; }};
    bool has_answers = false;
    std::function<void()> while_answering = [] {};
};

// Removes all frames from the output of `client`, and returns those that are a `Message`. The
// messages borrow their bytes until the next call.
template <class Message>
std::vector<Message> take(link& client) {
    static std::string bytes;
    bytes = std::exchange(client.unsent, {});
    std::vector<Message> found;
    for (std::string_view rest = bytes; !rest.empty();) {
        const protocol::frame next = protocol::first_frame(rest, ~u32{0}).value();
        if (Message message; next.read(message)) found.push_back(message);
        rest.remove_prefix(next.head.frame_bytes());
    }
    return found;
}
protocol::reply only_reply(link& client) {
    const std::vector<protocol::reply> all = take<protocol::reply>(client);
    REQUIRE(all.size() == 1);
    return all.front();
}
protocol::address_map addresses_in(const protocol::directory& members) {
    protocol::address_map addresses;
    REQUIRE(typed::binary::decode(members.addresses.bytes(), addresses));
    return addresses;
}

// Serves group 1, which node 1 leads. Its budget for requests is 64 KiB, and for replies 128 KiB.
struct served_script {
    explicit served_script(remote::command_options options = {.request_bytes_max = 70'000,
                                                              .buffered_bytes_max = 256U << 10}) {
        options.advertise = "own:1";
        dispatcher.emplace(network, raftkit::detail::service_id{"test", 4}, options);
        node.options.command_bytes_max = 10;
        node.config.members = {{.id = {1}, .address = "peer1:9"},
                               {.id = {2}, .address = "peer2:9"}};
        node.metadata = {{1, "other=kept:1"}, {2, "test+tls=secure:1 test+plain=0.0.0.0:2"}};
        dispatcher->add(node, node.service);
        step();
    }
    ~served_script() { dispatcher.reset(); }

    void step(duration pause = nanoseconds(1)) {
        network.report_to(*dispatcher, now = now + pause);
        for (service_node* each : {&node, &second_node}) each->poll();
        due = dispatcher->advance(now);
    }
    link& dial(protocol::hello greeting = {1, 2, 4, view_of("test")}, bool has_extensions = true) {
        link& client = network.dial("");
        append(client.received, greeting);
        if (has_extensions) append(client.received, protocol::extension_marker);
        return client;
    }
    link& connect(bool has_extensions = true) {
        link& client = dial({1, 2, 4, view_of("test")}, has_extensions);
        step();
        client.unsent.clear();
        return client;
    }
    void add_second_group() {
        second_node.now.group = 2;
        dispatcher->add(second_node, second_node.service);
        step();
    }
    void send(link& client, const auto& message) {
        append(client.received, message);
        step();
    }
    void command(link& client, std::string_view text, u64 number = 0, u64 answered = 0) {
        send(client, protocol::request{1, ++tag, number, answered, {}, 5000, false, view_of(text)});
    }
    void query(link& client, std::string_view text, u64 group = 1) {
        send(client, protocol::request{group, ++tag, 0, 0, {}, 5000, true, view_of(text)});
    }
    void complete(error why = {}, std::string_view reply = {}) {
        node.complete(why, reply);
        step();
    }
    served_call& oldest_call() { return static_cast<served_call&>(*node.pending.at(0)); }

    service_node node, second_node;
    memory_network network;
    std::optional<protocol::dispatcher<memory_network>> dispatcher;
    instant now{1}, due{};
    u64 tag = 0;
};

TEST_CASE_FIXTURE(served_script, "a server welcomes a client once its greeting is complete") {
    CHECK(due == never);
    link& client = dial();
    const std::string greeting = std::exchange(client.received, {});
    for (const char byte : greeting) {
        client.received += byte;
        step();
    }
    CHECK((!client.is_closed() && client.received.empty() && client.deadline == never));
    link copy = client;
    const protocol::welcome answer = take<protocol::welcome>(copy).at(0);
    CHECK((answer.code == errc::ok && answer.service_version == 4));
    CHECK(answer.request_bytes_max == 70'000);
    CHECK(take<protocol::reply>(copy = client).empty());
    const protocol::directory members = take<protocol::directory>(client).at(0);
    CHECK(members.self == node_id{1});
    CHECK((addresses_in(members) == protocol::address_map{{1, "own:1"}, {2, "peer2:2"}}));
    CHECK(node.metadata[1] == "other=kept:1 test+plain=own:1");
}

TEST_CASE_FIXTURE(served_script,
                  "a server rejects a connection that does not start with a greeting") {
    link& client = network.dial("");
    SUBCASE("another protocol") { client.received.assign(100, 'x'); }
    SUBCASE("another message") { append(client.received, protocol::heartbeat{}); }
    step();
    CHECK((client.is_closed() && take<protocol::welcome>(client).at(0).code == errc::incompatible));
}

TEST_CASE("a server tells a client why it is not admitted, and runs none of its requests") {
    remote::command_options options;
    protocol::hello greeting{1, 2, 4, view_of("test")};
    bool has_extensions = true, is_surplus = false;
    errc expected = errc::incompatible;
    SUBCASE("another name") { greeting.name = view_of("tests"); }
    SUBCASE("an older version") { greeting.service_version = 3; }
    SUBCASE("a newer version") { greeting.service_version = 5; }
    SUBCASE("an unlisted client") {
        options.clients = {"app"};
        expected = errc::unauthentic;
    }
    SUBCASE("the limit on connections") {
        options.connections_max = 1;
        expected = errc::busy;
        SUBCASE("with extensions") {}
        SUBCASE("without extensions") { has_extensions = false; }
        SUBCASE("with another version too") {
            greeting.service_version = 3;
            expected = errc::incompatible;
        }
    }
    SUBCASE("a shortage of descriptors") {
        is_surplus = true;
        expected = errc::busy;
    }
    served_script served(options);
    CHECK(served.connect().is_closed() == !options.clients.empty());
    const u64 rejected = clients_of_process.rejected_connections;
    link& client = served.dial(greeting, has_extensions);
    client.lacks_descriptors = is_surplus;
    served.command(client, "a");
    CHECK((client.is_closed() && served.node.pending.empty()));
    CHECK(clients_of_process.rejected_connections - rejected == u64{expected == errc::busy});
    CHECK(client.unsent.empty() == !has_extensions);
    if (has_extensions) CHECK(take<protocol::welcome>(client).at(0).code == expected);
}

TEST_CASE_FIXTURE(served_script, "a server closes a connection that sends an invalid frame") {
    link& client = connect();
    SUBCASE("a request without a tag") { send(client, protocol::request{.group = 1}); }
    SUBCASE("a server's message") { send(client, protocol::heartbeat{}); }
    SUBCASE("an oversized request") { command(client, std::string(70'001, 'a')); }
    SUBCASE("a corrupt body") {
        append(client.received,
               protocol::request{.group = 1, .tag = 1, .body = view_of("12345678")});
        client.received.back() = '9';
        step();
    }
    CHECK((client.failure().code == errc::corrupt && node.pending.empty()));
}

TEST_CASE_FIXTURE(served_script,
                  "a request reaches the node with its id, and gets the node's reply") {
    link& client = connect();
    send(client, protocol::request{1, 9, 5, 3, {66}, 1500, false, view_of("add")});
    const served_call& call = oldest_call();
    CHECK((call.what == kind::propose_keyed && as_text(call.command) == "add"));
    CHECK((call.key.number == 5 && call.key.answered == 3 && call.key.until == instant{66}));
    CHECK((call.key.in_order && !call.key.settles && call.deadline == now + milliseconds(1500)));
    CHECK(call.key.session == std::string_view("\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0", 16));
    complete({}, "sum");
    const protocol::reply answer = only_reply(client);
    CHECK((answer.group == 1 && answer.tag == 9 && answer.code == errc::ok && answer.value == 77));
    CHECK(as_text(answer.body.bytes()) == "sum");

    send(client, protocol::request{1, 10, 0, 0, {}, ~u32{0}, false, view_of("add")});
    CHECK((oldest_call().what == kind::propose && oldest_call().deadline == now + minutes(60)));
    complete({errc::outcome_unknown, 0, "lost", 6});
    const protocol::reply failure = only_reply(client);
    CHECK((failure.code == errc::outcome_unknown && failure.value == 6));
    CHECK(as_text(failure.body.bytes()) == "lost");

    query(client, "3");
    CHECK(oldest_call().what == kind::read);
    CHECK(clients_of_process.waiting_queries == 0);
    complete();
    const protocol::reply found = only_reply(client);
    CHECK((as_text(found.body.bytes()) == "xxx" && found.value == 77));

    // Once the cluster has rejected a request id, replies offer none until it enables them.
    command(client, "add", 6);
    complete({errc::incompatible, 0, raftkit::detail::request_errors.not_enabled});
    command(client, "add");
    complete();
    CHECK(take<protocol::reply>(client).at(1).value == 0);
}

TEST_CASE_FIXTURE(served_script, "only a client with the extensions gets the subject of an error") {
    for (const bool has_extensions : {false, true}) {
        link& client = connect(has_extensions);
        command(client, "add");
        complete(raftkit::detail::about({errc::io, 0, "failed"}, "file"));
        const protocol::reply answer = only_reply(client);
        CHECK(as_text(answer.body.bytes()) ==
              std::string_view("failed\0file", has_extensions ? 11 : 6));
        CHECK(answer.value == 0);
    }
}

TEST_CASE_FIXTURE(served_script, "a command that the server rejects does not reach the node") {
    link& client = connect();
    protocol::request asked{1, 1, 1, 1, {}, 1000, false, view_of("add")};
    errc expected = errc::not_member;
    SUBCASE("an unknown group") { asked.group = 2; }
    SUBCASE("a node that has just stopped") { node.stop(); }
    SUBCASE("an invalid command") {
        asked.body = view_of("invalid");
        expected = errc::invalid_option;
    }
    SUBCASE("a request id without exactly_once") {
        node.service.request_window = {};
        command(client, "without id");
        complete();
        client.unsent.clear();
        expected = errc::incompatible;
    }
    SUBCASE("a follower") {
        node.now.leader = {2};
        expected = errc::not_leader;
    }
    send(client, asked);
    const protocol::reply answer = only_reply(client);
    CHECK((answer.code == expected && answer.group == asked.group && node.pending.empty()));
    CHECK(answer.value == (expected == errc::not_leader ? 2 : 0));
}

TEST_CASE_FIXTURE(served_script, "the successors of a rejected command are not logged") {
    link& client = connect();
    const auto is_submitted = [&](std::string_view text, u64 number, u64 answered = 1) {
        command(client, text, number, answered);
        if (node.pending.empty()) return false;
        complete(text == "large, but accepted" ? error{} : error{errc::stopped});
        return true;
    };
    CHECK((is_submitted("first", 5) && is_submitted("0123456789", 6)));
    CHECK((is_submitted("next", 7) && !is_submitted("gap", 9) && !is_submitted("next", 10)));
    CHECK(as_text(take<protocol::reply>(client).back().body.bytes()) ==
          raftkit::detail::request_errors.previous_pending.where);
    CHECK((is_submitted("retry", 10) && is_submitted("retry", 8) && is_submitted("skip", 20, 20)));
    query(client, "000000000001");  // A long query says nothing about the limit on commands.
    complete();
    u64 number = 20;
    for (const std::string_view doomed : {"invalid", "new", "01234567890"}) {
        CHECK(is_submitted(doomed, ++number) == (doomed != "invalid"));
        CHECK((!is_submitted("next", number + 1) && is_submitted("without id", 0)));
        CHECK(is_submitted("retry", ++number));
    }
    CHECK((is_submitted("without id", 0) && !is_submitted("gap", number + 2)));
    CHECK(is_submitted("new", number += 5));
    node.now.commands = 2;
    CHECK((is_submitted("new", number) && is_submitted("next", ++number)));
    CHECK(is_submitted("large, but accepted", 0));
    CHECK((is_submitted("01234567890", ++number) && is_submitted("next", ++number)));
}

TEST_CASE_FIXTURE(served_script, "a client that leaves no gaps may skip its executed commands") {
    link& client = connect();
    send(client, protocol::gapless_marker);
    CHECK(client.unsent.empty());
    const auto is_submitted = [&](std::string_view text, u64 number) {
        command(client, text, number, 1);
        if (node.pending.empty()) return false;
        complete();
        return true;
    };
    CHECK((is_submitted("first", 1) && is_submitted("skip", 3) && is_submitted("skip", 7)));
    CHECK((!is_submitted("invalid", 8) && !is_submitted("next", 9) && !is_submitted("skip", 11)));
    CHECK((is_submitted("retry", 8) && is_submitted("skip", 11)));
}

TEST_CASE_FIXTURE(served_script, "a locate is a read, and its answer describes the group") {
    link& client = connect();
    node.now.cluster = 11;
    node.now.history = 12;
    send(client, protocol::locate{1, {1}});
    CHECK((oldest_call().what == kind::read && oldest_call().deadline == now + seconds(10)));
    complete();
    const protocol::located leader = take<protocol::located>(client).at(0);
    CHECK((leader.group == 1 && leader.cluster == 11 && leader.history == 12));
    CHECK((leader.until == instant{77} && leader.window == minutes(3)));
    send(client, protocol::locate{0, {}});
    CHECK(only_reply(client).code == errc::not_member);
}

TEST_CASE_FIXTURE(served_script, "only a ready leader with a backlog skips the read of a locate") {
    link& client = connect();
    node.now.load.limited_by = node_load::bottleneck::apply;
    kind expected = kind::read;
    SUBCASE("a leader with a backlog") { expected = kind::read_stale; }
    SUBCASE("a leader without a backlog") { node.now.load = {}; }
    SUBCASE("a leader that is not ready") { node.now.readiness = node_readiness::state::no_leader; }
    SUBCASE("a follower with a backlog") { node.now.leader = {2}; }
    send(client, protocol::locate{1, {}});
    CHECK(oldest_call().what == expected);
    complete();
    CHECK(take<protocol::located>(client).size() == 1);
    query(client, "3");
    CHECK(oldest_call().what == kind::read);
}

TEST_CASE_FIXTURE(served_script,
                  "a report of rejections reaches its node, which tells its latency") {
    add_second_group();
    second_node.inbox->set_commit_latency(milliseconds(70));
    link& client = connect();
    send(client, protocol::locate{1, {protocol::rejection_report + 7}});
    send(client, protocol::locate{1, {protocol::rejection_report + 1}});
    send(client,
         protocol::locate{2, {protocol::rejection_report + protocol::reported_rejections_max}});
    send(client, protocol::locate{3, {protocol::rejection_report + 1}});  // It is not served.
    CHECK(node.inbox->take_rejections() == 8);
    CHECK(second_node.inbox->take_rejections() == protocol::reported_rejections_max);
    CHECK((node.pending.empty() && second_node.pending.empty()));
    const auto answers = take<protocol::latency_report>(client);
    REQUIRE(answers.size() == 3);
    CHECK((answers[0].group == 1 && answers[0].latency == duration{}));
    CHECK((answers[2].group == 2 && answers[2].latency == milliseconds(70)));
    CHECK(!client.is_closed());
}

TEST_CASE_FIXTURE(served_script, "a server holds a locate until it has news for the client") {
    link& client = connect();
    for (const node_id leader : {node_id{}, node_id{2}}) {
        const auto is_released_by = [&](const auto& change) {
            node.now.leader = leader;
            node.now.removed = false;
            node.now.readiness = node_readiness::state::no_leader;
            send(client, protocol::locate{1, {2}});
            step(milliseconds(199));
            REQUIRE((node.pending.empty() && due == now + milliseconds(1)));
            change();
            step();
            if (node.pending.empty()) return false;
            complete({errc::not_leader});
            return true;
        };
        REQUIRE(is_released_by([&] { now = now + milliseconds(1); }));
        REQUIRE(is_released_by([&] { node.now.leader = {1}; }));
        REQUIRE(is_released_by([&] { node.now.leader = {3}; }));
        REQUIRE(is_released_by([&] { node.now.removed = true; }));
        REQUIRE(is_released_by([&] { node.now.readiness = node_readiness::state::not_added; }));
        REQUIRE(is_released_by([&] { node.now.readiness = node_readiness::state::not_member; }));
    }
    node.now.readiness = node_readiness::state::no_leader;
    client.unsent.clear();
    send(client, protocol::locate{1, {2}});
    node.stop();
    step();
    CHECK(only_reply(client).code == errc::not_member);
}

TEST_CASE_FIXTURE(served_script, "a server sends heartbeats, and a directory when it changes") {
    link &client = connect(), &blocked = connect();
    append(blocked.unsent, protocol::directory{});
    step(milliseconds(199));
    CHECK((client.unsent.empty() && due <= now + milliseconds(1)));
    step(milliseconds(1));
    CHECK(take<protocol::heartbeat>(client).size() == 1);
    CHECK(take<protocol::heartbeat>(blocked).empty());
    step(milliseconds(200));
    CHECK(take<protocol::directory>(client).empty());

    node.config.members.back().id = {3};
    node.metadata[3] = "test+plain=third:3";
    SUBCASE("at the next tick") { step(milliseconds(200)); }
    SUBCASE("when a client looks for the leader") {
        send(client, protocol::locate{1});
        step();
    }
    SUBCASE("when it names an unknown leader") {
        query(client, "1");
        complete({errc::not_leader, 0, "", 3});
    }
    CHECK((addresses_in(take<protocol::directory>(client).at(0)) ==
           protocol::address_map{{1, "own:1"}, {3, "third:3"}}));
}

TEST_CASE_FIXTURE(served_script, "each request goes to the node of its group") {
    add_second_group();
    link& client = connect();
    for (const u64 group : {1U, 2U, 2U, 1U, 2U})
        append(client.received, protocol::request{group, ++tag, 0, 0, {}, 1, false, view_of("a")});
    step();
    CHECK((node.pending.size() == 2 && second_node.pending.size() == 3));
    second_node.complete();
    step();
    const protocol::reply answer = only_reply(client);
    CHECK((answer.group == 2 && answer.tag == 2));

    // Every group is refreshed, and the addresses of a group that has stopped are withdrawn.
    second_node.config.members = {{.id = {7}, .address = "peer7:9"}};
    second_node.metadata[7] = "test+plain=seventh:7";
    node.stop();
    step(milliseconds(200));
    CHECK((addresses_in(take<protocol::directory>(client).at(0)) ==
           protocol::address_map{{7, "seventh:7"}}));
}

TEST_CASE_FIXTURE(served_script, "a server stops reading from a client that has used its share") {
    link& client = connect();
    for (int each = 0; each < 40; ++each) command(client, "");
    CHECK((node.pending.size() == 32 && client.is_paused));
    complete();
    step();
    CHECK(node.pending.size() == 32);
    while (!node.pending.empty()) complete();
    CHECK((take<protocol::reply>(client).size() == 40 && !client.is_paused));

    client.unsent.assign(1U << 20, '\0');
    query(client, "1");
    CHECK((node.pending.empty() && client.is_paused));
    client.unsent.pop_back();
    step();
    CHECK((node.pending.size() == 1 && !client.is_paused));
}

TEST_CASE_FIXTURE(served_script, "a server whose budget is used up still admits a modest request") {
    link &greedy = connect(), &other = connect();
    const u64 rejected = clients_of_process.rejected_calls;
    command(greedy, std::string(64U << 10, 'a'));
    command(other, std::string(16U << 10, 'a'));
    CHECK(as_text(only_reply(other).body.bytes()) == remote_errors.overloaded.where);
    CHECK(clients_of_process.rejected_calls == rejected + 1);
    command(other, std::string((16U << 10) - 1, 'a'));
    CHECK(node.pending.size() == 2);
    while (!node.pending.empty()) complete();
    command(other, std::string(64U << 10, 'a'));
    CHECK(node.pending.size() == 1);
}

TEST_CASE_FIXTURE(served_script, "commands wait while their expected replies exceed the budget") {
    link& first = connect();
    command(first, "a");
    complete({}, std::string(20'000, 'x'));
    first.unsent.clear();
    link* client = &first;
    SUBCASE("the client has received such a reply") {}
    SUBCASE("the client is new") { client = &connect(); }
    for (int each = 0; each < 30; ++each) command(*client, "a");
    CHECK((node.pending.size() == 4 && client->is_paused));
    for (int delivered = 0; delivered < 30;) {
        REQUIRE(!node.pending.empty());
        while (!node.pending.empty()) complete({}, std::string(20'000, 'x'));
        for (const auto& each : take<protocol::reply>(*client)) {
            REQUIRE(each.code == errc::ok);
            ++delivered;
        }
        step();
    }
    CHECK((!client->is_paused && dispatcher->port().replies.used == 0));

    for (int each = 0; each < 120; ++each) command(*client, "a"), complete();
    client->unsent.clear();
    for (int each = 0; each < 30; ++each) command(*client, "a");
    CHECK(node.pending.size() == 30);
}

TEST_CASE_FIXTURE(served_script,
                  "the reply to a command is dropped only beyond buffered_bytes_max") {
    link &slow = connect(), &other = connect();
    for (link* each : {&slow, &slow, &slow, &slow, &slow, &other}) command(*each, "a");
    const auto outcome = [&](const link& client, std::size_t bytes) {
        complete({}, std::string(bytes, 'x'));
        link copy = client;
        return take<protocol::reply>(copy).back().code;
    };
    const u64 rejected = clients_of_process.rejected_calls;
    CHECK((outcome(slow, 100'000) == errc::ok && outcome(slow, 110'000) == errc::ok));
    CHECK(outcome(slow, 50'000) == errc::ok);
    CHECK((outcome(slow, 5000) == errc::reply_lost && outcome(slow, 512) == errc::ok));
    CHECK(outcome(other, 100'000) == errc::ok);
    CHECK(clients_of_process.rejected_calls == rejected + 1);
    other.unsent.clear();
    slow.unsent.clear();
    command(slow, "a");
    slow.close({errc::io});
    step();
    complete({}, std::string(513, 'x'));
    CHECK(dispatcher->port().replies.used == 0);
    CHECK(dispatcher->port().clients == 1);
}

TEST_CASE_FIXTURE(served_script, "a query is rejected while the budget for replies is used up") {
    link &slow = connect(), &other = connect();
    const auto outcome = [&](link& client, std::size_t bytes) {
        query(client, std::to_string(bytes));
        complete();
        link copy = client;
        return take<protocol::reply>(copy).back().code;
    };
    CHECK((outcome(slow, 70'000) == errc::ok && outcome(slow, 1) == errc::busy));
    CHECK(outcome(other, 70'000) == errc::ok);
    link& third = connect();
    CHECK((outcome(third, 512) == errc::ok && outcome(third, 513) == errc::busy));
    slow.unsent.clear();
    other.unsent.clear();
    CHECK(outcome(slow, 1000) == errc::ok);
}

TEST_CASE("one client's backlog of replies is limited even if the budget is large") {
    served_script served({.buffered_bytes_max = u64{1} << 40});
    link& client = served.connect();
    for (const bool is_query : {false, true}) {
        for (const u64 excess : {0U, 1U}) {
            is_query ? served.query(client, "1") : served.command(client, "a");
            std::atomic<u64>& backlog = served.oldest_call().sender->reply_bytes;
            const u64 pretended = (is_query ? 8U << 20 : 64U << 20) + excess;
            backlog += pretended;
            served.complete({}, std::string(513, 'x'));
            backlog -= pretended;
            CHECK((only_reply(client).code == errc::ok) == (excess == 0));
        }
    }
}

TEST_CASE("commands wait well before one client's backlog would cost it a reply") {
    served_script served({.buffered_bytes_max = u64{1} << 40});
    link& client = served.connect();
    served.command(client, "a");
    served.complete({}, std::string(1U << 20, 'x'));
    client.unsent.clear();
    for (int each = 0; each < 100; ++each) served.command(client, "a");
    CHECK(served.node.pending.size() == 33);
}

TEST_CASE_FIXTURE(served_script, "a waiting query runs again only for its own group and key") {
    add_second_group();
    link& client = connect();
    for (const char* text : {"wait:a", "wait:a", "wait:b"}) query(client, text), complete();
    const auto woken_by = [&](service_node& source, std::optional<std::string_view> key) {
        source.signal(key ? &*key : nullptr);
        step();
        const std::size_t count = node.pending.size();
        while (!node.pending.empty()) {
            CHECK(oldest_call().what == kind::read_stale);
            complete();
        }
        return count;
    };
    CHECK(woken_by(second_node, "a") + woken_by(second_node, {}) + woken_by(node, "c") == 0);
    CHECK((woken_by(node, "a") == 2 && woken_by(node, "b") == 1 && woken_by(node, {}) == 3));
    CHECK(client.unsent.empty());
    node.has_answers = true;
    CHECK(woken_by(node, {}) == 3);
    CHECK(take<protocol::reply>(client).size() == 3);
    CHECK(clients_of_process.waiting_queries == 0);
}

TEST_CASE_FIXTURE(served_script, "a waiting query ends with its timeout, leader or server") {
    link& client = connect();
    query(client, "wait:a");
    complete();
    step(milliseconds(4000));
    REQUIRE((take<protocol::reply>(client).empty() && clients_of_process.waiting_queries == 1));
    SUBCASE("the timeout") {
        step(seconds(1));
        CHECK(as_text(only_reply(client).body.bytes()) == remote_errors.wait_expired.where);
    }
    SUBCASE("the leader") {
        node.now.leader = {2};
        SUBCASE("at the next tick") { step(milliseconds(200)); }
        SUBCASE("before it runs again") { node.signal(nullptr), step(); }
        step();
        CHECK((node.pending.empty() && only_reply(client).code == errc::not_leader));
    }
    SUBCASE("the server") { dispatcher.reset(); }
    CHECK(clients_of_process.waiting_queries == 0);
}

TEST_CASE_FIXTURE(served_script, "the queries of a client that has left neither run nor wait") {
    link& client = connect();
    const u64 connections = clients_of_process.connections;
    query(client, "wait:a");
    complete();
    query(client, "1");
    client.close({errc::io});
    step();
    CHECK(clients_of_process.connections == connections - 1);
    node.while_answering = [] { FAIL_CHECK("the query has run"); };
    complete();
    CHECK(due != never);
    step(milliseconds(200));
    CHECK((clients_of_process.waiting_queries == 0 && due == never));
}

TEST_CASE_FIXTURE(served_script, "waiting queries have a budget of their own") {
    link& client = connect();
    const u64 rejected = clients_of_process.rejected_calls;
    for (int round = 0; round < 2; ++round) {
        for (int each = 0; each < 33; ++each) query(client, "wait:a");
        CHECK((node.pending.size() == 32 && only_reply(client).code == errc::too_large));
        command(client, "wait:a");
        CHECK(node.pending.size() == 33);
        while (!node.pending.empty()) complete({errc::stopped});
        for (int each = 0; each < 2; ++each) query(client, "wait:a"), complete({errc::stopped});
        query(client, "1", 9);
        CHECK(clients_of_process.waiting_queries == 0);
        client.unsent.clear();
    }
    CHECK(clients_of_process.rejected_calls == rejected + 2);
}

TEST_CASE_FIXTURE(served_script, "a client learns that its query has blocked the node for a tick") {
    for (const bool has_extensions : {true, false}) {
        link& client = connect(has_extensions);
        node.while_answering = [&] {
            step(milliseconds(200));
            CHECK(take<protocol::reply>(client).empty());
            step(milliseconds(200));
            const std::vector<protocol::reply> notices = take<protocol::reply>(client);
            REQUIRE(notices.size() == u64{has_extensions});
            if (!has_extensions) return;
            CHECK((notices[0].tag == tag && notices[0].code == errc::busy));
            CHECK(as_text(notices[0].body.bytes()) == protocol::still_running);
        };
        query(client, "1");
        complete();
        for (int tick = 0; tick < 2; ++tick) step(milliseconds(200));
        CHECK(only_reply(client).code == errc::ok);
    }
}

TEST_CASE(
    "the groups on an event loop share its slice, and a group with an apply thread does not") {
    for (const bool off_loop : {false, true}) {
        served_script served;
        served.second_node.options.apply_off_loop = off_loop;
        served.add_second_group();
        served.dispatcher->port().clock = []() noexcept {
            static instant time{};
            return time = time + raftkit::detail::query_slice;
        };
        link& client = served.connect();
        served.query(client, "1");
        served.complete();
        served.query(client, "1", 2);
        served.second_node.complete();
        for (int each = 0; each < 2; ++each) served.step();
        CHECK(take<protocol::reply>(client).size() == (off_loop ? 2 : 1));
        CHECK(served.second_node.pending.size() == (off_loop ? 0 : 1));
    }
}

TEST_CASE_FIXTURE(served_script, "postponed queries run in the order of their clients' used time") {
    static duration query_time;
    dispatcher->port().clock = []() noexcept {
        static instant time{};
        return time = time + query_time;
    };
    link &slow = connect(), &quick = connect();
    for (link* each : {&slow, &quick}) {
        query_time = milliseconds(each == &slow ? 3 : 1);
        query(*each, "1");
        const auto sender = oldest_call().sender;
        complete();
        CHECK((sender->query_ns == query_time.ns && sender->all_queries_ns == query_time.ns));
    }
    for (link* each : {&slow, &slow, &quick, &quick, &quick}) query(*each, "1");
    for (int each = 0; each < 5; ++each) node.complete();
    for (int each = 0; each < 2; ++each) step();
    std::string order;
    for (operation* each : node.pending)
        order += std::to_string(static_cast<served_call*>(each)->tag);
    CHECK(order == "35674");
}

TEST_CASE_FIXTURE(served_script,
                  "a turn that ends with a waiting query wakes the server's thread") {
    link& client = connect();
    query(client, "wait:a");
    complete();
    node.signal(nullptr);
    for (int each = 0; each < 2; ++each) step();
    node.complete();
    CHECK((dispatcher->port().completed.take() == std::vector<served_call*>{nullptr}));
}

TEST_CASE("a server that is destroyed frees its calls, and withdraws from the process's totals") {
    const auto totals = [] {
        return std::pair<u64, u64>(clients_of_process.servers, clients_of_process.connections);
    };
    const auto before = totals();
    served_script served;
    link& client = served.connect();
    CHECK((totals() == std::pair(before.first + 1, before.second + 1)));
    for (const char* text : {"wait:a", "1", "wait:b", "1"}) served.query(client, text);
    const std::weak_ptr sender = served.oldest_call().sender;
    for (int each = 0; each < 2; ++each) served.node.complete();
    served.dispatcher.reset();
    for (int each = 0; each < 2; ++each) served.node.complete();
    CHECK((sender.expired() && totals() == before));
}

TEST_CASE("half of a budget is open to every client, and the other half is divided evenly") {
    raftkit::detail::byte_budget budget{100};
    const auto admits = [&](u64 used, u64 own) {
        budget.used = used;
        return budget.admits(own, 5);
    };
    CHECK((admits(49, 49) && !admits(50, 10) && admits(50, 9) && admits(99, 9) && !admits(100, 0)));
}

struct lane_client {
    u64 connection_id = 0;
    i64 query_ns = 0, all_queries_ns = 0;
    bool is_gone = false;
};
struct lane_call {
    std::shared_ptr<lane_client> sender;
    u64 place = 0, turn = 0;
};
struct scripted_lane : raftkit::detail::query_lane<lane_call, lane_client> {
    void add(const std::shared_ptr<lane_client>& sender, u64 place = 0) {
        enqueue(std::make_unique<lane_call>(lane_call{sender, place}));
    }
    // Runs a turn, and returns the digit of each query's client.
    std::string run_turn() {
        calls.clear();
        begin_turn(calls);
        std::string order;
        for (const auto& each : calls) {
            order += std::to_string(each->sender->connection_id);
            each->sender->all_queries_ns += each->sender->query_ns;
            CHECK(leave_turn() == (order.size() == calls.size()));
        }
        return order;
    }

    std::vector<std::unique_ptr<lane_call>> calls;
    std::shared_ptr<lane_client> slow = std::make_shared<lane_client>(lane_client{1, 25}),
                                 quick = std::make_shared<lane_client>(lane_client{2, 10});
};

TEST_CASE_FIXTURE(scripted_lane, "a turn favours the client that has used less time") {
    quick->all_queries_ns = seconds(100).ns;  // The time before its first turn does not count.
    for (const u64 place : {3U, 1U, 2U}) add(slow, place), add(quick, place);
    CHECK(run_turn() == "122211");
    CHECK((calls[1]->place == 1 && calls[3]->place == 3));
    for (int each = 0; each < 6; ++each) add(quick);
    add(slow);
    CHECK(run_turn() == "2222212");

    // An idle client keeps at most a second of its debt.
    slow->all_queries_ns += seconds(100).ns;
    quick->query_ns = milliseconds(600).ns;
    for (int each = 0; each < 3; ++each) add(quick);
    add(slow);
    CHECK(run_turn() == "2212");
}

TEST_CASE_FIXTURE(scripted_lane, "a new client gets no credit for the time that others have used") {
    for (int turn = 0; turn < 10; ++turn) add(slow), run_turn();
    for (int each = 0; each < 4; ++each) add(quick);
    add(slow);
    CHECK(run_turn() == "22212");
    quick->is_gone = true;
    add(slow);
    run_turn();
    CHECK(quick.use_count() == 1);
}

TEST_CASE_FIXTURE(scripted_lane, "a turn has one slice and at most 512 queries, and none overlap") {
    for (int each = 0; each < 513; ++each) add(quick);
    begin_turn(calls);
    CHECK((calls.size() == 512 && has_queued()));
    CHECK(may_run(0));
    spend(raftkit::detail::query_slice);
    CHECK((!may_run(0) && may_run(calls[0]->turn)));
    spend(raftkit::detail::query_slice);
    CHECK_FALSE(may_run(calls[1]->turn));
    for (int each = 0; each < 512; ++each) {
        begin_turn(calls);
        REQUIRE(calls.size() == 512);
        leave_turn();
    }
    begin_turn(calls);
    CHECK((calls.size() == 513 && !has_queued() && may_run(calls.back()->turn)));
}

}  // namespace dispatcher_test
