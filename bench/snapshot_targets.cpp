// The targets that systems with Raft snapshots publish, and what they say against a low threshold
// of entries, tried here: one report.
//
//   snapshot_targets --rounds 20 --keys 10000000 --mib 128 --directory .

#include <cinttypes>

#include <raftkit/policy/presets.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>

#include "support/shelf.hpp"

using namespace bench;
using raftkit::index_t;
using raftkit::instant;

namespace {

constexpr double save_ms_max = 100, load_ms_max = 50, rate_min = 100;

// ---- how long, how large, how fast ----

struct timing {
    std::uint64_t mib;
    std::vector<double> save_ms, load_ms;
};

timing time_size(shelf& store, std::uint64_t mib, unsigned rounds) {
    const std::uint64_t bytes = mib << 20;
    const auto ms = [bytes](double rate) { return static_cast<double>(bytes) / 1e3 / rate; };
    blob_machine state(bytes), empty;
    timing made{mib, {}, {}};
    for (unsigned round = 0; round < rounds; ++round) {
        made.save_ms.push_back(ms(store.save(state, bytes)));
        made.load_ms.push_back(ms(store.load(empty, bytes)));
        store.clear();
    }
    return made;
}

void report_times(const std::string& where, unsigned rounds, unsigned mib_max) {
    shelf store(where + "/store");
    std::uint64_t saves_upto = 0, loads_upto = 0;
    double saved = 0, loaded = 0;
    std::printf("\n   MiB    saved, ms p50 / most    loaded, ms p50 / most\n");
    for (std::uint64_t mib = 1; mib <= mib_max; mib *= 2) {
        const timing seen = time_size(store, mib, rounds);
        const spread save = spread_of(seen.save_ms), load = spread_of(seen.load_ms);
        std::printf("  %4" PRIu64 "      %8.1f / %-8.1f      %8.1f / %-8.1f\n", mib, save.middle,
                    save.high, load.middle, load.high);
        for (const series& each : {series{"save", seen.save_ms}, series{"load", seen.load_ms}}) {
            record({std::to_string(mib) + " MiB",
                    "ms",
                    better::lower,
                    each,
                    {},
                    {},
                    {{"state MiB", static_cast<double>(mib)}}});
        }
        if (save.middle < save_ms_max) saves_upto = mib;
        if (load.middle < load_ms_max) loads_upto = mib;
        saved = static_cast<double>(mib << 20) / 1e3 / save.middle;
        loaded = static_cast<double>(mib << 20) / 1e3 / load.middle;
    }
    std::printf("\na save below 100 ms:       up to %" PRIu64 " MiB\n", saves_upto);
    std::printf("a load below 50 ms:        up to %" PRIu64 " MiB\n", loads_upto);
    std::printf("more than 100 MB/s:        saved at %.0f, loaded at %.0f: %s\n", saved, loaded,
                saved > rate_min && loaded > rate_min ? "met" : "MISSED");
}

// ---- how often, and who needs one ----

struct load {
    std::uint64_t entries_a_second, seconds;
    std::uint64_t state_bytes = std::uint64_t{1} << 30;
};
struct cost {
    unsigned saves = 0, returns = 0, installs = 0;
};

// A leader under steady load, a tenth of a second a step. Every minute a follower is away for five
// seconds; it needs a snapshot if the log it lacks is gone by then.
template <class Rules>
cost simulate(const load& under, bool fallback) {
    constexpr std::uint32_t entry_bytes = 160;
    Rules rules;
    cost seen;
    raftkit::growth since;
    since.snapshot_bytes = under.state_bytes;
    since.serving_since = instant{} + raftkit::seconds(1);
    raftkit::log_bounds log;
    log.first = {1};
    log.bytes_per_entry = entry_bytes;
    log.fallback = fallback;
    index_t match;
    for (std::uint64_t step = 1; step <= under.seconds * 10; ++step) {
        const instant now =
            since.serving_since + raftkit::milliseconds(static_cast<raftkit::i64>(step) * 100);
        const std::uint64_t fresh = under.entries_a_second / 10;
        since.entries += fresh;
        since.bytes += fresh * entry_bytes;
        log.last = log.applied = {log.last.value + fresh};
        const std::uint64_t of_minute = step % 600;
        if (of_minute == 50) {
            ++seen.returns;
            seen.installs += match.next() < log.first;
        }
        if (of_minute >= 50) match = log.last;
        if (!rules.trigger.due(since, now)) continue;
        ++seen.saves;
        log.oldest_kept = fallback && log.newest ? log.newest : log.last;
        const raftkit::log_shape shape{.first = log.first,
                                       .last = log.last,
                                       .applied = log.last,
                                       .snapshot = log.last,
                                       .previous_snapshot = log.newest,
                                       .oldest_kept = log.oldest_kept,
                                       .slowest_match = log.last,
                                       .bytes_per_entry = entry_bytes};
        log.newest = log.last;
        log.first = raftkit::clamp_keep_from(rules.compaction.keep_from(shape), log);
        since.entries = since.bytes = 0;
        since.snapshot = {log.last, {1}};
        since.snapshot_at = now;
    }
    return seen;
}

void report_costs() {
    const unsigned a_day = simulate<raftkit::default_policies>({200, 24 * 3600}, true).saves;
    std::printf("fewer than one an hour:    %u in a day at 200 entries a second: %s\n", a_day,
                a_day <= 24 ? "met" : "MISSED");
    std::printf("less than 1 GB:            warned of above %.2f GB (snapshot_bytes_warn)\n",
                static_cast<double>(raftkit::snapshot_options{}.snapshot_bytes_warn) / 1e9);
    std::printf(
        "\nA day at 10,000 entries a second, 1 GiB of state, a follower away for 5 s each minute:\n"
        "  threshold       saves    written    returns that need a snapshot\n");
    const auto tell = [](const char* name, const cost& of) {
        std::printf("  %-12s  %7u  %6u GiB    %u of %u\n", name, of.saves, of.saves, of.installs,
                    of.returns);
    };
    const load heavy{10'000, 24 * 3600};
    tell("8,192", simulate<raftkit::presets::hashicorp>(heavy, false));
    tell("the default", simulate<raftkit::default_policies>(heavy, true));
}

// ---- how long nothing is applied ----

void report_pause(std::uint64_t keys) {
    raftkit::persistent_map map;
    const std::array<std::byte, 16> value{};
    const auto put = [&](std::uint64_t key) {
        map.insert({reinterpret_cast<const char*>(&key), sizeof key}, value);
    };
    for (std::uint64_t key = 0; key < keys; ++key) put(key);
    histogram pauses;
    for (std::uint64_t round = 0; round < 1000; ++round) {
        const std::int64_t begun = now_ns();
        const auto image = map.capture();
        pauses.add(now_ns() - begun);
        if (image.size() != keys) std::exit(1);
        for (std::uint64_t each = 0; each < 100; ++each)
            put((round * 7919 + each * 104'729) % keys);
    }
    const double most = pauses.quantile_us(1);
    record({std::to_string(keys) + " keys, worst of 1000",
            "us",
            better::lower,
            {"capture", {most}},
            {},
            1000});
    std::printf("\na capture of %" PRIu64 " keys:   %.1f us, at most %.1f; less than 1 ms: %s\n",
                keys, pauses.quantile_us(0.5), most, most < 1000 ? "met" : "MISSED");
}

}  // namespace

int main(int count, char** words) {
    arguments given(count, words);
    const auto rounds = static_cast<unsigned>(given.number("--rounds", 20));
    const auto keys = static_cast<std::uint64_t>(given.number("--keys", 10'000'000));
    const auto mib_max = static_cast<unsigned>(given.number("--mib", 128));
    const std::string where = given.text("--directory", ".");
    if (!given.all_known() || rounds == 0 || keys == 0 || !within("--mib", {mib_max}, 1, 65'536))
        return 2;
    print_machine();
    print_load("before");
    const scratch directory(where);
    report_times(directory.path(), rounds, mib_max);
    report_costs();
    report_pause(keys);
    print_load("after");
}
