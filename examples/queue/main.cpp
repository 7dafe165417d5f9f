// A replicated job queue on RocksDB. Every member accepts requests on its standard input.
//
// Run `queue` for a single node. For a cluster of three, use a new directory and run
// `queue ID host:port host:port host:port` with the ids 1, 2 and 3.
// docs/guides/clients.md describes the flags --listen, --status, --admin and --tls.
#include <unistd.h>

#include <cstdlib>
#include <iostream>

#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/remote/status.hpp>

#include "../tls_directory.hpp"
#include "job_queue.hpp"
#include "requests.hpp"

namespace remote = raftkit::remote;
using examples::or_exit;
using stored_queue = raftkit::rocks::state_machine<jobs::job_queue>;
using service = raftkit::exactly_once<stored_queue>;

int main(int argc, char** argv) {
    const auto flag = [&](const char* name) { return examples::take_flag(argc, argv, name); };
    const std::string listen = flag("--listen"), status_address = flag("--status");
    const std::string admin_address = flag("--admin"), certificates = flag("--tls");
    examples::reject_other_flags(argc, argv);
    const std::string id = argc > 1 ? argv[1] : "1";
    raftkit::open_options options;
    options.self(std::strtoull(id.c_str(), nullptr, 10)).data_in("queue-" + id);
    for (int i = 2; i < argc; ++i) options.member(static_cast<raftkit::u64>(i - 1), argv[i]);
    if (argc <= 2) options.member(1, "127.0.0.1:7001");
    options.node.digest_interval = raftkit::seconds(10);
    const examples::tls_directory tls(certificates, "queue", "node-" + id);

    stored_queue state = or_exit(stored_queue::open(options.directory + "/state"));
    auto node = or_exit(raftkit::open<service>(tls.secure(options), service(std::move(state))));
    const auto commands =
        or_exit(remote::serve_commands<jobs::api>(node, {.listen = listen, .tls = tls.remote}));
    const auto status = or_exit(remote::serve_status(node, status_address));
    const auto admin = remote::serve_admin(
        node, {.listen = admin_address, .tls = tls.remote, .administrators = {"admin"}});
    if (!admin) std::cerr << to_string(admin.error()) << '\n';
    if (!admin && !admin_address.empty()) return 1;

    for (std::string line; std::getline(std::cin, line);)
        std::cout << jobs::execute_line(node, line) << std::endl;
    while (!listen.empty()) pause();  // A network service outlives its standard input.
}
