// examples/hello.cpp with TLS between the nodes. build_cost.sh only compiles this file.
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/adapters/tls_stream.hpp>
#include <raftkit/open.hpp>
#if RAFTKIT_VERSION < 500  // build_cost.sh --against also compiles this file with earlier releases.
#include <raftkit/open_custom.hpp>
#endif

namespace {

// The state machine. Every node applies the same commands in the same order.
struct words {
    std::string all;

    std::string apply(std::string_view word) {
        all += word;
        all += ' ';
        return all;
    }
    std::string snapshot() const { return all; }
    void restore(std::string&& saved) { all = std::move(saved); }
};

}  // namespace

int main(int argc, char** argv) {
    const std::string id = argc > 1 ? argv[1] : "1";

    raftkit::open_options options;
    options.self(std::strtoull(id.c_str(), nullptr, 10)).data_in("hello-" + id);
    for (int i = 2; i < argc; ++i) options.member(static_cast<raftkit::u64>(i - 1), argv[i]);
    if (argc <= 2) options.member(1, "127.0.0.1:7001");

    raftkit::tls::credentials keys({id + ".pem", id + ".key", "ca.pem"});
    if (const std::string problem = keys.load(); !problem.empty()) std::cerr << problem << '\n';
    auto node = raftkit::open<words>(options.with(raftkit::tls::peers(keys, "node-{id}.hello")));
    if (!node) {
        std::cerr << to_string(node.error()) << '\n';
        return 1;
    }

    std::string line;
    while (std::getline(std::cin, line)) {
        const auto reply = node->execute(line, std::chrono::seconds(5));
        std::cout << (reply ? *reply : to_string(reply.error())) << '\n' << std::flush;
    }
}
