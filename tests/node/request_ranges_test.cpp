// Tests commands that arrive together, which the leader appends and a follower forwards as ranges.
// Each command must keep its own timeout, outcome and place.

#include <doctest/doctest.h>

#include <deque>

#include <node/support/keyed_cluster.hpp>

namespace request_range_tests {

using namespace node_tests;
using keyed::client_keyed_increment;
using keyed::keyed_cluster;
using burst = std::deque<client_keyed_increment>;

u64 index_of(const client_keyed_increment& request) {
    REQUIRE(request.reply.size() >= sizeof(u64));
    return load_le<u64>(as_bytes(request.reply).data());
}
void wait_for_all(keyed_cluster& cluster, burst& requests) {
    for (client_keyed_increment& each : requests) (void)cluster.wait_for(each);
}
std::size_t count_of(const burst& requests, errc code) {
    return static_cast<std::size_t>(std::ranges::count_if(
        requests, [code](const auto& each) { return each.how.code == code; }));
}
void submit_own(keyed_cluster& cluster, u64 node, burst& requests, std::size_t count) {
    for (; count > 0; --count)
        cluster.node(node).propose_once(static_cast<proposal&>(requests.emplace_back()));
}
void check_executed_in_order(keyed_cluster& cluster, burst& requests) {
    u64 previous = 0;
    for (client_keyed_increment& each : requests) {
        REQUIRE(cluster.wait_for(each).code == errc::ok);
        CHECK(std::exchange(previous, index_of(each)) < index_of(each));
    }
    CHECK(cluster.count(cluster.other) == 1 + requests.size());
}
void announce_ranges(keyed_cluster& cluster, bool accepted) {
    core::about program = cluster.at(cluster.lead).heard.program;
    program.accepts_request_ranges = accepted;
    cluster.node(cluster.lead).transport().announce_program(program);
    cluster.run(milliseconds(5));
    cluster.at(cluster.lead).heard.notes.clear();
    cluster.at(cluster.other).heard.notes.clear();
}

enum class submission : u8 { plain, own_id, client_id };
constexpr u32 command_bytes_max = 20'000;

// Gives a few requests a property that a range must not ignore, and returns the expected outcome.
errc make_special(client_keyed_increment& request, submission form, instant now, prng& random) {
    switch (random.below(60)) {
        case 0: request.deadline = now - milliseconds(1); return errc::busy;
        case 1: request.cancel_asked = true; return errc::busy;
        case 2:
            request.bytes.resize(command_bytes_max + 1);
            request.command = byte_span(request.bytes);
            return errc::too_large;
        case 3: request.large = buffer::copy_of(std::exchange(request.command, {})); break;
        case 4:
            request.key.number = 0;
            return form == submission::client_id ? errc::invalid_option : errc::ok;
        case 5:
            request.key.settles = true;
            return form == submission::client_id ? errc::stale_session : errc::ok;
        default: break;
    }
    return errc::ok;
}

TEST_CASE("each command of a burst has its own outcome, and the executed ones keep their order") {
    prng random(64);
    for (const bool at_leader : {true, false}) {
        keyed_cluster cluster(
            0, [](node_options& each) { each.command_bytes_max = command_bytes_max; });
        cluster.enable_idempotent_requests();
        auto& node = cluster.node(at_leader ? cluster.lead : cluster.other);
        burst requests;
        std::vector<errc> expected;
        for (auto form = submission::own_id; requests.size() < 1500;) {
            if (random.below(20) == 0)
                form = static_cast<submission>(random.between(at_leader ? 0 : 1, 2));
            auto& request = requests.emplace_back(static_cast<u32>(random.below(400)));
            request.key = cluster.key(requests.size());
            expected.push_back(make_special(request, form, cluster.now, random));
            if (form == submission::plain) node.propose(request);
            if (form == submission::own_id) node.propose_once(static_cast<proposal&>(request));
            if (form == submission::client_id) node.propose_once(request);
        }
        u64 previous = 0;
        for (std::size_t place = 0; place < requests.size(); ++place) {
            CAPTURE(place);
            REQUIRE(cluster.wait_for(requests[place]).code == expected[place]);
            if (expected[place] != errc::ok) continue;
            const u64 index = index_of(requests[place]);
            CHECK(std::exchange(previous, index) < index);
        }
        CHECK(cluster.count(node.status().leader.value) == 1 + count_of(requests, errc::ok));
    }
}

TEST_CASE("a command in a range expires at its own deadline") {
    for (const bool has_id : {false, true}) {
        keyed_cluster cluster;
        cluster.enable_idempotent_requests();
        cluster.cut_off(cluster.lead);
        burst requests(100);
        requests[60].deadline = cluster.now + milliseconds(20);
        requests[70].deadline = instant{} + milliseconds(40);
        requests[70].has_relative_deadline = true;
        auto& leader = cluster.node(cluster.lead);
        for (proposal& each : requests) has_id ? leader.propose_once(each) : leader.propose(each);
        cluster.run(milliseconds(35));
        CHECK(requests[60].how.code == errc::outcome_unknown);
        CHECK(count_of(requests, errc::outcome_unknown) == 1);
        cluster.run(milliseconds(10));
        CHECK(requests[70].how.code == errc::outcome_unknown);
        cluster.cut_off(cluster.lead, false);
        wait_for_all(cluster, requests);
        CHECK(count_of(requests, errc::ok) == 98);
    }
}

TEST_CASE("a forwarded command that expires in a range has an unknown outcome") {
    keyed_cluster cluster;
    cluster.enable_idempotent_requests();
    cluster.at(cluster.lead).heard.drops_extension_messages = true;
    burst requests(100);
    requests[60].deadline = cluster.now + milliseconds(20);
    for (proposal& each : requests) cluster.node(cluster.other).propose_once(each);
    cluster.run(milliseconds(35));
    CHECK(requests[60].how.code == errc::outcome_unknown);
    CHECK(cluster.count(cluster.lead) == 101);
    cluster.at(cluster.lead).heard.drops_extension_messages = false;
    wait_for_all(cluster, requests);
    CHECK(count_of(requests, errc::ok) == 99);
}

TEST_CASE("a forwarded burst ends at the follower's limit on operations") {
    keyed_cluster cluster(0, [](node_options& each) { each.operations_max = 50; });
    cluster.enable_idempotent_requests();
    burst requests;
    submit_own(cluster, cluster.other, requests, 200);
    wait_for_all(cluster, requests);
    CHECK(count_of(requests, errc::ok) == 50);
    CHECK(count_of(requests, errc::busy) == 150);
}

TEST_CASE("a burst ends at the limits of the leader") {
    using adjustment = void (*)(node_options&);
    const adjustment few_operations = [](node_options& each) { each.operations_max = 50; };
    const adjustment few_bytes = [](node_options& each) {
        each.command_bytes_max = 2000;
        each.uncommitted_bytes_max = 50 * 1100;
    };
    for (const adjustment limit : {few_operations, few_bytes}) {
        keyed_cluster cluster(0, limit);
        burst requests;
        while (requests.size() < 200)
            cluster.node(cluster.lead).propose(requests.emplace_back(1024));
        wait_for_all(cluster, requests);
        const std::size_t executed = count_of(requests, errc::ok);
        CHECK(executed >= 50);
        CHECK(executed <= (limit == few_operations ? 50 : 52));
        CHECK(count_of(requests, errc::busy) == requests.size() - executed);
    }
}

TEST_CASE("a leader appends the commands from its first callbacks before it applies the rest") {
    struct repeating_cluster : basic_cluster<memory_host<>> {
        using basic_cluster::basic_cluster;
        std::vector<index_t> last_at_callback;
    };
    struct repeated : set_command {
        explicit repeated(repeating_cluster& cluster) : set_command(1, 1), owner(&cluster) {
            finish = [](operation& done, error, byte_span) noexcept {
                auto& self = static_cast<repeated&>(done);
                auto& leader = self.owner->node(self.owner->leader());
                self.owner->last_at_callback.push_back(leader.status().last);
                self.finish = &end;
                leader.propose(self);
            };
        }
        repeating_cluster* owner;
    };
    repeating_cluster cluster(3);
    cluster.start_all();
    auto& leader = cluster.node(cluster.elect());
    std::deque<repeated> requests;
    while (requests.size() < 1024) leader.propose(requests.emplace_back(cluster));
    REQUIRE(cluster.run_until([&] { return requests.back().ok(); }));
    CHECK(cluster.last_at_callback.back().value - cluster.last_at_callback.front().value == 512);
}

TEST_CASE("a follower forwards ranges only to a leader that accepts them") {
    for (const bool accepted : {true, false}) {
        keyed_cluster cluster;
        cluster.enable_idempotent_requests();
        announce_ranges(cluster, accepted);
        burst requests;
        submit_own(cluster, cluster.other, requests, 1000);
        check_executed_in_order(cluster, requests);
        const std::size_t replies = cluster.at(cluster.lead).heard.notes.size();
        if (accepted) {
            CHECK(cluster.forwarded_by(cluster.other) <= 6);
            CHECK(replies <= 12);
        } else {
            CHECK(cluster.forwarded_by(cluster.other) == 1000);
            CHECK(replies == 1000);
        }
    }
}

TEST_CASE("a range is retried if it or its replies are lost") {
    for (const bool arrives : {true, false}) {
        keyed_cluster cluster;
        cluster.enable_idempotent_requests();
        recorder& sender = cluster.at(arrives ? cluster.lead : cluster.other).heard;
        sender.drops_extension_messages = true;
        burst requests;
        submit_own(cluster, cluster.other, requests, 300);
        cluster.run(milliseconds(50));
        CHECK(cluster.count(cluster.lead) == (arrives ? 301 : 1));
        sender.drops_extension_messages = false;
        check_executed_in_order(cluster, requests);
    }
}

TEST_CASE("a range that an older version rejects is sent again as single requests") {
    keyed_cluster cluster;
    cluster.enable_idempotent_requests();
    announce_ranges(cluster, true);
    recorder& follower = cluster.at(cluster.other).heard;
    follower.drops_extension_messages = true;
    burst requests;
    submit_own(cluster, cluster.other, requests, 20);
    cluster.run(milliseconds(5));
    REQUIRE(!follower.notes.empty());
    const u64 number = std::get<core::pass_ask>(follower.notes.back().body).number;
    // This is the reply of 0.2 to 0.4 to a payload that does not begin with a request id.
    cluster.node(cluster.lead)
        .transport()
        .send_note({{cluster.other},
                    cluster.at(cluster.lead).heard.self.incarnation,
                    core::pass_tell{number, {}, {cluster.lead}, errc::invalid_option, {}}});
    announce_ranges(cluster, false);
    follower.drops_extension_messages = false;
    check_executed_in_order(cluster, requests);
    CHECK(cluster.forwarded_by(cluster.other) == 20);
}

TEST_CASE("a range has a stable encoding, and a truncated one yields only its complete items") {
    detail::range_writer writer;
    writer.add({2}, 7, 500, as_bytes("ab"), as_bytes("c"));
    CHECK(!writer.accepts({2}, 9, 1));
    CHECK(!writer.accepts({3}, 8, 1));
    CHECK(!writer.accepts({2}, 8, core::passed_bytes_max - 22));
    REQUIRE(writer.accepts({2}, 8, core::passed_bytes_max - 23));
    writer.add({2}, 8, 1, {});
    std::string payload;
    writer.flush([&](node_id, u64 number, u32, core::passed_bytes bytes) {
        CHECK(number == (detail::range_bit | 7));
        payload = as_text(bytes.bytes());
    });
    REQUIRE(payload == std::string_view("many\xf4\1\0\0\3\0\0\0abc\1\0\0\0\0\0\0\0", 23));
    for (std::size_t size = 0; size <= payload.size(); ++size) {
        u64 items = 0;
        for (detail::range_reader rest(7, as_bytes(payload).first(size)); rest.has_item();
             rest.next())
            CHECK(rest.number() == 7 + items++);
        CHECK(items == u64{size >= 15} + u64{size == 23});
    }
}

}  // namespace request_range_tests
