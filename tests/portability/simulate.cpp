// Runs a few simulator seeds and prints their fingerprints, which must be the same on every
// platform and with every compiler. run.sh builds this file for each of them.

#include <cinttypes>
#include <cstdio>

#include <raftkit/testing/sim/cluster.hpp>

int main() {
    for (raftkit::u64 seed = 1; seed <= 5; ++seed) {
        const auto run = raftkit::testing::cluster(raftkit::testing::draw_swarm(seed)).run();
        std::printf("seed %" PRIu64 ": %016" PRIx64 "\n", seed, run.fingerprint);
        if (!run.ok) return 1;
    }
}
