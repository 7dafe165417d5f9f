// Compares the shared log with an in-memory model, across restarts, crashes and power cuts.

#include <doctest/doctest.h>

#include <cstdlib>

#include <storage/shared/model.hpp>

namespace shared_log_model_test {

using namespace shared_log_fixture;

// RAFTKIT_SHARED_LOG_SEEDS sets the number of seeds.
u64 seeds() {
    const char* const chosen = std::getenv("RAFTKIT_SHARED_LOG_SEEDS");
    return chosen != nullptr ? std::strtoull(chosen, nullptr, 10) : 8;
}

TEST_CASE("a shared log matches the model across restarts, crashes, power cuts and full disks") {
    u64 copied = 0, compactions = 0;
    for (u64 seed = 1; seed <= seeds(); ++seed) {
        CAPTURE(seed);
        prng random(seed);
        sim_disk disk(seed);
        promises made;
        shared_log_options options = small_limits();
        options.read_bytes = static_cast<u32>(random.between(200, 6000));
        for (int life = 0; life < 6; ++life) {
            CAPTURE(life);
            const u64 end = random.below(3);
            {
                test_host host(disk, options);
                REQUIRE(check_host(host, made) == "");
                if (end != 0 && seed % 3 == 0)
                    disk.set_capacity(disk.used_bytes() + random.below(40'000));
                workload work(host, made, random.next(), 1 + seed % 5, seed % 2 == 0);
                REQUIRE(work.run_steps(random.between(50, 350)) == "");
                REQUIRE(!host.log.failure());
                REQUIRE(host.log.counters().lost_entries == 0);
                copied += host.log.counters().copied_records;
                compactions += host.log.counters().compactions;
                if (end != 0) disk.crash_at(1);
            }
            disk.set_capacity(sim_disk::unlimited);
            if (end == 1) disk.process_crash();
            if (end == 2) disk.power_cut();
            // An orderly close() commits everything.
            for (auto& [id, allowed] : made) {
                if (end == 0) allowed.erase(allowed.begin(), allowed.end() - 1);
            }
        }
    }
    CHECK(copied > 20 * seeds());
    CHECK(compactions > 5 * seeds());
}

TEST_CASE("a replay computes the same sizes as the running shared log") {
    sim_disk disk(1);
    promises made;
    hosting::shared_log_counters before;
    {
        test_host host(disk);
        REQUIRE(host.open());
        workload work(host, made, 3, 4);
        REQUIRE(work.run_steps(600) == "");
        work.settle();
        before = host.log.counters();
    }
    test_host host(disk);
    REQUIRE(host.open());
    CHECK(host.log.counters().live_bytes == before.live_bytes);
    CHECK(host.log.counters().groups == before.groups);
    CHECK(host.log.counters().log_bytes >= before.log_bytes);
}

}  // namespace shared_log_model_test
