// Measures whether a long log is slower than a short one. For each length, it compares opening the
// log with reading and checksumming as many bytes. It also compares a durable commit of 16 records
// with one write and one fdatasync on a zero-filled file.
//
//   log_growth --mib 8,32,128,512 --rounds 8 --commits 500 --segment-mib 64 --directory .

#include <raftkit/base/checksum.hpp>

#include "support/bare_log.hpp"

using namespace bench;

namespace {

constexpr raftkit::u32 records_per_commit = 16, records_per_fill = 1024;

struct length_case {
    unsigned mib = 0;
    raftkit::wal_options options;
    raftkit::index_t last{};
    std::vector<double> open_ms{}, read_ms{}, commit_us{}, write_us{};
};

void require(bool ok, const char* what, const std::string& directory) {
    if (ok) return;
    std::fprintf(stderr,
                 "log_growth: cannot %s in %s; see that its disk has room, or give fewer --mib\n",
                 what, directory.c_str());
    std::exit(1);
}

double ms_since(std::int64_t start) { return static_cast<double>(now_ns() - start) / 1e6; }

void fill(length_case& test_case) {
    log_on_disk log(test_case.options);
    require(log.open(), "create a log", test_case.options.directory);
    log.persist_first_vote();
    batch_generator groups(records_per_fill, {});
    while (groups.last().value * entry_bytes < std::uint64_t{test_case.mib} << 20)
        require(log.append(groups.next()), "fill the log", test_case.options.directory);
    test_case.last = groups.last();
    log.wait_for_spare_segments();
}

// Evicts the segments from the page cache, as a reboot would, and returns their paths, oldest
// first.
std::vector<std::string> evict_segments(const std::string& directory) {
    std::vector<std::string> paths;
    for (const auto& each : std::filesystem::directory_iterator(directory)) {
        if (!each.path().filename().string().starts_with("wal-")) continue;
        paths.push_back(each.path());
        const int file = open(each.path().c_str(), O_RDONLY | O_CLOEXEC);
        require(file >= 0, "open a segment", directory);
        (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
        close(file);
    }
    std::sort(paths.begin(), paths.end());
    return paths;
}

double plain_read_ms(const length_case& test_case) {
    const std::vector<std::string> paths = evict_segments(test_case.options.directory);
    std::vector<std::byte> chunk(std::size_t{1} << 20);
    std::uint64_t left = test_case.last.value * entry_bytes;
    [[maybe_unused]] volatile raftkit::u32 checksum = 0;
    const std::int64_t start = now_ns();
    for (const std::string& path : paths) {
        const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
        require(file >= 0, "open a segment", test_case.options.directory);
        while (left > 0) {
            const ssize_t got = read(file, chunk.data(), std::min(left, chunk.size()));
            if (got <= 0) break;
            checksum = raftkit::crc32c({chunk.data(), static_cast<std::size_t>(got)});
            left -= static_cast<std::uint64_t>(got);
        }
        close(file);
    }
    require(left == 0, "read all entries", test_case.options.directory);
    return ms_since(start);
}

template <class Log>
double commit_us(Log& log, batch_generator& groups, unsigned commits,
                 const std::string& directory) {
    const std::int64_t start = now_ns();
    for (unsigned k = 0; k < commits; ++k) require(log.append(groups.next()), "commit", directory);
    return ms_since(start) * 1e3 / commits;
}

void measure_round(length_case& test_case, raw_file& baseline, unsigned commits) {
    const std::string& directory = test_case.options.directory;
    test_case.read_ms.push_back(plain_read_ms(test_case));
    (void)evict_segments(directory);
    log_on_disk log(test_case.options);
    const std::int64_t start = now_ns();
    require(log.open(), "open the log again", directory);
    test_case.open_ms.push_back(ms_since(start));
    log.wait_for_spare_segments();
    batch_generator plain(records_per_commit, {}), groups(records_per_commit, test_case.last);
    test_case.write_us.push_back(commit_us(baseline, plain, commits, directory));
    test_case.commit_us.push_back(commit_us(log, groups, commits, directory));
    test_case.last = groups.last();
}

void report(const length_case& test_case) {
    const std::string name = "a log of " + std::to_string(test_case.mib) + " MiB";
    const std::vector<parameter> parameters{{"log MiB", static_cast<double>(test_case.mib)}};
    std::printf("%s: opened in %.1f ms, a commit in %.0f us\n", name.c_str(),
                middle_of(test_case.open_ms), middle_of(test_case.commit_us));
    print_and_record({name,
                      "recovery ms",
                      better::lower,
                      {"raftkit", test_case.open_ms},
                      {"plain read", test_case.read_ms},
                      {},
                      parameters});
    print_and_record({name,
                      "us a commit",
                      better::lower,
                      {"raftkit", test_case.commit_us},
                      {"plain write", test_case.write_us},
                      {},
                      parameters});
}

}  // namespace

int main(int argc, char** argv) {
    arguments args(argc, argv);
    const std::vector<unsigned> lengths = args.list("--mib", "8,32,128,512");
    const auto rounds = static_cast<unsigned>(args.number("--rounds", 8));
    const auto commits = static_cast<unsigned>(args.number("--commits", 500));
    const auto segment_mib = static_cast<unsigned>(args.number("--segment-mib", 64));
    const std::string parent = args.text("--directory", ".");
    if (!args.all_known() || !within("--mib", lengths, 1, 65'536) ||
        !within("--rounds", {rounds}, 1, 1000) || !within("--commits", {commits}, 1, 1'000'000) ||
        !within("--segment-mib", {segment_mib}, 1, 1024))
        return 2;
    print_machine();
    print_load("before");
    const scratch directory(parent);
    const std::uint64_t segment_bytes = std::uint64_t{segment_mib} << 20;
    std::vector<length_case> all;
    for (const unsigned mib : lengths) {
        const std::string path = directory.path() + "/" + std::to_string(all.size());
        all.push_back({mib, inline_sync_options(path, segment_bytes)});
        fill(all.back());
    }
    raw_file baseline(directory.path() + "/zeros", segment_bytes);
    for (unsigned round = 0; round < rounds; ++round) {
        for (length_case& each : all) measure_round(each, baseline, commits);
    }
    std::printf("medians of %u rounds; ratios as min / median / max\n", rounds);
    for (const length_case& each : all) report(each);
    print_load("after");
}
