#pragma once
// Starts one member of a hashicorp/raft cluster, which is the Go program hashicorp_member.go.
//
// The member's process becomes the Go program, so that the benchmark measures that program's CPU
// time. A child process translates between the benchmark's pipes and these lines of text:
//
//   to the program     IN_FLIGHT PAYLOAD_BYTES WARM_UP_SECONDS SECONDS
//   from the program   leader | follower | failed
//                      outcome ENTRIES ALL_ENTRIES ENTRIES_PER_SECOND LATENCY_US...

#include <filesystem>
#include <sstream>
#include <utility>

#include "cluster.hpp"

namespace bench::hashicorp {

/// Returns the path of the Go program, which CMake builds into the directory of the benchmark.
inline std::string program_path() {
    return std::filesystem::read_symlink("/proc/self/exe").replace_filename("hashicorp_member");
}

/// Returns why the comparison cannot run, or null if it can.
inline const char* unavailable_reason() {
    if (access(program_path().c_str(), X_OK) == 0) return nullptr;
    return "hashicorp_member was not built; apt install golang-go golang-github-hashicorp-raft-dev "
           "golang-github-hashicorp-raft-boltdb-dev, and configure again";
}

inline void handle_line(const seat& self, const std::string& line) {
    std::istringstream fields(line);
    std::string kind;
    fields >> kind;
    if (kind == "leader" || kind == "follower") return self.leads->store(kind == "leader");
    outcome result;
    fields >> result.entries >> result.all_entries >> result.a_second;
    for (double& latency : result.latency_us) fields >> latency;
    result.good = kind == "outcome" && !fields.fail();
    self.answer(result);
}

/// Forwards orders to the Go program, and its replies to the benchmark, until either one exits.
inline void relay(const seat& self, int program) {
    std::array<pollfd, 2> sources{{{self.orders, POLLIN, 0}, {program, POLLIN, 0}}};
    std::string line;
    while (poll(sources.data(), sources.size(), -1) > 0) {
        if (sources[0].revents != 0) {
            order next;
            if (!self.take(next)) return;
            dprintf(program, "%u %u %f %f\n", next.in_flight, next.payload_bytes, next.warm,
                    next.seconds);
        }
        if (sources[1].revents != 0) {
            char next = 0;
            if (read(program, &next, 1) != 1) return;
            line += next;
            if (next == '\n') handle_line(self, std::exchange(line, {}));
        }
    }
}

/// Runs the member in the calling process. Returns only if the Go program cannot be started.
inline void member(seat& self) {
    std::array<int, 2> sockets{};
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets.data()) != 0)
        return std::perror("cannot start a hashicorp member: socketpair");
    const pid_t child = fork();
    if (child < 0) return std::perror("cannot start a hashicorp member: fork");
    if (child == 0) {
        close(sockets[1]);
        relay(self, sockets[0]);
        _exit(0);
    }
    dup2(sockets[1], STDIN_FILENO);
    dup2(sockets[1], STDOUT_FILENO);

    std::string addresses;
    for (unsigned id = 1; id <= self.layout.nodes; ++id)
        addresses += (id == 1 ? "" : ",") + self.address(id);
    std::string quantiles;
    for (const double quantile : curve_quantiles)
        quantiles += (quantiles.empty() ? "" : ",") + std::to_string(quantile);
    const std::string program = program_path();
    execl(program.c_str(), program.c_str(), "--id", std::to_string(self.id).c_str(), "--addresses",
          addresses.c_str(), "--directory", self.directory.c_str(), "--quantiles",
          quantiles.c_str(), nullptr);
    std::perror(program.c_str());
}

}  // namespace bench::hashicorp
