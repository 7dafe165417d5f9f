// simulation() with snapshots that consist of files, or refer to them.

#include <doctest/doctest.h>

#include <fstream>
#include <string>

#include <raftkit/testing/simulation.hpp>

#include <support/table_files.hpp>

namespace {

using namespace raftkit;

std::string next_letter(prng& random) { return {static_cast<char>('a' + random.below(26))}; }

// Keeps its contents in memory too, because the simulation compares them after every command.
struct cached_tables : testing_support::table_files<testing::sim_files> {
    explicit cached_tables(testing::sim_files files) : table_files("db", files) {}

    result<void> apply(const command& entry, reply_sink& replies) {
        cached += as_text(entry.body);
        return table_files::apply(entry, replies);
    }
    result<void> adopt(checkpoints::basic_incoming<testing::sim_files>& snapshot) {
        const result<void> done = table_files::adopt(snapshot);
        cached = contents();
        return done ? state_files().list("db").why() : done.why();  // The power may have failed.
    }

    std::string cached = contents();
};

// Counts commands. Its snapshot refers to a real file, and has the count in the section's name.
struct counter_with_file {
    static constexpr const char* path = RAFTKIT_SOURCE_DIRECTORY "/LICENSE";

    struct image {
        u64 count;
        std::ifstream file{path};

        section_meta section() const {
            return {std::to_string(count), 0, {}, section_origin::referenced, path, {}};
        }
        result<image_step> next(std::span<std::byte> into) {
            file.read(reinterpret_cast<char*>(into.data()), std::ssize(into));
            return image_step{static_cast<u32>(file.gcount()), file.eof(), file.eof()};
        }
    };
    struct writer {
        counter_with_file* target;
        u64 count = 0;

        result<void> on_manifest(const snapshot_manifest& snapshot) {
            count = std::stoull(snapshot.sections.at(0).name);
            return {};
        }
        static result<void> write(const chunk&) { return {}; }
        void commit() const noexcept { target->count = count; }
    };

    void apply(const command&, reply_sink&) { ++count; }
    u64 digest() const noexcept { return count; }
    result<image> capture() const { return image{count}; }
    result<writer> restore(const snapshot_meta&) { return writer{this}; }

    u64 count = 0;
};

}  // namespace

TEST_CASE("a simulation installs directory snapshots across power cuts") {
    testing::simulation_options options{.faults = 6, .print = false, .wait_for_clock = false};
    SUBCASE("on the event loop") {}
    SUBCASE("on an apply thread") { options.node.apply_off_loop = true; }
    const testing::simulation_report report = testing::simulation<cached_tables>(
        1, next_letter, testing::use::machine([](testing::simulated_host& host) {
            return cached_tables(host.files());
        }),
        testing::use::view([](const cached_tables& state) { return state.cached; }), options);
    CHECK_MESSAGE(report.ok, report.text);
    CHECK(report.installs > 0);
    CHECK(report.power_cuts > 0);
}

TEST_CASE("a simulation installs snapshots that refer to a real file, and passes on their names") {
    const testing::simulation_report report = testing::simulation<counter_with_file>(
        1, next_letter,
        testing::simulation_options{.faults = 0, .print = false, .wait_for_clock = false});
    CHECK_MESSAGE(report.ok, report.text);
    CHECK(report.installs > 0);
}
