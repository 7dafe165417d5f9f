// What rots in segments that nobody writes any more is found by reading them again.
#include <raftkit/storage/wal/scrub.hpp>

#include <doctest/doctest.h>

#include <raftkit/base/prng.hpp>

#include "support/wal_fixture.hpp"

using namespace wal_test;

namespace {

struct cycle {
    std::vector<damage> found;
    errc ended = errc::ok;
    u64 bytes = 0, most = 0;
};

cycle read_again(sim_disk& disk) {
    cycle seen;
    log_scrub<sim_files> scrub(disk.files(), "/data");
    for (;;) {
        auto step = scrub.step();
        seen.ended = step.why().code;
        if (!step || step->ended) return seen;
        seen.bytes += step->bytes;
        seen.most = std::max(seen.most, step->bytes);
        if (step->found) seen.found.push_back(std::move(*step->found));
    }
}

// Entries 1 to 60 in about six segments.
void fill(process& node) {
    REQUIRE(node.open());
    for (u64 first = 1; first <= 60; first += 2) {
        REQUIRE_FALSE(node.run(append(first, 1, 2, 900)).status);
        node.settle();
    }
}

std::vector<std::string> segments(const sim_disk& disk) {
    std::vector<std::string> found;
    for (const std::string& path : disk.paths()) {
        if (path.find("/wal-") != std::string::npos) found.push_back("/" + path);
    }
    return found;
}

struct place {
    std::string path;
    u64 offset;
};

// Of segment headers and frames, but of none that is written still.
std::vector<place> cold_bytes(sim_disk& disk) {
    std::vector<place> all;
    std::vector<std::string> paths = segments(disk);
    paths.pop_back();
    for (const std::string& path : paths) {
        const std::vector<std::byte> bytes = disk.content(path);
        const auto header = wal_disk::load_segment_header(bytes);
        REQUIRE(header);
        for (u64 at = 0; at < wal_disk::segment_header_bytes; ++at) all.push_back({path, at});
        auto file = disk.files().open(path, {});
        sim_files files = disk.files();
        wal_disk::file_window<sim_files> window(files, *file, header->bytes);
        wal_disk::chain_place next{wal_disk::segment_header_bytes, header->last_frame,
                                   header->chain};
        for (;;) {
            const auto frame = read_frame(window, *header, next);
            REQUIRE(frame);
            if (frame->verdict != wal_disk::frame_verdict::valid) break;
            for (u64 at = 0; at < frame->header.bytes; ++at)
                all.push_back({path, next.offset + at});
            next = next.after(frame->header);
        }
    }
    return all;
}

}  // namespace

TEST_CASE("a flipped bit at any of a thousand places of cold segments is found within one cycle") {
    sim_disk disk(1);
    process node(disk);
    fill(node);
    const std::vector<place> places = cold_bytes(disk);
    REQUIRE(segments(disk).size() > 4);
    const cycle sound = read_again(disk);
    CHECK(sound.found.empty());
    CHECK(sound.ended == errc::ok);
    CHECK(sound.bytes > places.size() / 2);
    prng random(7);
    for (int flip = 0; flip < 1000; ++flip) {
        const place& at = places[random.below(places.size())];
        const u8 bit = static_cast<u8>(1u << random.below(8));
        REQUIRE(disk.flip_bits(at.path, at.offset, bit));
        const cycle seen = read_again(disk);
        CAPTURE(at.path);
        CAPTURE(at.offset);
        REQUIRE(seen.found.size() == 1);
        CHECK(seen.found[0].file == at.path);
        CHECK(seen.found[0].part == damaged_part::log);
        CHECK(seen.found[0].offset <= at.offset);
        CHECK(seen.found[0].first <= seen.found[0].last);
        REQUIRE(disk.flip_bits(at.path, at.offset, bit));
    }
    CHECK(read_again(disk).found.empty());
}

TEST_CASE("each damaged segment is told, with the entries that it may have held") {
    sim_disk disk(1);
    process node(disk);
    fill(node);
    const std::vector<std::string> paths = segments(disk);
    REQUIRE(disk.flip_bits(paths[1], wal_disk::segment_header_bytes + 100));
    REQUIRE(disk.flip_bits(paths[3], 20));
    const cycle seen = read_again(disk);
    REQUIRE(seen.found.size() == 2);
    CHECK(seen.found[0].file == paths[1]);
    CHECK(seen.found[0].offset == wal_disk::segment_header_bytes);
    CHECK(seen.found[1].file == paths[3]);
    CHECK(seen.found[0].last < seen.found[1].first);
    CHECK(seen.found[1].last < index_t{60});
}

TEST_CASE(
    "the segment that is written is left alone, but for the header that the next start needs") {
    sim_disk disk(1);
    process node(disk);
    fill(node);
    const std::string newest = segments(disk).back();
    REQUIRE(disk.flip_bits(newest, wal_disk::segment_header_bytes + 100));
    CHECK(read_again(disk).found.empty());
    REQUIRE(disk.flip_bits(newest, 20));
    const cycle seen = read_again(disk);
    REQUIRE(seen.found.size() == 1);
    CHECK(seen.found[0].file == newest);
    CHECK(seen.found[0].part == damaged_part::hard_state);
}

TEST_CASE("a segment that is retired and written anew while it is read is no damage") {
    sim_disk disk(1);
    process node(disk);
    fill(node);
    const std::size_t before = segments(disk).size();
    for (u64 steps = 0; steps < 2 * before; ++steps) {
        log_scrub<sim_files> scrub(disk.files(), "/data");
        for (u64 done = 0; done < steps; ++done) REQUIRE(scrub.step());
        const u64 last = node.model.last().index.value;
        REQUIRE_FALSE(node.run(compact(last, 1)).status);
        for (u64 first = last + 1; first <= last + 40; first += 2) {  // into the files that it gave
            REQUIRE_FALSE(node.run(append(first, 1, 2, 900)).status);
            node.settle();
        }
        for (;;) {
            const auto step = scrub.step();
            REQUIRE(step);
            CHECK_FALSE(step->found);
            if (step->ended) break;
        }
    }
}

TEST_CASE("memory does not hide what the disk lost, and an unreadable frame is corrupt") {
    sim_disk disk(1);
    process node(disk);
    fill(node);
    const std::string path = segments(disk)[2];
    REQUIRE(disk.break_sector(path, wal_disk::segment_header_bytes));
    const cycle seen = read_again(disk);
    CHECK(seen.ended == errc::ok);
    REQUIRE(seen.found.size() == 1);
    CHECK(seen.found[0].file == path);
    CHECK(seen.found[0].where == std::string(detail::storage_errors.unreadable_sector.where));
}

TEST_CASE("a passing read error is no corruption, and a failing disk ends the cycle") {
    sim_disk disk(1);
    process node(disk);
    fill(node);
    // The first two reads are those of segment headers.
    disk.fail(disk_call::read, 3, EIO, 3);
    cycle seen = read_again(disk);
    CHECK((seen.ended == errc::ok && seen.found.empty()));
    for (const auto& [nth, number] : {std::pair{1U, EIO}, {3U, EMFILE}}) {
        disk.fail(disk_call::read, nth, number, 1000);
        seen = read_again(disk);
        CHECK((seen.ended == errc::io && seen.found.empty()));
        disk.clear_faults();
    }
}
