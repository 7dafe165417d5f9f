#pragma once
// Runs the transport conformance suite on groups whose hosts use real sockets.

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <doctest/doctest.h>

#include <raftkit/io/clock.hpp>
#include <raftkit/testing/conform/transport.hpp>
#include <raftkit/transport/shared/tcp_host_link.hpp>

#include <support/conform_checks.hpp>
#include <support/reserved_port.hpp>

#include "transport/shared/replica.hpp"

namespace host_support {

inline tcp_options quick_options(const std::string& listen) {
    tcp_options options;
    options.listen = listen;
    options.reconnect_min = milliseconds(2);
    options.reconnect_max = milliseconds(10);
    return options;
}

/// The fixture of the conformance suite. Each node of the suite is a group on its own host, where
/// two other groups keep sending, closing and reopening.
template <class MakeTransport>
class conformance_hosts {
public:
    // The suite chooses the group id in open(), and knows nothing about adoption.
    struct adopted_transport : group_transport {
        explicit adopted_transport(router& owner)
            : group_transport(owner.transport_of(1)), host(&owner) {}
        void announce_program(const core::about& self) noexcept {
            program = self;
            group_transport::announce_program(self);
        }
        result<void> open(const identity& who, completion_port port) noexcept {
            static_cast<group_transport&>(*this) = host->transport_of(who.group);
            if (program) group_transport::announce_program(*program);
            const result<void> opened = group_transport::open(who, port);
            host->adopt(who.group);
            return opened;
        }

        router* host;
        std::optional<core::about> program;
    };

    explicit conformance_hosts(MakeTransport make_transport) : make_transport_(make_transport) {
        REQUIRE(loop_.open());
    }

    adopted_transport& make(node_id self) {
        hosts_.erase(self.value);
        const tcp_options options = quick_options(ports_.emplace_back().address());
        host& made =
            hosts_.try_emplace(self.value, make_transport_(self.value, options)).first->second;
        REQUIRE(made.routes.attach(loop_));
        REQUIRE(made.routes.open({9, 0, self, 0}, {}));
        return made.tested;
    }
    std::string address(node_id id) { return hosts_.at(id.value).routes.listening_at(); }
    void wait() {
        ++waits_;
        for (auto& [id, each] : hosts_) {
            run_other_groups(id, each);
            (void)each.routes.advance(monotonic_now());
        }
        REQUIRE(loop_.wait(monotonic_now(), monotonic_now() + milliseconds(1)));
        for (auto& [id, each] : hosts_) each.routes.receive(monotonic_now());
    }
    void clear() {
        hosts_.clear();
        ports_.clear();
    }
    static u32 command_bytes_max() { return 4U << 20; }
    static u64 lane_bytes_max() {
        return 48U << 20;
    }  // This includes the sockets and the receiver.

    u64 other_messages = 0;

private:
    struct host {
        explicit host(auto transport) : routes(tcp_host_link(std::move(transport))) {}
        router routes;
        adopted_transport tested{routes};
        std::map<u64, std::unique_ptr<replica>> others;
    };

    void run_other_groups(u64 id, host& on) {
        if (waits_ % 4 != 0) return;  // The other waits give the sockets time.
        if (waits_ % 40 == 4 * id) on.others.erase(101);
        for (const u64 group : {u64{100}, u64{101}}) {
            std::unique_ptr<replica>& other = on.others[group];
            if (other == nullptr) {
                other =
                    std::make_unique<replica>(on.routes, identity{1, group, {id}, directory(id)},
                                              waits_, members_of({1, 2, 3}));
            }
            other->send(id % 3 + 1, group);
            const std::string inputs = other->poll();
            for (auto at = inputs.find("term"); at != std::string::npos;
                 at = inputs.find("term", at + 1), ++other_messages)
                REQUIRE(inputs.substr(at + 6, 3) == std::to_string(group));
        }
    }

    MakeTransport make_transport_;
    poller loop_;
    std::deque<testing_support::reserved_port> ports_;
    std::map<u64, host> hosts_;
    u64 waits_ = 0;
};

/// Runs the conformance suite. `make_transport(id, options)` returns the TCP transport of a host.
template <class MakeTransport>
void check_hosted_group_conforms(MakeTransport make_transport) {
    conformance_hosts<MakeTransport> hosts(make_transport);
    conform::check_transport(hosts, conform_support::each_check);
    CHECK(hosts.other_messages > 100);
}

}  // namespace host_support
