#pragma once
// The Unix socket in a server's data directory, through which local programs request a snapshot of
// the current state. Only the user that runs the server can connect (mode 0600).
//
//   client                    server
//   "snapshot\n"      ──▶     confirms leadership with a quorum, then saves a snapshot
//                     ◀──     "saving BYTES TOTAL\n": the client must repeat the request
//                     ◀──     "snapshot NAME REMARK\n": DIR/snap/NAME is readable until the client
//                             disconnects; REMARK, usually empty, says which writes may be missing
//                     ◀──     "refused TEXT\n": TEXT gives the cause and the remedy
//
// The server answers each request immediately, so a missing answer means that the server hangs.

#include <string>

#include <raftkit/io/socket.hpp>

namespace serving {

inline constexpr const char* data_socket_name = "node.sock";
// The maximum lengths of a request line and of an answer line, including the newline.
inline constexpr std::size_t request_bytes_max = 64, answer_bytes_max = 512;

/// Listens on the Unix socket in `directory`. The caller must ensure that no other server is using
/// the directory. A socket left by a dead process is replaced. Any other file of that name is kept
/// and causes an error.
raftkit::result<raftkit::tcp_socket> listen_on_data_socket(const std::string& directory);
/// Removes the Unix socket from `directory`. The caller must ensure that no other server is using
/// the directory.
void remove_data_socket(const std::string& directory);
/// Returns a connected, non-blocking socket. Fails with `not_found` if no server is listening.
raftkit::result<raftkit::tcp_socket> connect_to_data_socket(const std::string& directory);

}  // namespace serving
