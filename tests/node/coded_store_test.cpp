// Nodes whose stores keep other bytes than they are given: encrypted, or shared by snapshots. They
// save, ship, install and start as from plain files.

#include <raftkit/policy/codec/chain.hpp>
#include <raftkit/policy/codec/sealed.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/deduplicating.hpp>

#include <node/support/shelf_trio.hpp>
#include <support/paper_cipher.hpp>

using namespace node_tests;

namespace {

struct sealed_shelf {
    using machine_t = testing::register_map;
    using codec_t = codec::chain<codec::zero_runs, codec::sealed<paper_cipher>>;
    using store_t = coded<plain_shelf::store_t, codec_t>;
    static store_t on(testing::sim_disk& disk) { return store_t(plain_shelf::on(disk)); }
};
struct pooled_shelf {
    using machine_t = testing::register_map;
    using store_t = deduplicating<testing::sim_files>;
    static store_t on(testing::sim_disk& disk) {
        return store_t("snap", {64, 256, 1024}, disk.files());
    }
};

template <class Trio>
void lives() {
    Trio c;
    const u64 slow = c.far_behind();
    c.start(slow);
    REQUIRE(c.run_until([&] { return c.level(slow); }));
    CHECK(c.at(slow).heard.restored == 1);
    const u64 led = c.leader();
    c.write(50);
    (void)c.save(led);
    c.start(led);
    REQUIRE(c.run_until([&] { return c.leader() != 0 && c.level(led); }));
    CHECK(c.at(led).heard.restored == 1);
}

}  // namespace

TEST_CASE("a cluster on encrypted snapshots saves, ships and starts from them") {
    lives<trio_with<sealed_shelf>>();
}

TEST_CASE("a cluster whose snapshots share chunks saves, ships and starts from them") {
    lives<trio_with<pooled_shelf>>();
}

TEST_CASE("a node without the codec of its snapshots does not start, and says which") {
    trio_with<sealed_shelf> c;
    (void)c.far_behind();
    const u64 id = c.leader();
    c.stop(id);
    node_options options;
    options.who.self = {id};
    options.bootstrap = voters({1, 2, 3});
    test_policies rules;
    rules.observer.to = &c.at(id).heard;
    shelf_trio::node_type plain(options, plain_storage(c.at(id).disk),
                                recording_transport(c.hub, c.at(id).heard), {},
                                plain_shelf::on(c.at(id).shelf), std::move(rules));
    const error why = plain.open().why();
    CHECK(why.code == errc::incompatible);
    CHECK(why.detail == sealed_shelf::codec_t::id);
}
