// Tests of exactly_once without a node: which commands the inner state machine receives, and what
// its snapshots contain.

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/snapshot/log_feed.hpp>
#include <raftkit/testing/conform/state_machine/user.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/timers.hpp>

using namespace raftkit;
using once::request_key;

namespace {

struct word_list {
    std::string all;
    std::string apply(std::string_view word) { return all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};
struct batched_word_list {
    std::string all;
    u64 batches = 0;
    void apply(command_range batch, reply_sink& replies) {
        ++batches;
        for (const command each : batch)
            replies.reply(each.at.index, as_bytes(all += as_text(each.body)));
    }
    result<copy_image<std::string>> capture() { return copy_image(all); }
    result<copy_restore<std::string>> restore(const snapshot_meta&) { return copy_restore(all); }
};

struct stateless {
    std::string nothing;
    static void answer(const command& one, reply_sink& replies) {
        if (as_text(one.body) == "no")
            return replies.refuse(one.at.index, {errc::invalid_option, 0, "echo: no"});
        replies.reply(one.at.index, one.body);
    }
    result<copy_image<std::string>> capture() { return copy_image(nothing); }
    result<copy_restore<std::string>> restore(const snapshot_meta&) {
        return copy_restore(nothing);
    }
};
struct echo : stateless {
    void apply(const command& one, reply_sink& replies) { answer(one, replies); }
};
struct batched_echo : stateless {
    void apply(command_range batch, reply_sink& replies) {
        for (const command each : batch) answer(each, replies);
    }
};

configuration config_with_request_ids() {
    configuration made;
    made.level = 2;
    made.traits = core::trait_keyed;
    return made;
}

// A state machine together with the log that feeds it.
template <class Machine>
struct machine_with_log {
    void enable_request_ids() { machine.on_membership({{++last}, {1}}, config_with_request_ids()); }
    request_key key(u64 number) const { return {"client", number, 0, machine.latest_until()}; }
    void add(const request_key& of, std::string_view text) {
        const detail::command_frame frame(of);
        const run_view one =
            log.append({{++last}, {1}}, entry_kind::command, as_bytes(text), stamp += 1000,
                       machine.takes_keys_now() ? frame.bytes() : byte_span());
        if (open.empty()) return void(open = one);
        REQUIRE(one.offset == open.offset + open.bytes);
        open.bytes += one.bytes;
        ++open.count;
    }
    // Applies the entries added since the last call. Returns the reply of each, or the `where` of
    // its error.
    std::vector<std::string> apply() {
        const command_range batch(std::exchange(open, {}));
        reply_sink replies;
        if constexpr (batch_machine<Machine>) {
            REQUIRE(machine.apply(batch, replies));
        } else {
            for (const command each : batch) REQUIRE(machine.apply(each, replies));
        }
        std::vector<std::string> ends;
        for (const command each : batch) {
            const error why = replies.refusal_of(each.at.index);
            ends.emplace_back(why ? why.where : as_text(replies.reply_of(each.at.index)));
        }
        return ends;
    }
    std::string execute_request(const request_key& of, std::string_view text) {
        return add(of, text), apply().back();
    }
    conform::image_bytes save() {
        auto image = machine.capture();
        return *conform::read_image(*image, 4096);
    }
    error restore(const conform::image_bytes& from, const configuration& members, u64 piece = 4096,
                  snapshot_origin origin = {}, bool through_log = false) {
        snapshot_meta of;
        of.members = members;
        of.sections = static_cast<u32>(from.size());
        of.origin = origin;
        of.through_log = through_log;
        auto writer = machine.restore(of);
        const result<void> filled = conform::fill_writer(*writer, from, piece);
        if (filled) writer->commit();
        return filled.why();
    }

    Machine machine;
    block_pool pool;
    run_builder log{pool};
    run_view open;
    u64 last = 0;
    i64 stamp = 0;
};
using exactly_once_word_list = machine_with_log<exactly_once<word_list>>;

// Records the names of the sections that it restores.
struct section_names : echo {
    struct writer : copy_restore<std::string> {
        std::string* names;
        void on_manifest(const snapshot_manifest& snapshot) const {
            for (const section_meta& each : snapshot.sections) *names += each.name + " ";
        }
    };
    result<writer> restore(const snapshot_meta&) { return writer{copy_restore(nothing), &names}; }
    instant next_due() const { return never; }
    void on_due(const command&) {}

    std::string names;
};

}  // namespace

TEST_CASE("a restore writer's manifest omits the sections of exactly_once and of the clock") {
    snapshot_manifest snapshot;
    snapshot.meta.members = config_with_request_ids();
    const std::string clock(core::clock_section_name);
    for (const char* name : {"once", clock.c_str(), "first", "once"})
        snapshot.sections.emplace_back().name = name;
    exactly_once<section_names> machine;
    REQUIRE(machine.restore(snapshot.meta)->on_manifest(snapshot));
    CHECK(machine.machine().names == "first once ");
}

TEST_CASE("commands before the enabling configuration are plain, even if they look framed") {
    exactly_once_word_list one;
    const detail::command_frame frame(one.key(1));
    const std::string alike(as_text(frame.bytes()));
    CHECK(one.execute_request({}, alike) == alike);
    CHECK(one.save().size() == 1);
    one.enable_request_ids();
    CHECK(one.execute_request({}, "a") == alike + "a");
    CHECK(one.execute_request({}, "a") == alike + "aa");
    CHECK(one.execute_request(one.key(1), "b") == alike + "aab");
    CHECK(one.execute_request(one.key(1), "b") == alike + "aab");
    CHECK(one.machine->all == alike + "aab");
}

TEST_CASE("camunda #34690: a command with an unknown frame version makes apply() fail") {
    exactly_once_word_list one;
    one.enable_request_ids();
    reply_sink replies;
    CHECK(one.machine.apply({{{2}, {1}}, as_bytes("once\x02...text")}, replies).why().code ==
          errc::incompatible);
    CHECK(one.machine->all.empty());
}

TEST_CASE("a batch is split only at entries that are not executed") {
    machine_with_log<exactly_once<batched_word_list>> many;
    many.enable_request_ids();
    for (u64 number = 1; number <= 3; ++number) many.add(many.key(number), "x");
    many.add({}, "y");
    CHECK(many.apply() == std::vector<std::string>{"x", "xx", "xxx", "xxxy"});
    CHECK(many.machine->batches == 1);
    request_key settles = many.key(6);
    settles.settles = true;
    many.add(many.key(4), "a");
    many.add(many.key(4), "a");
    many.add(settles, "");
    many.add(many.key(6), "c");
    many.add(many.key(7), "d");
    many.add(many.key(8), "e");
    CHECK(many.apply() == std::vector<std::string>{"xxxya", "xxxya", "once: never", "once: never",
                                                   "xxxyad", "xxxyade"});
    CHECK(many.machine->batches == 3);
}

TEST_CASE("replies and session tables do not depend on batch boundaries") {
    constexpr once::bounds tight{.table_bytes = 32'768,
                                 .reply_bytes = 100,
                                 .replies_a_session = 3,
                                 .window = duration{40'000}};
    for (u64 seed = 1; seed <= 30; ++seed) {
        CAPTURE(seed);
        prng dice(seed);
        machine_with_log<exactly_once<word_list, tight>> single;
        machine_with_log<exactly_once<batched_word_list, tight>> many;
        single.enable_request_ids();
        many.enable_request_ids();
        std::vector<std::string> expected;
        for (u64 step = 0; step < 400; ++step) {
            const std::string session(dice.below(5), 's');
            const request_key key{session,
                                  1 + step / 4 + dice.below(3),
                                  dice.below(9) == 0 ? step / 4 : 0,
                                  {single.stamp + 1000 * i64(dice.below(44))},
                                  dice.below(5) == 0,
                                  !session.empty() && dice.below(20) == 0};
            expected.push_back(single.execute_request(session.empty() ? request_key{} : key, "w"));
            many.add(session.empty() ? request_key{} : key, "w");
            if (dice.below(12) != 0) continue;
            REQUIRE(many.apply() == std::exchange(expected, {}));
            REQUIRE(many.machine.requests().encode() == single.machine.requests().encode());
        }
    }
}

// This test covers two special cases: the fast path for consecutive equal replies, and rarely used
// sessions that expire in the middle of a batch.
TEST_CASE("batch boundaries do not matter with equal replies, rejections and idle sessions") {
    constexpr once::bounds brief{.replies_a_session = 2, .window = duration{20'000}};
    for (u64 seed = 1; seed <= 60; ++seed) {
        CAPTURE(seed);
        prng dice(seed);
        machine_with_log<exactly_once<echo, brief>> single;
        machine_with_log<exactly_once<batched_echo, brief>> many;
        single.enable_request_ids();
        many.enable_request_ids();
        std::vector<std::string> expected;
        const std::string sessions[] = {"", "8 bytes.", "8 bytes!", "s"};
        const char* const texts[] = {"", "OK", "a reply that is counted", "no"};
        u64 numbers[4] = {}, who = 0, text = 0;
        for (u64 step = 0; step < 600; ++step) {
            if (dice.below(20) == 0) who = dice.below(4);
            if (dice.below(20) == 0) text = dice.below(4);
            const u64 number = numbers[who] += dice.below(60) == 0 ? 2 : 1;
            const request_key key{sessions[who], number,
                                  seed % 2 == 0 ? 0 : number - std::min(number, dice.below(4)),
                                  single.machine.latest_until(), seed % 3 == 0};
            expected.push_back(single.execute_request(who == 0 ? request_key{} : key, texts[text]));
            many.add(who == 0 ? request_key{} : key, texts[text]);
            if (dice.below(100) != 0) continue;
            REQUIRE(many.apply() == std::exchange(expected, {}));
            REQUIRE(many.machine.requests().encode() == single.machine.requests().encode());
            REQUIRE(many.machine.requests().bytes() == single.machine.requests().bytes());
            REQUIRE(many.machine.latest_until() == single.machine.latest_until());
        }
    }
}

TEST_CASE_TEMPLATE("a retry of a command that the inner state machine rejected never succeeds",
                   Machine, echo, batched_echo) {
    machine_with_log<exactly_once<Machine>> one;
    one.enable_request_ids();
    const request_key first = one.key(1), second = one.key(2);
    CHECK(one.execute_request(first, "").empty());
    CHECK(one.execute_request(second, "no") == "echo: no");
    CHECK(one.execute_request(second, "no") == "once: its reply was not kept");
}

TEST_CASE("a snapshot restores the table and log time, even if empty, with any chunk size") {
    exactly_once_word_list one;
    one.enable_request_ids();
    one.execute_request({}, "a");
    for (const bool with_record : {false, true}) {
        const request_key key = one.key(1);
        if (with_record) one.execute_request(key, "b");
        const conform::image_bytes saved = one.save();
        REQUIRE(saved.size() == 2);
        CHECK(as_text(saved[1]) == one.machine->all);
        for (const u64 piece : {u64{1}, u64{7}, u64{4096}}) {
            exactly_once_word_list other;
            REQUIRE(other.restore(saved, config_with_request_ids(), piece).code == errc::ok);
            CHECK(other.machine.latest_until() == one.machine.latest_until());
            CHECK(other.execute_request(key, "b") == "ab");
            CHECK(other.machine->all == "ab");
        }
    }
}

TEST_CASE("a snapshot needs a session table only if idempotent requests were enabled") {
    exactly_once_word_list plain, keyed;
    plain.execute_request({}, "old");
    keyed.enable_request_ids();
    keyed.execute_request(keyed.key(1), "new");
    CHECK(keyed.restore(plain.save(), config_with_request_ids()).code == errc::corrupt);
    CHECK(keyed.restore({keyed.save()[0], {}}, config_with_request_ids()).code == errc::ok);
    REQUIRE(keyed.restore(plain.save(), {}).code == errc::ok);
    CHECK(keyed.machine->all == "old");
    CHECK(!keyed.machine.takes_keys_now());
    CHECK(keyed.machine.requests().sessions() == 0);
}

TEST_CASE("importing another cluster's state keeps the session table and the log time") {
    exactly_once_word_list ours, theirs;
    ours.enable_request_ids();
    theirs.enable_request_ids();
    const request_key key = ours.key(1);
    ours.execute_request(key, "ours");
    theirs.stamp = seconds(5).ns;
    theirs.execute_request({"stranger", 1, 0, theirs.machine.latest_until()}, "theirs");
    const std::vector<std::byte> table = ours.machine.requests().encode();
    REQUIRE(
        ours.restore(theirs.save(), config_with_request_ids(), 5, snapshot_origin::imported, true)
            .code == errc::ok);
    CHECK(ours.machine.requests().encode() == table);
    CHECK(ours.execute_request(key, "ours") == "ours");
    CHECK(ours.machine->all == "theirs");
}

TEST_CASE("a snapshot copied by recovery or archiving restores the table and enables framing") {
    exactly_once_word_list before, after;
    before.enable_request_ids();
    const request_key key = before.key(1);
    before.execute_request(key, "a");
    REQUIRE(after.restore(before.save(), config_with_request_ids(), 4096, snapshot_origin::imported)
                .code == errc::ok);
    CHECK(after.machine.takes_keys_now());
    CHECK(after.execute_request(key, "a") == "a");
}

TEST_CASE("a delta chain restores its newest session table, and the digest covers the table") {
    using registers = machine_with_log<exactly_once<testing::register_map>>;
    const auto set = [](registers& in, u32 number) {
        const auto bytes = testing::register_command(testing::register_op::add, number, 1);
        return in.execute_request(in.key(number), as_text(bytes));
    };
    registers one, other;
    one.enable_request_ids();
    set(one, 1);
    auto base = one.machine.capture();
    conform::image_bytes chain = one.save();
    set(one, 2);
    auto delta = one.machine.capture_delta(*base);
    CHECK(delta->section().origin == section_origin::delta);
    const conform::image_bytes changes = *conform::read_image(*delta, 16);
    chain.insert(chain.end(), changes.begin(), changes.end());
    REQUIRE(other.restore(chain, config_with_request_ids(), 9).code == errc::ok);
    CHECK(other.machine.digest() == one.machine.digest());
    set(one, 2);  // a duplicate, which changes only the log time
    CHECK(other.machine->state() == one.machine->state());
    CHECK(other.machine.digest() != one.machine.digest());
}

TEST_CASE("a log with portable replies can be replayed offline, but only with exactly_once") {
    configuration agreed = config_with_request_ids();
    agreed.traits = core::traits_of_exactly_once;
    CHECK(detail::check_commands<exactly_once<word_list>>(agreed).code == errc::ok);
    CHECK(detail::check_commands<simple_adapter<word_list>>(agreed).code == errc::incompatible);
}

TEST_CASE_TEMPLATE("a released session is rejected until its requests have expired", Machine,
                   word_list, batched_word_list) {
    machine_with_log<exactly_once<Machine, once::bounds{.window = seconds(3)}>> one;
    configuration members = config_with_request_ids();
    members.traits |= core::trait_session_release;
    one.machine.on_membership({{++one.last}, {1}}, members);
    one.execute_request({}, "");
    const request_key key{"a remote session", 1, 0, one.machine.latest_until()};
    const auto reload = [&] {
        const conform::image_bytes saved = one.save();
        one.machine = {};
        REQUIRE_FALSE(one.restore(saved, members));
    };
    reload();
    one.execute_request(key, "a");
    auto image = one.machine.capture();
    const conform::image_bytes expected = one.save();
    for (int attempt = 0; attempt < 2; ++attempt) {
        one.add(detail::release_key(key.session), "");
        one.add(key, "a");
    }
    CHECK(one.apply().back() == detail::request_errors.forgotten.where);
    CHECK((*conform::read_image(*image, 4096) == expected));
    CHECK(one.machine.requests().sessions() == 0);
    CHECK(one.machine.requests().bytes() == detail::released_session::bytes);
    for (int step = 0; step < 10; ++step) {
        reload();
        one.execute_request(key, "a");
        one.stamp += milliseconds(400).ns;
    }
    CHECK(one.machine->all == "a");
    CHECK(one.machine.requests().bytes() == 0);
}

TEST_CASE("a release frees no session until the cluster has agreed, and never adds one") {
    exactly_once_word_list one;
    one.enable_request_ids();
    const request_key key{"a remote session", 1, 0, one.machine.latest_until()};
    one.execute_request(key, "a");
    const u64 bytes = one.machine.requests().bytes();
    one.execute_request(detail::release_key(key.session), "");
    CHECK(one.execute_request(key, "a") == detail::request_errors.forgotten.where);
    CHECK(one.machine.requests().bytes() == bytes);

    configuration members = config_with_request_ids();
    members.traits |= core::trait_session_release;
    one.machine.on_membership({{++one.last}, {1}}, members);
    one.execute_request(detail::release_key("an unused client"), "");
    CHECK(one.machine.requests().bytes() == bytes);
    CHECK(one.machine->all == "a");
}
