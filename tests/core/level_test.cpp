// Tests of feature levels in configurations: their encoding and membership changes. Also tests
// unsolicited replies to the marker, the message that announces a node's protocol versions.

#include <doctest/doctest.h>

#include <support/lone_core.hpp>

using namespace lone_tests;

namespace {

std::vector<std::byte> encode_configuration(const configuration& list) {
    std::vector<std::byte> made;
    encode(list, made);
    CHECK(made.size() == encoded_bytes(list));
    return made;
}
configuration at_level_2() {
    configuration list = voters(1);
    list.index = {9};
    list.level = 2;
    list.commands = 0x01020304;
    list.traits = 0x0506;
    return list;
}

}  // namespace

TEST_CASE("a configuration uses the encoding of 0.1 at level 1 and a new version at level 2") {
    const std::vector<std::byte> first = encode_configuration(voters(1)),
                                 second = encode_configuration(at_level_2());
    CHECK(first.size() == 16 + 20);
    CHECK(load_le<u64>(first.data()) == 0x00000000'01'00'0001);
    CHECK(second.size() == 24 + 20);
    CHECK(load_le<u64>(second.data()) == 0x0506'0002'01'00'0002);
    CHECK(load_le<u64>(second.data() + 8) == 9);
    CHECK(load_le<u64>(second.data() + 16) == 0x01020304);
    CHECK(*decode_configuration(second) == at_level_2());
}

TEST_CASE("an unknown feature level is incompatible, and each level has exactly one encoding") {
    const auto with = [](std::size_t at, u8 value) {
        std::vector<std::byte> bytes = encode_configuration(at_level_2());
        bytes[at] = std::byte{value};
        return decode_configuration(bytes).why().code;
    };
    CHECK(with(0, 3) == errc::incompatible);
    CHECK(with(4, 3) == errc::incompatible);
    CHECK(with(4, 1) == errc::corrupt);
    CHECK(with(20, 1) == errc::corrupt);
    configuration wrong = voters(1);
    wrong.commands = 1;
    CHECK(check_configuration(wrong));
}

TEST_CASE("raising the feature level is a configuration change, and later changes keep the level") {
    configuration before = at_level_2();
    core::copy_level({}, before);
    const result<configuration> joint = core::join(before, at_level_2());
    REQUIRE(joint);
    CHECK(core::same_level(core::leave(*joint), at_level_2()));
    before.members.push_back({{2}, member_role::learner, {}, 0, {}});
    CHECK(core::same_level(*core::join(at_level_2(), before), at_level_2()));
}

TEST_CASE("the reply of 0.1 to a version marker does not depose the leader") {
    lone leader(joined(2));
    win_with_one_vote(leader);
    const term_t term = leader.node.term();
    leader.hear(9, introduce{{term.value + 5}, true});
    CHECK(leader.node.leads());
    CHECK(leader.node.term() == term);
}

TEST_CASE("pending voters are encoded after the members and require feature level 2") {
    configuration list = at_level_2();
    list.away.push_back({{7}, member_role::voter, {}, 0x18000, "a:1"});
    const std::vector<std::byte> bytes = encode_configuration(list);
    CHECK(bytes.size() == 24 + 20 + 23);
    CHECK(load_le<u64>(bytes.data() + 16) == 0x00000001'01020304);
    CHECK(load_le<u64>(bytes.data() + 44) == 7);
    CHECK(*decode_configuration(bytes) == list);
    CHECK(!list.votes({7}));
    list.away.push_back(list.away[0]);
    CHECK(check_configuration(list).code == errc::invalid_change);
    configuration first = voters(1);
    first.away.push_back(list.away[0]);
    CHECK(check_configuration(first).code == errc::invalid_change);
}
