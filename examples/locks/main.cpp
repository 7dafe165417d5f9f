// A replicated lock service. It reads requests from standard input, and any member accepts them.
//
// Run `locks` for a single node. For a cluster of three, use a new directory and run
// `locks ID host:port host:port host:port` with the ids 1, 2 and 3.
#include <cstdlib>
#include <iostream>
#include <sstream>
#include <vector>

#include <raftkit/exactly_once.hpp>
#include <raftkit/watch.hpp>

#include "lock_table.hpp"

namespace {

using locks::lock_table;
using service = raftkit::any_member::exactly_once<lock_table>;
constexpr std::chrono::seconds timeout(5);

// Writes the line in one call, because the callbacks print from the node's thread.
void print(const std::string& line) { std::cout << line + '\n' << std::flush; }

std::string describe(std::uint64_t token) {
    return token == 0 ? "free" : "held with token " + std::to_string(token);
}

raftkit::watch::subscription watch_lock(raftkit::replicated<service>& node, std::string name) {
    std::uint64_t last = 0;
    return node.watch(
        [name = std::move(name), last](const raftkit::watch::event<lock_table>& event) mutable {
            const std::uint64_t token = event.state.holder(name);
            if (std::exchange(last, token) != token) print(name + " is " + describe(token));
        });
}

std::string serve(raftkit::replicated<service>& node, const std::string& line,
                  std::vector<raftkit::watch::subscription>& watches) {
    std::istringstream words(line);
    std::string verb, name;
    std::uint64_t token = 0;
    int seconds = 0;
    words >> verb >> name;
    if (verb == "acquire" && words >> seconds && seconds > 0) {
        const auto got = node.execute(locks::acquire{name, std::chrono::seconds(seconds)}, timeout);
        if (!got) return to_string(got.error());
        return *got ? "token " + std::to_string(**got) : "taken";
    }
    if (verb == "renew" && words >> token >> seconds && seconds > 0) {
        const auto held =
            node.execute(locks::renew{name, token, std::chrono::seconds(seconds)}, timeout);
        return !held ? to_string(held.error()) : *held ? "renewed" : "not held";
    }
    if (verb == "release" && words >> token) {
        const auto held = node.execute(locks::release{name, token}, timeout);
        return !held ? to_string(held.error()) : *held ? "released" : "not held";
    }
    if (verb == "watch" && !name.empty()) {
        watches.push_back(watch_lock(node, name));
        return "watching";
    }
    return "usage: acquire NAME SECONDS | renew NAME TOKEN SECONDS | release NAME TOKEN | watch "
           "NAME";
}

}  // namespace

int main(int argc, char** argv) {
    const std::string id = argc > 1 ? argv[1] : "1";
    raftkit::open_options options;
    options.self(std::strtoull(id.c_str(), nullptr, 10)).data_in("locks-" + id);
    for (int i = 2; i < argc; ++i) options.member(static_cast<raftkit::u64>(i - 1), argv[i]);
    if (argc <= 2) options.member(1, "127.0.0.1:7001");

    auto node = raftkit::open<service>(std::move(options));
    if (!node) {
        std::cerr << to_string(node.error()) << '\n';
        return 1;
    }
    const auto leadership = node->on_leadership([](raftkit::watch::leadership now) {
        print((now.gained ? "leading in term " : "no longer leading in term ") +
              std::to_string(now.term.value));
    });
    std::vector<raftkit::watch::subscription> watches;
    for (std::string line; std::getline(std::cin, line);) print(serve(*node, line, watches));
}
