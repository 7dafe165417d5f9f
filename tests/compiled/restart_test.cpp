// A restart applies each command once, and a version that cannot replay its log adds nothing to it.

#include <doctest/doctest.h>

#include <string>
#include <string_view>

#include <raftkit/typed_commands.hpp>

#include <compiled/support/group.hpp>
#include <compiled/support/notes.hpp>

using namespace node_tests;
using namespace note_machines;

namespace {

// Stands for a database, which outlives the node.
struct stored_text {
    std::string text;
    log_id at;
};

struct stored_notes {
    using request = std::string;
    std::string apply(std::string_view more, const command& entry) const {
        stored->at = entry.at;
        return stored->text += more;
    }
    log_id durable_index() const noexcept { return stored->at; }
    std::string snapshot() const { return stored->text; }
    void restore(std::string&& saved) const { stored->text = std::move(saved); }

    stored_text* stored = nullptr;
};
struct stored_typed_notes : stored_notes {
    using request = note;
    using command_set = typed::commands<typed::id<1, note>>;
    std::string apply(const note& more, const command& entry) const {
        return stored_notes::apply(more.text, entry);
    }
};
struct notes_with_corrupt_snapshots : stored_notes {
    stored_text snapshot() const { return *stored; }
    void restore(stored_text&& saved) const { *stored = std::move(saved); }
    static result<void> write(const stored_text&, byte_sink&) { return {}; }
    static result<stored_text> read(byte_source&) { return error{errc::corrupt}; }
};

struct knows_one_command : copied_notes {
    result<void> apply(const command& entry, reply_sink&) const {
        if (as_text(entry.body) == known) return {};
        return error{errc::incompatible, 0, "unknown command"};
    }
    std::string known;
};

open_options without_final_snapshot(const group& members) {
    open_options options = members.options(1);
    options.node.close_timeout = {};
    return options;
}

}  // namespace

TEST_CASE_TEMPLATE("a state machine with snapshot() resumes after its durable_index()", Machine,
                   stored_notes, stored_typed_notes, notes_with_corrupt_snapshots) {
    const group first(1), second(1);
    stored_text stored;
    Machine machine;
    machine.stored = &stored;
    const auto start_and_add = [&](const group& members, const char* text, bool saves = false) {
        auto node = open<Machine>(without_final_snapshot(members), machine).value();
        std::string all = node.execute(typename Machine::request{text}, hang_timeout).value();
        if (saves) REQUIRE(node.snapshot(hang_timeout));
        return all;
    };
    CHECK(start_and_add(first, "a") == "a");
    CHECK(start_and_add(first, "b", true) == "ab");
    CHECK(start_and_add(first, "c") == "abc");
    CHECK(start_and_add(first, "d") == "abcd");
    CHECK(start_and_add(second, "e") == "abcde");  // The position is not in this cluster's log.
}

TEST_CASE("a full state machine that cannot replay its log commits nothing, so a rollback works") {
    const group one(1);
    const auto starts_and_executes = [&](const std::string& known) {
        auto node = open(without_final_snapshot(one), knows_one_command{{}, known});
        return node && node->execute(known, hang_timeout);
    };
    REQUIRE(starts_and_executes("old"));
    CHECK_FALSE(starts_and_executes("new"));
    CHECK(starts_and_executes("old"));
}
