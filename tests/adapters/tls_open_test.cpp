// open() over TLS, in a program with a compiled part.
#include <raftkit/open_over.hpp>

#include <doctest/doctest.h>

#include <raftkit/adapters/tls_stream.hpp>
#include <support/certificates.hpp>

using namespace tls_support;

namespace {

struct counter {
    long value = 0;
    long apply(std::string_view) { return ++value; }
    std::string snapshot() const { return std::to_string(value); }
    void restore(std::string&& copy) { value = std::stol(copy); }
};

}  // namespace

TEST_CASE("nodes that open() makes talk TLS") {
    const folder in;
    const certificate ca = authority("ours");
    std::vector<std::string> addresses;
    {
        const tcp_socket free[] = {*listen_tcp(*parse_address("127.0.0.1:0")),
                                   *listen_tcp(*parse_address("127.0.0.1:0"))};
        for (const tcp_socket& each : free) addresses.push_back(text_of(*local_address(each)));
    }
    const auto open_node = [&](u64 id, const tls::credentials& keys) {
        auto options = open_options().self(id).data_in(in.path(std::to_string(id)));
        options.member(1, addresses[0]).member(2, addresses[1]).log = false;
        return tcp_streams::open<counter>(options, tls::peers(keys, "node-{id}.orders"));
    };
    const auto keys = [&](u64 id) {
        return keys_of(
            in.put("node" + std::to_string(id), issue({name_of_node(id)}, &ca), ca.pem()));
    };
    CHECK(open_node(1, {}).why().code == errc::invalid_option);
    auto one = open_node(1, keys(1)), two = open_node(2, keys(2));
    REQUIRE((one && two));
    for (const instant end = monotonic_now() + seconds(20); !one->status().commit;) {
        REQUIRE(monotonic_now() < end);
        std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
}
