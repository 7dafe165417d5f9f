#pragma once
// One connection to a cluster that finds the leader by itself. raftkit's client::caller says whom
// to ask and when; here are the socket, and what kvd's answers mean. A write ends done, certainly
// not done, or unknown. Without ONCE only the second may be tried again.
//
//     caller ──▶ connect ──▶ send, read ──▶ reply, MOVED, CLUSTERDOWN, UNKNOWN, silence ──▶ caller

#include <string>
#include <string_view>
#include <vector>

#include <raftkit/base/instant.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/io/socket.hpp>

namespace kvload {

enum class fate { done, not_done, unknown, refused };

struct answer {
    fate how = fate::not_done;
    bool null = false;
    std::string text;  // of the value, or why not
};

class client {
public:
    // `once`: writes go through ONCE, and are tried again whatever became of them.
    client(std::vector<std::string> nodes, std::size_t first, bool once = false);

    answer write(std::vector<std::string_view> words, raftkit::instant deadline);
    // A read may be tried again whatever became of it.
    answer get(std::string_view key, raftkit::instant deadline);

    raftkit::u64 tried_again = 0;

private:
    answer call(const std::string& request, bool repeatable, raftkit::instant deadline);
    raftkit::error ask(const std::string& request, answer& into, raftkit::instant deadline);
    raftkit::error error_of(std::string_view text);
    bool connect(raftkit::instant deadline);
    bool send_all(std::string_view bytes, raftkit::instant deadline);
    bool read_reply(answer& into, raftkit::instant deadline);
    bool fill(raftkit::instant deadline);
    bool wait(short events, raftkit::instant deadline);

    std::vector<std::string> nodes_;  // the caller's member n is nodes_[n - 1]
    std::size_t at_;
    bool once_;
    raftkit::prng random_;
    std::string session_;
    raftkit::instant session_until_{};
    raftkit::u64 number_ = 0;
    raftkit::tcp_socket socket_;
    std::string input_;
};

}  // namespace kvload
