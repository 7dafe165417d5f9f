// Tests of open_host() over TLS in precompiled mode.
#include <raftkit/groups_custom.hpp>

#include <raftkit/adapters/tls_stream.hpp>

#include <groups/support/hosts.hpp>
#include <support/certificates.hpp>

namespace tls_host_tests {

using namespace tls_support;
using group_tests::hosts;

struct rejection_counter {
    void on(const rejected&) noexcept { ++count; }
    std::atomic<int> count{0};
};

TEST_CASE("hosts replicate their groups over TLS, and reject a host of another authority") {
    const folder in;
    const certificate ours = authority("ours"), theirs = authority("theirs");
    rejection_counter rejections;
    hosts site(3);
    const auto open_with = [&](u64 id, const certificate& issuer) {
        const tls::credentials keys = keys_of(
            in.put("node" + std::to_string(id), issue({name_of_node(id)}, &issuer), ours.pem()));
        return open_host(
            site.options(id).observe(rejections).with(tls::peers(keys, "node-{id}.orders")));
    };
    CHECK(tcp_streams::open_host(site.options(1), tls::peers({}, "node-{id}.orders")).why().code ==
          errc::invalid_option);
    site.put(1, open_with(1, ours));
    site.put(2, open_with(2, ours));
    for (const u64 id : {u64{1}, u64{2}}) {
        group_tests::replicas<> group = site.create(id, {1, 2});
        group.add("secret");
        CHECK(group.applies(2, "secret"));
    }

    site.put(3, open_with(3, theirs));
    CHECK(testing_support::eventually([&] { return rejections.count > 0; }));
    CHECK(site.metric(1, "host_connected_peers") == 1);
}

}  // namespace tls_host_tests
