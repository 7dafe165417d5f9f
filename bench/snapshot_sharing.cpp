// What a deduplicating store makes of a state that gained one byte at its beginning: the bytes that
// the second save adds, and how fast it is beside a file store.
//
//   snapshot_sharing --mib 256 --rounds 5 --directory .

#include <raftkit/snapshot/store/deduplicating.hpp>

#include "support/shelf.hpp"

using namespace bench;

namespace {

std::uint64_t bytes_below(const std::string& directory) {
    std::uint64_t sum = 0;
    for (const auto& each : std::filesystem::recursive_directory_iterator(directory))
        sum += each.is_regular_file() ? each.file_size() : 0;
    return sum;
}

}  // namespace

int main(int count, char** words) {
    arguments given(count, words);
    const auto mib = static_cast<std::uint64_t>(given.number("--mib", 256));
    const auto rounds = static_cast<unsigned>(given.number("--rounds", 8));
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || mib == 0 || rounds == 0) return 2;
    print_machine();
    print_load("before");
    const scratch directory(where);
    blob_machine state(mib << 20);
    blob_machine::blob longer = state.state();
    longer.insert(longer.begin(), std::byte{42});
    blob_machine after(std::move(longer));

    // A name of 20 bytes for each chunk, a digest of 16 for each 256 KiB, and the manifest.
    const std::uint64_t recipe = (mib << 20) / (64u << 10) * 21 + 4096;
    const std::uint64_t added_max = 2 * (64u << 10) + recipe;
    std::uint64_t added_most = 0;
    bool kept = true;
    std::vector<double> plain, first, again;
    for (unsigned round = 0; round < rounds; ++round) {
        {
            shelf files(directory.path() + "/files");
            plain.push_back(files.save(after, after.state().size()));
        }
        directory.clear("/files");
        {
            shelf_of<raftkit::deduplicating_snapshots> shared(directory.path() + "/shared");
            first.push_back(shared.save(state, state.state().size()));
            const std::uint64_t before = bytes_below(directory.path() + "/shared");
            again.push_back(shared.save(after, after.state().size()));
            const std::uint64_t added = bytes_below(directory.path() + "/shared") - before;
            added_most = std::max(added_most, added);
            blob_machine loaded;
            (void)shared.load(loaded, after.state().size());
            const bool same = loaded.state() == after.state();
            kept = kept && same && added <= added_max;
            std::printf("round %u: %lu bytes more, %s; MB/s: files %.0f, first %.0f, again %.0f\n",
                        round + 1, static_cast<unsigned long>(added),
                        same ? "restored" : "NOT THE SAME", plain.back(), first.back(),
                        again.back());
            std::fflush(stdout);
        }
        directory.clear("/shared");
    }
    std::printf("\n%lu MiB, min / median / max; two chunks and a recipe: %s\n",
                static_cast<unsigned long>(mib), kept ? "met" : "MISSED");
    const std::string name = std::to_string(mib) + " MiB";
    print_and_record({name, "MB/s", better::higher, {"first save", first}, {"files", plain}});
    print_and_record(
        {name, "MB/s", better::higher, {"save after one byte", again}, {"files", plain}});
    record({name + ", worst round",
            "bytes added",
            better::lower,
            {"save after one byte", {static_cast<double>(added_most)}},
            {},
            static_cast<double>(added_max)});
    print_load("after");
    return kept ? 0 : 1;
}
