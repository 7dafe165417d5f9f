// Measures the snapshots of a typed state that is one large map, through open() with default
// options, while one client writes. The baseline is a plain program that holds the same map.
//
//   typed_snapshots --entries 300000,3000000 --cases cow_map,std::map,delta --rounds 8

#include <raftkit/admin.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/open_custom.hpp>
#include <raftkit/typed/cow.hpp>

#include <array>
#include <filesystem>
#include <map>
#include <optional>
#include <semaphore>
#include <set>
#include <string>

#include "support/map_processes.hpp"
#include "support/measure.hpp"

using namespace raftkit;
using namespace bench::maps;

namespace {

using cow_map = typed::cow_map<std::string, std::string>;
using standard_map = std::map<std::string, std::string>;

struct settings {
    std::string name, directory;
    unsigned entries = 0, rounds = 0;
};

void report(const settings& run, const char* metric, const bench::series& measured,
            const bench::series& baseline, std::optional<double> target) {
    std::printf("%8.1f /%8.1f", bench::middle_of(measured.rounds),
                bench::middle_of(baseline.rounds));
    bench::print_and_record({run.name, metric, bench::better::lower, measured, baseline, target});
}

open_options cluster_options(std::size_t members) {
    std::set<unsigned> ports;
    while (ports.size() < members) ports.insert(bench::free_port());
    open_options options;
    options.log = false;
    u64 id = 0;
    for (const unsigned port : ports) options.member(++id, "127.0.0.1:" + std::to_string(port));
    return options;
}

template <class Map>
class comparison {
public:
    comparison(const settings& run, client_progress& client) : run_(run), client_(client) {
        for (std::size_t member = 0; member < members_.size(); ++member) start(member, run.entries);
        plain_.emplace([&](int socket) {
            const table<Map> state(run.entries);
            process::serve(socket, [&] { save_plainly(state.entries, plain_file_); });
        });
        plain_->wait_until_ready();
        for (const auto& member : members_) member->wait_until_ready();
        wait_for_write();
        state_mib_.rounds.assign(run.rounds, members_[leader()]->resident_mib());
    }

    void compare_saves() {
        timings saves("raftkit"), plain("plain");
        bench::series peak{"peak", {}};
        take_turns(
            [&] {
                const process& member = *members_[leader()];
                measure(saves, [&] { member.run_task(); });
                peak.rounds.push_back(member.peak_mib());
            },
            [&] {
                unlink(plain_file_.c_str());
                measure(plain, [&] { plain_->run_task(); });
            });
        constexpr bool shares = std::is_same_v<Map, cow_map>;
        report(run_, "longest stall ms", saves.stall_ms, plain.stall_ms,
               shares ? std::optional(2.0) : std::nullopt);
        report(run_, "save ms", saves.total_ms, plain.total_ms, 2);
        report(run_, "save MiB", peak, state_mib_, shares ? 1.15 : 2.05);
    }

    /// Requires the plain program's file from compare_saves().
    void compare_restarts() {
        const std::size_t follower = (leader() + 1) % members_.size();
        members_[follower]->run_task();
        timings restarts("raftkit"), plain("plain");
        bench::series peak{"peak", {}};
        const auto load = [&](int socket) {
            const Map loaded = load_plainly<Map>(plain_file_);
            require(loaded.size() == run_.entries, "load the plain file");
            process::serve(socket, [] {});
        };
        take_turns(
            [&] {
                members_[follower].reset();
                measure(restarts, [&] { start(follower, 0).wait_until_ready(); });
                peak.rounds.push_back(members_[follower]->peak_mib());
            },
            [&] {
                plain_.reset();
                measure(plain, [&] { plain_.emplace(load).wait_until_ready(); });
            });
        report(run_, "restart ms", restarts.total_ms, plain.total_ms, 1.3);
        report(run_, "restart MiB", peak, state_mib_, 1.1);
    }

private:
    struct timings {
        explicit timings(const char* system) : total_ms{system, {}}, stall_ms{system, {}} {}
        bench::series total_ms, stall_ms;
    };

    process& start(std::size_t member, unsigned initial_entries) {
        options_.self(member + 1).data_in(directory_.path() + "/" + std::to_string(member + 1));
        return members_[member].emplace([&](int socket) {
            run_member(socket, options_, table<Map>(initial_entries), run_.entries, client_);
        });
    }
    std::size_t leader() const { return client_.leader - 1; }
    void wait_for_write() const {
        for (const i64 began = bench::now_ns(); client_.acknowledged_at_ns < began; usleep(1000))
            require(bench::now_ns() - began < timeout.ns, "commit a write");
    }
    void take_turns(const auto& first, const auto& second) const {
        for (unsigned round = 0; round < run_.rounds; ++round) {
            if (round % 2 == 0) first();
            second();
            if (round % 2 != 0) first();
        }
    }
    // A stall also counts if the cleanup after `action` causes it, such as deleting an old file.
    void measure(timings& into, const auto& action) {
        wait_for_write();
        client_.longest_gap_ns = 0;
        const i64 began = bench::now_ns();
        action();
        const i64 took_ns = bench::now_ns() - began;
        std::this_thread::sleep_for(std::chrono::nanoseconds(took_ns / 4));
        wait_for_write();
        into.total_ms.rounds.push_back(static_cast<double>(took_ns) / 1e6);
        into.stall_ms.rounds.push_back(static_cast<double>(client_.longest_gap_ns) / 1e6);
    }

    const settings& run_;
    client_progress& client_;
    bench::scratch directory_{run_.directory};
    std::string plain_file_ = directory_.path() + "/plain";
    std::array<std::optional<process>, 3> members_;
    std::optional<process> plain_;
    open_options options_ = cluster_options(members_.size());
    bench::series state_mib_{"state", {}};
};

template <class Map>
void compare_with_plain(const settings& run) {
    void* shared = mmap(nullptr, sizeof(client_progress), PROT_READ | PROT_WRITE,
                        MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(shared != MAP_FAILED, "map shared memory");
    comparison<Map> sides(run, *new (shared) client_progress);
    sides.compare_saves();
    sides.compare_restarts();
}

// Compares the sizes of the stored files, including the manifest.
void measure_delta(const settings& run, const std::string& directory) {
    open_options options = cluster_options(1);
    options.self(1).data_in(directory);
    auto node = open(options.with(incremental_snapshots{}), table<cow_map>(run.entries)).value();
    prng random(1);
    std::counting_semaphore<> completed(0);
    const auto overwrite_and_save = [&](unsigned count) {
        std::set<u64> numbers;
        while (numbers.size() < count) numbers.insert(random.below(run.entries));
        unsigned pending = 0;
        for (const u64 number : numbers) {
            node.execute(entry(static_cast<unsigned>(number)), timeout, [&](result<void> done) {
                done.value();
                completed.release();
            });
            if (++pending < 1000 && number != *numbers.rbegin()) continue;
            for (; pending != 0; --pending) completed.acquire();
        }
        (void)node.snapshot(timeout).value();
        const std::string newest = published_in(posix_files{}, directory + "/snap").value().at(0);
        double bytes = 0;
        for (const auto& file : std::filesystem::directory_iterator(newest))
            bytes += static_cast<double>(file.file_size());
        return bytes / 1e6;
    };
    (void)node.wait_for_leader(timeout).value();
    overwrite_and_save(1);  // The first two snapshots are full, so that one is a fallback.
    const double full = overwrite_and_save(1), delta = overwrite_and_save(run.entries / 100);
    report(run, "MB after 1% changed", {"delta", {delta}}, {"full", {full}}, 0.03);
}

// A child process does the work, so that later cases do not inherit its heap.
void compare_delta_with_full(const settings& run) {
    const bench::scratch directory(run.directory);
    process([&](int socket) {
        measure_delta(run, directory.path() + "/1");
        std::fflush(stdout);
        process::serve(socket, [] {});
    }).wait_until_ready();
}

}  // namespace

int main(int argc, char** argv) {
    const std::map<std::string, void (*)(const settings&)> known{
        {"cow_map", &compare_with_plain<cow_map>},
        {"std::map", &compare_with_plain<standard_map>},
        {"delta", &compare_delta_with_full}};
    bench::arguments args(argc, argv);
    const std::vector<unsigned> sizes = args.list("--entries", "300000,3000000");
    const std::vector<std::string> cases = args.names("--cases", "cow_map,std::map,delta");
    const auto rounds = static_cast<unsigned>(args.number("--rounds", 8));
    const std::string directory = args.text("--directory", ".");
    if (!args.all_known() || !bench::within("--entries", sizes, 100, 9'000'000) ||
        !bench::within("--rounds", {rounds}, 1, 1000))
        return 2;
    for (const std::string& name : cases) {
        if (known.contains(name)) continue;
        std::fprintf(stderr, "there is no case '%s'; choose among cow_map, std::map and delta\n",
                     name.c_str());
        return 2;
    }
    bench::print_machine();
    bench::print_load("before");
    for (const unsigned entries : sizes) {
        for (const std::string& name : cases) {
            const settings run{std::to_string(entries) + " " + name, directory, entries, rounds};
            std::printf("%s\n", run.name.c_str());
            known.at(name)(run);
        }
    }
    bench::print_load("after");
}
