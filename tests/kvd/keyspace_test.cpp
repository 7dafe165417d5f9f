// The state that a cluster of kvd agrees on, by itself: entries of its log go in, replies and
// snapshots come out.
#include <kvd/growth.hpp>
#include <kvd/keyspace.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <raftkit/base/detail/errors/hosts.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/testing/conform/state_machine.hpp>

#include <support/conform_checks.hpp>

namespace {

// The log entry of one command, or of a transaction of several.
std::vector<std::byte> entry_of(std::vector<std::vector<std::string_view>> commands) {
    kvd::entry_writer made;
    made.begin(2, commands.size() > 1);
    for (const std::vector<std::string_view>& words : commands)
        made.add(*kvd::find_command(words[0]), words);
    const raftkit::byte_span bytes = made.bytes();
    return {bytes.begin(), bytes.end()};
}

}  // namespace

TEST_CASE("the keyspace is a state machine, as the kit's suite wants it") {
    struct places {
        static raftkit::u32 index_bits() { return 64; }
        kvd::keyspace fresh() { return kvd::keyspace(7); }
        std::vector<std::byte> command(raftkit::u64 n) {
            const std::string key = "key" + std::to_string(n % 23), value = std::to_string(n);
            const std::string counter = "counter" + std::to_string(n % 3);
            if (n % 11 == 5) return entry_of({{"setex", key, value, value}, {"watch", counter}});
            if (n % 11 == 7) return entry_of({{"pttl", key}, {"persist", "key5"}});
            switch (n % 8) {
                case 0: return entry_of({{"set", key, value}});
                case 1: return entry_of({{"append", key, value}});
                case 2: return entry_of({{"incr", counter}});
                case 3: return entry_of({{"mset", key, value, counter, "7"}});
                case 4: return entry_of({{"setnx", key, value}});
                case 5: return entry_of({{"incrby", key, value}, {"get", key}, {"dbsize"}});
                case 6: return entry_of({{"del", key, "key1"}});
                default: return entry_of({{n % 56 == 7 ? "flushall" : "dbsize"}});
            }
        }
    };
    raftkit::conform::check_state_machine(places{}, conform_support::each_check);
}

TEST_CASE("what an entry may hold changes only with the number that members agree on") {
    std::string logged;
    for (const kvd::command_row& row : kvd::command_table()) {
        if (row.data != nullptr) logged += std::to_string(row.code) + ":" + row.name + " ";
    }
    CHECK(kvd::keyspace::commands == 1);
    CHECK(logged ==
          "1:get 2:set 3:setnx 4:mget 5:mset 6:del 7:exists 8:incr 9:decr 10:incrby 11:decrby "
          "12:append 13:strlen 14:scan 15:flushall 16:dbsize 17:ping 18:echo 19:select "
          "21:setex 22:psetex 23:delifeq 24:expire 25:pexpire 26:expireat 27:pexpireat 28:persist "
          "29:ttl 30:pttl 31:expiretime 32:pexpiretime 33:type 34:unlink 35:watch 36:unwatch ");
}

TEST_CASE("only an entry that consists of deletes frees space") {
    const auto frees = [](const std::vector<std::byte>& entry) {
        return kvd::keyspace::frees_space(raftkit::as_text(entry));
    };
    CHECK(frees(entry_of({{"del", "a", "b"}})));
    CHECK(frees(entry_of({{"unlink", "a"}, {"delifeq", "b", "v"}, {"flushall"}})));
    CHECK_FALSE(frees(entry_of({{"set", "del", "del"}})));
    CHECK_FALSE(frees(entry_of({{"del", "a"}, {"append", "b", "v"}})));
    std::vector<std::byte> truncated = entry_of({{"del", "key"}});
    truncated.pop_back();
    CHECK_FALSE(frees(truncated));
}

TEST_CASE("COMMAND tells cluster clients which commands to send to all shards") {
    for (const kvd::command_row& row : kvd::command_table()) {
        const std::string name = row.name;
        std::string text;
        kvd::reply_writer reply(text, 2);
        kvd::describe(row, reply);
        CHECK((text.find("all_shards") != text.npos) == (name == "dbsize" || name == "flushall"));
    }
}

TEST_CASE("an empty APPEND has no share in the pending growth of its key") {
    kvd::growing_values growing;
    kvd::growth empty;
    empty.add(growing, "key", 0);
    CHECK(growing.empty());
}

TEST_CASE("the reply to a rejected write distinguishes the log's budget from a full disk") {
    CHECK(kvd::no_log_space({raftkit::errc::no_space}) == "ERR no space for the log");
    const raftkit::error over_budget{raftkit::errc::busy, 0,
                                     raftkit::detail::host_errors.over_budget};
    CHECK(kvd::no_log_space(over_budget).starts_with("ERR no space for the log: the group"));
}
