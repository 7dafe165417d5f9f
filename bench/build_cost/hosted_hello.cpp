// examples/hello.cpp with its node replaced by one group of a host. build_cost.sh compares the time
// that the two programs take to compile.
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/groups.hpp>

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

    raftkit::host_options options;
    options.self(std::strtoull(id.c_str(), nullptr, 10)).data_in("hello-" + id);
    for (int i = 2; i < argc; ++i) options.peer(static_cast<raftkit::u64>(i - 1), argv[i]);
    if (argc <= 2) options.peer(1, "127.0.0.1:7001");

    auto host = raftkit::open_host(options);
    auto node = host ? host->open<words>(raftkit::group_options(1).members({1})) : host.error();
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
