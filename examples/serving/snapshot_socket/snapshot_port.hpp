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
std::string snapshot_failure_text(const raftkit::error& why);
/// Returns a warning that the snapshot could lack acknowledged writes. It applies when no quorum
/// confirmed this node's leadership before the snapshot was taken.
std::string stale_snapshot_warning(raftkit::node_id self, raftkit::node_id leader);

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
    void after_iteration();
    /// Removes the socket. Call it after the event loop has exited and before the node is
    /// destroyed. The node still holds its lock on the data directory then, which guarantees that
    /// the socket does not belong to another process.
    void close();

private:
    // The progress of one client's snapshot request. The request can outlive its client, and can
    // complete on another thread. The snapshot is released once the request has completed
    // (`finished`) and the client has disconnected (`disconnected`), by whichever event comes
    // second.
    enum class stage : raftkit::u8 { idle, in_progress, finished, disconnected };
    struct client;
    struct read_operation : raftkit::operation {
        client* owner = nullptr;
    };
    struct snapshot_operation : raftkit::opened_snapshot<typename Node::store_type> {
        client* owner = nullptr;
    };
    struct client : raftkit::watcher {
        snapshot_port* port = nullptr;
        raftkit::tcp_socket socket;
        std::string input;
        raftkit::instant since{};
        read_operation read_op;
        snapshot_operation snapshot_op;
        bool confirmed = false;
        raftkit::error failure;
        std::atomic<stage> state{stage::idle};

        bool is_free() const { return !socket.is_open() && state == stage::idle; }
        void release_snapshot() {
            snapshot_op.reader.reset();
            state = stage::idle;
        }
    };

    void accept();
    client* find_free_slot();
    void read_request(client& requester);
    void disconnect(client& requester);
    void start_snapshot(client& requester);
    std::string answer(client& requester);
    static bool send(const raftkit::tcp_socket& to, std::string text);

    Node* node_ = nullptr;
    raftkit::drive::loop<Node>* loop_ = nullptr;
    std::string directory_;
    raftkit::duration read_timeout_{};
    struct : raftkit::watcher {
        snapshot_port* port = nullptr;
    } accept_watcher_;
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
    auto listener = listen_on_data_socket(directory);
    if (!listener) return listener.why();
    directory_ = directory;
    listener_ = std::move(*listener);
    accept_watcher_.port = this;
    accept_watcher_.fd = listener_.fd();
    accept_watcher_.ready = [](raftkit::watcher& self, raftkit::u32) noexcept {
        static_cast<decltype(accept_watcher_)&>(self).port->accept();
    };
    return loop.watch(accept_watcher_, raftkit::poll_in);
}

template <class Node>
void snapshot_port<Node>::after_iteration() {
    if (accept_again_at_ == raftkit::never || raftkit::monotonic_now() < accept_again_at_) return;
    if (loop_->watch(accept_watcher_, raftkit::poll_in)) accept_again_at_ = raftkit::never;
}

template <class Node>
void snapshot_port<Node>::close() {
    if (!listener_.is_open()) return;
    remove_data_socket(directory_);
    listener_.close();
    for (client& each : clients_) each.socket.close();
}

template <class Node>
void snapshot_port<Node>::accept() {
    auto next = raftkit::accept_tcp(listener_);
    if (!next) {  // out of descriptors; stop polling for a while, or the event loop would spin
        loop_->unwatch(accept_watcher_);
        accept_again_at_ = raftkit::monotonic_now() + raftkit::milliseconds(100);
        return;
    }
    if (!next->is_open()) return;
    client* const slot = find_free_slot();
    if (slot == nullptr) {
        send(*next, "refused " + std::to_string(clients_.size()) +
                        " others are reading snapshots of this node: try again later");
        return;
    }
    slot->port = this;
    slot->socket = std::move(*next);
    slot->since = raftkit::monotonic_now();
    slot->input.clear();
    slot->fd = slot->socket.fd();
    slot->ready = [](raftkit::watcher& self, raftkit::u32) noexcept {
        client& requester = static_cast<client&>(self);
        requester.port->read_request(requester);
    };
    if (!loop_->watch(*slot, raftkit::poll_in)) slot->socket.close();
}

// Returns a free slot in `clients_`, or null. A client that has not sent a request within five
// seconds of connecting is disconnected to free its slot.
template <class Node>
typename snapshot_port<Node>::client* snapshot_port<Node>::find_free_slot() {
    const raftkit::instant idle_cutoff = raftkit::monotonic_now() - raftkit::seconds(5);
    for (client& each : clients_) {
        if (each.socket.is_open() && each.state == stage::idle && each.since < idle_cutoff)
            disconnect(each);
        if (each.is_free()) return &each;
    }
    return nullptr;
}

template <class Node>
void snapshot_port<Node>::read_request(client& requester) {
    std::array<std::byte, request_bytes_max> bytes;
    const auto got = raftkit::receive_some(requester.socket, bytes);
    if (!got && got.why().code == raftkit::errc::busy) return;
    if (!got) return disconnect(requester);
    requester.input += raftkit::as_text(std::span(bytes).first(static_cast<std::size_t>(*got)));
    const std::size_t end = requester.input.find('\n');
    if (end == std::string::npos && requester.input.size() < request_bytes_max) return;
    const bool known = requester.input == "snapshot\n";  // requests are not pipelined
    requester.input.clear();
    if (!known)
        (void)send(requester.socket,
                   "refused unknown request; the only supported request is: snapshot");
    if (!known || !send(requester.socket, answer(requester))) disconnect(requester);
}

template <class Node>
void snapshot_port<Node>::disconnect(client& requester) {
    loop_->unwatch(requester);
    requester.socket.close();
    const stage previous = requester.state.exchange(stage::disconnected);
    if (previous != stage::in_progress) requester.release_snapshot();
}

// A snapshot contains only what this node has applied, so a linearizable read first waits for all
// acknowledged writes. If the read fails, the snapshot is still taken and the answer warns that
// recent writes could be missing.
template <class Node>
void snapshot_port<Node>::start_snapshot(client& requester) {
    requester.state = stage::in_progress;
    requester.read_op.owner = requester.snapshot_op.owner = &requester;
    requester.read_op.deadline = raftkit::monotonic_now() + read_timeout_;
    requester.read_op.finish = [](raftkit::operation& self, raftkit::error why,
                                  raftkit::byte_span) noexcept {
        client& owner = *static_cast<read_operation&>(self).owner;
        if (owner.state == stage::disconnected) return owner.release_snapshot();
        owner.confirmed = !why;
        owner.port->node_->snapshot_now(owner.snapshot_op);
    };
    requester.snapshot_op.finish = [](raftkit::operation& self, raftkit::error why,
                                      raftkit::byte_span) noexcept {
        client& owner = *static_cast<snapshot_operation&>(self).owner;
        owner.failure = why;
        if (owner.state.exchange(stage::finished) == stage::disconnected) owner.release_snapshot();
    };
    node_->read(requester.read_op);
}

template <class Node>
std::string snapshot_port<Node>::answer(client& requester) {
    if (requester.state == stage::idle) start_snapshot(requester);
    const raftkit::node_status now = node_->status();
    if (requester.state != stage::finished) {
        return "saving " + std::to_string(now.snapshot_work.bytes) + " " +
               std::to_string(now.snapshot_work.bytes_total);
    }
    if (requester.failure) return "refused " + snapshot_failure_text(requester.failure);
    if (!requester.snapshot_op.reader)
        return "refused the node has no data yet: nothing was ever written to it";
    return "snapshot " + std::string(raftkit::snapshot_disk::published_prefix) +
           raftkit::snapshot_disk::name_of(requester.snapshot_op.id) + " " +
           (requester.confirmed ? "" : stale_snapshot_warning(now.self, now.leader));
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
