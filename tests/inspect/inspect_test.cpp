// What each command of inspect prints, on a directory that is the same every time.
// commands.txt holds commands and their output as a shell would show them; RAFTKIT_REWRITE=1 writes
// it anew.

#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/snapshot/store/coded.hpp>
#include <raftkit/snapshot/store/deduplicating.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

#include <doctest/doctest.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>

#include <unistd.h>

#include <storage/shared/fixture.hpp>

namespace {

namespace fs = std::filesystem;
using namespace raftkit;

const std::string golden_path = RAFTKIT_SOURCE_DIRECTORY "/tests/inspect/commands.txt";

std::string read(const fs::path& path) {
    std::ifstream file(path, std::ios::binary);
    REQUIRE_MESSAGE(file.is_open(), path.string());
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

std::vector<std::byte> image_of(const persistent_map& map) {
    persistent_map_image image = map.capture();
    std::vector<std::byte> bytes(static_cast<std::size_t>(image.stream_bytes()));
    REQUIRE(image.next(bytes));
    return bytes;
}

// A member of a cluster of one: a log of 8 entries, snapshots at 3 and 6 with a map and a file.
// The entries are of term 1; with another `term` the newest snapshot contradicts them.
void make_data(const std::string& directory, u64 term) {
    wal_options numbers;
    numbers.directory = directory;
    numbers.segment_bytes = 16u << 10;
    numbers.seed = 7;
    mailbox unheard;
    basic_wal<posix_files, inline_runner> log(numbers);
    REQUIRE(log.open({0x1234, 1, {1}, 0x50000}, {&unheard}));
    const configuration alone = conform::captured_manifest(1, 1, 1, 64).meta.members;
    const hard_state hard{{term}, {1}, {}};
    const log_base start{{}, alone};
    persist_batch batch;
    batch.hard = &hard;
    batch.reset = &start;
    block_pool blocks;
    run_builder entries(blocks);
    for (u64 index = 1; index <= 8; ++index) {
        const run_view next = entries.append({{index}, {1}}, entry_kind::command,
                                             as_bytes("command " + std::to_string(index)), 0);
        batch.id = {index};
        batch.append = {&next, 1};
        REQUIRE(!log.persist(batch).status);
        batch.reset = nullptr;
    }
    log.close();

    file_snapshots store(directory + "/snap");
    REQUIRE(store.recover({}));
    persistent_map map(0);
    conform::contents all = conform::some_contents(std::array<u64, 2>{0, 300}, 5);
    for (const u64 index : {u64{3}, u64{6}}) {
        map.insert("always", as_bytes("the same"));
        map.insert("version", as_bytes(std::to_string(index)));
        map.insert("at " + std::to_string(index) + "\n", as_bytes("x"));
        map.erase("at 3\n" + std::string(index == 3 ? "?" : ""));
        all[0] = image_of(map);
        all[1][100] = static_cast<std::byte>(index);
        const auto manifest = conform::captured_manifest(index, index == 6 ? term : 1, index, 64);
        REQUIRE(conform::save(store, manifest, all, 64));
    }
}

// Host 2 with three groups. Group 7 has the entries 3 to 8, whose first ones reclaim has moved, and
// a snapshot at 4. Group 8 has compacted everything without a snapshot. Group 9 is removed.
// As a witness, the host also has entry 9 of group 7, and group 10.
void make_host(const std::string& directory, bool is_witness = false) {
    using namespace shared_log_fixture;
    sim_disk disk(1);
    identity replica;
    {
        test_host host(disk);
        REQUIRE(host.open());
        test_group kept(host, 7), compacted(host, 8), removed(host, 9);
        for (test_group* each : {&kept, &compacted, &removed}) REQUIRE(each->open());
        replica = host.log.find(7)->self;
        removed.log.close();
        removal done;
        REQUIRE(host.log.remove(9, done));
        kept.bootstrap();
        kept.append(1, 1, 6, 'a');
        kept.log.compact(base_at(2, 1));
        write_garbage(host, compacted, 5);
        kept.vote(2, 3);
        kept.append(7, 2, 2, 'z');
        write_garbage(host, compacted, 6);
        REQUIRE(host.log.counters().copied_records > 0);
        test_group extra(host, 10);
        if (is_witness) {
            REQUIRE(extra.open());
            kept.append(9, 2, 1, 'w');
            host.settle();
        }
    }
    fs::create_directories(directory + "/log");
    for (const std::string& path : disk.paths()) {
        std::ofstream(directory + path.substr(std::strlen("host")), std::ios::binary)
            << as_text(disk.content(path));
    }
    fs::create_directory(directory + "/snap");
    file_snapshots store(directory + "/snap/" + hosting::snapshot_directory_name(replica));
    REQUIRE(store.recover({}));
    auto manifest = conform::captured_manifest(4, 1, 4, 64);
    manifest.meta.members = base_at(0, 0).members;
    if (is_witness) manifest.codec = stateless_codec;
    REQUIRE(
        conform::save(store, manifest, conform::some_contents(std::array<u64, 2>{10, 300}, 5), 64));
}

// Saves a full snapshot at index 3 and a delta at index 6.
template <class Store>
void make_chain(Store inner) {
    chained<Store> store(std::move(inner));
    REQUIRE(store.recover({}));
    snapshot_id previous;
    for (const u64 index : {u64{3}, u64{6}}) {
        snapshot_manifest manifest = conform::captured_manifest(index, 1, index, 64);
        manifest.made_from = std::exchange(previous, manifest.meta.id);
        section_meta section = conform::section_named(0);
        if (index == 6) section.origin = section_origin::delta;
        auto writer = store.create(manifest).value();
        REQUIRE(writer.begin_section(section));
        REQUIRE(
            writer.write({0, 0, buffer::copy_of(as_bytes("up to " + std::to_string(index) + "\n")),
                          true, true}));
        REQUIRE(writer.publish());
    }
}

// As a shell in that directory: the output of both kinds, and the status unless it is 0.
std::string output_of(const std::string& command, const std::string& directory) {
    const std::string line = "cd '" + directory +
                             "' && PATH='" RAFTKIT_BINARY_DIRECTORY "/bin':$PATH && { " + command +
                             "; } 2>&1";
    std::FILE* const shell = ::popen(line.c_str(), "r");
    REQUIRE(shell != nullptr);
    std::string text;
    for (int next = std::fgetc(shell); next != EOF; next = std::fgetc(shell))
        text += static_cast<char>(next);
    const int status = ::pclose(shell) >> 8;
    return status == 0 ? text : text + "[" + std::to_string(status) + "]\n";
}

}  // namespace

TEST_CASE("every command of inspect prints what it always printed") {
    const fs::path place =
        fs::temp_directory_path() / ("raftkit-inspect-" + std::to_string(getpid()));
    fs::remove_all(place);
    fs::create_directory(place);
    make_data((place / "data").string(), 1);
    make_data((place / "conflict").string(), 2);
    make_host((place / "host").string());
    make_host((place / "witness-host").string(), true);
    make_chain(coded<file_snapshots, codec::zero_runs>(file_snapshots(place / "compressed")));
    make_chain(deduplicating_snapshots(place / "deduplicated"));
    const std::string golden = read(golden_path);
    std::string now;
    u64 commands = 0;
    for (std::size_t at = 0, end; at < golden.size(); at = end + 1) {
        end = golden.find('\n', at);
        REQUIRE(end != std::string::npos);
        const std::string line = golden.substr(at, end - at);
        if (line.starts_with("# ")) now += line + "\n";
        if (!line.starts_with("$ ")) continue;
        now += line + "\n" + output_of(line.substr(2), place.string());
        ++commands;
    }
    fs::remove_all(place);
    CHECK(commands > 10);
    if (std::getenv("RAFTKIT_REWRITE") != nullptr) std::ofstream(golden_path) << now;
    const bool same = now == golden;
    if (!same)
        FAIL("it has changed: RAFTKIT_REWRITE=1 writes " << golden_path << ", read the diff");
}
