// A replicated job queue on RocksDB. Every member accepts requests on its standard input.
//
// Run `queue` for a single node. For a cluster of three, use a new directory and run
// `queue ID host:port host:port host:port` with the ids 1, 2 and 3.
#include <cstdlib>
#include <iostream>
#include <sstream>

#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>

#include "job_queue.hpp"

using stored_queue = raftkit::rocks::state_machine<jobs::job_queue>;
using service = raftkit::exactly_once<stored_queue>;

static raftkit::result<std::string> serve(raftkit::replicated<service>& node,
                                          std::istringstream words) {
    constexpr std::chrono::seconds timeout(30);
    std::string verb, text;
    words >> verb >> std::ws;
    // exactly_once stores replies of up to 4 KiB, and the reply to `take` holds the payload.
    if (verb == "push" && std::getline(words, text) && text.size() <= 4000)
        return node.execute(jobs::push{text}, timeout).transform([] { return std::string("ok"); });
    if (int seconds = 0; verb == "take" && words >> seconds && seconds > 0) {
        const auto taken = node.execute(jobs::take{std::chrono::seconds(seconds)}, timeout);
        if (!taken) return taken.error();
        return *taken ? std::to_string((*taken)->receipt) + ' ' + (*taken)->payload : "empty";
    }
    if (raftkit::u64 receipt = 0; verb == "finish" && words >> receipt) {
        const auto finished = node.execute(jobs::finish{receipt}, timeout);
        return finished.transform([](bool held) { return std::string(held ? "ok" : "not held"); });
    }
    return std::string("usage: push TEXT (up to 4000 bytes) | take SECONDS | finish RECEIPT");
}

int main(int argc, char** argv) {
    const std::string id = argc > 1 ? argv[1] : "1";
    raftkit::open_options options;
    options.self(std::strtoull(id.c_str(), nullptr, 10)).data_in("queue-" + id);
    for (int i = 2; i < argc; ++i) options.member(static_cast<raftkit::u64>(i - 1), argv[i]);
    if (argc <= 2) options.member(1, "127.0.0.1:7001");
    options.node.apply_off_loop = true;

    auto node = stored_queue::open(options.directory + "/state").and_then([&](stored_queue state) {
        return raftkit::open<service>(options, service(std::move(state)));
    });
    if (!node) {
        std::cerr << to_string(node.error()) << '\n';
        return 1;
    }
    for (std::string line; std::getline(std::cin, line);) {
        const auto reply = serve(*node, std::istringstream(line));
        std::cout << (reply ? *reply : to_string(reply.error())) << std::endl;
    }
}
