// group_log passes the storage conformance suite while other groups write, reclaim and close.

#include <doctest/doctest.h>

#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/testing/conform/storage.hpp>

#include <storage/shared/fixture.hpp>
#include <support/conform_checks.hpp>

namespace shared_log_conformance_test {

using namespace shared_log_fixture;

// The suite knows no host, so this handle adopts its group, and flush() runs the host's loop.
class hosted_log : public group_log {
public:
    explicit hosted_log(test_host& host) : group_log(host.log.log_of(1)), host_(&host) {}

    result<recovered_log> open(const identity& who, completion_port port) noexcept {
        result<recovered_log> found = group_log::open(who, port);
        host_->log.adopt(1);
        // A host hides a new replica from its peers until the identity is durable.
        while (found && !host_->log.is_durable(1) && !host_->log.failure()) (void)flush();
        return found;
    }
    persisted persist(const persist_batch& batch) noexcept {
        return returned_ = group_log::persist(batch);
    }
    persisted flush() noexcept {
        host_->turn();
        host_->step();
        return returned_;
    }

private:
    test_host* host_;
    persisted returned_;
};

// Keeps its data when the shared log that owns the handle is destroyed.
struct memory_handle {
    result<recovered_log> open(const identity& who, completion_port port) noexcept {
        return target->open(who, port);
    }
    persisted persist(const persist_batch& batch) noexcept { return target->persist(batch); }
    void load(load_request request) noexcept { target->load(request); }
    void compact(const log_base& base) noexcept { target->compact(base); }
    void close() noexcept { target->close(); }

    memory_storage* target;
};

class host_places {
public:
    host_places(bool restarts, bool in_memory) : restarts_(restarts), in_memory_(in_memory) {}
    host_places(host_places&&) = delete;
    ~host_places() { stop(); }

    hosted_log& fresh() {
        stop();
        disk_.emplace(++places_);
        memory_.emplace();
        return start();
    }
    hosted_log& again() {
        const bool dying = std::exchange(dying_, false);
        if (!restarts_ && !dying) {
            log_.reset();
            wait();
            host_->settle();
            return log_.emplace(*host_);
        }
        if (dying && !disk_->crashed()) disk_->crash_at(1);
        stop();
        if (dying) disk_->power_cut();
        return start();
    }
    // Another group writes, compacts, closes and is removed, which keeps reclaim busy.
    void wait() {
        if (host_->log.failure()) return;
        if (!neighbor_) {
            if (!neighbor_.emplace(*host_, 2).open()) neighbor_.reset();
        } else if (++waits_ % 5 != 0) {
            write_garbage(*host_, *neighbor_, 3);
        } else {
            neighbor_.reset();
            if (waits_ % 10 == 0) CHECK(host_->log.remove(2, removal_));
        }
        host_->pass(milliseconds(30));
    }

    u64 copied_records = 0;

protected:
    std::optional<sim_disk> disk_;
    std::optional<memory_storage> memory_;
    bool dying_ = false;

private:
    hosted_log& start() {
        shared_log_options options = small_limits();
        options.reclaim_bytes_min = 4U << 10;
        if (in_memory_) {
            host_.emplace(memory_handle{&*memory_}, options);
        } else {
            host_.emplace(*disk_, options);
        }
        REQUIRE(host_->open());
        for (int i = 0; i < 3; ++i) wait();
        return log_.emplace(*host_);
    }
    void stop() {
        if (host_) copied_records += host_->log.counters().copied_records;
        log_.reset();
        neighbor_.reset();
        host_.reset();
    }

    bool restarts_, in_memory_;
    u64 places_ = 0, waits_ = 0;
    removal removal_;
    std::optional<test_host> host_;
    std::optional<test_group> neighbor_;
    std::optional<hosted_log> log_;
};

struct mortal_host_places : host_places {
    explicit mortal_host_places(bool restarts) : host_places(restarts, false) {}
    void crash(u32 call) {
        dying_ = true;
        disk_->crash_at(std::max(call, 1U), testing::crash_moment::inside);
    }
    void fail() { disk_->fail_by_chance(testing::disk_call::sync, 1'000'000, EIO); }
    void mend() { disk_->clear_faults(); }
};

struct memory_host_places : host_places {
    memory_host_places() : host_places(true, true) {}
    void fail() { memory_->fail({errc::io, EIO, "the test"}); }
    void mend() {}
};

TEST_CASE("group_log conforms when its host restarts") {
    mortal_host_places places(true);
    conform::check_storage(places, conform_support::each_check);
    CHECK(places.copied_records > 100);
}

TEST_CASE("group_log conforms when its group is reopened on a running host") {
    mortal_host_places places(false);
    conform::check_storage(places, conform_support::each_check);
    CHECK(places.copied_records > 100);
}

TEST_CASE("group_log conforms on a custom inner storage") {
    memory_host_places places;
    conform::check_storage(places, conform_support::each_check);
    CHECK(places.copied_records > 100);
}

}  // namespace shared_log_conformance_test
