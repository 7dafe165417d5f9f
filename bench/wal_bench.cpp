// What the log costs over the disk: records of 128 bytes sealed, appended and made durable in
// groups of 1, 16, 256 and 1024, against the bare operation on the same file system: one pwritev
// and one fdatasync a group, into a file that was filled with zeros (the floor) and at the end of
// one that grows. And how fast a log is read again.
//
//   wal_bench --directory . --segment-mib 64 [options of google-benchmark]

#include "support/bare_log.hpp"
#include "support/ratios.hpp"

using namespace raftkit;
using bench::entry_bytes, bench::batch_generator, bench::log_on_disk, bench::raw_file;

namespace {

u64 segment_bytes = 0;
const std::string* directory = nullptr;

// One log for all rounds, as in a node that runs for long; it is compacted after each segment.
class running_log {
public:
    running_log()
        : log_(bench::inline_sync_options(*directory + "/wal", segment_bytes)),
          opened_(log_.open()) {
        if (opened_) log_.persist_first_vote();
    }
    void measure(benchmark::State& state) {
        if (!opened_) return state.SkipWithError("the log does not open");
        const auto count = static_cast<u32>(state.range(0));
        batch_generator groups(count, last_);
        log_.wait_for_spare_segments();
        for (auto _ : state) {
            if (!log_.append(groups.next())) return state.SkipWithError("the log failed");
            written_ += count * entry_bytes;
            if (written_ < segment_bytes) continue;
            written_ = 0;
            log_.compact(groups.last());
        }
        last_ = groups.last();
        state.SetItemsProcessed(state.iterations() * count);
        log_.wait_for_spare_segments();
    }

private:
    log_on_disk log_;
    bool opened_;
    index_t last_;
    u64 written_ = 0;
};
running_log* running = nullptr;

void wal_append(benchmark::State& state) { running->measure(state); }

void raw_append(benchmark::State& state, bool zeros) {
    const std::string path = *directory + (zeros ? "/zeros" : "/grows");
    raw_file file(path, zeros ? segment_bytes : 0);
    const auto count = static_cast<u32>(state.range(0));
    batch_generator groups(count, {});
    for (auto _ : state) {
        if (!file.append(groups.next())) return state.SkipWithError("the file failed");
    }
    state.SetItemsProcessed(state.iterations() * count);
}

// Open, check and replay a segment of 60 MiB in the page cache.
void wal_recover(benchmark::State& state) {
    const std::string path = *directory + "/recovered";
    const u64 bytes = static_cast<u64>(state.range(0)) << 20;
    if (!std::filesystem::exists(path)) {
        log_on_disk log(bench::inline_sync_options(path, segment_bytes));
        if (!log.open()) return state.SkipWithError("the log does not open");
        log.persist_first_vote();
        batch_generator groups(1024, {});
        for (u64 written = 0; written < bytes; written += 1024 * entry_bytes) {
            if (!log.append(groups.next())) return state.SkipWithError("the log failed");
        }
        log.wait_for_spare_segments();
    }
    for (auto _ : state) {
        log_on_disk log(bench::inline_sync_options(path, segment_bytes));
        if (!log.open()) return state.SkipWithError("the log does not open again");
    }
    const u64 read = static_cast<u64>(state.iterations()) * bytes;
    state.SetItemsProcessed(static_cast<i64>(read / entry_bytes));
    state.SetBytesProcessed(static_cast<i64>(read));
}

BENCHMARK(wal_append)->Name("wal")->Arg(1)->Arg(16)->Arg(256)->Arg(1024)->UseRealTime();
BENCHMARK_CAPTURE(raw_append, zeros, true)
    ->Name("floor")
    ->Arg(1)
    ->Arg(16)
    ->Arg(256)
    ->Arg(1024)
    ->UseRealTime();
BENCHMARK_CAPTURE(raw_append, grows, false)
    ->Name("growing")
    ->Arg(1)
    ->Arg(16)
    ->Arg(256)
    ->Arg(1024)
    ->UseRealTime();

// Takes `name value` out of the words, which google-benchmark would refuse.
std::string take_option(std::vector<char*>& words, std::string_view name, const char* otherwise) {
    const auto at = std::find(words.begin(), words.end(), name);
    if (words.end() - at < 2) return otherwise;
    std::string value = at[1];
    words.erase(at, at + 2);
    return value;
}

}  // namespace

int main(int count, char** words) {
    std::vector<char*> all(words, words + count);
    const std::string where = take_option(all, "--directory", ".");
    const auto segment_mib =
        static_cast<unsigned>(std::atoi(take_option(all, "--segment-mib", "64").c_str()));
    if (!bench::within("--segment-mib", {segment_mib}, 2, 1024)) return 2;
    segment_bytes = u64{segment_mib} << 20;
    // Nearly one segment.
    benchmark::RegisterBenchmark("recover", wal_recover)->Arg(segment_mib * 15 / 16)->UseRealTime();
    std::string interleave = "--benchmark_enable_random_interleaving=true",
                rounds = "--benchmark_repetitions=8", time = "--benchmark_min_time=0.3";
    all.insert(all.begin() + 1, {interleave.data(), rounds.data(), time.data()});
    int given = static_cast<int>(all.size());
    benchmark::Initialize(&given, all.data());
    if (benchmark::ReportUnrecognizedArguments(given, all.data())) return 2;
    bench::print_machine();
    bench::print_load("before");
    const bench::scratch data(where);
    directory = &data.path();
    running_log log;
    running = &log;
    bench::ratio_reporter reporter([](const std::string& kind, int argument) {
        bench::figure made{
            "group of " + std::to_string(argument), "ns a record", bench::better::lower, {}};
        made.parameters = {{"records a group", static_cast<double>(argument)}};
        if (kind != "recover") return made;
        return bench::figure{
            std::to_string(argument) + " MiB", "ns a recovered record", bench::better::lower, {}};
    });
    benchmark::RunSpecifiedBenchmarks(&reporter);
    benchmark::Shutdown();
    return reporter.exit_status();
}
