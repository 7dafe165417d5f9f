// A client of the job queue. It reads requests from standard input and prints the replies.
#include <iostream>

#include <raftkit/remote/client.hpp>

#include "../tls_directory.hpp"
#include "requests.hpp"

// Another worker may take the job first, so the command and the query alternate.
static std::string wait_for_job(raftkit::remote::client<jobs::api>& client,
                                const std::string& command) {
    for (;;) {
        if (auto reply = jobs::execute_line(client, command); reply != "empty") return reply;
        const auto ready = client.execute(jobs::await_job{}, std::chrono::minutes(10));
        if (!ready && ready.error().code != raftkit::errc::timed_out)
            return to_string(ready.error());
    }
}

static std::string call(raftkit::remote::client<jobs::api>& client, const std::string& line) {
    if (line.starts_with("wait ")) return wait_for_job(client, "take" + line.substr(4));
    if (line != "length") return jobs::execute_line(client, line);
    const auto waiting = client.execute(jobs::length{}, jobs::request_timeout);
    return waiting ? std::to_string(*waiting) : to_string(waiting.error());
}

int main(int argc, char** argv) {
    using namespace examples;
    const tls_directory tls(take_flag(argc, argv, "--tls"), "queue", "client");
    if (argc != 2 || *argv[1] == '-') fail("usage: queue_client HOST:PORT,... [--tls DIR]");
    auto client = or_exit(raftkit::remote::connect<jobs::api>(argv[1], {.tls = tls.remote}));
    for (std::string line; std::getline(std::cin, line);)
        std::cout << call(client, line) << std::endl;
}
