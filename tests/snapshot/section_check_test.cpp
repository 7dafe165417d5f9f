// Every reader of a whole snapshot detects a changed bit, even if the store does not.

#include <doctest/doctest.h>

#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/detail/chain_sections.hpp>
#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/scrubber.hpp>

#include "support/snapshot_jobs.hpp"
#include "support/unchecked_store.hpp"

using namespace raftkit;

namespace {

struct unchecked_snapshot {
    static constexpr u32 chunk_bytes = 64;

    unchecked_snapshot() {
        REQUIRE(store.recover({7, 1, {1}, 1}));
        snapshot_jobs::store_text(store, id, sections, chunk_bytes);
    }
    error restore(bool verifies_first = false) {
        snapshot_options options;
        options.snapshot_chunk_bytes = chunk_bytes;
        restore_job job(store, id, snapshot_jobs::text_writer{&restored}, options, {});
        if (verifies_first) job.verify_first();
        while (!job.done) {
            if (job.filled()) job.writer().commit();
            job.step();
        }
        return job.status;
    }
    error scrub() {
        scrub_job<unchecked::store> job(store, {});
        for (job.begin(id, chunk_bytes); !job.done;) job.step();
        return job.status;
    }
    error read_as_merge() {
        detail::application_reader<unchecked::store::reader> reader(*store.open(id));
        for (u64 offset = 0; offset < sections[2].size(); offset += 10) {
            for (const u32 section : {0U, 2U}) {
                if (const error why = reader.read(section, offset, 10).why()) return why;
            }
        }
        return {};
    }

    std::vector<std::string> sections{snapshot_jobs::text_of(1000), "",
                                      snapshot_jobs::text_of(1000, 'b')};
    snapshot_id id = snapshot_jobs::id_of(9);
    unchecked::defects defects;
    unchecked::store store{memory_snapshots(), defects};
    snapshot_jobs::restored_text restored;
};

}  // namespace

TEST_CASE_FIXTURE(unchecked_snapshot, "an intact snapshot matches its digests") {
    CHECK_FALSE(scrub());
    CHECK_FALSE(read_as_merge());
    SUBCASE("in one pass") { CHECK_FALSE(restore()); }
    SUBCASE("in two passes") { CHECK_FALSE(restore(true)); }
    CHECK(restored.live == sections);
}

TEST_CASE_FIXTURE(unchecked_snapshot, "a restore writer never gets all of a changed section") {
    defects.flips_all = true;
    SUBCASE("the first section") { defects.section = 0; }
    SUBCASE("the last section") { defects.section = 2; }
    CHECK(restore().code == errc::corrupt);
    CHECK(restored.staged.at(defects.section).size() < sections[defects.section].size());
    CHECK(restored.ends == 0);
    CHECK(restored.live == std::vector<std::string>{"old"});
}

TEST_CASE_FIXTURE(unchecked_snapshot, "an in-place writer gets no chunk of a changed snapshot") {
    defects.flips_all = true;
    defects.section = 2;
    CHECK(restore(true).code == errc::corrupt);
    CHECK(restored.chunks == 0);
}

TEST_CASE_FIXTURE(unchecked_snapshot, "scrubbing, merging and copying detect a changed bit") {
    defects.flips_all = true;
    defects.section = 2;
    CHECK(scrub().code == errc::corrupt);
    CHECK(read_as_merge().code == errc::corrupt);

    struct trusting_writer {
        static result<void> begin_section(const section_meta&) { return {}; }
        static result<void> write(const chunk&) { return {}; }
        static result<snapshot_manifest> publish() { return snapshot_manifest{}; }
    };
    auto reader = store.open(id);
    CHECK(copy_snapshot(*reader, trusting_writer{}).why().code == errc::corrupt);
}

TEST_CASE_FIXTURE(unchecked_snapshot, "the last chunk of a changed section fails every time") {
    defects.flips_all = true;
    auto reader = store.open(id);
    read_place at;
    while (next_chunk(*reader, at, chunk_bytes)) REQUIRE(at.section == 0);
    CHECK(next_chunk(*reader, at, chunk_bytes).why().code == errc::corrupt);
}

TEST_CASE_FIXTURE(unchecked_snapshot, "a snapshot of a store without digests still restores") {
    SUBCASE("no digest") { defects.reported_digest = digest128{}; }
    SUBCASE("a shorter checksum") { defects.reported_digest = digest128{0x1234, 0}; }
    CHECK_FALSE(detail::has_digests(store.open(id)->manifest()));
    CHECK_FALSE(scrub());
    CHECK_FALSE(restore(true));
    CHECK(restored.live == sections);
}
