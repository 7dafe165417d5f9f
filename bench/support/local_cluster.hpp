#pragma once
// A cluster whose members all run in this process, opened with open().

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include <raftkit/open.hpp>

namespace bench {

inline void require(raftkit::error why) {
    if (!why) return;
    std::fprintf(stderr, "the benchmark failed: %s\n", to_string(why).c_str());
    std::_Exit(1);
}

inline std::string free_address() {
    const int probe = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const generic = static_cast<sockaddr*>(static_cast<void*>(&address));
    if (::bind(probe, generic, size) != 0 || ::getsockname(probe, generic, &size) != 0)
        require({raftkit::errc::io, errno, "bind"});
    ::close(probe);
    return "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
}

template <class Machine>
class local_cluster {
public:
    /// Each member's data directory is `prefix` followed by its id.
    local_cluster(const std::string& prefix, raftkit::u64 size, const auto&... policies) {
        raftkit::open_options options;
        options.log = false;
        for (raftkit::u64 id = 1; id <= size; ++id) options.member(id, free_address());
        for (raftkit::u64 id = 1; id <= size; ++id) {
            options.self(id).data_in(prefix + std::to_string(id));
            if constexpr (sizeof...(policies) == 0) {
                nodes_.push_back(raftkit::open<Machine>(options).value());
            } else {
                nodes_.push_back(raftkit::open<Machine>(options.with(policies...)).value());
            }
        }
    }
    raftkit::replicated<Machine>& leader() { return nodes_[leader_id() - 1]; }
    raftkit::replicated<Machine>& follower() { return nodes_[leader_id() % nodes_.size()]; }

private:
    raftkit::u64 leader_id() {
        const auto id = nodes_[0].wait_for_leader(raftkit::seconds(30));
        require(id.why());
        return id->value;
    }

    std::vector<raftkit::replicated<Machine>> nodes_;
};

}  // namespace bench
