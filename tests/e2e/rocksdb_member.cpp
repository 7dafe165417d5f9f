// A member of a cluster that runs the job queue, for rocksdb_crashes.py. It replies with one line
// to each request on its standard input.
//
//   rocksdb_member DIRECTORY ID ADDRESS [join CLUSTER | begin-with SNAPSHOT | hosted PEER_ADDRESS]
//
// With `hosted`, the member is a replica of group 7 on the hosts 1 and 2.

#include <iostream>
#include <optional>
#include <sstream>

#include <raftkit/admin.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/groups.hpp>
#include <raftkit/open.hpp>

#include "queue/job_queue.hpp"

using namespace raftkit;

namespace {

using stored_queue = rocks::state_machine<jobs::job_queue>;
using service = exactly_once<stored_queue>;
constexpr duration timeout = seconds(120);

// Returns the first word of each waiting job.
std::string list_jobs(const stored_queue& state) {
    const auto list = [](const rocks::transaction& db) {
        std::string names;
        for (const auto& row : db.scan("ready/", 100'000))
            names += row.value.substr(0, row.value.find(' ')) + ' ';
        return names;
    };
    return state.query(list).value();
}

// Any error aborts the process with its message.
std::string serve(replicated<service>& node, const std::string& verb, const std::string& argument) {
    if (verb == "cluster") return std::to_string(node.status().cluster);
    if (verb == "list") return node.read_local(&list_jobs, timeout).value();
    if (verb == "export") return node.export_snapshot(argument, timeout).value();
    if (verb == "push") {  // The job's name is also its request id.
        while (!node.status().keyed) sleep_until(monotonic_now() + milliseconds(1));
        const once::request_key id{.session = argument, .until = node.latest_until()};
        node.execute_once(id, jobs::push{argument + std::string(2000, ' ')}, timeout).value();
    } else if (verb == "add") {
        node.add_learner(node_id{2}, argument, timeout).value();
    } else {
        RAFTKIT_ASSERT(verb == "snapshot");
        (void)node.snapshot(timeout).value();
    }
    return "ok";
}

}  // namespace

int main(int argc, char** argv) {
    const std::string mode = argc > 5 ? argv[4] : "";
    wal_options log;
    log.segment_bytes = 1 << 20;
    open_options options;
    options.data_in(argv[1]).self(std::stoull(argv[2])).member(std::stoull(argv[2]), argv[3]);
    if (mode == "join") options.join(std::stoull(argv[5]), argv[3]);
    if (mode == "begin-with") options.begin_with = argv[5];
    options.storage = &log;
    options.node.snapshot_fallback = false;
    options.node.snapshot_hold_bytes_max = 0;

    rocksdb::Options tuning;
    tuning.compression = rocksdb::kNoCompression;
    stored_queue state = stored_queue::open(options.directory + "/state", tuning).value();
    const std::string recovered = list_jobs(state);
    std::optional<group_host> host;
    if (mode == "hosted") {
        const u64 id = options.node.who.self.value;
        host_options hosts = host_options().self(id).data_in(argv[1]);
        hosts.peer(id, argv[3]).peer(3 - id, argv[5]).storage = &log;
        host = open_host(hosts).value();
    }
    result<replicated<service>> opened =
        host ? host->open<service>(group_options(7).members({1, 2}).with(compaction::to_snapshot{}),
                                   service(std::move(state)))
             : open<service>(options.with(trigger::manual{}, compaction::to_snapshot{}),
                             service(std::move(state)));
    if (!opened) {
        std::cout << "cannot open: " << to_string(opened.why()) << std::endl;
        return 1;
    }
    replicated<service>& node = *opened;
    std::cout << recovered << std::endl;
    for (std::string line; std::getline(std::cin, line);) {
        std::string verb, argument;
        std::istringstream(line) >> verb >> argument;
        std::cout << serve(node, verb, argument) << std::endl;
    }
}
