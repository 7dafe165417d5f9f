// The state machine suite must notice a state machine that loses a field of its log in a snapshot.

#include <doctest/doctest.h>

#include <cstring>

#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/testing/conform/state_machine.hpp>

#include <support/conform_checks.hpp>

using namespace raftkit;

namespace {

enum class loss : u8 { none, high_index_bits, low_index_bits, term, level, commands, traits };

// Keeps the position of the last command, and the fields of the last configuration.
struct field_keeper {
    static constexpr u32 commands = 1000;
    struct fields {
        u64 index, term, level, commands, traits;
    };
    loss defect;
    bool reads_meta;  // The configuration is restored from the snapshot's metadata.
    fields kept{0, 0, 1, 0, 0};

    void apply(const command& next, reply_sink&) {
        kept.index = next.at.index.value;
        kept.term = next.at.term.value;
    }
    void on_membership(log_id at, const configuration& now) {
        CHECK((now.index == at.index && now.commands <= commands));
        CHECK((now.level >= kept.level && now.commands >= kept.commands));
        CHECK((kept.traits & ~u64{now.traits}) == 0);
        kept = {kept.index, kept.term, now.level, now.commands, now.traits};
    }
    u64 digest() const noexcept {
        digest128_builder sum;
        sum.update(std::as_bytes(std::span(&kept, 1)));
        return sum.finish()[0];
    }
    result<copy_image<std::string>> capture() const {
        fields saved = kept;
        if (defect == loss::high_index_bits) saved.index = static_cast<u32>(saved.index);
        if (defect == loss::low_index_bits) saved.index = u64(static_cast<double>(saved.index));
        if (defect == loss::term) saved.term = static_cast<u32>(saved.term);
        if (defect == loss::level) saved.level = 1;
        if (defect == loss::commands) saved.commands = static_cast<u8>(saved.commands);
        if (defect == loss::traits) saved.traits = 0;
        return copy_image(std::string(as_text(std::as_bytes(std::span(&saved, 1)))));
    }
    struct writer {
        field_keeper* target;
        u32 agreed_commands;
        std::string bytes{};

        result<void> write(const chunk& next) {
            bytes += as_text(next.bytes.bytes());
            return {};
        }
        void commit() const noexcept {
            std::memcpy(&target->kept, bytes.data(), sizeof(fields));
            if (target->reads_meta) target->kept.commands = agreed_commands;
        }
    };
    result<writer> restore(const snapshot_meta& of) { return writer{this, of.members.commands}; }
};

struct keeper_fixture {
    loss defect;
    bool reads_meta = false;

    field_keeper fresh() const { return {defect, reads_meta}; }
    static conform::byte_string command(u64) { return {std::byte{1}}; }
    static void a_second_passes() {}
    static raftkit::u32 index_bits() { return 64; }
};

}  // namespace

TEST_CASE("the suite notices each field of the log that a snapshot loses") {
    constexpr const char* large = "snapshots and replies preserve large log indexes";
    constexpr const char* restored = "a snapshot can be restored into a new state machine";
    for (const auto& [defect, name] : {std::pair{loss::high_index_bits, large},
                                       {loss::low_index_bits, large},
                                       {loss::term, restored},
                                       {loss::level, restored},
                                       {loss::commands, restored},
                                       {loss::traits, restored}}) {
        conform_support::findings seen;
        conform::check_state_machine(keeper_fixture{defect}, seen);
        const int number = static_cast<int>(defect);
        const bool is_caught = std::ranges::count(seen.broken, name) != 0;
        CHECK_MESSAGE(is_caught, number);
    }
    conform::check_state_machine(keeper_fixture{loss::none}, conform_support::each_check);
}

TEST_CASE("a state machine may restore the command version from the snapshot's configuration") {
    conform::check_state_machine(keeper_fixture{loss::commands, true}, conform_support::each_check);
}

TEST_CASE("the suite uses no larger indexes than the fixture allows") {
    struct narrow_fixture : keeper_fixture {
        static u32 index_bits() { return 32; }
    };
    conform::check_state_machine(narrow_fixture{{loss::high_index_bits}},
                                 conform_support::each_check);

    struct earlier_fixture : keeper_fixture {
        static u32 index_bits() = delete;
    };
    conform_support::findings seen;
    conform::check_state_machine(earlier_fixture{{loss::high_index_bits}}, seen);
    CHECK(seen.broken.empty());
    CHECK(seen.skipped.contains("not checked: large log indexes (no index_bits())"));
}
