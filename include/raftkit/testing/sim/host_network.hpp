#pragma once
// Simulated connections between hosts of many groups. Each router gets a `host_network::link` in
// place of TCP. The frames cross a `network` under the hosts' ids, so its cuts, delays, losses,
// duplicates, bandwidth limits and crash notices all apply.
//
// A cut is silent, as it is for TCP: the connection stays open and its frames are lost. TCP loses a
// frame only together with its connection, and the router relies on that for announcements. A lost
// announcement is therefore retransmitted until it arrives or the connection closes.

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/port/mailbox.hpp>
#include <raftkit/testing/sim/network.hpp>
#include <raftkit/transport/detail/wire/tagged.hpp>
#include <raftkit/transport/shared/link.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// Connects every pair of open links. It must outlive them, and no task of the scheduler may run
/// after it has been destroyed. Not thread-safe.
class host_network {
public:
    class endpoint;

    host_network(network& wires, scheduler& time) noexcept : wires_(&wires), time_(&time) {}
    host_network(host_network&&) = delete;
    host_network& operator=(host_network&&) = delete;

    /// The delay before each attempt to connect, and before each retransmission.
    duration reconnect_delay = milliseconds(50);
    /// The time after which a host notices that a silent peer has gone.
    duration silence_max = seconds(10);
    /// The id of the next host process. Networks that exchange hosts must use different ids.
    u64 next_process = 1;

    /// Returns a new link for the constructor of hosting::router. Its open() attaches it to the
    /// network, and it wakes that call's port whenever the router has work.
    endpoint link() noexcept;

    /// Silences a host like a power cut. Call this before destroying the host, so that its groups
    /// send no farewell. To simulate the exit of a process instead, also call
    /// network::process_ended(), which gives the peers a crash notice.
    void crash(node_id id);
    /// Resets the connection between two hosts. It opens again as soon as the network allows.
    void disconnect(node_id one, node_id other);
    /// Moves the host `id`, if it is running, from the network `from` to this one. Unless
    /// `dials_here`, its own addresses lead elsewhere, so it only accepts connections.
    void take_host(host_network& from, node_id id, bool dials_here);

    /// Sets whether the heartbeat batches and their replies that `from` sends to `to` are dropped.
    void drop_batches(node_id from, node_id to, bool drops) {
        batch_faults_[{from, to}].drops = drops;
    }
    /// Delays the heartbeat batches and their replies that `from` sends to `to`.
    void delay_batches(node_id from, node_id to, duration by) {
        batch_faults_[{from, to}].delay = by;
    }
    /// Undoes all calls of drop_batches() and delay_batches().
    void drop_no_batches() noexcept { batch_faults_.clear(); }

private:
    struct arrival {
        enum class kind : u8 { connection, exit, bytes, frame };
        kind what;
        node_id peer;
        u64 number = 0;  // A process id, or for `bytes` a size.
        std::shared_ptr<const buffer> frame{};
    };
    struct connection {
        u64 process = 0;  // The peer's process, or 0 if the connection is closed.
        u64 last_process = 0;
        u64 partial_bytes = 0;    // The part of an unfinished frame that has been reported.
        bool is_watched = false;  // The router has seen unsent bytes.
        std::string metadata;
    };
    // One life of a host. The scheduler's tasks share it, because they may outlive the link.
    struct host {
        host_network* owner = nullptr;
        node_id id;
        u64 process = 0;
        bool is_up = true;
        completion_port port;
        std::string metadata;
        std::map<node_id, connection> connections;
        std::vector<arrival> arrivals;
        bool dials_here = true;

        void wake() const noexcept {
            if (is_up && port.box != nullptr) port.wake();
        }
        void post(arrival next) {
            if (!is_up) return;
            arrivals.push_back(std::move(next));
            wake();
        }
        void set_connection(node_id peer, u64 to_process) {
            connection& each = connections[peer];
            if (to_process == 0 && each.process == 0) return;
            each.process = to_process;
            if (to_process != 0) each.last_process = to_process;
            post({arrival::kind::connection, peer, to_process});
        }
    };
    using shared_host = std::shared_ptr<host>;
    struct batch_fault {
        bool drops = false;
        duration delay;
    };

    shared_host start(node_id id, completion_port port, const std::string& metadata);
    void attach(const shared_host& self);
    void connect_later(const shared_host& one, const shared_host& other);
    void on_refused(host& at, node_id by);
    bool send(const shared_host& from, node_id to, wire_lane lane, const encoded_frame& frame);
    bool transmit(const shared_host& from, const shared_host& to, wire_lane lane,
                  const std::shared_ptr<const buffer>& frame);
    void retransmit_later(const shared_host& from, const shared_host& to,
                          const std::shared_ptr<const buffer>& frame);
    static void deliver(host& from, host& to, wire_lane lane,
                        const std::shared_ptr<const buffer>& frame);

    network* wires_;
    scheduler* time_;
    std::map<node_id, shared_host> hosts_;  // The hosts that are up.
    std::map<std::pair<node_id, node_id>, batch_fault> batch_faults_;
};

/// The link of one simulated host. hosting::host_link documents the member functions.
class host_network::endpoint {
public:
    explicit endpoint(host_network& owner) noexcept : owner_(&owner) {}

    static result<void> attach(poller& /*loop*/) noexcept { return {}; }
    result<void> open(const identity& who, completion_port port) {
        self_ = owner_->start(who.self, port, metadata_);
        return {};
    }
    void close() {
        if (self_ == nullptr || !self_->is_up) return;
        self_->owner->crash(self_->id);
        self_->owner->wires_->process_ended(self_->id);
    }
    static void set_address(node_id /*peer*/, const std::string& /*address*/, bool /*pinned*/) {}

    bool send(node_id peer, hosting::route way, const encoded_frame& frame) {
        const wire_lane lane = way == hosting::route::bulk ? wire_lane::bulk : wire_lane::control;
        return self_->owner->send(self_, peer, lane, frame);
    }
    u64 unsent_bytes(node_id peer) {
        const limited_link* const limited = self_->owner->wires_->link(self_->id, peer);
        const u64 bytes = limited != nullptr ? limited->queued_bytes(wire_lane::control) : 0;
        self_->connections[peer].is_watched = bytes != 0;
        return bytes;
    }
    static void flush() noexcept {}
    void drain(const hosting::link_sink& sink) {
        draining_.swap(self_->arrivals);
        for (const arrival& each : draining_) {
            using kind = arrival::kind;
            if (each.what == kind::connection)
                sink.on_connection(sink.router, each.peer, each.number);
            if (each.what == kind::exit) sink.on_exit(sink.router, each.peer, each.number);
            if (each.what == kind::bytes) sink.on_bytes(sink.router, each.peer, each.number);
            if (each.what != kind::frame) continue;
            const auto head = raftkit::detail::peek_tagged(each.frame->bytes().data());
            RAFTKIT_ASSERT(head);
            const bool is_valid = sink.on_frame(
                sink.router,
                {each.peer, each.number, &*head, each.frame->owner(), 0, self_->dials_here});
            RAFTKIT_ASSERT(is_valid);
        }
        draining_.clear();
    }

    result<void> announce_metadata(std::string_view metadata) {
        metadata_ = metadata;
        if (self_ != nullptr) self_->metadata = metadata;
        return {};
    }
    std::string metadata_of(node_id peer) const {
        if (self_ == nullptr) return {};
        connection& known = self_->connections[peer];
        const auto other = self_->owner->hosts_.find(peer);
        if (other != self_->owner->hosts_.end() && known.process == other->second->process)
            known.metadata = other->second->metadata;
        return known.metadata;
    }
    static std::string listening_at() { return {}; }

private:
    host_network* owner_;
    shared_host self_;
    std::vector<arrival> draining_;  // Empty outside drain(), but keeps its capacity.
    std::string metadata_;
};

inline host_network::endpoint host_network::link() noexcept { return endpoint(*this); }

inline auto host_network::start(node_id id, completion_port port, const std::string& metadata)
    -> shared_host {
    crash(id);
    auto self =
        std::make_shared<host>(host{this, id, next_process++, true, port, metadata, {}, {}});
    attach(self);
    return self;
}

inline void host_network::take_host(host_network& from, node_id id, bool dials_here) {
    const auto taken = from.hosts_.extract(id);
    if (taken.empty()) return;
    from.wires_->detach(id);
    crash(id);
    const shared_host& self = taken.mapped();
    for (const auto& each : self->connections) self->set_connection(each.first, 0);
    self->owner = this;
    self->dials_here = dials_here;
    attach(self);
}

inline void host_network::attach(const shared_host& self) {
    for (const auto& [other_id, other] : hosts_) connect_later(self, other);
    hosts_[self->id] = self;
    mail_slot slot;
    slot.who = self.get();
    slot.refused_by = [](void* who, node_id peer) {
        static_cast<host*>(who)->owner->on_refused(*static_cast<host*>(who), peer);
    };
    slot.deliver_progress = [](void* who, node_id peer, u64 bytes) {
        static_cast<host*>(who)->connections[peer].partial_bytes += bytes;
        static_cast<host*>(who)->post({arrival::kind::bytes, peer, bytes});
    };
    wires_->attach(self->id, slot);
}

inline void host_network::crash(node_id id) {
    const auto found = hosts_.find(id);
    if (found == hosts_.end()) return;
    const u64 process = found->second->process;
    found->second->is_up = false;
    found->second->arrivals.clear();
    hosts_.erase(found);
    wires_->detach(id);
    for (const auto& entry : hosts_) {
        time_->after(silence_max, 0, [peer = entry.second, id, process] {
            if (peer->connections[id].process == process) peer->set_connection(id, 0);
        });
    }
}

inline void host_network::disconnect(node_id one, node_id other) {
    if (one == other || !hosts_.contains(one) || !hosts_.contains(other)) return;
    if (hosts_[one]->connections[other].process != hosts_[other]->process) return;
    hosts_[one]->set_connection(other, 0);
    hosts_[other]->set_connection(one, 0);
    connect_later(hosts_[one], hosts_[other]);
}

inline void host_network::connect_later(const shared_host& one, const shared_host& other) {
    time_->after(reconnect_delay, 0, [this, one, other] {
        if (!one->is_up || !other->is_up) return;
        if (!wires_->connected(one->id, other->id) || !wires_->connected(other->id, one->id))
            return connect_later(one, other);
        one->set_connection(other->id, other->process);
        other->set_connection(one->id, one->process);
    });
}

// Handles a refused dial, which means that the peer has exited or that a firewall rejects it.
inline void host_network::on_refused(host& at, node_id by) {
    disconnect(at.id, by);
    at.set_connection(by, 0);
    if (const u64 process = std::exchange(at.connections[by].last_process, 0))
        at.post({arrival::kind::exit, by, process});
}

inline bool host_network::send(const shared_host& from, node_id to, wire_lane lane,
                               const encoded_frame& frame) {
    if (!from->is_up || from->connections[to].process == 0) return false;
    const auto found = hosts_.find(to);
    // The connection may lead to a process that has gone. The sender cannot tell.
    if (found == hosts_.end() || found->second->process != from->connections[to].process)
        return true;
    const auto bytes = std::make_shared<const buffer>(
        raftkit::detail::concatenate(bytes_view::of(frame.head_span()), frame.tail));
    RAFTKIT_ASSERT(bytes->valid());
    return transmit(from, found->second, lane, bytes);
}

inline bool host_network::transmit(const shared_host& from, const shared_host& to, wire_lane lane,
                                   const std::shared_ptr<const buffer>& frame) {
    using raftkit::detail::kind_of;
    const auto kind = static_cast<u8>(raftkit::detail::peek_tagged(frame->bytes().data())->kind);
    const auto found = batch_faults_.find({from->id, to->id});
    const bool is_faulty =
        kind == kind_of<raftkit::detail::heartbeat_batch> && found != batch_faults_.end();
    const batch_fault fault = is_faulty ? found->second : batch_fault{};
    if (fault.drops) return true;
    // The init-captures drop `const`, so that the pointers are moved with the closure.
    auto on_arrival = [this, from = from, to = to, lane, frame = frame, kind,
                       delay = fault.delay](bool arrived) {
        if (!arrived) {
            if (kind == kind_of<core::about>) retransmit_later(from, to, frame);
        } else if (delay == duration{}) {
            deliver(*from, *to, lane, frame);
        } else {
            time_->after(delay, 0, [from, to, lane, frame] { deliver(*from, *to, lane, frame); });
        }
    };
    return wires_->send_frame(from->id, to->id, lane, frame->size(), std::move(on_arrival));
}

inline void host_network::retransmit_later(const shared_host& from, const shared_host& to,
                                           const std::shared_ptr<const buffer>& frame) {
    time_->after(reconnect_delay * 4, 0, [this, from, to, frame] {
        if (!from->is_up || !to->is_up || from->connections[to->id].process == 0) return;
        if (!transmit(from, to, wire_lane::control, frame)) retransmit_later(from, to, frame);
    });
}

inline void host_network::deliver(host& from, host& to, wire_lane lane,
                                  const std::shared_ptr<const buffer>& frame) {
    if (lane == wire_lane::bulk) return to.post({arrival::kind::frame, from.id, 0, frame});
    if (from.connections[to.id].is_watched) from.wake();
    const u64 reported = std::exchange(to.connections[from.id].partial_bytes, 0);
    if (reported < frame->size())
        to.post({arrival::kind::bytes, from.id, frame->size() - reported});
    to.post({arrival::kind::frame, from.id, from.process, frame});
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
