#pragma once
// Runs the jobs of a node on a directory state machine and a store, on a simulated disk.

#include "support/table_files.hpp"

#include <raftkit/snapshot/copy_plan.hpp>
#include <raftkit/snapshot/jobs/chunk_reuse.hpp>
#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/transfer_chunks.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include <string>

namespace directory_support {

using namespace raftkit;
using tables = testing_support::table_files<testing::sim_files>;
using file_store = basic_file_snapshots<testing::sim_files>;

inline constexpr u32 chunk_size = 4096;
inline snapshot_options small_chunks() {
    snapshot_options options;
    options.snapshot_chunk_bytes = chunk_size;
    options.snapshot_free_min = 0;
    return options;
}

template <class Machine, class Store>
result<snapshot_manifest> save(Machine& machine, Store& store) {
    auto image = checkpoints::capture(machine);
    if (!image) return image.why();
    snapshot_manifest wanted;
    wanted.meta.id = {machine.durable_index(), 1};
    wanted.chunk_bytes = chunk_size;
    save_job job(store, std::move(*image), wanted, small_chunks(), {});
    while (!job.done) job.step();
    if (job.status) return job.status;
    return *job.published();
}

template <class Machine, class Store>
error restore(Machine& machine, Store& store, const snapshot_meta& meta, bool is_fresh = false) {
    restore_job job(store, meta.id, checkpoints::writer<Machine>(machine, meta), small_chunks(),
                    {});
    if (is_fresh) job.trust_shared_files();
    while (!job.done && !job.filled()) job.step();
    if (job.status) return job.status;
    job.writer().commit();
    return job.writer().commit_error();
}

struct replica {
    explicit replica(testing::sim_disk& disk)
        : state("db", disk.files()), store("snap", disk.files()), report(store.recover({})) {
        const checkpoints::adapter<tables> removes_leftovers(state);
    }

    /// Adds one table of `bytes` for each of `letters`.
    error add(std::string_view letters, std::size_t bytes) {
        for (const char letter : letters) {
            const log_id next{state.durable_index().index.next(), {1}};
            if (const error why = state.add(next, std::string(bytes, letter)).why()) return why;
        }
        return {};
    }
    result<snapshot_manifest> save() { return directory_support::save(state, store); }

    /// Stores a snapshot of `leader` as a receiver does, and returns the number of bytes fetched.
    result<u64> receive(replica& leader, snapshot_id id, u64 suspend_after = ~u64{0}) {
        auto source = leader.store.open(id).value();
        snapshot_manifest offered = without_references(source.manifest());
        offered.meta.origin = snapshot_origin::installed;
        chunk_reuse<file_store> reuse;
        reuse.take_leftover(store, offered);
        auto writer = store.create(offered);
        if (!writer) return writer.why();
        while (writer->recheck().value_or(0U) != 0) continue;
        kept_snapshots kept;
        kept.adopt(store.list().value(), {});
        auto plan = plan_copies(offered, kept);
        if (reuse.leftover() != nullptr) detail::plan_leftover(plan, offered, *reuse.leftover());
        const transfer_chunks chunks(offered.sections, chunk_size);
        for (u32 section = 0; section < plan.size(); ++section) {
            const section_plan& from = plan[section];
            if (from.way == copy_way::fetch) continue;
            const u64 count = chunks.count_in(section);
            std::vector<digest128> digests(from.way == copy_way::compare ? count : 0);
            source.digests(section, 0, digests).value();
            reuse.begin({from.base, from.section, section, 0, count, digests, from.left_section});
            while (!reuse.ended()) {
                if (const error why = reuse.step(store, *writer, offered).why()) return why;
            }
        }
        reuse.close(store);
        u64 fetched = 0;
        for (u64 number = 0; number < chunks.count() && fetched < suspend_after; ++number) {
            const transfer_chunk at = chunks.at(number);
            if (writer->holds(at.section, at.offset, at.bytes)) continue;
            const chunk part = source.read(at.section, at.offset, at.bytes).value();
            if (const error why = writer->write(part).why()) return why;
            fetched += at.bytes;
        }
        const error why =
            fetched < suspend_after ? writer->publish().why() : writer->suspend().why();
        return why ? result<u64>(why) : fetched;
    }
    error verify(snapshot_id id) {
        u32 section = 0;
        return read_through(store, id, chunk_size, section);
    }

    tables state;
    file_store store;
    result<store_report> report;
};

inline bool has_work_files(const testing::sim_disk& disk) {
    return detail::some_of(disk.paths(), [](const std::string& path) {
        return path.starts_with("db.work/") && !path.ends_with(".lock");
    });
}

}  // namespace directory_support
