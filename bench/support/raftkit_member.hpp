#pragma once
// One member of a durable raftkit cluster, written as an application would write it: open() starts
// a state machine that counts, and the callback of each execute() submits the next command.

#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>

#include "cluster.hpp"
#include "transports.hpp"

namespace bench::kit {

struct counter {
    long count = 0;

    long apply(std::string_view) { return ++count; }
    std::string snapshot() const { return std::to_string(count); }
    void restore(std::string&& saved) { count = std::stol(saved); }
};

/// The default options, unless the command line has chosen a segment size or a write mode.
struct member_options {
    explicit member_options(const seat& self) {
        using mode = raftkit::wal_options::write_mode;
        if (self.layout.writes == write_mode::direct) log.writes = mode::direct;
        if (self.layout.writes == write_mode::buffered) log.writes = mode::buffered;
        log.segment_bytes = self.layout.segment_bytes;
        open.storage = &log;
        open.self(self.id).data_in(self.directory);
        for (unsigned id = 1; id <= self.layout.nodes; ++id) open.member(id, self.address(id));
    }
    member_options(member_options&&) = delete;

    raftkit::wal_options log;
    raftkit::open_options open;
};

template <class Node>
class client {
public:
    client(Node& node, seat& self) : node_(node), self_(self) {}

    /// Starts the load on the node's event loop, which reports the outcome.
    void start(const order& wanted) {
        node_.read_local([](const auto&) {}, timeout,
                         [this, wanted](const auto&) { execute_first(wanted); });
    }

private:
    static constexpr raftkit::duration timeout = raftkit::seconds(15);

    void execute_first(const order& wanted) {
        command_.assign(wanted.payload_bytes, '\0');
        const std::int64_t now = now_ns();
        load_.begin(wanted, now);
        for (std::uint32_t slot = 0; slot < wanted.in_flight; ++slot) execute(slot, now);
    }
    void execute(std::uint32_t slot, std::int64_t began) {
        std::memcpy(command_.data(), &slot, sizeof slot);
        load_.proposed(slot, began);
        node_.execute(command_, timeout, [this, slot](const raftkit::result<long>& reply) {
            if (!reply && load_.may_propose())
                std::fprintf(stderr, "node %u: %s\n", self_.id, to_string(reply.error()).c_str());
            const std::int64_t now = now_ns();
            if (load_.ended(slot, reply.has_value(), now)) return execute(slot, now);
            if (load_.over()) self_.answer(load_.result());
        });
    }

    Node& node_;
    seat& self_;
    load load_;
    std::string command_;
};

/// Runs the benchmark's orders on the result of open(). Returns only if open() has failed.
template <class Node>
void serve(raftkit::result<Node> node, seat& self) {
    if (!node) {
        std::fprintf(stderr, "node %u: %s\n", self.id, to_string(node.error()).c_str());
        return;
    }
    client<Node> writer(*node, self);
    for (;;) {
        const raftkit::node_status status = node->status();
        self.leads->store(status.role == raftkit::role_kind::leader &&
                          status.phase == raftkit::node_phase::serving);
        if (pollfd orders{self.orders, POLLIN, 0}; poll(&orders, 1, 50) != 1) continue;
        order wanted;
        if (!self.take(wanted)) _exit(0);
        writer.start(wanted);
    }
}

template <class Machine>
void member(seat& self) {
    const member_options options(self);
    serve(raftkit::open<Machine>(options.open), self);
}

#if defined(BENCH_HAS_TLS)
inline void tls_member(seat& self) {
    const member_options options(self);
    const raftkit::tls::peers peers = tls_factory::peers(self.directory, self.id);
    serve(raftkit::open<counter>(options.open.with(peers)), self);
}
#endif

}  // namespace bench::kit
