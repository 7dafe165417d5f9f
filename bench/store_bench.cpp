// What a snapshot store around another one costs: a state is saved and loaded through each, and
// through the bare store (floor). That is the one in memory, the fastest there is, so that a disk
// shows less. Argument 0: a save, 1: a load; an item is a KiB.
//
//   store_bench

#include <benchmark/benchmark.h>

#include <raftkit/policy/throttle.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/snapshot/store/metered.hpp>
#include <raftkit/snapshot/store/retrying.hpp>
#include <raftkit/snapshot/store/throttled.hpp>
#include <raftkit/snapshot/store/verifying.hpp>

#include "support/ratios.hpp"

// Three of these stores are deprecated, and work as ever.
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

namespace {

using namespace raftkit;

constexpr u32 chunk_bytes = 256u << 10, chunks = 128;

snapshot_manifest wanted() {
    snapshot_manifest made;
    made.meta.id = {{{5}, {2}}, 1};
    made.chunk_bytes = chunk_bytes;
    return made;
}

template <class Store>
bool save(Store& to) {
    const buffer bytes = buffer::copy_of(std::vector<std::byte>(chunk_bytes, std::byte{7}));
    auto writer = to.create(wanted());
    if (!writer || !writer->begin_section({})) return false;
    for (u32 k = 0; k < chunks; ++k) {
        const bool last = k + 1 == chunks;
        if (!writer->write({0, u64{k} * chunk_bytes, bytes.share(), last, last})) return false;
    }
    return bool(writer->publish());
}
template <class Store>
bool load(Store& from) {
    auto reader = from.open(wanted().meta.id);
    for (u32 k = 0; reader && k < chunks; ++k) {
        const result<chunk> read = reader->read(0, u64{k} * chunk_bytes, chunk_bytes);
        if (!read) return false;
        benchmark::DoNotOptimize(read->bytes.bytes().data());
    }
    return bool(reader);
}

template <class Store>
void run(benchmark::State& state, Store store) {
    const bench::neighbour_watch watch(state);
    const bool loads = state.range(0) == 1;
    bool good = !loads || save(store);
    for (auto _ : state) {
        good = good && (loads ? load(store) : save(store) && store.remove(wanted().meta.id));
    }
    if (!good) state.SkipWithError("the store failed");
    state.SetItemsProcessed(state.iterations() * chunks * (chunk_bytes >> 10));
}

memory_snapshots bare() { return memory_snapshots(); }

BENCHMARK_CAPTURE(run, floor, bare())->Name("floor")->Arg(0)->Arg(1);
BENCHMARK_CAPTURE(run, metered, metered(bare()))->Name("metered")->Arg(0)->Arg(1);
BENCHMARK_CAPTURE(run, throttled, throttled(bare(), throttle::none{}))
    ->Name("throttled")
    ->Arg(0)
    ->Arg(1);
BENCHMARK_CAPTURE(run, retrying, retrying(bare()))->Name("retrying")->Arg(0)->Arg(1);
BENCHMARK_CAPTURE(run, nested, retrying(metered(throttled(bare(), throttle::none{}))))
    ->Name("nested")
    ->Arg(0)
    ->Arg(1);
BENCHMARK_CAPTURE(run, verifying, verifying(bare()))->Name("verifying")->Arg(0)->Arg(1);

bench::figure describe(const std::string& store, int loads) {
    bench::figure made{loads == 1 ? "load" : "save", "ns a KiB", bench::better::lower, {}};
    // A save through `verifying` reads back what it wrote.
    if (store != "verifying" || loads == 1) made.target = 1.1;
    return made;
}

}  // namespace

int main(int count, char** words) {
    std::vector<char*> all(words, words + count);
    std::string interleave = "--benchmark_enable_random_interleaving=true",
                rounds = "--benchmark_repetitions=15", time = "--benchmark_min_time=0.1";
    all.insert(all.begin() + 1, {interleave.data(), rounds.data(), time.data()});
    int given = static_cast<int>(all.size());
    benchmark::Initialize(&given, all.data());
    bench::ratio_reporter reporter(describe);
    benchmark::RunSpecifiedBenchmarks(&reporter);
    benchmark::Shutdown();
    return reporter.exit_status();
}
