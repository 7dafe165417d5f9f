// Tests of expiry and WATCH in kvd's state machine, with a replicated clock that the test controls.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <kvd/keyspace.hpp>
#include <raftkit/testing/conform/state_machine/user.hpp>

namespace {

using command_line = std::vector<std::string_view>;

constexpr std::string_view aborted = "*-1\r\n", committed = "*0\r\n";

// One replica. It applies entries as the timer adapter would.
class replica {
public:
    std::string apply(kvd::entry_writer& entry) {
        const raftkit::byte_span bytes = entry.bytes();
        const raftkit::run batch =
            raftkit::conform::detail::run_of(index + 1, index + 1, {1}, [&](raftkit::u64) {
                return std::pair(raftkit::entry_kind::command,
                                 std::vector<std::byte>(bytes.begin(), bytes.end()));
            });
        raftkit::reply_sink replies;
        machine.apply(raftkit::command_range(batch.view(), now), replies);
        return std::string(raftkit::as_text(replies.reply_of({++index})));
    }
    std::string write(const command_line& args) {
        kvd::entry_writer entry;
        entry.begin(2, false);
        entry.add(kvd::variant_for(*kvd::find_command(args[0]), args), args);
        return apply(entry);
    }
    std::string read(const command_line& args) const {
        std::string text;
        kvd::reply_writer reply(text, 2);
        machine.run(*kvd::find_command(args[0]), args, reply, now);
        return text;
    }
    kvd::watch_list watch(std::string_view key) {
        write({"watch", key});
        return {{{std::string(key), index}}};
    }
    std::string exec(const kvd::watch_list& watches) {
        kvd::entry_writer entry;
        entry.begin(2, true);
        entry.add_watches(watches);
        return apply(entry);
    }
    void tick(raftkit::i64 milliseconds) {
        now = now + raftkit::milliseconds(milliseconds);
        if (machine.next_due() <= now) machine.on_due({{}, {}, 0, now});
    }
    // Restores a chain of images in chunks of three bytes. Returns the names of the sections.
    std::string restore(const replica& from, const std::vector<kvd::database_image*>& chain) {
        auto writer = machine.restore({});
        std::string names;
        for (kvd::database_image* image : chain) {
            for (raftkit::image_step step{0, true, false}; !step.end;) {
                if (step.end_of_section) names += image->section().name + " ";
                std::array<std::byte, 3> bytes{};
                step = *image->next(bytes);
                REQUIRE(writer->write({0, 0, raftkit::buffer::copy_of({bytes.data(), step.bytes}),
                                       step.end_of_section, step.end && image == chain.back()}));
            }
        }
        writer->commit();
        now = from.now;
        index = from.index;
        return names;
    }

    kvd::keyspace machine{7};
    raftkit::instant now{};
    raftkit::u64 index = 0;
};

// Gives `key` an expiry time that has passed, behind so many others that its memory is not freed.
void expire_without_freeing(replica& node, std::string_view key) {
    for (int k = 0; k < 200; ++k) node.write({"set", std::to_string(k), "v", "px", "1"});
    node.write({"pexpire", key, "2"});
    node.tick(3);
    REQUIRE(node.machine.values().contains(key));
}

}  // namespace

TEST_CASE("SET with an expiry option fails in a transaction that version 0.2 has logged") {
    replica node;
    kvd::entry_writer entry;
    entry.begin(2, true);
    entry.add(*kvd::find_command(std::uint8_t{2}), command_line{"SET", "k", "v", "EX", "10"});
    entry.add(*kvd::find_command(std::uint8_t{2}), command_line{"SET", "other", "v"});
    CHECK(node.apply(entry) == "*2\r\n-ERR syntax error\r\n+OK\r\n");
    CHECK(node.read({"exists", "k"}) == ":0\r\n");
}

TEST_CASE("a key exists until the replicated clock has passed its deadline") {
    replica node;
    node.write({"set", "k", "1", "px", "100"});
    node.tick(100);
    CHECK(node.write({"incr", "k"}) == ":2\r\n");
    CHECK(node.read({"pttl", "k"}) == ":0\r\n");
    node.tick(1);
    CHECK(node.read({"pttl", "k"}) == ":-2\r\n");
    CHECK(node.machine.values().empty());
    CHECK(node.machine.next_due() == raftkit::never);
}

TEST_CASE("every command treats an expired key as missing before its memory is freed") {
    const std::vector<command_line> commands{{"get", "k"},
                                             {"mget", "k"},
                                             {"exists", "k"},
                                             {"strlen", "k"},
                                             {"type", "k"},
                                             {"ttl", "k"},
                                             {"incr", "k"},
                                             {"append", "k", "x"},
                                             {"setnx", "k", "x"},
                                             {"del", "k"},
                                             {"persist", "k"},
                                             {"expire", "k", "9"},
                                             {"delifeq", "k", "5"},
                                             {"set", "k", "x", "xx"},
                                             {"set", "k", "x", "ifeq", "5"},
                                             {"set", "k", "x", "keepttl", "get"},
                                             {"scan", "0", "match", "k", "count", "999"}};
    for (const command_line& args : commands) {
        CAPTURE(args[0]);
        replica node, empty;
        node.write({"set", "k", "5"});
        expire_without_freeing(node, "k");
        CHECK(node.write(args) == empty.write(args));
        CHECK(node.read({"get", "k"}) == empty.read({"get", "k"}));
        CHECK(node.read({"ttl", "k"}) == empty.read({"ttl", "k"}));
    }
}

TEST_CASE("expired keys are freed in small steps, and faster than writes can add them") {
    replica node;
    for (int k = 0; k < 1000; ++k) node.write({"set", std::to_string(k), "v", "px", "1"});
    node.tick(2);
    const raftkit::u64 left = node.machine.values().size();
    CHECK((left > 900 && left < 1000));
    for (int k = 0; k < 500; ++k) node.write({"setex", "new" + std::to_string(k), "9", "v"});
    CHECK(node.read({"dbsize"}) == ":500\r\n");
    CHECK(node.machine.contents().expired_keys == 1000);
}

TEST_CASE("EXEC fails if a watched key has changed in any way") {
    replica node;
    SUBCASE("created and deleted") {
        const kvd::watch_list watches = node.watch("k");
        node.write({"set", "k", "v"});
        node.write({"del", "k"});
        const kvd::watch_list later = node.watch("k");
        CHECK(node.exec(watches) == aborted);
        CHECK(node.exec(later) == committed);
    }
    SUBCASE("flushed") {
        node.write({"set", "k", "v"});
        const kvd::watch_list existing = node.watch("k"), missing = node.watch("other");
        node.write({"flushall"});
        CHECK(node.exec(existing) == aborted);
        CHECK(node.exec(missing) == committed);
    }
    SUBCASE("expired") {
        node.write({"set", "k", "v", "px", "5"});
        const kvd::watch_list watches = node.watch("k");
        node.tick(6);
        CHECK(node.exec(watches) == aborted);
    }
    CHECK(node.machine.contents().watches().empty());
}

TEST_CASE("freeing a key that had expired before WATCH does not fail EXEC") {
    replica node;
    node.write({"set", "k", "v"});
    expire_without_freeing(node, "k");
    const kvd::watch_list first = node.watch("k"), second = node.watch("k");
    while (!node.machine.values().empty()) node.tick(1);
    CHECK(node.exec(first) == committed);
    CHECK(node.exec(second) == committed);
    CHECK(node.machine.contents().watches().empty());
}

TEST_CASE("a watch that is never released is freed at the end of its lifetime") {
    replica node;
    const kvd::watch_list watches = node.watch("k");
    node.tick(kvd::database::watch_lifetime_ms + 1);
    CHECK(node.machine.contents().watches().empty());
    CHECK(node.exec(watches) == aborted);
}

TEST_CASE("snapshots keep the format of 0.2 until the replicated clock has started") {
    replica node, restored;
    node.write({"set", "k", "v"});
    auto basic = node.machine.capture();
    auto not_a_delta = node.machine.capture_delta(*basic);
    CHECK(restored.restore(node, {&*not_a_delta}) == "state ");
    CHECK(restored.read({"get", "k"}) == "$1\r\nv\r\n");
    node.tick(1);
    node.write({"set", "k", "v"});
    auto extended = node.machine.capture_delta(*basic);
    CHECK(restored.restore(node, {&*extended}) == "state expiries watches ");
}

TEST_CASE("replicas that restore different snapshots agree on expiry and on EXEC") {
    replica node, from_chain, from_full;
    node.tick(1);
    for (int k = 0; k < 50; ++k) node.write({"set", std::to_string(k), "v", "px", "500"});
    const kvd::watch_list changed = node.watch("a"), unchanged = node.watch("b");
    auto base = node.machine.capture();
    node.write({"set", "a", "v"});
    node.write({"del", "a"});
    node.write({"persist", "1"});
    node.write({"pexpire", "2", "900"});
    auto delta = node.machine.capture_delta(*base), full = node.machine.capture();
    CHECK(from_chain.restore(node, {&*base, &*delta}) ==
          "state expiries watches changes expiries watches ");
    from_full.restore(node, {&*full});
    for (replica* each : {&node, &from_chain, &from_full}) {
        CHECK(each->exec(changed) == aborted);
        CHECK(each->exec(unchanged) == committed);
        each->tick(501);
        each->tick(1);
        CHECK(each->read({"dbsize"}) == ":2\r\n");
        CHECK(each->read({"pttl", "2"}) == ":398\r\n");
    }
}
