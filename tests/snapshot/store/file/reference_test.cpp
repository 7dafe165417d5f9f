// Snapshots that refer to files of others instead of copying them.
#include <raftkit/snapshot/store/file/reference.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <memory>

#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>
#include <raftkit/snapshot/offer.hpp>
#include <raftkit/testing/crash_points.hpp>

#include "snapshot/store_support.hpp"
#include "support/snapshot_jobs.hpp"

using namespace raftkit;
using namespace snapshot_jobs;
using store_support::opened;
using testing::sim_disk;
using file_store = store_support::store;

namespace {

constexpr u32 chunk_bytes = 64;
const std::string table = text_of(1000);
const std::string path = "snap/db/7.table";

// A state whose second section is a table that never changes.
struct table_image : text_image {
    std::string refers_to;
    section_meta section() const {
        section_meta made;
        made.name = turn == 0 ? "state" : "table";
        if (turn != 1) return made;
        made.origin = section_origin::referenced;
        made.external_id = refers_to;
        return made;
    }
};
table_image image_of_table(std::string refers_to = "db/7.table", std::string says = table) {
    table_image made;
    made.sections = {text_of(100), std::move(says)};
    made.refers_to = std::move(refers_to);
    return made;
}

template <class Store>
save_job<table_image, Store> job_of(Store& to, table_image image, completion_port port) {
    snapshot_options options;
    options.snapshot_chunk_bytes = chunk_bytes;
    options.snapshot_free_min = 0;
    snapshot_manifest wanted;
    wanted.meta.id = id_of(10);
    wanted.meta.members = three_voters();
    wanted.chunk_bytes = chunk_bytes;
    return {to, std::move(image), std::move(wanted), options, port};
}
template <class Store>
error save(Store& to, table_image image = image_of_table()) {
    bench work;
    auto job = job_of(to, std::move(image), work.port);
    work.run(job);
    return job.status;
}

struct with_table {
    with_table() { disk.plant(path, as_bytes(table)); }
    sim_disk disk{1};
};

const std::vector<std::string> whole{text_of(100), table};

}  // namespace

TEST_CASE("a snapshot refers to a file, reads it, and leaves it there when it is removed") {
    with_table at;
    file_store made = opened(at.disk);
    REQUIRE_FALSE(save(made));
    CHECK(stored_text(made, id_of(10)) == whole);
    const std::string kept = made.file_of(id_of(10), 1);
    CHECK(at.disk.content(kept).size() == (1000 + 63) / 64 * snapshot_disk::frame_tail_bytes);
    const snapshot_manifest told = made.list()->front();
    CHECK(told.sections[1].external_id == "db/7.table");
    CHECK(made.stored_bytes(told) ==
          at.disk.content(made.file_of(id_of(10), 0)).size() + at.disk.content(kept).size());
    REQUIRE(made.remove(id_of(10)));
    CHECK(made.list()->empty());
    CHECK(as_text(at.disk.content(path)) == table);
}

TEST_CASE("a published snapshot that somebody opens by its path finds its files, too") {
    with_table at;
    file_store made = opened(at.disk);
    REQUIRE_FALSE(save(made));
    const std::string place = published_in(at.disk.files(), "snap")->front();
    for (const char* ending : {"", "/", "//"}) {
        CAPTURE(ending);
        auto reader = open_published(at.disk.files(), place + ending);
        REQUIRE(reader);
        CHECK(as_text(reader->read(1, 0, 1000)->bytes.bytes()) == table);
    }
}

TEST_CASE("a referenced file that is missing or another one is corrupt, never wrong bytes") {
    for (const std::string damage : {"missing", "a directory", "shorter", "longer", "flipped"}) {
        for (const bool opens_again : {true, false}) {
            CAPTURE(damage);
            CAPTURE(opens_again);
            with_table at;
            auto made = std::make_unique<file_store>(opened(at.disk));
            REQUIRE_FALSE(save(*made));
            std::string other = damage == "shorter" ? table.substr(1) : table + "x";
            if (damage == "flipped") (other = table)[500] ^= 1;
            REQUIRE(at.disk.files().remove(path));
            if (damage == "a directory") {
                REQUIRE(at.disk.files().make_directory(path));
            } else if (damage != "missing") {
                at.disk.plant(path, as_bytes(other));
            }
            if (opens_again) {
                made.reset();  // its lock first
                made = std::make_unique<file_store>("snap", at.disk.files());
                const result<store_report> report = made->recover(conform::store_owner);
                REQUIRE(report);
                CHECK(report->quarantined == (damage == "flipped" ? 0 : 1));
                if (report->quarantined != 0) continue;
            }
            result<file_store::reader> reader = made->open(id_of(10));
            REQUIRE(reader);
            CHECK(reader->read(0, 0, 100));
            errc seen{};
            for (u64 offset = 0; offset < 1000 && seen == errc{}; offset += 100)
                seen = reader->read(1, offset, 100).why().code;
            CHECK(seen == (damage == "longer" ? errc{} : errc::corrupt));  // what it said is there
        }
    }
}

TEST_CASE("a directory in the place of a snapshot's own file is damage, not a disk that fails") {
    for (const char* name : {"manifest.snap", "section-000.snap"}) {
        CAPTURE(name);
        with_table at;
        {
            file_store made = opened(at.disk);
            REQUIRE_FALSE(save(made));
        }
        const std::string file = published_in(at.disk.files(), "snap")->front() + "/" + name;
        REQUIRE(at.disk.files().remove(file));
        REQUIRE(at.disk.files().make_directory(file));
        const result<store_report> report =
            file_store("snap", at.disk.files()).recover(conform::store_owner);
        REQUIRE(report);
        CHECK(report->quarantined == 1);
    }
}

TEST_CASE("a file that is not what its image says is not referred to") {
    with_table at;
    file_store made = opened(at.disk);
    std::string other = table;
    other[999] ^= 1;
    CHECK(save(made, image_of_table("db/7.table", other)).code == errc::corrupt);
    CHECK(save(made, image_of_table("db/7.table", table.substr(0, 128))).code == errc::corrupt);
    CHECK(save(made, image_of_table("db/7.table", table + "x")).code == errc::corrupt);
    CHECK(save(made, image_of_table("db/8.table")).code == errc::not_found);
    CHECK(save(made, image_of_table("")).code == errc::invalid_option);
    CHECK(made.list()->empty());
    CHECK_FALSE(store_support::has_left_over(at.disk));
    CHECK_FALSE(save(made));
}

TEST_CASE("whoever gets the snapshot has all of it, and hears of no path") {
    with_table at;
    file_store made = opened(at.disk);
    REQUIRE_FALSE(save(made));
    result<file_store::reader> reader = made.open(id_of(10));
    REQUIRE(reader);
    std::vector<std::byte> bytes;
    encode_offer(reader->manifest(), {}, bytes);
    const result<offered_snapshot> offer = decode_offer(bytes);
    REQUIRE(offer);
    CHECK(offer->manifest.sections[1].origin == section_origin::owned);
    CHECK(offer->manifest.sections[1].external_id.empty());

    file_store other("other", at.disk.files());
    REQUIRE(other.recover(conform::store_owner));
    result<file_store::writer> writer = other.create(reader->manifest());
    REQUIRE(writer);
    REQUIRE(copy_snapshot(*reader, std::move(*writer)));
    REQUIRE(at.disk.files().remove(path));
    CHECK(stored_text(other, id_of(10)) == whole);
}

TEST_CASE("a store that refers to nothing keeps the bytes") {
    memory_snapshots made;
    REQUIRE_FALSE(save(made));
    CHECK(stored_text(made, id_of(10)) == whole);
    CHECK(made.list()->front().sections[1].origin == section_origin::owned);
}

TEST_CASE("an image that refers to files lives until its snapshot names them") {
    with_table at;
    file_store made = opened(at.disk);
    bench work;
    table_image image = image_of_table();
    const std::weak_ptr<int> alive = image.alive;
    auto job = job_of(made, std::move(image), work.port);
    while (!job.done) {
        if (referenced_files(at.disk.files(), "snap")->empty()) CHECK_FALSE(alive.expired());
        (void)work.step(job);
    }
    CHECK(alive.expired());
    CHECK(*referenced_files(at.disk.files(), "snap") == std::vector<std::string>{"db/7.table"});
}

TEST_CASE("a file is named until nobody reads the removed snapshot any more") {
    with_table at;
    file_store made = opened(at.disk);
    REQUIRE_FALSE(save(made));
    std::optional<file_store::reader> reader = std::move(*made.open(id_of(10)));
    REQUIRE(made.remove(id_of(10)));
    CHECK(referenced_files(at.disk.files(), "snap")->size() == 1);
    CHECK(as_text(reader->read(1, 0, 1000)->bytes.bytes()) == table);
    reader.reset();
    REQUIRE(made.list());
    CHECK(referenced_files(at.disk.files(), "snap")->empty());
}

TEST_CASE("a crash at any call leaves the snapshot with its file, or no snapshot") {
    const auto work = [](sim_disk& disk) {
        file_store made("snap", disk.files());
        if (!made.recover(conform::store_owner)) return false;
        if (!disk.files().make_directory("snap/db")) return false;
        if (!disk.files().sync_directory("snap")) return false;
        auto file = disk.files().open(path, {.write = true, .create = true});
        const std::array<byte_span, 1> bytes{as_bytes(table)};
        if (!file || !disk.files().write_at(*file, 0, bytes)) return false;
        return !save(made);  // who wrote it has not synced it
    };
    const auto check = [](sim_disk& disk, bool& saved) -> std::string {
        file_store made("snap", disk.files());
        const result<store_report> report = made.recover(conform::store_owner);
        if (!report || !report->found.empty()) return "damaged";
        if (report->published == 0) return saved ? "it is gone" : "";
        saved = true;
        const result<conform::contents> read = conform::read_snapshot(made, id_of(10), 400);
        return read && as_text((*read)[1]) == table ? "" : "it does not read back";
    };
    const testing::crash_report seen = testing::enumerate(
        {.tears_max = 4}, [](sim_disk&) {}, work, check);
    CHECK(seen.why() == "");
    CHECK(seen.calls > 30);
}
