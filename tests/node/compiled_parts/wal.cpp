// Uses the write-ahead log from a translation unit that sees only its declarations.

#include "uses.hpp"

#include <raftkit/concepts/storage.hpp>
#include <raftkit/storage/wal/wal.hpp>

#include <utility>

using namespace raftkit;

#if RAFTKIT_BODIES
#error "this unit is to see declarations alone"
#endif

static_assert(storage<wal>);

namespace {

bool scrubs_whole_log(const wal& log) {
    log_scrub<posix_files> cycle = log.scrub();
    for (;;) {
        const result<log_scrubbed> step = cycle.step();
        if (!step || step->found) return false;
        if (step->ended) return true;
    }
}

bool persists(wal& log) {
    const hard_state hard{term_t{3}, node_id{1}, {}};
    persist_batch batch;
    batch.id = ticket{1};
    batch.hard = &hard;
    log.batches_max(8);
    persisted done = log.persist(batch);
    while (!done.status && done.upto < batch.id) done = log.flush();
    log.tick(instant{1});
    return !done.status && log.ready_for(100) && log.prepare_failures() == 0;
}

}  // namespace

bool uses_wal(const std::string& directory) {
    wal_options options;
    options.directory = directory + "/wal";
    options.segment_bytes = 64u << 10;
    wal made(options);
    wal log = std::move(made);
    if (log.options().directory != options.directory || log.stored_identity()) return false;

    mailbox box;
    identity who;
    who.cluster = 7;
    who.self = node_id{1};
    const result<recovered_log> opened = log.open(who, completion_port{&box});
    if (!opened || opened->found || !persists(log) || !scrubs_whole_log(log)) return false;
    log.close();
    const result<identity> stored = log.stored_identity();
    return stored && stored->self == who.self;
}
