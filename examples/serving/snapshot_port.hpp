#pragma once
// The server of a data directory's socket (data_socket.hpp). A client receives a snapshot of
// everything that this node has acknowledged so far. The snapshot stays readable while the client
// is connected, regardless of the retention policy.

#include <array>
#include <atomic>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/io/clock.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/snapshot/opened_snapshot.hpp>
#include <raftkit/snapshot/store/file_layout.hpp>

#include "data_socket.hpp"

namespace serving {

/// Returns the message for a failed snapshot, including the remedy.
std::string refusal_of(const raftkit::error& why);
/// Returns a warning that the snapshot could lack acknowledged writes. It applies when no quorum
/// confirmed this node's leadership before the snapshot was taken.
std::string remark_of(raftkit::node_id self, raftkit::node_id leader);

template <class Node>
class snapshot_port {
public:
    snapshot_port() = default;
    snapshot_port(snapshot_port&&) = delete;

    /// Starts listening. The node must be open, so that it has locked the directory. `read_timeout`
    /// is the timeout for confirming leadership.
    raftkit::result<void> open(Node& node, raftkit::drive::loop<Node>& loop,
                               const std::string& directory, raftkit::duration read_timeout);
    /// Must be called after each event-loop iteration. If a shortage of file descriptors made the
    /// port stop accepting connections, this resumes accepting them after a pause.
    void turn_end();
    /// Removes the socket. Call it after the event loop has exited and before the node is
    /// destroyed. The node still holds its lock on the data directory then, which guarantees that
    /// the socket does not belong to another process.
    void close();

private:
    // The progress of one client's snapshot request. The request can outlive its client, and can
    // complete on another thread. The snapshot is released once the request has completed
    // (`finished`) and the client has disconnected (`left`), by whichever event comes second.
    enum class stage : raftkit::u8 { idle, under_way, finished, left };
    struct client;
    struct round : raftkit::operation {
        client* of = nullptr;
    };
    struct ticket : raftkit::opened_snapshot<typename Node::store_type> {
        client* of = nullptr;
    };
    struct client : raftkit::watcher {
        snapshot_port* port = nullptr;
        raftkit::tcp_socket socket;
        std::string said;
        raftkit::instant since{};
        round confirms;
        ticket saves;
        bool confirmed = false;
        raftkit::error how;
        std::atomic<stage> now{stage::idle};

        bool free() const { return !socket.is_open() && now == stage::idle; }
        void let_go() {
            saves.reader.reset();
            now = stage::idle;
        }
    };

    void accept();
    client* place();
    void read_request(client& from);
    void leave(client& who);
    void begin(client& of);
    std::string answer(client& to);
    static bool send(const raftkit::tcp_socket& to, std::string text);

    Node* node_ = nullptr;
    raftkit::drive::loop<Node>* loop_ = nullptr;
    std::string directory_;
    raftkit::duration read_timeout_{};
    struct : raftkit::watcher {
        snapshot_port* port = nullptr;
    } accepts_;
    raftkit::tcp_socket listener_;
    raftkit::instant accept_again_at_ = raftkit::never;
    std::array<client, 4> clients_;
};

template <class Node>
raftkit::result<void> snapshot_port<Node>::open(Node& node, raftkit::drive::loop<Node>& loop,
                                                const std::string& directory,
                                                raftkit::duration read_timeout) {
    node_ = &node;
    loop_ = &loop;
    read_timeout_ = read_timeout;
    auto listener = listen_in(directory);
    if (!listener) return listener.why();
    directory_ = directory;
    listener_ = std::move(*listener);
    accepts_.port = this;
    accepts_.fd = listener_.fd();
    accepts_.ready = [](raftkit::watcher& self, raftkit::u32) noexcept {
        static_cast<decltype(accepts_)&>(self).port->accept();
    };
    return loop.watch(accepts_, raftkit::poll_in);
}

template <class Node>
void snapshot_port<Node>::turn_end() {
    if (accept_again_at_ == raftkit::never || raftkit::monotonic_now() < accept_again_at_) return;
    if (loop_->watch(accepts_, raftkit::poll_in)) accept_again_at_ = raftkit::never;
}

template <class Node>
void snapshot_port<Node>::close() {
    if (!listener_.is_open()) return;
    remove_socket(directory_);
    listener_.close();
    for (client& each : clients_) each.socket.close();
}

template <class Node>
void snapshot_port<Node>::accept() {
    auto next = raftkit::accept_tcp(listener_);
    if (!next) {  // out of descriptors; stop polling for a while, or the event loop would spin
        loop_->unwatch(accepts_);
        accept_again_at_ = raftkit::monotonic_now() + raftkit::milliseconds(100);
        return;
    }
    if (!next->is_open()) return;
    client* const free = place();
    if (free == nullptr) {
        send(*next, "refused " + std::to_string(clients_.size()) +
                        " others are reading snapshots of this node: try again later");
        return;
    }
    free->port = this;
    free->socket = std::move(*next);
    free->since = raftkit::monotonic_now();
    free->said.clear();
    free->fd = free->socket.fd();
    free->ready = [](raftkit::watcher& self, raftkit::u32) noexcept {
        client& from = static_cast<client&>(self);
        from.port->read_request(from);
    };
    if (!loop_->watch(*free, raftkit::poll_in)) free->socket.close();
}

// Returns a free slot in `clients_`, or null. A client that has not sent a request within five
// seconds of connecting is disconnected to free its slot.
template <class Node>
typename snapshot_port<Node>::client* snapshot_port<Node>::place() {
    const raftkit::instant long_ago = raftkit::monotonic_now() - raftkit::seconds(5);
    for (client& each : clients_) {
        if (each.socket.is_open() && each.now == stage::idle && each.since < long_ago) leave(each);
        if (each.free()) return &each;
    }
    return nullptr;
}

template <class Node>
void snapshot_port<Node>::read_request(client& from) {
    std::array<std::byte, request_bytes_max> bytes;
    const auto got = raftkit::receive_some(from.socket, bytes);
    if (!got && got.why().code == raftkit::errc::busy) return;
    if (!got) return leave(from);
    from.said += raftkit::as_text(std::span(bytes).first(static_cast<std::size_t>(*got)));
    const std::size_t end = from.said.find('\n');
    if (end == std::string::npos && from.said.size() < request_bytes_max) return;
    const bool known = from.said == "snapshot\n";  // requests are not pipelined
    from.said.clear();
    if (!known)
        (void)send(from.socket, "refused unknown request; the only supported request is: snapshot");
    if (!known || !send(from.socket, answer(from))) leave(from);
}

template <class Node>
void snapshot_port<Node>::leave(client& who) {
    loop_->unwatch(who);
    who.socket.close();
    const stage was = who.now.exchange(stage::left);
    if (was != stage::under_way) who.let_go();
}

// A snapshot contains only what this node has applied, so a linearizable read first waits for all
// acknowledged writes. If the read fails, the snapshot is still taken and the answer warns that
// recent writes could be missing.
template <class Node>
void snapshot_port<Node>::begin(client& of) {
    of.now = stage::under_way;
    of.confirms.of = of.saves.of = &of;
    of.confirms.deadline = raftkit::monotonic_now() + read_timeout_;
    of.confirms.finish = [](raftkit::operation& self, raftkit::error why,
                            raftkit::byte_span) noexcept {
        client& mine = *static_cast<round&>(self).of;
        if (mine.now == stage::left) return mine.let_go();
        mine.confirmed = !why;
        mine.port->node_->snapshot_now(mine.saves);
    };
    of.saves.finish = [](raftkit::operation& self, raftkit::error why,
                         raftkit::byte_span) noexcept {
        client& mine = *static_cast<ticket&>(self).of;
        mine.how = why;
        if (mine.now.exchange(stage::finished) == stage::left) mine.let_go();
    };
    node_->read(of.confirms);
}

template <class Node>
std::string snapshot_port<Node>::answer(client& to) {
    if (to.now == stage::idle) begin(to);
    const raftkit::node_status now = node_->status();
    if (to.now != stage::finished) {
        return "saving " + std::to_string(now.snapshot_work.bytes) + " " +
               std::to_string(now.snapshot_work.bytes_total);
    }
    if (to.how) return "refused " + refusal_of(to.how);
    if (!to.saves.reader) return "refused the node has no data yet: nothing was ever written to it";
    return "snapshot " + std::string(raftkit::snapshot_disk::published_prefix) +
           raftkit::snapshot_disk::name_of(to.saves.id) + " " +
           (to.confirmed ? "" : remark_of(now.self, now.leader));
}

// Returns false if the client has disconnected or is not reading.
template <class Node>
bool snapshot_port<Node>::send(const raftkit::tcp_socket& to, std::string text) {
    text.resize(std::min(text.size(), answer_bytes_max - 1));
    text += '\n';
    const raftkit::byte_span bytes = raftkit::as_bytes(text);
    const auto sent = raftkit::send_some(to, {&bytes, 1});
    return sent && *sent == text.size();
}

}  // namespace serving
