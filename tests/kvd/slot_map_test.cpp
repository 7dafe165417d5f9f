// Tests how --groups divides the hash slots, and the values that name a group.

#include <raftkit/snapshot/capture/persistent_map.hpp>

#include <kvd/slot_map.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <kvd/once_args.hpp>
#include <raftkit/node/options.hpp>

namespace slot_map_test {

using raftkit::u64;

std::optional<u64> group_of(const std::vector<std::string_view>& args) {
    return kvd::slot_map(4).group_of_keys(*kvd::find_command(args[0]), args);
}

TEST_CASE("the groups' ranges are adjacent, cover all slots, and differ by at most one slot") {
    for (u64 groups = 1; groups <= kvd::groups_max; ++groups) {
        CAPTURE(groups);
        const kvd::slot_map map(groups);
        unsigned next = 0;
        for (u64 group = 1; group <= groups; ++group) {
            const kvd::slot_range range = map.slots_of(group);
            REQUIRE(range.first == next);
            REQUIRE(range.size() - kvd::slot_count / groups <= 1);
            REQUIRE(map.group_of_slot(range.first) == group);
            REQUIRE(map.group_of_slot(range.last) == group);
            next = range.last + 1;
        }
        REQUIRE(next == kvd::slot_count);
    }
}

TEST_CASE("the slot ranges and the cluster name of stored data do not change") {
    const kvd::slot_map three(3);
    CHECK(three.slots_of(1).text() == "0-5461");
    CHECK(three.slots_of(2).text() == "5462-10922");
    CHECK(three.slots_of(3).text() == "10923-16383");
    CHECK(kvd::sharded_cluster_name("kvd", 3) == "kvd\ngroups=3");
    CHECK(kvd::sharded_cluster_name("kvd", 0) == "kvd");
}

// The slots are 15495 for "a", 3300 for "b", 7365 for "c" and 15363 for "e".
TEST_CASE("a command belongs to a group only if all its keys do") {
    CHECK(group_of({"get", "b"}) == 1);
    CHECK(group_of({"set", "c", "a"}) == 2);
    CHECK(group_of({"mget", "a", "e", "{a}b"}) == 4);
    CHECK(group_of({"mset", "a", "b", "e", "c"}) == 4);
    CHECK(group_of({"mget", "a", "e", "b"}) == std::nullopt);
    CHECK(group_of({"mset", "a", "a", "b", "a"}) == std::nullopt);
    CHECK(group_of({"watch", "b", "c"}) == std::nullopt);
}

TEST_CASE("only the plain decimal number of an existing group names a group") {
    const kvd::slot_map map(12);
    CHECK(map.parse_group("1") == 1);
    CHECK(map.parse_group("12") == 12);
    for (const char* text : {"", "0", "13", "-1", "01", "1x", "18446744073709551617"})
        CHECK(map.parse_group(text) == std::nullopt);
}

TEST_CASE("a SCAN cursor holds any group and position in a signed 64-bit integer") {
    CHECK(kvd::scan_cursor{}.encode() == 0);
    const kvd::scan_cursor last{kvd::groups_max, raftkit::detail::map_hash_end - 1};
    CHECK(last.encode() < u64{1} << 63);
    CHECK(kvd::scan_cursor::decode(last.encode()).group == last.group);
    CHECK(kvd::scan_cursor::decode(last.encode()).position == last.position);
}

TEST_CASE("a cluster id reveals its number of groups to a node with the same cluster name") {
    for (const u64 groups : {u64{0}, u64{1}, u64{16}, kvd::groups_max}) {
        const u64 id = raftkit::cluster_id_of(kvd::sharded_cluster_name("orders", groups), {});
        CHECK(kvd::groups_of_cluster("orders", id) == groups);
        CHECK(kvd::groups_of_cluster("users", id) == std::nullopt);
    }
}

TEST_CASE("a ONCE session is valid only in the group that it names") {
    const auto is_valid = [](u64 named, u64 expected) {
        const std::string name = kvd::once_session_name(7, {}, 1, 2, named);
        const std::vector<std::string_view> args{"once", name, "1", "settle"};
        kvd::once_args parsed;
        return kvd::parse_once_args(args, 7, parsed, expected).empty();
    };
    CHECK(is_valid(0, 0));
    CHECK(is_valid(12, 12));
    CHECK_FALSE(is_valid(12, 1));
    CHECK_FALSE(is_valid(12, 0));
    CHECK_FALSE(is_valid(0, 1));
}

}  // namespace slot_map_test
