// A client of the lock service. It reads requests from standard input and prints the replies.
#include <iostream>

#include <raftkit/remote/client.hpp>

#include "../tls_directory.hpp"
#include "requests.hpp"

static std::string call(raftkit::remote::client<locks::api>& client, const std::string& line) {
    std::string verb, name;
    std::istringstream(line) >> verb >> name;
    if (verb != "holder" || name.empty()) return locks::execute_line(client, line);
    const auto token = client.execute(locks::find_holder{name}, locks::timeout);
    return token ? locks::describe(*token) : to_string(token.error());
}

int main(int argc, char** argv) {
    using namespace examples;
    const tls_directory tls(take_flag(argc, argv, "--tls"), "locks", "client");
    if (argc != 2 || *argv[1] == '-') fail("usage: locks_client HOST:PORT,... [--tls DIR]");
    auto client = or_exit(raftkit::remote::connect<locks::api>(argv[1], {.tls = tls.remote}));
    for (std::string line; std::getline(std::cin, line);)
        std::cout << call(client, line) << std::endl;
}
