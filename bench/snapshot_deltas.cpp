// What a save writes of a state of which little has changed, and what a restore of the chain then
// costs.
//
//   snapshot_deltas --mib 1024 --percent 1 --rounds 5 --directory .

#include <raftkit/base/prng.hpp>
#include <raftkit/snapshot/capture/map_merge.hpp>
#include <raftkit/snapshot/store/chained.hpp>

#include "support/shelf.hpp"

using namespace bench;
using raftkit::u64;

namespace {

using store = raftkit::chained<raftkit::file_snapshots>;
constexpr u64 value_bytes = 1000;

class desk {
public:
    explicit desk(std::string path)
        : path_(std::move(path)), store_(raftkit::file_snapshots(path_)) {
        demand(store_.recover({7, 1, {1}, 1}).why());
    }
    // Returns the bytes of the files that it made.
    u64 save(raftkit::persistent_map_image image, bool delta) {
        const u64 before = stored();
        raftkit::snapshot_manifest wanted;
        const raftkit::snapshot_id last{{{index_}, {1}}, index_};
        ++index_;
        wanted.meta.id = {{{index_}, {1}}, index_};
        wanted.chunk_bytes = numbers_.snapshot_chunk_bytes;
        if (delta) wanted.made_from = last;
        raftkit::save_job job(store_, std::move(image), wanted, numbers_, {});
        while (!job.done) job.step();
        demand(job.status);
        return stored() - before;
    }
    void load(raftkit::persistent_map& into) {
        const raftkit::snapshot_id newest = store_.list()->front().meta.id;
        raftkit::restore_job job(store_, newest, raftkit::persistent_map_restore(into), numbers_,
                                 {});
        while (!job.filled() && !job.done) job.step();
        demand(job.status);
        job.writer().commit();
        while (!job.done) job.step();
    }

private:
    u64 stored() const {
        u64 bytes = 0;
        for (const auto& each : std::filesystem::recursive_directory_iterator(path_)) {
            if (each.is_regular_file()) bytes += each.file_size();
        }
        return bytes;
    }

    std::string path_;
    store store_;
    raftkit::snapshot_options numbers_;
    u64 index_ = 0;
};

std::string key_of(u64 number) { return "key:" + std::to_string(1'000'000'000 + number); }

double seconds_since(std::int64_t begun) { return static_cast<double>(now_ns() - begun) / 1e9; }

}  // namespace

int main(int count, char** words) {
    arguments given(count, words);
    const auto mib = static_cast<u64>(given.number("--mib", 1024));
    const double percent = given.number("--percent", 1);
    const auto rounds = static_cast<unsigned>(given.number("--rounds", 8));
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || mib == 0 || rounds == 0 || percent <= 0 || percent > 50) return 2;
    print_machine();
    print_load("before");
    const scratch directory(where);
    desk saves(directory.path() + "/snap");

    const u64 entries = (mib << 20) / (value_bytes + key_of(0).size());
    raftkit::persistent_map map;
    raftkit::prng dice(1);
    std::vector<std::byte> value(value_bytes);
    const auto put = [&](u64 number) {
        raftkit::store_le(value.data(), dice.next());
        map.insert(key_of(number), value);
    };
    for (u64 number = 0; number < entries; ++number) put(number);

    std::int64_t begun = now_ns();
    const u64 whole = saves.save(map.capture(), false);
    std::printf("all of it: %.1f MiB in %.2f s\n", static_cast<double>(whole) / (1 << 20),
                seconds_since(begun));
    std::vector<double> parts;
    raftkit::persistent_map_image since = map.capture();
    for (unsigned round = 0; round < rounds; ++round) {
        const auto changes = static_cast<u64>(static_cast<double>(entries) * percent / 100);
        for (u64 each = 0; each < changes; ++each) put(dice.below(entries));
        begun = now_ns();
        const u64 written = saves.save(map.capture_delta(since), true);
        since = map.capture();
        parts.push_back(100 * static_cast<double>(written) / static_cast<double>(whole));
        std::printf("after %.1f %% of changes: %.2f %% of that in %.3f s\n", percent, parts.back(),
                    seconds_since(begun));
    }
    begun = now_ns();
    raftkit::persistent_map restored;
    saves.load(restored);
    std::printf("restored in %.2f s, %s\n", seconds_since(begun),
                restored.digest() == map.digest() ? "the same state" : "ANOTHER STATE");
    const double most = spread_of(parts).high;
    std::printf("\nat most %.2f %% written for %.1f %% changed, wanted %.1f: %s\n", most, percent,
                percent * 1.5, most <= percent * 1.5 ? "met" : "MISSED");
    record({std::to_string(mib) + " MiB, worst round",
            "% of the bytes of a whole save",
            better::lower,
            {"delta", {most}},
            {},
            percent * 1.5});
    print_load("after");
    return restored.digest() == map.digest() && most <= percent * 1.5 ? 0 : 1;
}
