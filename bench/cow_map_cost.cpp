// Compares the CPU time of typed::cow_map with that of std::map, for 12-byte keys with 100-byte
// values and for integers.
//
//   cow_map_cost --entries 300000,3000000 --operations 200000 --rounds 5

#include <raftkit/base/prng.hpp>
#include <raftkit/typed/cow.hpp>

#include <sys/wait.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "support/measure.hpp"

using namespace raftkit;

namespace {

struct strings {
    using type = std::string;
    static constexpr const char* name = "strings";
    static type key(u64 number) { return std::to_string(100'000'000'000 + number); }
    static type value() { return type(100, 'v'); }
    static u64 read(const type& held) { return held.size(); }
};
struct integers {
    using type = u64;
    static constexpr const char* name = "integers";
    static type key(u64 number) { return number; }
    static type value() { return 1; }
    static u64 read(type held) { return held; }
};

template <class Kind>
class comparison {
    using type = typename Kind::type;

public:
    comparison(unsigned entries, unsigned operations, unsigned rounds)
        : entries_(entries), rounds_(rounds), keys_(operations) {}

    void run() {
        std::printf("%u %s\n", entries_, Kind::name);
        const type value = Kind::value();
        // Only the first build gets fresh memory, as a restart does.
        measure("sorted insertion", 1, entries_, {}, [&](auto& map) {
            for (u64 k = 0; k < entries_; ++k) map.emplace_hint(map.end(), Kind::key(k), value);
        });
        measure("lookup", rounds_, keys_.size(), 1.2, [&](auto& map) {
            for (const type& key : keys_) sink_ = Kind::read(map.find(key)->second);
        });
        const auto assign = [&](auto& map) {
            for (const type& key : keys_) map.insert_or_assign(key, value);
        };
        measure("update", rounds_, keys_.size(), 1.2, assign);
        measure("erase and insert", rounds_, keys_.size(), 1.2, [&](auto& map) {
            for (const type& key : keys_) map.erase(key);
            assign(map);
        });
        measure("iteration", rounds_, entries_, {}, [&](auto& map) {
            for (const auto& each : map) sink_ = Kind::read(each.second);
        });
        keeps_copy_ = true;
        measure("update after a copy", rounds_, keys_.size(), {}, assign);
    }

private:
    template <class Work>
    void measure(const std::string& what, unsigned rounds, std::size_t count,
                 std::optional<double> target, const Work& work) {
        const auto time = [&](auto& map) {
            const auto began = bench::cpu_ns(0);
            work(map);
            return static_cast<double>(bench::cpu_ns(0) - began) / static_cast<double>(count);
        };
        bench::series cow{"cow_map", {}}, standard{"std::map", {}};
        for (unsigned round = 0; round < rounds; ++round) {
            for (type& key : keys_) key = Kind::key(random_.below(entries_));
            if (keeps_copy_) copy_ = cow_;
            if (round % 2 == 0) cow.rounds.push_back(time(cow_));
            standard.rounds.push_back(time(standard_));
            if (round % 2 != 0) cow.rounds.push_back(time(cow_));
        }
        std::printf("%6.0f /%6.0f", bench::middle_of(cow.rounds),
                    bench::middle_of(standard.rounds));
        bench::print_and_record({std::to_string(entries_) + " " + Kind::name, what + " ns",
                                 bench::better::lower, cow, standard, target});
    }

    unsigned entries_, rounds_;
    std::vector<type> keys_;
    prng random_{1};
    typed::cow_map<type, type> cow_, copy_;
    std::map<type, type> standard_;
    bool keeps_copy_ = false;
    volatile u64 sink_ = 0;
};

// Runs the comparison in a child process, so that it does not inherit a fragmented heap.
template <class Kind>
bool compare(unsigned entries, unsigned operations, unsigned rounds) {
    std::fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        comparison<Kind> maps(entries, operations, rounds);
        maps.run();
        std::exit(0);
    }
    int status = 0;
    if (child > 0 && waitpid(child, &status, 0) == child && status == 0) return true;
    std::fprintf(stderr, "cow_map_cost: the run with %u entries failed; try fewer\n", entries);
    return false;
}

}  // namespace

int main(int argc, char** argv) {
    bench::arguments args(argc, argv);
    const std::vector<unsigned> sizes = args.list("--entries", "300000,3000000");
    const auto operations = static_cast<unsigned>(args.number("--operations", 200'000));
    const auto rounds = static_cast<unsigned>(args.number("--rounds", 5));
    if (!args.all_known() || !bench::within("--entries", sizes, 1, 100'000'000) ||
        !bench::within("--operations", {operations}, 1, 100'000'000) ||
        !bench::within("--rounds", {rounds}, 1, 1000))
        return 2;
    bench::print_machine();
    bench::print_load("before");
    for (const unsigned entries : sizes) {
        if (!compare<strings>(entries, operations, rounds) ||
            !compare<integers>(entries, operations, rounds))
            return 1;
    }
    bench::print_load("after");
}
