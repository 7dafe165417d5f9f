// A node protects its state from a custom snapshot store that returns changed bytes.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

#include "support/unchecked_store.hpp"

using namespace node_tests;

namespace {

struct unchecked_host : memory_host<> {
    unchecked::store make_store() const { return {shelf, defects}; }
    unchecked::defects defects;
};

}  // namespace

TEST_CASE("a restart passes over a changed snapshot that its store does not report") {
    single_node<unchecked_host> one;
    one.checks_order = false;
    one.start_all();
    one.elect();
    one.set_many(40);
    one.save(1);
    one.set_many(60);
    one.host.defects.flipped = {one.save(1)};
    const auto values = one.values(1);

    one.start_all();
    one.elect();
    CHECK(one.values(1) == values);
    CHECK(one.heard.damaged == 1);
    CHECK(one.heard.last_failed.why.where ==
          std::string_view(detail::snapshot_errors.verify_digest.where));
}

TEST_CASE("reading a new snapshot back compares it with its digests") {
    single_node<unchecked_host> one;
    one.options.snapshot_verify_published = true;
    one.start_all();
    one.elect();
    one.set_many(40);
    one.host.defects.flips_all = true;
    asked<snapshot_ticket> ticket;
    one.up->snapshot_now(ticket);
    REQUIRE(one.run_until([&] { return ticket.done(); }));
    CHECK(ticket.how.code == errc::corrupt);
    CHECK(one.host.shelf.list()->empty());
}

TEST_CASE("a leader replaces a changed snapshot when a follower rejects it") {
    basic_cluster<unchecked_host> nodes(
        3, [](node_options& options) { options.snapshot_scrub_interval = {}; });
    nodes.start_all();
    const u64 leader = nodes.elect(), lagging = nodes.follower();
    nodes.crash(lagging);
    nodes.set_many(100);
    nodes.save(leader);
    nodes.set_many(200);
    nodes.at(leader).defects.flipped = {nodes.save(leader)};
    REQUIRE(nodes.run_until([&] { return nodes.status(leader).first > index_t{50}; }));

    REQUIRE(nodes.start(lagging));
    REQUIRE(nodes.run_until([&] { return nodes.values(lagging) == nodes.values(leader); }));
    CHECK(std::ranges::count(nodes.at(leader).heard.answers, install_status::corrupt) > 0);
    CHECK(nodes.at(leader).heard.damaged == 1);
}
