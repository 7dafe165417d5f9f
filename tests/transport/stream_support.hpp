#pragma once
// Shared checks for the TCP transport, which must succeed with every stream type.

#include <raftkit/testing/conform/transport.hpp>

#include <support/conform_checks.hpp>

#include "transport/tcp_support.hpp"

namespace stream_support {

using namespace tcp_support;

// Runs the transport conformance suite. `setup_of(id)` returns the stream setup of node `id`.
template <class Transport, class SetupOf>
void check_conforms(SetupOf setup_of) {
    struct places {
        Transport& make(node_id self) {
            tcp_options options;
            options.listen = ports.emplace_back().address();
            options.reconnect_min = milliseconds(2);
            options.reconnect_max = milliseconds(10);
            options.command_bytes_max = options.message_bytes_max;
            options.buffer_bytes_max = 4u << 20;
            auto& place = wires[self.value];
            place = nullptr;
            place = std::make_unique<Transport>(options, (*of)(self.value));
            REQUIRE(place->attach(loop));
            return *place;
        }
        std::string address(node_id id) { return wires.at(id.value)->listening_at(); }
        void wait() { woken += *loop.wait(monotonic_now(), monotonic_now() + milliseconds(1)); }
        void clear() {
            wires.clear();
            ports.clear();
        }
        u64 wakes(node_id) const { return woken; }
        u32 command_bytes_max() const { return 4u << 20; }
        u64 lane_bytes_max() const { return 48u << 20; }  // includes the buffers of both sockets

        SetupOf* of;
        poller loop{};
        std::deque<testing_support::reserved_port> ports{};
        std::map<u64, std::unique_ptr<Transport>> wires{};
        u64 woken = 0;
    } all{&setup_of};
    REQUIRE(all.loop.open());
    conform::check_transport(all, conform_support::each_check);
}

inline std::string text_of_size(u64 bytes, u64 seed) {
    std::string made(bytes, '?');
    for (u64 at = 0; at < bytes; ++at) made[at] = static_cast<char>('a' + (at * 7 + seed) % 26);
    return made;
}

template <class Node>
void send_entry(Node& from, u64 to, const std::string& text) {
    block_pool pool;
    run_builder builder(pool);
    const run_view one = builder.append({{1}, {1}}, entry_kind::command, as_bytes(text), 0);
    from.transport.send(envelope{{to}, 0, append_request{{1}, {}, {}, {}, 0, one}});
}

// Sends entries of the given sizes and checks that they arrive. Nothing else is sent, so the check
// fails if a message is stuck in a stream buffer that the poller cannot see.
template <class Network, class Node>
void check_arrives(Network& net, Node& from, u64 to, Node& at, const std::vector<u64>& sizes) {
    at.mail.clear();
    at.kept.clear();
    for (const u64 size : sizes) send_entry(from, to, text_of_size(size, size));
    from.transport.flush();
    REQUIRE_MESSAGE(net.until([&] { return at.mail.size() == sizes.size(); }), "of ", sizes[0]);
    for (std::size_t k = 0; k < sizes.size(); ++k)
        CHECK((at.mail[k].text == "append " + text_of_size(sizes[k], sizes[k])));
}

}  // namespace stream_support
