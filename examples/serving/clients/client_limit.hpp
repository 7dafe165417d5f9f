#pragma once
// Reserves file descriptors for the node's log, snapshots and peers, so that clients cannot use
// them all. The system always assigns the lowest free descriptor number. The server rejects every
// client whose descriptor reaches a threshold, which keeps the higher numbers free however many
// files are open already.

#include <array>
#include <string_view>

#include <raftkit/io/socket.hpp>

namespace serving {

class client_limit {
public:
    /// Raises the process's limit on open files to the hard limit. The usual 1024 is too low for a
    /// server.
    void open() noexcept;

    /// Returns whether `client` has a reserved descriptor and must be rejected.
    bool is_exceeded_by(const raftkit::tcp_socket& client) const noexcept {
        return client.fd() >= first_reserved_;
    }
    /// Sends the error `message` and shuts down the sending side. The most recently rejected
    /// sockets stay open, because closing a socket on which a request still arrives would reset the
    /// connection and discard the message.
    void reject(raftkit::tcp_socket client, std::string_view message) noexcept;

    /// Returns the process's limit on open files.
    int limit() const noexcept { return limit_; }
    int clients_max() const noexcept { return first_reserved_; }

private:
    int limit_ = 0, first_reserved_ = 0;
    std::size_t next_slot_ = 0, slot_count_ = 1;
    std::array<raftkit::tcp_socket, 16> rejected_;
};

}  // namespace serving
