#pragma once
// A store, and the jobs with which a node saves to it and loads from it, on this thread.

#include <filesystem>

#include <raftkit/snapshot/jobs/restore_job.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>
#include <raftkit/snapshot/store/file.hpp>

#include "blob_machine.hpp"
#include "bulk_probe.hpp"

namespace bench {

inline void demand(const raftkit::error& why) {
    if (!why) return;
    std::fprintf(stderr, "%s (%d)\n", why.where, why.os);
    std::exit(1);
}

template <class Store>
class shelf_of {
public:
    explicit shelf_of(const std::string& directory) : path_(directory + "/snap"), store_(path_) {
        std::filesystem::create_directories(directory);
        demand(store_.recover({7, 1, {1}, 1}).why());
    }
    double save(blob_machine& of, std::uint64_t bytes) {
        raftkit::snapshot_manifest wanted;
        wanted.meta.id = {{{++index_}, {1}}, index_};
        wanted.meta.members.members.resize(1);
        wanted.meta.members.members[0].id = {1};
        wanted.chunk_bytes = numbers_.snapshot_chunk_bytes;
        const std::int64_t begun = now_ns();
        raftkit::save_job job(store_, *of.capture(), wanted, numbers_, {});
        run(job);
        const double rate = bulk::mb_a_second(bytes, begun);
        forget();
        return rate;
    }
    double load(blob_machine& into, std::uint64_t bytes) {
        const auto listed = store_.list();
        demand(listed.why());
        const raftkit::snapshot_meta& newest = listed->front().meta;
        auto writer = into.restore(newest);  // memory for the state is the machine's affair
        bulk::prepare_page_cache(path_, bytes);
        const std::int64_t begun = now_ns();
        raftkit::restore_job job(store_, newest.id, std::move(*writer), numbers_, {});
        while (!job.filled() && !job.done) job.step();
        demand(job.status);
        job.writer().commit();
        const double rate = bulk::mb_a_second(bytes, begun);
        run(job);
        return rate;
    }
    void clear() {
        const auto listed = store_.list();
        demand(listed.why());
        for (const raftkit::snapshot_manifest& each : *listed)
            demand(store_.remove(each.meta.id).why());
    }

private:
    template <class Job>
    static void run(Job& job) {
        while (!job.done) job.step();
        demand(job.status);
    }
    void forget() const {
        for (const auto& each : std::filesystem::recursive_directory_iterator(path_)) {
            if (!each.is_regular_file()) continue;
            const int file = open(each.path().c_str(), O_RDONLY | O_CLOEXEC);
            if (file >= 0) bulk::forget_pages(file);
            close(file);
        }
    }

    std::string path_;
    Store store_;
    raftkit::snapshot_options numbers_;
    std::uint64_t index_ = 0;
};
using shelf = shelf_of<raftkit::file_snapshots>;

}  // namespace bench
