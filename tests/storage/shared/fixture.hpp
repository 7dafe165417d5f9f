#pragma once
// A shared log on the simulated disk, and a group that uses it as a node would. The test decides
// when the wal's thread commits and when time passes, so every run is deterministic.

#include <memory>
#include <string>

#include <raftkit/base/error_text.hpp>
#include <raftkit/storage/shared/log.hpp>
#include <raftkit/testing/conform/storage/user.hpp>
#include <raftkit/testing/sim/disk.hpp>

namespace shared_log_fixture {

using namespace raftkit;
using hosting::group_log;
using hosting::shared_log;
using hosting::shared_log_options;
using testing::sim_disk;

inline constexpr identity host_identity{5, 0, {2}, 0};
inline identity identity_of(u64 group) { return {11, group, {2}, 0}; }

inline wal_options small_segments(std::string directory = "/host") {
    wal_options options;
    options.directory = std::move(directory);
    options.segment_bytes = 16U << 10;
    options.spare_segments = 1;
    options.seed = 7;
    return options;
}

inline shared_log_options small_limits() {
    shared_log_options options;
    options.reclaim_bytes_min = 16U << 10;
    options.read_bytes = 2U << 10;
    return options;
}

// Stands for the wal's thread, which works only when the test calls test_host::work().
struct disk_thread {
    wal_work work;
    instant now{1};
    persisted reported;
};

class stepped_runner {
public:
    struct clock_type {
        const disk_thread* thread;
        instant now() const noexcept { return thread->now; }
    };

    explicit stepped_runner(disk_thread& thread) noexcept : thread_(&thread) {}
    clock_type clock() const noexcept { return {thread_}; }
    result<void> start(const wal_work& work) noexcept {
        thread_->work = work;
        return {};
    }
    persisted flush() noexcept { return thread_->reported; }
    bool flush_waits() const noexcept { return false; }
    instant tick(instant) noexcept { return never; }
    void stop() noexcept { thread_->work = {}; }

private:
    disk_thread* thread_;
};

struct test_host {
    explicit test_host(sim_disk& disk, const shared_log_options& options = small_limits(),
                       wal_options files = small_segments())
        : log(std::move(files), disk.files(), stepped_runner(thread), options) {}
    // `inner` is a Storage, or the options of a wal on real files.
    template <class Inner>
        requires storage<Inner> || std::same_as<Inner, wal_options>
    test_host(Inner inner, const shared_log_options& options) : log(std::move(inner), options) {}

    result<void> open() { return log.open(host_identity, {&box}); }

    // Runs one event-loop iteration. Returns true if the log wants the next one at once.
    bool turn() {
        std::vector<event> events;
        box.drain(events);
        for (event& each : events) log.on_event(each);
        return log.advance(thread.now) <= thread.now || !events.empty();
    }
    // Lets the wal commit what is queued. Returns true if anything was queued.
    bool work() {
        if (thread.work.engine == nullptr) return false;
        const bool waiting = thread.work.waiting();
        if (waiting) (void)thread.work.commit();
        (void)thread.work.idle(thread.now);
        for (int step = 0; step < 8 && thread.work.prepare(thread.now) <= thread.now; ++step) {
        }
        const persisted done = thread.work.watermark();
        const bool news =
            done.upto != thread.reported.upto || done.status.code != thread.reported.status.code;
        thread.reported = done;
        if (news) box.post(done);
        return news || (waiting && !thread.work.waiting());
    }
    bool step() {
        const bool worked = work();
        return turn() || worked;
    }
    // Runs until nothing is left to do without time passing. Returns false if that never happens.
    bool settle() {
        for (int quiet = 0, steps = 0; steps < 100'000; ++steps) {
            quiet = step() ? 0 : quiet + 1;
            if (quiet == 2) return true;
        }
        return false;
    }
    bool pass(duration time) {
        thread.now = thread.now + time;
        return settle();
    }

    disk_thread thread;
    mailbox box;
    shared_log log;
};

struct removal : operation {
    removal() noexcept
        : operation([](operation& self, error why, byte_span) noexcept {
              static_cast<removal&>(self).outcome = why;
          }) {}
    std::optional<error> outcome;
};

inline log_base base_at(u64 index, u64 term) {
    return {{{index}, {term}}, conform::storage_members(3)};
}

class test_group {
public:
    test_group(test_host& host, u64 group) : id(group), log(host.log.log_of(group)), host_(&host) {}

    result<recovered_log> open() { return adopt(log.open(identity_of(id), {&box})); }
    result<recovered_log> repair(const log_base* snapshot, index_t reaches = {}) {
        return adopt(log.repair(identity_of(id), {&box}, snapshot, reaches));
    }

    ticket write(persist_batch batch) {
        batch.id = written = written.next();
        note(log.persist(batch));
        return written;
    }
    ticket bootstrap() {
        const log_base base = base_at(0, 0);
        return write({{}, nullptr, nullptr, nullptr, &base, {}});
    }
    ticket vote(u64 term, u64 candidate) {
        hard = {{term}, {candidate}, {}};
        return write({{}, &hard, nullptr, nullptr, nullptr, {}});
    }
    ticket append(const run& entries) {
        if (entries.view().term > hard.term) hard = {entries.view().term, {}, {}};
        return write({{}, &hard, nullptr, nullptr, nullptr, {&entries.view(), 1}});
    }
    ticket append(u64 first, u64 term, u32 count, u8 mark, u32 body_bytes = 24) {
        return append(conform::storage_run(first, term, count, mark, body_bytes));
    }

    // Handles the events in the mailbox, as the poll of a node does.
    void poll() {
        std::vector<event> events;
        box.drain(events);
        for (event& each : events) {
            if (const auto* done = std::get_if<persisted>(&each)) note(*done);
            if (auto* answer = std::get_if<loaded>(&each)) answers.push_back(std::move(*answer));
        }
        (void)log.tick(host_->thread.now);
    }
    bool is_acknowledged() {
        poll();
        return durable == written;
    }
    loaded load(u64 first, u64 last, u32 bytes_max = 1U << 20) {
        log.load({{}, {first}, {last}, bytes_max});
        for (int steps = 0; poll(), answers.empty(); ++steps) {
            if (steps == 1000) return {{}, {errc::timed_out}, {}};
            if (!host_->step()) host_->thread.now = host_->thread.now + milliseconds(10);
        }
        loaded answer = std::move(answers.back());
        answers.clear();
        return answer;
    }
    // Returns the mark of each entry from `first` to `last`, or fewer marks if a load fails.
    std::vector<u8> marks(u64 first, u64 last) {
        std::vector<u8> found;
        while (first + found.size() <= last) {
            const loaded answer = load(first + found.size(), last);
            if (answer.status) break;
            for (const run& each : answer.entries) {
                for (const entry_view entry : each.view())
                    found.push_back(static_cast<u8>(entry.body[8]));
            }
        }
        return found;
    }

    u64 id;
    mailbox box;
    group_log log;
    hard_state hard;
    ticket written, durable;
    error failure;
    std::vector<loaded> answers;

private:
    result<recovered_log> adopt(result<recovered_log> found) {
        if (!found || found->found) return found;
        hard = found->hard;
        host_->log.adopt(id);
        return found;
    }
    void note(const persisted& done) {
        durable = std::max(durable, done.upto);
        if (done.status) failure = done.status;
    }

    test_host* host_;
};

// Appends and compacts `rounds` entries of 1 KB in `group`, which leaves only dead bytes.
inline void write_garbage(test_host& host, test_group& group, u64 rounds) {
    for (u64 round = 0; round < rounds; ++round) {
        const u64 index = host.log.find(group.id)->last.index.value + 1;
        group.append(index, 1, 1, 0, 1000);
        group.log.compact(base_at(index, 1));
        host.settle();
        group.poll();
    }
}

inline std::vector<std::string> segments_on(const sim_disk& disk) {
    std::vector<std::string> segments;
    for (const std::string& path : disk.paths()) {
        if (path.starts_with("host/log/wal-")) segments.push_back("/" + path);
    }
    return segments;
}

// Returns the file and the offset of the first stored entry whose body is filled with `mark`.
inline std::pair<std::string, u64> place_of(const sim_disk& disk, u8 mark) {
    const std::vector<std::byte> pattern(12, std::byte{mark});
    for (const std::string& path : segments_on(disk)) {
        const std::vector<std::byte> bytes = disk.content(path);
        const auto at = std::search(bytes.begin(), bytes.end(), pattern.begin(), pattern.end());
        if (at != bytes.end()) return {path, static_cast<u64>(at - bytes.begin())};
    }
    return {};
}

}  // namespace shared_log_fixture
