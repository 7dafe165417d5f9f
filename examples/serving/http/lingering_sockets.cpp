#include "lingering_sockets.hpp"

#include <algorithm>
#include <array>

#include <raftkit/io/clock.hpp>
#include <raftkit/server_tools.hpp>

namespace serving {

void lingering_sockets::add(const loop_handle& loop, raftkit::tcp_socket socket,
                            raftkit::u64 bytes_max) {
    loop_ = &loop;
    if (::shutdown(socket.fd(), SHUT_WR) != 0) return;
    const auto is_open = [](const entry& each) { return each.socket.is_open(); };
    if (static_cast<std::size_t>(std::ranges::count_if(entries_, is_open)) >= count_max_)
        close(*std::ranges::find_if(entries_, is_open));
    entry& added = entries_.emplace_back();
    added.fd = socket.fd();
    added.socket = std::move(socket);
    added.deadline = raftkit::monotonic_now() + timeout;
    added.bytes_left = bytes_max;
    added.callback = [this, &added](raftkit::u32) { discard_input(added); };
    if (!loop.watch(added, raftkit::poll_in)) entries_.pop_back();
}

void lingering_sockets::discard_input(entry& lingering) {
    static thread_local std::array<std::byte, 64u << 10> buffer;
    const raftkit::result<raftkit::u64> got = raftkit::receive_some(lingering.socket, buffer);
    if (!got && got.why().code == raftkit::errc::busy) return;
    if (!got) return close(lingering);
    // A pipelined request may contain credentials.
    raftkit::server_tools::wipe(buffer.data(), static_cast<std::size_t>(*got));
    lingering.bytes_left -= std::min(lingering.bytes_left, *got);
    if (lingering.bytes_left == 0) close(lingering);
}

// The entry stays in the list until the iteration ends, because its callback may be on the stack.
void lingering_sockets::close(entry& lingering) {
    if (!lingering.socket.is_open()) return;
    loop_->unwatch(lingering);
    lingering.socket.close();
}

void lingering_sockets::after_iteration(raftkit::instant now) {
    for (entry& each : entries_) {
        if (now >= each.deadline) close(each);
    }
    entries_.remove_if([](const entry& each) { return !each.socket.is_open(); });
}

}  // namespace serving
