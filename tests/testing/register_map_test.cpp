#include <doctest/doctest.h>

#include <array>
#include <raftkit/testing/machine/register_map.hpp>

using namespace raftkit;
using namespace raftkit::testing;

namespace {

void apply(register_map& machine, u64 index, const std::vector<std::byte>& body) {
    reply_sink replies;
    machine.apply({{{index}, {1}}, byte_span(body), 0}, replies);
    CHECK(load_le<u64>(replies.reply_of({index}).data()) == index);
}

}  // namespace

TEST_CASE("registers are set and added to, and what does not parse changes only the chain") {
    register_map machine;
    apply(machine, 1, register_command(register_op::set, 7, 40));
    apply(machine, 2, register_command(register_op::add, 7, 2, 100));
    const u64 before = machine.digest();
    apply(machine, 3, {std::byte{9}});
    CHECK(machine.state().values == std::map<u32, u64>{{7, 42}});
    CHECK(machine.digest() != before);
}

TEST_CASE("equal registers by another history give another digest") {
    register_map once, twice;
    apply(once, 1, register_command(register_op::set, 1, 2));
    apply(twice, 1, register_command(register_op::set, 1, 1));
    apply(twice, 2, register_command(register_op::set, 1, 2));
    CHECK(once.state().values == twice.state().values);
    CHECK(once.digest() != twice.digest());
}

TEST_CASE("an image restores the same state in chunks of any size, and only at commit") {
    register_map machine;
    for (u32 key = 0; key < 50; ++key)
        apply(machine, key + 1, register_command(register_op::set, key, key));
    for (const std::size_t chunk_bytes : {std::size_t{1}, std::size_t{33}, std::size_t{4096}}) {
        register_map other;
        auto image = machine.capture();
        auto writer = other.restore({});
        REQUIRE(bool(image));
        REQUIRE(bool(writer));
        u64 offset = 0;
        for (bool end = false; !end;) {
            std::vector<std::byte> space(chunk_bytes);
            const result<image_step> step = (*image).next(space);
            REQUIRE(bool(step));
            chunk part{0, offset, buffer::copy_of(byte_span(space).first(step->bytes)), step->end,
                       step->end};
            REQUIRE(bool((*writer).write(part)));
            offset += step->bytes;
            end = step->end;
        }
        CHECK(other.state().values.empty());
        (*writer).commit();
        CHECK(other.digest() == machine.digest());
    }
}

TEST_CASE("a delta holds the changed registers, and the checksum depends only on the state") {
    register_map machine;
    prng random(1);
    for (u64 index = 1; index < 200;) {
        const register_state before = machine.state();
        const auto since = machine.capture();
        for (u64 left = random.below(5); left > 0; --left) {
            const auto op = static_cast<register_op>(random.below(2));
            const auto key = static_cast<u32>(random.below(40) * 100);
            apply(machine, index++, register_command(op, key, random.below(2)));
        }
        const register_state& now = machine.state();
        auto delta = machine.capture_delta(*since);
        std::vector<std::byte> bytes(4096);
        bytes.resize(delta->next(bytes)->bytes);
        CHECK(bytes == encode_registers(changes_of(now, before)));
        CHECK(delta->state() == now);
        register_hash::hashed_registers rebuilt;
        rebuilt.chain = now.chain;
        rebuilt.at = now.at;
        for (const auto& [key, value] : now.values) rebuilt.update(register_op::set, key, value);
        CHECK(rebuilt.checksum() == register_hash::checksum_of(now));
    }
}

TEST_CASE("an image holds what a derived class has changed directly, also after a restore") {
    struct open_map : register_map {
        using register_map::mutable_state;
    } machine;
    CHECK(machine.capture()->state().values.empty());
    register_state& exposed = machine.mutable_state();
    exposed.values[7] = 1;
    apply(machine, 1, register_command(register_op::add, 7, 2));
    CHECK(machine.capture()->state().values == std::map<u32, u64>{{7, 3}});

    auto writer = machine.restore({});
    REQUIRE(writer->write({0, 0, buffer::copy_of(encode_registers(exposed)), true, true}));
    writer->commit();
    CHECK(machine.capture()->state().values == std::map<u32, u64>{{7, 3}});
    exposed.values[7] = 4;
    CHECK(machine.capture()->state().values == std::map<u32, u64>{{7, 4}});
}

TEST_CASE("the checksum depends on the key and the value of each register") {
    const auto checksum_of = [](u32 key, u64 value) {
        register_hash::hashed_registers state;
        state.update(register_op::set, key, value);
        return state.checksum();
    };
    CHECK(checksum_of(0, 0) != register_hash::hashed_registers().checksum());
    CHECK(checksum_of(1, 2) != checksum_of(1, 3));
    CHECK(checksum_of(1, 2) != checksum_of(2, 2));
}

TEST_CASE("a damaged image is an error, not a state") {
    register_map machine;
    auto writer = machine.restore({});
    REQUIRE(bool(writer));
    chunk part{0, 0, buffer::copy_of(as_bytes("too short")), true, true};
    CHECK((*writer).write(part).why().code == errc::corrupt);
}
