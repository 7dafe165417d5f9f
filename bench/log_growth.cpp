// Measures whether a long log is slower than a short one. For each length, it compares opening the
// log with reading and checksumming as many bytes. It also compares a durable commit of 16 records
// with one write and one fdatasync on a zero-filled file.
//
//   log_growth --mib 8,32,128,512 --rounds 8 --commits 500 --segment-mib 64 --directory .

#include <raftkit/base/checksum.hpp>

#include "support/bare_log.hpp"

using namespace bench;

namespace {

constexpr raftkit::u32 records_a_commit = 16, records_a_fill = 1024;

struct length_rounds {
    unsigned mib = 0;
    raftkit::wal_options options;
    raftkit::index_t last{};
    std::vector<double> open_ms{}, read_ms{}, commit_us{}, write_us{};
};

void require(bool good, const char* what, const std::string& directory) {
    if (good) return;
    std::fprintf(stderr,
                 "log_growth: cannot %s in %s; see that its disk has room, or give fewer --mib\n",
                 what, directory.c_str());
    std::exit(1);
}

double ms_since(std::int64_t begun) { return static_cast<double>(now_ns() - begun) / 1e6; }

void fill(length_rounds& of) {
    log_on_disk log(of.options);
    require(log.open(), "create a log", of.options.directory);
    log.begin();
    group_maker groups(records_a_fill, {});
    while (groups.last().value * entry_bytes < std::uint64_t{of.mib} << 20)
        require(log.append(groups.next()), "fill the log", of.options.directory);
    of.last = groups.last();
    log.settle();
}

// Evicts the segments from the page cache, as a reboot would, and returns their paths, oldest
// first.
std::vector<std::string> cold_segments(const std::string& directory) {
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

double plain_read_ms(const length_rounds& of) {
    const std::vector<std::string> paths = cold_segments(of.options.directory);
    std::vector<std::byte> piece(std::size_t{1} << 20);
    std::uint64_t left = of.last.value * entry_bytes;
    [[maybe_unused]] volatile raftkit::u32 checksum = 0;
    const std::int64_t begun = now_ns();
    for (const std::string& path : paths) {
        const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
        require(file >= 0, "open a segment", of.options.directory);
        while (left > 0) {
            const ssize_t came = read(file, piece.data(), std::min(left, piece.size()));
            if (came <= 0) break;
            checksum = raftkit::crc32c({piece.data(), static_cast<std::size_t>(came)});
            left -= static_cast<std::uint64_t>(came);
        }
        close(file);
    }
    require(left == 0, "read all entries", of.options.directory);
    return ms_since(begun);
}

template <class Log>
double commit_us(Log& log, group_maker& groups, unsigned commits, const std::string& directory) {
    const std::int64_t begun = now_ns();
    for (unsigned k = 0; k < commits; ++k) require(log.append(groups.next()), "commit", directory);
    return ms_since(begun) * 1e3 / commits;
}

void measure_round(length_rounds& of, raw_file& floor, unsigned commits) {
    const std::string& directory = of.options.directory;
    of.read_ms.push_back(plain_read_ms(of));
    (void)cold_segments(directory);
    log_on_disk log(of.options);
    const std::int64_t begun = now_ns();
    require(log.open(), "open the log again", directory);
    of.open_ms.push_back(ms_since(begun));
    log.settle();
    group_maker plain(records_a_commit, {}), groups(records_a_commit, of.last);
    of.write_us.push_back(commit_us(floor, plain, commits, directory));
    of.commit_us.push_back(commit_us(log, groups, commits, directory));
    of.last = groups.last();
}

void report(const length_rounds& of) {
    const std::string name = "a log of " + std::to_string(of.mib) + " MiB";
    const std::vector<parameter> at{{"log MiB", static_cast<double>(of.mib)}};
    std::printf("%s: opened in %.1f ms, a commit in %.0f us\n", name.c_str(), middle_of(of.open_ms),
                middle_of(of.commit_us));
    print_and_record({name,
                      "recovery ms",
                      better::lower,
                      {"raftkit", of.open_ms},
                      {"plain read", of.read_ms},
                      {},
                      at});
    print_and_record({name,
                      "us a commit",
                      better::lower,
                      {"raftkit", of.commit_us},
                      {"plain write", of.write_us},
                      {},
                      at});
}

}  // namespace

int main(int count, char** words) {
    arguments given(count, words);
    const std::vector<unsigned> lengths = given.list("--mib", "8,32,128,512");
    const auto rounds = static_cast<unsigned>(given.number("--rounds", 8));
    const auto commits = static_cast<unsigned>(given.number("--commits", 500));
    const auto segment_mib = static_cast<unsigned>(given.number("--segment-mib", 64));
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || !within("--mib", lengths, 1, 65'536) ||
        !within("--rounds", {rounds}, 1, 1000) || !within("--commits", {commits}, 1, 1'000'000) ||
        !within("--segment-mib", {segment_mib}, 1, 1024))
        return 2;
    print_machine();
    print_load("before");
    const scratch directory(where);
    const std::uint64_t segment_bytes = std::uint64_t{segment_mib} << 20;
    std::vector<length_rounds> all;
    for (const unsigned mib : lengths) {
        const std::string path = directory.path() + "/" + std::to_string(all.size());
        all.push_back({mib, inline_log(path, segment_bytes)});
        fill(all.back());
    }
    raw_file floor(directory.path() + "/zeros", segment_bytes);
    for (unsigned round = 0; round < rounds; ++round) {
        for (length_rounds& each : all) measure_round(each, floor, commits);
    }
    std::printf("medians of %u rounds; ratios as min / median / max\n", rounds);
    for (const length_rounds& each : all) report(each);
    print_load("after");
}
