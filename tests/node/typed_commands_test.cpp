// Tests the adapters for typed commands and timers without a node.
#include <raftkit/typed_commands.hpp>

#include <doctest/doctest.h>

#include <array>
#include <deque>
#include <map>
#include <memory>

#include <raftkit/base/error_text.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/snapshot/log_feed.hpp>

#include <node/support/leases.hpp>

using namespace raftkit;
using lease_tests::grant;
using lease_tests::leases;

namespace {

// Applies entries to a state machine as a node does.
template <class Machine>
struct applied_log {
    error append(entry_kind kind, byte_span body) {
        last = last.next();
        replies.clear();
        run_view entries = builder.append({last, {1}}, kind, body, 0);
        entries.commands_only = kind == entry_kind::command;
        return feed.apply(machine, entries, replies);
    }
    error execute(const std::string& bytes) { return append(entry_kind::command, as_bytes(bytes)); }
    void pass(duration time) {
        std::byte body[detail::clock_entry::bytes];
        detail::clock_entry{time, {}}.encode(body);
        REQUIRE_FALSE(append(entry_kind::barrier, body));
    }

    typed::adapter<Machine> machine;
    log_feed<typed::adapter<Machine>> feed;
    block_pool pool;
    run_builder builder{pool};
    reply_sink replies;
    index_t last;
};

template <class Image>
std::vector<std::string> sections_of(Image& image) {
    std::vector<std::string> sections(1);
    for (std::byte bytes[5];;) {
        const image_step step = *image.next(bytes);
        sections.back() += as_text(byte_span(bytes, step.bytes));
        if (step.end) return sections;
        if (step.end_of_section) sections.emplace_back();
    }
}
template <class Machine>
error restore_from(Machine& machine, const std::vector<std::string>& sections) {
    snapshot_meta meta;
    meta.sections = static_cast<u32>(sections.size());
    auto writer = machine.restore(meta);
    for (u32 i = 0; i < meta.sections; ++i) {
        const chunk whole{i, 0, buffer::copy_of(as_bytes(sections[i])), true,
                          i + 1 == meta.sections};
        if (const error why = writer->write(whole).why()) return why;
    }
    writer->commit();
    return {};
}

// An earlier version of `leases`, without the field `note`, the other commands and the timers.
struct old_grant {
    std::string name;
    duration length;
};
struct old_leases {
    using command_set = typed::commands<typed::id<1, old_grant>>;
    void apply(const old_grant& lease) { table.deadlines[lease.name] = {lease.length.ns}; }
    lease_tests::lease_table snapshot() const { return table; }
    void restore(lease_tests::lease_table&& saved) { table = std::move(saved); }
    lease_tests::lease_table table;
};

struct tree {
    std::vector<tree> children;
};
struct deep_state {
    using command_set = typed::commands<>;
    static tree snapshot() {
        tree root;
        tree* leaf = &root;
        for (int depth = 0; depth < 200; ++depth) leaf = &leaf->children.emplace_back();
        return root;
    }
    static void restore(tree&&) {}
};
struct tree_echo : deep_state {
    using command_set = typed::commands<typed::id<1, tree>>;
    static tree apply(const tree& value, const command&) { return value; }
};

// A typed state machine with timers and incremental snapshots.
struct stamps {
    using command_set = typed::commands<typed::id<1, std::vector<char>>>;
    void apply(const std::vector<char>& key, const command& entry) {
        map.insert({key.data(), key.size()}, as_bytes(std::to_string(entry.now.ns)));
    }
    static instant next_due() { return never; }
    static void on_due(const command&) {}
    result<persistent_map_image> capture() const { return map.capture(); }
    result<persistent_map_image> capture_delta(const persistent_map_image& since) const {
        return map.capture_delta(since);
    }
    result<persistent_map_restore> restore(const snapshot_meta&) {
        return persistent_map_restore(map);
    }
    persistent_map map;
};

// State machines of the other two kinds, which record the clock that they are given.
struct text_alarm {
    void apply(std::string_view, const command& entry) { due = entry.now + seconds(2); }
    instant next_due() const { return due; }
    void on_due(const command& entry) { due = never, rang = entry.now; }
    static std::string snapshot() { return {}; }
    static void restore(std::string&&) {}
    instant due = never, rang;
};
struct batch_alarm : stamps {
    void apply(const command_range& batch, reply_sink&) { due = (*batch.begin()).now + seconds(2); }
    instant next_due() const { return due; }
    void on_due(const command& entry) { due = never, rang = entry.now; }
    instant due = never, rang;
};

struct large_state {
    using command_set = typed::commands<>;
    using cells = std::array<char, 9'000'000>;
    const cells& snapshot() const { return *now; }
    void restore(const cells& saved) const { *now = saved; }
    std::unique_ptr<cells> now = std::make_unique<cells>();
};

struct write_only_state : old_leases {
    struct serializer {
        static std::size_t size(const auto&) { return 0; }
        static void encode(const auto&, mutable_byte_span) {}
        static result<void> decode(byte_span, auto&) { return error{errc::incompatible}; }
    };
};

template <class Base, bool Receives>
struct counts_memberships : Base {
    static constexpr bool receives_membership = Receives;
    void on_membership(log_id, const configuration&) { ++calls; }
    int calls = 0;
};

template <class Amount>
struct ledger {
    enum class currency : u8 { euro };
    currency unit;
    std::map<std::string, std::optional<Amount>> balances;
    std::variant<bool, std::array<Amount, 2>> limits;
    std::vector<ledger> branches;
};

template <class State, class Other>
struct two_restores {
    State snapshot() const { return {}; }
    void restore(State&&) {}
    void restore(const Other&) {}
};

}  // namespace

TEST_CASE("a typed command is its little-endian id followed by its fields") {
    CHECK(typed::encode<leases>(lease_tests::count{}) == std::string("\x2c\x01\x00", 3));
    CHECK(typed::encode<leases>(lease_tests::revoke{"ab"}) == std::string("\x07\x00\x01\x02"
                                                                          "ab",
                                                                          6));
    CHECK(typed::encode<leases>(grant{"a", seconds(1)}) ==
          typed::encode<old_leases>(old_grant{"a", seconds(1)}));
}

TEST_CASE("each overload of apply has its own reply type") {
    applied_log<leases> log;
    log.pass(seconds(3));
    const std::string long_name(1000, 'x');
    REQUIRE_FALSE(log.execute(typed::encode<leases>(grant{long_name, seconds(1)})));
    CHECK(*typed::decode_reply<leases, grant>({}, log.replies.given_for(log.last)) ==
          instant{} + seconds(3));
    CHECK(log.machine.machine().table.deadlines.contains(long_name));
    REQUIRE_FALSE(log.execute(typed::encode<leases>(lease_tests::count{})));
    CHECK(*typed::decode_reply<leases, lease_tests::count>({}, log.replies.given_for(log.last)) ==
          1);
    CHECK(typed::decode_reply<leases, lease_tests::count>({}, {}).why().code == errc::reply_lost);
    CHECK(typed::decode_reply<leases, lease_tests::revoke>({errc::reply_lost}, {}));
}

TEST_CASE("a replica stops at a committed entry that it cannot decode") {
    for (const std::string& bytes : {typed::encode<leases>(grant{"a", seconds(1), "note"}),
                                     typed::encode<leases>(lease_tests::revoke{"a"})}) {
        applied_log<old_leases> log;
        const error why = log.execute(bytes);
        CHECK(why.code == errc::incompatible);
        CHECK(why.detail == 1);
        CHECK(log.machine.machine().table.deadlines.empty());
    }
    applied_log<leases> log;
    CHECK(log.append(entry_kind::barrier, as_bytes("later format")).code == errc::incompatible);
}

namespace {
struct shrinkable_leases : leases {
    static bool frees_space(const lease_tests::revoke&) noexcept { return true; }
};
}  // namespace

TEST_CASE("a typed state machine marks the commands that free space") {
    const auto frees = detail::declared_capabilities<exactly_once<shrinkable_leases>>.frees_space;
    REQUIRE((frees != nullptr));
    CHECK(frees(as_bytes(typed::encode<leases>(lease_tests::revoke{"a"}))));
    CHECK_FALSE(frees(as_bytes(typed::encode<leases>(grant{"a", {}}))));
    CHECK_FALSE(frees(as_bytes("?")));
    CHECK((detail::declared_capabilities<exactly_once<leases>>.frees_space == nullptr));
}

TEST_CASE("the leader requires the version of a command and of each field that is set") {
    constexpr detail::command_check check = exactly_once<leases>::check_command;
    const auto accepts = [](const auto& typed, u32 agreed) {
        return !check(as_bytes(typed::encode<leases>(typed)), agreed);
    };
    CHECK(accepts(grant{"a", {}}, 0));
    CHECK_FALSE(accepts(lease_tests::count{}, 0));
    CHECK(accepts(lease_tests::count{}, 1));
    CHECK_FALSE(accepts(grant{"a", {}, "note"}, 1));
    CHECK(accepts(grant{"a", {}, "note"}, 2));
}

TEST_CASE("a snapshot has a clock section only once the clock has started") {
    applied_log<leases> log;
    REQUIRE_FALSE(log.execute(typed::encode<leases>(grant{"a", seconds(9)})));
    auto before = log.machine.capture();
    const std::vector<std::string> without_clock = sections_of(*before);
    typed::adapter<old_leases> old;
    REQUIRE_FALSE(restore_from(old, without_clock));
    CHECK(old.machine().table == log.machine.machine().table);

    log.pass(nanoseconds(258));
    auto after = log.machine.capture();
    std::vector<std::string> with_clock = sections_of(*after);
    REQUIRE(with_clock.size() == 2);
    CHECK(with_clock[0] == std::string("\x89raftkit clock\r\n\x1a\x02\x01\0\0\0\0\0\0", 25));
    typed::adapter<leases> restored;
    REQUIRE_FALSE(restore_from(restored, with_clock));
    CHECK(restored.timer_state().now == instant{258});
    REQUIRE_FALSE(restore_from(restored, without_clock));
    CHECK(restored.timer_state().now == instant{});
    with_clock[0] += 'x';
    CHECK(restore_from(restored, with_clock).code == errc::incompatible);
}

TEST_CASE("a state that could not be restored is not saved") {
    std::byte chunk[64];
    CHECK_FALSE(typed::adapter<deep_state>().capture()->next(chunk));
    CHECK_FALSE(typed::adapter<write_only_state>().capture()->next(chunk));
}

TEST_CASE("a chain of incremental snapshots restores the newest clock") {
    static_assert(incremental_machine<exactly_once<stamps>>);
    applied_log<stamps> log;
    log.pass(seconds(1));
    for (char key = 'a'; key < 'z'; ++key)
        REQUIRE_FALSE(log.execute(typed::encode<stamps>(std::vector{key})));
    auto full = log.machine.capture();
    const auto base = log.machine.capture();
    std::vector<std::string> chain = sections_of(*full);
    log.pass(seconds(1));
    REQUIRE_FALSE(log.execute(typed::encode<stamps>(std::vector{'z'})));
    auto delta = log.machine.capture_delta(*base);
    CHECK(delta->section().origin == section_origin::delta);
    for (const std::string& section : sections_of(*delta)) chain.push_back(section);

    typed::adapter<stamps> restored;
    REQUIRE_FALSE(restore_from(restored, chain));
    CHECK(restored.timer_state().now == instant{} + seconds(2));
    CHECK(restored.machine().map.size() == 26);
}

TEST_CASE_TEMPLATE("simple and full state machines can have timers", Machine, text_alarm,
                   batch_alarm) {
    applied_log<Machine> log;
    log.pass(seconds(1));
    REQUIRE_FALSE(log.execute("set"));
    log.pass(seconds(2) - nanoseconds(1));
    CHECK(log.machine.machine().rang == instant{});
    log.pass(nanoseconds(1));
    CHECK(log.machine.machine().rang == instant{} + seconds(3));
}

TEST_CASE("a state machine without timers cannot read a log or a snapshot that has them") {
    configuration with_timers;
    with_timers.traits = core::trait_timers;
    CHECK(detail::check_commands<typed::adapter<old_leases>>(with_timers).code ==
          errc::incompatible);
    CHECK_FALSE(detail::check_commands<typed::adapter<leases>>(with_timers));

    snapshot_manifest with_clock;
    with_clock.sections.emplace_back().name = core::clock_section_name;
    CHECK(check_readable<typed::adapter<old_leases>>(with_clock).code == errc::incompatible);
    CHECK_FALSE(check_readable<exactly_once<leases>>(with_clock));
}

TEST_CASE("a state that is larger than the stack is saved and restored") {
    typed::adapter<large_state> saved, restored;
    saved.machine().now->back() = 7;
    std::string bytes(sizeof(large_state::cells) + 16, '\0');
    bytes.resize(saved.capture()->next(std::as_writable_bytes(std::span(bytes)))->bytes);
    REQUIRE_FALSE(restore_from(restored, {bytes}));
    CHECK(restored.machine().now->back() == 7);
}

TEST_CASE_TEMPLATE("a state machine with snapshot() opts in to on_membership", Base, text_alarm,
                   old_leases) {
    static_assert(!membership_machine<typed::adapter<counts_memberships<Base, false>>>);
    exactly_once<counts_memberships<Base, true>> wrapped;
    wrapped.on_membership({}, {});
    CHECK(wrapped->calls == 1);
}

TEST_CASE("only an overload of restore for a confusable type shows that the state type changed") {
    using detail::restores_other_state;
    CHECK(restores_other_state<two_restores<i64, u64>>);
    CHECK(restores_other_state<two_restores<std::vector<i64>, std::vector<u64>>>);
    CHECK(restores_other_state<two_restores<grant, lease_tests::expiry>>);
    CHECK_FALSE(restores_other_state<leases>);
    CHECK_FALSE(restores_other_state<two_restores<grant, grant>>);
    CHECK_FALSE(restores_other_state<two_restores<grant, old_grant>>);
    CHECK_FALSE(restores_other_state<two_restores<std::vector<i64>, std::string>>);
}

TEST_CASE("an overload of restore for a compatible or unrelated type rejects no schema") {
    using detail::restores_other_state;
    CHECK_FALSE(restores_other_state<two_restores<u64, u32>>);
    CHECK_FALSE(restores_other_state<two_restores<std::deque<i64>, std::vector<int>>>);
    CHECK_FALSE(restores_other_state<two_restores<ledger<u64>, ledger<u32>>>);
    CHECK_FALSE(restores_other_state<two_restores<ledger<u64>, old_grant>>);
    CHECK(restores_other_state<two_restores<ledger<i64>, ledger<u32>>>);
    CHECK(restores_other_state<two_restores<ledger<u64>, ledger<u8>>>);
}

TEST_CASE("a deduplication table's header is accepted even if it exceeds table_bytes") {
    using section = detail::table_section<once::bounds{.table_bytes = 1}>;
    const std::size_t empty = once::table().encode().size();
    CHECK_FALSE(section::check_size(empty));
    CHECK(section::check_size(empty + 1).code == errc::incompatible);
}

TEST_CASE("a typed state machine needs timestamps if an overload of apply takes the entry") {
    CHECK(detail::timed_machine<typed::adapter<tree_echo>>);
    CHECK(detail::timed_machine<exactly_once<tree_echo>>);
    CHECK(detail::timed_machine<typed::adapter<stamps>>);
    CHECK_FALSE(detail::timed_machine<typed::adapter<old_leases>>);
}

TEST_CASE("a command or a reply that is nested too deeply is rejected for that reason") {
    const std::string bytes = typed::encode<tree_echo>(deep_state::snapshot());
    const error of_command = typed::adapter<tree_echo>::check_command(as_bytes(bytes), 0);
    CHECK(of_command.code == errc::incompatible);
    CHECK(to_string(of_command).find("nested") != std::string::npos);
    const byte_span reply = as_bytes(bytes).subspan(detail::command_id_bytes);
    const error of_reply = typed::decode_reply<tree_echo, tree>({}, reply).why();
    CHECK(of_reply.code == errc::reply_lost);
    CHECK(to_string(of_reply).find("nested") != std::string::npos);
}
