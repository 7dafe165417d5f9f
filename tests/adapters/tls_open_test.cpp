// Tests of open() over TLS in precompiled mode.
#include <raftkit/open_over.hpp>

#include <doctest/doctest.h>

#include <raftkit/adapters/tls_stream.hpp>
#include <support/certificates.hpp>
#include <support/reserved_port.hpp>
#include <support/waiting.hpp>

#include "../../examples/custom_policies/unix_network.hpp"

using namespace tls_support;

namespace {

struct counter {
    long value = 0;
    long apply(std::string_view) { return ++value; }
    std::string snapshot() const { return std::to_string(value); }
    void restore(std::string&& copy) { value = std::stol(copy); }
};

}  // namespace

TEST_CASE("nodes created by open() communicate over TLS") {
    const folder in;
    const certificate ca = authority("ours");
    const testing_support::reserved_port ports[2];
    const auto open_node = [&](u64 id, const tls::credentials& keys) {
        auto options = open_options().self(id).data_in(in.path(std::to_string(id)));
        options.member(1, ports[0].address()).member(2, ports[1].address()).log = false;
        const tls::peers peers(keys, "node-{id}.orders");
        return id == 1 ? open<counter>(options.with(peers))
                       : tcp_streams::open<counter>(options, peers);
    };
    const auto keys = [&](u64 id) {
        return keys_of(
            in.put("node" + std::to_string(id), issue({name_of_node(id)}, &ca), ca.pem()));
    };
    CHECK(open_node(1, {}).why().code == errc::invalid_option);
    const auto chosen =
        open_options().self(1).data_in(in.path("3")).member(1, ports[0].address()).with();
    CHECK(tcp_streams::open<counter>(chosen, tls::peers({}, "node-{id}.orders")).why().code ==
          errc::invalid_option);
    auto one = open_node(1, keys(1)), two = open_node(2, keys(2));
    REQUIRE((one && two));
    CHECK(testing_support::eventually([&] { return bool(one->status().commit); }));
}

TEST_CASE("TLS authenticates the members of a custom network") {
    const folder in;
    const certificate ca = authority("ours"), other_ca = authority("theirs");
    struct rejection_counter {
        std::atomic<int>* count;
        void on(const rejected&) const noexcept { ++*count; }
    };
    std::atomic<int> rejections{0};
    const auto open_node = [&](u64 id, const certificate& issuer) {
        const std::string name = "node" + std::to_string(id);
        auto options = open_options().self(id).data_in(in.path(name + ".data"));
        for (const u64 each : {1U, 2U, 3U}) options.member(each, in.path(std::to_string(each)));
        options.log = false;
        const auto keys = keys_of(in.put(name, issue({name_of_node(id)}, &issuer), ca.pem()));
        return open<counter>(options.with(byte_stream::adapter(custom::unix_network()),
                                          tls::peers(keys, "node-{id}.orders"),
                                          rejection_counter{&rejections}));
    };
    auto one = open_node(1, ca), two = open_node(2, ca);
    REQUIRE((one && two));
    {
        auto foreign = open_node(3, other_ca);
        REQUIRE(foreign);
        CHECK(testing_support::eventually([&] { return rejections > 0; }));
        CHECK_FALSE(foreign->status().commit);
    }
    auto three = open_node(3, ca);
    REQUIRE(three);
    CHECK(testing_support::eventually([&] { return bool(three->status().commit); }));
}
