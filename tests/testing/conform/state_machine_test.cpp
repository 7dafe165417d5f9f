// Conformance of state machines: the kit's own pass, each check can fail.

#include <doctest/doctest.h>

#include <cstring>
#include <map>
#include <string>

#include <raftkit/node/exactly_once.hpp>
#include <raftkit/node/simple_machine.hpp>
#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/snapshot/capture/fork.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/testing/conform/state_machine.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/timers.hpp>

#include <support/conform_checks.hpp>
#include <support/crooked_machine.hpp>

using namespace raftkit;
using conform::byte_string;
using conform_support::each_check;

namespace {

byte_string bytes_of(const std::string& text) {
    const byte_span bytes = as_bytes(text);
    return {bytes.begin(), bytes.end()};
}

struct register_places {
    static raftkit::u32 index_bits() { return 64; }
    testing::register_map fresh() { return testing::register_map(); }
    byte_string command(u64 n) {
        return testing::register_command(testing::register_op::add, static_cast<u32>(n % 17), n);
    }
};

// Machines on plain values: with a copy that is text, and with one that is not.
struct words {
    std::string all;
    std::string apply(std::string_view word) { return all += word; }
    std::string snapshot() const { return all; }
    void restore(std::string&& copy) { all = std::move(copy); }
};
struct counters {
    std::map<char, u64> counts;
    u64 apply(std::string_view which) { return ++counts[which.back()]; }
    std::map<char, u64> snapshot() const { return counts; }
    void restore(std::map<char, u64>&& copy) { counts = std::move(copy); }
    static result<void> write(const std::map<char, u64>& copy, byte_sink& sink) {
        for (const auto& [name, count] : copy) {
            sink.write(std::string_view(&name, 1));
            sink.write(std::as_bytes(std::span(&count, 1)));
        }
        return {};
    }
    static result<std::map<char, u64>> read(byte_source& source) {
        std::map<char, u64> made;
        while (source.left() != 0) {
            const char name = static_cast<char>(source.read(1)[0]);
            made[name] = load_le<u64>(source.read(8).data());
        }
        return made;
    }
};
// The padding of its replies differs from call to call.
struct padded_sizes : words {
    struct reply {
        bool ok;
        u64 size;
    };
    reply apply(std::string_view word) {
        static unsigned char garbage = 0;
        reply made;
        std::memset(&made, ++garbage, sizeof made);
        made.ok = true;
        made.size = words::apply(word).size();
        return made;
    }
};
template <class Machine>
struct simple_places {
    static_assert(std::same_as<typename simple_adapter<Machine>::image, detail::simple_image>);
    simple_adapter<Machine> fresh() { return simple_adapter<Machine>(); }
    byte_string command(u64 n) { return bytes_of("word " + std::to_string(n)); }
};

// The kit's captures in the smallest machines that use them.
struct map_machine {
    persistent_map values{7};
    void apply(command_range batch, reply_sink& out) {
        for (const command& each : batch) {
            const std::string key = "key" + std::to_string(each.body.size() * 7 % 64);
            const bool fresh = values.insert(key, each.body);
            out.reply(each.at.index, as_bytes(fresh ? "new" : "known"));
        }
    }
    result<persistent_map_image> capture() noexcept { return values.capture(); }
    result<persistent_map_image> capture_delta(const persistent_map_image& since) noexcept {
        return values.capture_delta(since);
    }
    result<persistent_map_restore> restore(const snapshot_meta&) {
        return persistent_map_restore(values);
    }
};
static_assert(incremental_machine<map_machine>);
struct map_places {
    map_machine fresh() { return map_machine(); }
    byte_string command(u64 n) { return byte_string(n % 300, static_cast<std::byte>(n)); }
    u64 fingerprint(const map_machine& of) { return of.values.digest()[0]; }
};
struct copying_machine {
    std::string text;
    result<void> apply(const command& each, reply_sink&) {
        text += as_text(each.body);
        return {};
    }
    result<copy_image<std::string>> capture() { return copy_image(text); }
    result<copy_restore<std::string>> restore(const snapshot_meta&) { return copy_restore(text); }
};
struct forking_machine : copying_machine {
    result<fork_image> capture() {
        return fork_image::of([this](child_input& to) { return to.write(as_bytes(text)); });
    }
};
template <class Machine>
struct text_places {
    Machine fresh() { return Machine(); }
    byte_string command(u64 n) { return bytes_of(std::to_string(n) + " "); }
};

using conform_support::crooked_places;
using defect = conform_support::machine_defect;

constexpr conform_support::defect_case<defect> crooked_cases[] = {
    {defect::idle_commands, "is given commands that do nothing",
     "the suite's commands change the state"},
    {defect::random_state, "is not deterministic", "the same commands give the same state"},
    {defect::reads_the_clock, "reads a clock that counts in seconds",
     "the same commands give the same state"},
    {defect::reads_the_clock, "answers by a clock that counts in seconds",
     "the same commands give the same replies"},
    {defect::random_replies, "answers at random", "the same commands give the same replies"},
    {defect::refuses_apply, "refuses commands", "apply succeeds"},
    {defect::ignores_the_last, "ignores an entry of a range",
     "the state does not depend on how commands are batched"},
    {defect::ignores_the_last, "ignores an entry of a range",
     "the replies do not depend on how commands are batched"},
    {defect::answers_late, "answers out of order",
     "replies are in log order, at most one for each entry"},
    {defect::answers_for_others, "answers for entries that it was not given",
     "replies are only for entries of the current batch"},
    {defect::capture_counts, "changes at a capture", "capture() does not change the state"},
    {defect::capture_fails, "captures nothing", "capture() succeeds"},
    {defect::image_is_live_until_read, "has images that see later writes",
     "an image holds the state at the time of capture()"},
    {defect::image_is_live, "has images that change while they are read",
     "an image does not change while it is read"},
    {defect::images_share_a_place, "has images that share a cursor",
     "two images are independent of each other"},
    {defect::image_needs_room, "loses what does not fit a chunk",
     "an image can be read in chunks of any size"},
    {defect::image_of_one_thread, "has images of one thread",
     "an image may be read and destroyed in another thread"},
    {defect::restore_fails, "can't restore", "restore() succeeds"},
    {defect::restore_fails, "can't restore", "a snapshot can be restored into a new state machine"},
    {defect::restore_adds, "adds to the old state", "a restore replaces the whole state"},
    {defect::restore_adds, "adds what was applied beside it",
     "commit() replaces the state, including commands applied during the restore"},
    {defect::restore_needs_whole_numbers, "takes whole numbers only",
     "a restore accepts chunks of any size"},
    {defect::restore_keeps_for_nothing, "keeps the old state for an empty one",
     "a snapshot of the initial state can be restored"},
    {defect::restore_at_once, "is changed before commit()",
     "a restore does not change the state before commit()"},
    {defect::restore_stops_applies, "ignores what is applied beside a restore",
     "apply() works normally while a restore is in progress"},
    {defect::restore_when_dropped, "is changed by a writer that is dropped",
     "a restore writer that is destroyed without commit() leaves the state unchanged"},
    {defect::restore_of_one_thread, "is filled in one thread only",
     "a restore writer may be filled in another thread"},
    {defect::restored_has_no_image, "has no image after a restore",
     "a snapshot of a restored state machine restores the same state"},
    {defect::forgets_the_sum, "leaves something out of the image",
     "a restored state machine gives the same replies"},
    {defect::random_state, "is not deterministic",
     "a restored state machine reaches the same state on later commands"},
    {defect::durable_ahead, "says that more is durable than was applied",
     "durable_index() never exceeds the applied index"},
    {defect::image_ahead, "says that an image is of a later entry",
     "an image's at() never exceeds the applied index"},
    {defect::delta_forgets, "leaves something out of a delta",
     "an image and the deltas after it restore the last state"},
};

}  // namespace

TEST_CASE("the machine of the simulator conforms") {
    conform::check_state_machine(register_places{}, each_check);
}
// Before its cluster has agreed; session/exactly_once_test.cpp has what comes after.
TEST_CASE("a machine inside exactly_once conforms") {
    struct places : register_places {
        any_member::exactly_once<testing::register_map> fresh() { return {}; }
    };
    conform::check_state_machine(places{}, each_check);
}
TEST_CASE("a state machine with timers conforms once its snapshots have a clock section") {
    struct timed_registers : testing::register_map {
        static instant next_due() { return never; }
        static void on_due(const command&) {}
    };
    using adapted = timers::adapter<timed_registers>;
    static_assert(
        std::is_same_v<image_of<adapted>, detail::image_with_section<detail::clock_section,
                                                                     image_of<timed_registers>>>);
    struct places : register_places {
        static adapted fresh() {
            std::byte body[detail::clock_entry::bytes];
            detail::clock_entry{seconds(1), {}}.encode(body);
            entry_view entry;
            entry.body = body;
            adapted started;
            REQUIRE_FALSE(started.on_clock(entry));
            return started;
        }
    };
    conform::check_state_machine(places{}, each_check);
}
TEST_CASE("machines on plain values conform") {
    conform::check_state_machine(simple_places<words>{}, each_check);
    conform::check_state_machine(simple_places<counters>{}, each_check);
    conform::check_state_machine(simple_places<padded_sizes>{}, each_check);
}
TEST_CASE("a machine on a persistent map conforms") {
    conform::check_state_machine(map_places{}, each_check);
}
TEST_CASE("a machine with an image that is a copy conforms") {
    conform::check_state_machine(text_places<copying_machine>{}, each_check);
}
TEST_CASE("a machine with an image that is a copy of the process conforms") {
    conform::check_state_machine(text_places<forking_machine>{}, each_check);
}

TEST_CASE("what is wrong about a state machine is caught by name") {
    conform_support::check_each_is_caught(crooked_cases, [](defect how, auto& report) {
        conform::check_state_machine(crooked_places{how}, report);
    });
}
