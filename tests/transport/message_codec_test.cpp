// Tests the codec for message buses, which may lose, reorder and duplicate its bytes.

#include <doctest/doctest.h>

#include <vector>

#include <raftkit/transport/message_codec.hpp>

using namespace raftkit;

namespace {

struct bus_node {
    explicit bus_node(u64 self, u64 process) : id{self} {
        program.speaks_max = core::wire_newest;
        program.process = process;
        CHECK(codec.announce(program).empty());
    }
    void operator()(const envelope&) noexcept { ++messages; }
    void operator()(const bulk_envelope&) noexcept {}
    void take_note(const core::note_envelope& mail) noexcept {
        if (const auto* announced = std::get_if<core::about>(&mail.body)) {
            priorities.push_back(announced->priority);
        } else {
            ++messages;
        }
    }
    void process_ended(node_id, u64) noexcept {}

    buffer message_for(const bus_node& to) {
        return codec.encode(envelope{to.id, 0, timeout_now{{1}}});
    }
    void receive(const bus_node& from, const buffer& bytes) {
        REQUIRE(codec.deliver(bytes, from.id, 1, *this));
    }
    void send_to(bus_node& to) { to.receive(*this, message_for(to)); }
    // Returns the bytes that announce the new priority to the only peer.
    buffer change_priority(u8 priority) {
        program.priority = priority;
        return codec.encode(codec.announce(program).at(0));
    }

    node_id id;
    core::about program;
    message_codec codec;
    std::vector<int> priorities;
    int messages = 0;
};

struct two_bus_nodes {
    two_bus_nodes() {
        first.send_to(second);
        second.send_to(first);
        first.send_to(second);
    }
    bus_node first{1, 11}, second{2, 12};
};

}  // namespace

TEST_CASE("a codec repeats its capabilities until the peer has acknowledged them") {
    bus_node first(1, 11), second(2, 12);
    const buffer lost = first.message_for(second);
    first.send_to(second);
    first.send_to(second);
    CHECK(second.priorities == std::vector{100});
    CHECK(second.messages == 2);
    CHECK(first.message_for(second).size() == lost.size());
    second.send_to(first);
    CHECK(first.message_for(second).size() < lost.size());
}

TEST_CASE_FIXTURE(two_bus_nodes, "a codec ignores capabilities that arrive after newer ones") {
    const buffer older = first.change_priority(10), newer = first.change_priority(20);
    second.receive(first, newer);
    second.receive(first, older);
    second.receive(first, newer);
    CHECK(second.priorities == std::vector{100, 20});
}

TEST_CASE_FIXTURE(two_bus_nodes, "codecs exchange their capabilities again after a restart") {
    bus_node restarted(2, 13);
    restarted.send_to(first);
    first.send_to(restarted);
    CHECK(first.priorities.size() == 2);
    CHECK(restarted.priorities.size() == 1);
}

TEST_CASE_FIXTURE(two_bus_nodes, "a forgotten peer sends its capabilities again") {
    first.codec.forget(second.id);
    first.send_to(second);
    second.send_to(first);
    CHECK(first.priorities.size() == 2);
}

TEST_CASE("a codec delivers no truncated or changed message") {
    bus_node first(1, 11), second(2, 12);
    const core::passed_bytes command{bytes_view::of(as_bytes("a forwarded command"))};
    const buffer sent =
        first.codec.encode(core::note_envelope{second.id, 0, core::pass_ask{1, 0, command}});
    for (u32 at = 0; at < sent.size(); ++at) {
        (void)second.codec.deliver(buffer::copy_of(sent.bytes().first(at)), first.id, 1, second);
        if (at < 16) continue;  // The next message corrects a wrong acknowledgement.
        buffer changed = buffer::copy_of(sent.bytes());
        changed.data()[at] ^= std::byte{4};
        CHECK_FALSE(second.codec.deliver(changed, first.id, 1, second));
    }
    CHECK(second.messages == 0);
    second.receive(first, sent);
    CHECK(second.messages == 1);
}
