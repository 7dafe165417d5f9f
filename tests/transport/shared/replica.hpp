#pragma once
// A hosted group that records its inputs.

#include <string>
#include <utility>

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>
#include <raftkit/testing/conform/transport/user.hpp>
#include <raftkit/transport/shared/router.hpp>

namespace host_support {

using namespace raftkit;
using namespace raftkit::hosting;
using hosting::route;
using hosting::router;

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

}  // namespace host_support
