// Tests log admission, the proposer and the read coordinator, each without a cluster.
#include <doctest/doctest.h>

#include <raftkit/node/detail/requests/log_admission.hpp>
#include <raftkit/node/detail/requests/proposer.hpp>
#include <raftkit/node/detail/requests/read_coordinator.hpp>

#include <node/support/lone_node.hpp>

using namespace raftkit;
using namespace lone_tests;

namespace {

using admission_type = detail::log_admission<sized_storage, fake_snapshots>;

struct admission_fixture : lone_node {
    sized_storage storage;
    detail::owned<fake_snapshots> snapshots = detail::make_owned<fake_snapshots>();
    admission_type admission{*this, storage, snapshots};
    requests waiting;
    detail::overload_control overload{*this};
    detail::proposer<admission_type, false> proposals{*this, admission, waiting, overload};
};

struct recording_peers {
    static constexpr bool has_extensions = true;
    static core::about own() noexcept { return {}; }
    static u8 protocol_version(node_id) noexcept { return 2; }
    static void flush() noexcept {}
    void send(node_id, const core::note& body) { sent.push_back(body); }
    std::vector<core::note> sent;
};

struct recording_applier {
    void read(operation& reads, index_t at) { served.emplace_back(&reads, at); }
    std::vector<std::pair<operation*, index_t>> served;
};

struct read_fixture : lone_node {
    recording_applier applier;
    recording_peers peers;
    requests waiting;
    detail::read_coordinator<recording_applier, recording_peers> reads{*this, applier, peers,
                                                                       waiting};
};

}  // namespace

TEST_CASE("admission counts the bytes of the current batch, and a shortage requests a snapshot") {
    admission_fixture node;
    node.storage.free_bytes = 100;
    node.admission.add_to_batch(60);
    CHECK(node.admission.has_space_for(40));
    CHECK_FALSE(node.admission.has_space_for(41));
    CHECK(node.space.take_new_rejection());
    CHECK(node.space.is_full([](u64 bytes) { return bytes < 41; }));
    node.admission.begin_batch();
    CHECK(node.admission.has_space_for(100));
}

TEST_CASE("a leader's batch counts twice, because its followers may need more space for it") {
    admission_fixture node;
    node.become_leader();
    node.storage.free_bytes = 100;
    node.admission.add_to_batch(40);
    CHECK(node.admission.has_space_for(20));
    CHECK_FALSE(node.admission.has_space_for(21));
}

TEST_CASE("a full follower removes the entries of an AppendEntries but keeps the heartbeat") {
    admission_fixture node;
    block_pool pool;
    const run entries = entries_of(pool, 1, 3, 1);
    const append_request request = append_of(1, {}, entries.view(), 0);
    CHECK_FALSE(node.admission.trim_if_full(request));
    node.storage.free_bytes = 0;
    const std::optional<append_request> trimmed = node.admission.trim_if_full(request);
    REQUIRE(trimmed);
    CHECK(trimmed->entries.empty());
    CHECK(trimmed->term == request.term);
}

TEST_CASE("a follower without state uses its reserve if the leader neither commits nor offers") {
    admission_fixture node;
    block_pool pool;
    const run entries = entries_of(pool, 1, 3, 1);
    append_request request = append_of(1, {}, entries.view(), 0);
    request.last = {3};
    node.phase = node_phase::needs_install;
    node.space.set_state_shortage({errc::no_space});
    node.now = node.now + node.options.election_timeout_min;
    node.snapshots->busy = true;
    CHECK(node.admission.trim_if_full(request));
    node.snapshots->busy = false;
    CHECK_FALSE(node.admission.trim_if_full(request));
}

TEST_CASE("a full follower does not trim corrupt entries, and the core rejects them") {
    admission_fixture node;
    block_pool pool;
    const run entries = entries_of(pool, 1, 4, 1);
    const run_view view = entries.view();
    view.owner->bytes()[view.offset + 7] = std::byte{0x40};  // Adds 1 GiB to the first length.
    const append_request request = append_of(1, {}, view, 0);
    node.storage.free_bytes = 0;
    CHECK_FALSE(node.admission.trim_if_full(request));
    node.receive(2, request);
    CHECK(node.core->rejected() == 1);
    CHECK_FALSE(node.core->status().last);
}

TEST_CASE("after a rejection for space, a follower accepts only entries that continue its log") {
    admission_fixture node;
    block_pool pool;
    const run stored = entries_of(pool, 1, 3, 1), next = entries_of(pool, 4, 4, 2);
    node.receive(2, append_of(1, {}, stored.view(), 0));
    REQUIRE(node.core->status().last == index_t{3});
    node.storage.free_bytes = 0;
    REQUIRE(node.admission.trim_if_full(append_of(2, {{3}, {1}}, next.view(), 0)));

    // The follower has an entry at index 3, but not the one of term 2 that this request follows.
    node.storage.free_bytes = 1'000'000;
    const auto trimmed = node.admission.trim_if_full(append_of(2, {{3}, {2}}, next.view(), 0));
    REQUIRE(trimmed);
    CHECK(trimmed->entries.empty());
    CHECK(trimmed->previous == log_id{});
    CHECK_FALSE(node.admission.trim_if_full(append_of(2, {{3}, {1}}, next.view(), 0)));
}

TEST_CASE("a batch of proposals asks the storage for space only a few times") {
    admission_fixture node;
    node.become_leader();
    operation batch[100];
    for (operation& each : batch)
        node.proposals.propose_bytes(as_bytes("command"),
                                     node.begin(each, operation::kind::propose));
    CHECK(node.proposals.in_flight().size() == 100);
    CHECK(node.storage.queries < 10);
}

TEST_CASE("a proposal that does not fit is rejected, and the shortage is checked again later") {
    admission_fixture node;
    node.become_leader();
    node.storage.free_bytes = 3;
    operation request;
    node.proposals.propose_bytes(as_bytes("command"),
                                 node.begin(request, operation::kind::propose));
    REQUIRE(node.completed.size() == 1);
    CHECK(node.completed[0].second.code == errc::busy);
    CHECK(node.completed[0].second.detail == u64(errc::no_space));
    const auto fits = [&](u64 bytes) { return node.admission.has_space_for(bytes); };
    CHECK_FALSE(node.space.must_step_down(fits));
    node.now = node.now + seconds(1);
    CHECK(node.space.must_step_down(fits));
    node.storage.free_bytes = 7;
    node.now = node.now + node.options.heartbeat_interval;
    CHECK_FALSE(node.space.must_step_down(fits));
}

TEST_CASE("a follower serves a read at the index in its leader's ReadIndex reply") {
    read_fixture node;
    node.receive(2, append_of(1, {}, {}, 0));
    any_member::read request;
    node.reads.outgoing.collect(node.begin(request, operation::kind::read_anywhere));
    node.reads.flush(true);
    REQUIRE(node.peers.sent.size() == 1);
    const u64 number = std::get<core::read_ask>(node.peers.sent[0]).number;

    node.reads.on_read_index_reply({3}, {number, {8}, {}, errc::ok});  // Node 3 was not asked.
    CHECK(node.applier.served.empty());
    node.reads.on_read_index_reply({2}, {number, {9}, {}, errc::ok});
    REQUIRE(node.applier.served.size() == 1);
    CHECK(node.applier.served[0].second == index_t{9});
    CHECK(node.core->commit() == index_t{});
}

TEST_CASE("a leader rejects ReadIndex requests from non-members and beyond the limit per peer") {
    read_fixture node;
    node.become_leader();
    node.reads.on_read_index_request({9}, {1, false});
    for (u64 number = 1; number <= 33; ++number)
        node.reads.on_read_index_request({2}, {number, false});
    REQUIRE(node.peers.sent.size() == 2);
    CHECK(std::get<core::read_tell>(node.peers.sent[0]).status == errc::not_member);
    CHECK(std::get<core::read_tell>(node.peers.sent[1]).status == errc::busy);
    CHECK(std::get<core::read_tell>(node.peers.sent[1]).number == 33);
}
