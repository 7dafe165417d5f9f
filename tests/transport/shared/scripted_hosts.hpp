#pragma once
// Hosts that are connected by scripted links, on which a frame moves only when the test says so.

#include <deque>
#include <map>
#include <string>
#include <vector>

#include "transport/shared/replica.hpp"

namespace host_support {

struct sent_frame {
    node_id from, to;
    u64 process = 0;
    buffer bytes;
};
struct link_event {
    void (*link_sink::*report)(void*, node_id, u64) noexcept = nullptr;
    node_id peer;
    u64 number = 0;
};
struct link_script {
    node_id self;
    u64 process = 0;
    std::deque<sent_frame>* in_flight = nullptr;
    std::vector<sent_frame> arrived{};
    std::vector<link_event> events{};
    std::map<node_id, std::string> addresses{};
    u64 unsent = 0, invalid_frames = 0;
    bool is_full = false;
    bool peers_are_at_address = true;
    const std::byte* last_tail = nullptr;
};

struct scripted_link {
    static result<void> attach(poller& /*loop*/) { return {}; }
    static result<void> open(const identity& /*host*/, completion_port /*port*/) { return {}; }
    void set_address(node_id peer, const std::string& address, bool /*pinned*/) const {
        script->addresses[peer] = address;
    }
    bool send(node_id to, route way, const encoded_frame& frame) const {
        if (script->is_full) return false;
        script->last_tail = frame.tail.data;
        script->in_flight->push_back(
            {script->self, to, way == route::bulk ? 0 : script->process,
             detail::concatenate(bytes_view::of(frame.head_span()), frame.tail)});
        return true;
    }
    u64 unsent_bytes(node_id /*peer*/) const { return script->unsent; }
    void drain(const link_sink& sink) const {
        for (const link_event& each : std::exchange(script->events, {}))
            (sink.*each.report)(sink.router, each.peer, each.number);
        for (const sent_frame& each : std::exchange(script->arrived, {})) {
            const auto head = detail::peek_tagged(each.bytes.bytes().data());
            if (!sink.on_frame(sink.router, {each.from, each.process, &*head, each.bytes.owner(), 0,
                                             script->peers_are_at_address}))
                ++script->invalid_frames;
        }
    }
    static void flush() {}
    static void close() {}
    static result<void> announce_metadata(std::string_view /*metadata*/) { return {}; }
    static std::string metadata_of(node_id /*peer*/) { return {}; }
    static std::string listening_at() { return {}; }

    link_script* script;
};

// Three connected hosts. The process id of host N is 100 + N.
struct hosts {
    explicit hosts(const router_options& options = {}) {
        for (u64 id = 1; id <= 3; ++id) {
            links[id] = {{id}, 100 + id, &in_flight};
            router& made =
                routers.try_emplace(id, scripted_link{&links[id]}, options).first->second;
            REQUIRE(made.open({9, 0, {id}, 0}, {}));
            for (u64 peer = 1; peer <= 3; ++peer) {
                if (peer != id) report(id, &link_sink::on_connection, peer, 100 + peer);
            }
        }
    }

    // Opens a replica with a new process id, which counts from 1.
    replica& open(u64 host, u64 group = 7, u64 incarnation = 0, u64 cluster = 1) {
        const identity who{
            cluster, group, {host}, incarnation != 0 ? incarnation : directory(host)};
        return replicas.emplace_back(routers.at(host), who, replicas.size() + 1,
                                     members_of({1, 2}));
    }
    void report(u64 host, decltype(link_event::report) what, u64 peer, u64 number) {
        links[host].events.push_back({what, {peer}, number});
        routers.at(host).receive(now);
    }
    void deliver(std::deque<sent_frame> frames) {
        for (sent_frame& each : frames) links[each.to.value].arrived.push_back(std::move(each));
        for (auto& [id, each] : routers) each.receive(now);
    }
    std::deque<sent_frame> intercept() { return std::exchange(in_flight, {}); }
    void settle() {
        for (int round = 0; !in_flight.empty(); ++round) {
            REQUIRE(round < 8);
            deliver(intercept());
        }
    }
    void settle_and_poll() {
        settle();
        for (replica& each : replicas) (void)each.poll();
    }
    void send_batches() {
        now = now + milliseconds(100);
        for (auto& [id, each] : routers) (void)each.advance(now);
    }
    void beat() {
        send_batches();
        settle();
    }
    router_counters counters(u64 host) const { return routers.at(host).counters(); }

    instant now;
    std::deque<sent_frame> in_flight;
    std::map<u64, link_script> links;
    std::map<u64, router> routers;
    std::deque<replica> replicas;
};

// Group 7 on hosts 1 and 2, after its replicas have met.
struct pair : hosts {
    explicit pair(const router_options& options = {}) : hosts(options) { settle_and_poll(); }
    void make_idle() {
        one.lead(5, 40);
        two.follow(1, 5, 40);
    }

    replica& one = open(1);
    replica& two = open(2);
};

}  // namespace host_support
