#pragma once
// A hosted group that records its inputs, and hosts that run over real sockets.

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/testing/conform/transport.hpp>
#include <raftkit/transport/shared/router.hpp>
#include <raftkit/transport/shared/tcp_host_link.hpp>

#include <support/conform_checks.hpp>
#include <support/reserved_port.hpp>
#include <support/waiting.hpp>

namespace host_support {

using namespace raftkit;
using namespace raftkit::hosting;

/// Returns the incarnation of a data directory that has never been repaired.
constexpr u64 directory(u64 number) { return number << 16U; }

inline configuration members_of(std::initializer_list<u64> ids) {
    configuration made;
    made.index = {1};
    for (const u64 id : ids) made.members.push_back({{id}, member_role::voter, {}, 0, {}});
    return made;
}

/// One replica of a group. poll() returns its inputs as text.
struct replica {
    replica(router& host, const identity& who, u64 process, const configuration& members)
        : transport(host.transport_of(who.group)) {
        program.speaks_max = 2;
        program.process = process;
        transport.announce_program(program);
        REQUIRE(transport.open(who, {&box}));
        transport.members(members);
        host.adopt(who.group);
    }

    std::string poll() {
        (void)box.take_wake();
        transport.drain(*this);
        return std::exchange(inputs, {});
    }
    bool was_woken() { return box.take_wake(); }
    void send(u64 to, u64 term) { transport.send(envelope{{to}, 0, timeout_now{{term}}}); }
    void send_entry(u64 to, u32 bytes) {
        const conform::own_message made = conform::mail_with_entries(1, 1, bytes);
        transport.send(envelope{{to}, 0, std::get<message>(made.body)});
    }
    void lead(u64 term, u64 commit) {
        transport.report({core::heartbeat_state::kind::idle_leader, {}, {term}, {commit}});
    }
    void follow(u64 leader, u64 term, u64 commit) {
        transport.report({core::heartbeat_state::kind::follower, {leader}, {term}, {commit}});
    }

    void operator()(const envelope& mail) noexcept {
        last_incarnation = mail.incarnation;
        const auto* append = std::get_if<append_request>(&mail.body);
        if (append == nullptr) return record("term", mail.peer, detail::term_of(mail.body).value);
        last_entries = append->entries.empty() ? nullptr : append->entries.data();
        record("append", mail.peer, append->entries.count);
    }
    void operator()(const bulk_envelope& mail) noexcept { record("chunk", mail.peer); }
    void operator()(peer_state state) noexcept {
        record(state.reachable ? "up" : "down", state.peer);
    }
    void operator()(const peer_refused& report) noexcept {
        last_rejection = report;
        record(report.by_peer ? "rejected_by" : "rejects", report.peer);
    }
    void operator()(const core::peer_heard& heard) noexcept {
        heard_at = heard.at;
        record(heard.accepted ? "heard" : "no", heard.peer, heard.term.value);
    }
    void operator()(const core::peer_congested& flow) noexcept {
        record(flow.congested ? "congested" : "resumed", flow.peer);
    }
    void take_note(const core::note_envelope& mail) noexcept {
        const auto* theirs = std::get_if<core::about>(&mail.body);
        if (theirs == nullptr) return record("note", mail.peer);
        last_program = *theirs;
        record("about", mail.peer, theirs->process);
    }
    void process_ended(node_id peer, u64 process) noexcept { record("exited", peer, process); }
    void message_arriving(node_id peer, u64 bytes) noexcept {
        record("alive", peer);
        arriving_bytes += bytes;
    }
    void record(const char* what, node_id peer, u64 number = 0) {
        inputs += (inputs.empty() ? "" : " ") + std::string(what) + std::to_string(peer.value);
        if (number != 0) inputs += ":" + std::to_string(number);
    }

    mailbox box;
    group_transport transport;
    core::about program, last_program;
    std::string inputs;
    peer_refused last_rejection;
    instant heard_at;
    u64 last_incarnation = 0, arriving_bytes = 0;
    const std::byte* last_entries = nullptr;
};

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
