// How a node treats a durable state machine that reports on its storage: shortages, corruption,
// schemas and flushes.

#include <doctest/doctest.h>

#include <raftkit/base/error_text.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/testing/sim/disk.hpp>

#include <node/support/cluster.hpp>
#include <support/table_files.hpp>

namespace storage_hooks_tests {

using namespace node_tests;
using tables = testing_support::table_files<testing::sim_files>;
using health = node_health::state;

constexpr error disk_full{errc::no_space, ENOSPC, "engine"};
constexpr error no_descriptor{errc::io, EMFILE, "engine"};
constexpr error bad_block{errc::corrupt, 0, "engine"};

struct engine_switches {
    std::function<error()> on_commit = [] { return error{}; };
    error storage;
    std::optional<u32> schema;
    u64 unflushed = 0, applies = 0, flush_requests = 0;
    std::size_t full_at = ~std::size_t{0}, largest_transaction = 0;  // In bytes of commands.
    log_id flushed;
    detail::compaction_status compaction;
    u64 compaction_requests = 0;
};

// Stores each batch as one table. contents() includes the open transaction, so only the node can
// hide it.
template <bool CutsLog, bool Compacts>
class engine : public tables {
public:
    static constexpr bool cuts_log_at_durable_index = CutsLog;

    engine(testing::sim_disk& disk, engine_switches& switches)
        : tables("db", disk.files()), switches_(&switches), committed_(tables::contents()) {}

    void apply(const command& entry, reply_sink& replies) {
        ++switches_->applies;
        pending_ += as_text(entry.body);
        replies.reply(entry.at.index, entry.body);
    }
    result<void> commit_batch(const transactional::batch& batch) {
        CHECK_FALSE(is_open_);
        at_ = batch.at();
        switches_->largest_transaction = std::max(switches_->largest_transaction, pending_.size());
        return retry_commit();
    }
    bool is_transaction_full() const { return pending_.size() >= switches_->full_at; }
    result<void> retry_commit() {
        const error why = switches_->on_commit();
        is_open_ = bool(why);
        if (why) return why;
        committed_ += pending_;
        return add(at_, std::exchange(pending_, {}));
    }
    result<void> adopt(checkpoints::basic_incoming<testing::sim_files>& snapshot) {
        switches_->on_commit = [] { return error{}; };
        switches_->storage = {};
        pending_.clear();
        is_open_ = false;
        const result<void> done = tables::adopt(snapshot);
        committed_ = tables::contents();
        return done;
    }
    result<void> check_storage() const {
        CHECK_FALSE(is_open_);
        return switches_->storage;
    }
    log_id durable_index() const noexcept {
        return CutsLog ? switches_->flushed : tables::durable_index();
    }
    std::optional<u32> stored_schema() const { return switches_->schema; }
    u64 unflushed_bytes() const { return switches_->unflushed; }
    void request_flush() { ++switches_->flush_requests; }
    detail::compaction_status poll_compaction(detail::compaction_mode mode)
        requires Compacts
    {
        switches_->compaction_requests += mode == detail::compaction_mode::reclaim;
        return switches_->compaction;
    }
    static bool frees_space(std::string_view text) noexcept { return text == "-"; }
    u64 digest() const noexcept { return contents().size(); }
    std::string contents() const { return committed_ + pending_; }

private:
    engine_switches* switches_;
    std::string committed_, pending_;
    log_id at_;
    bool is_open_ = false;
};

// Requests a snapshot on demand, and records the size that the node reports.
struct probing_trigger {
    trigger_verdict due(const growth& since, instant) const noexcept {
        *snapshot_bytes = since.snapshot_bytes;
        return {std::exchange(*is_due, false) ? "test" : nullptr};
    }
    bool* is_due = nullptr;
    u64* snapshot_bytes = nullptr;
};
struct engine_policies : test_policies {
    probing_trigger trigger{};
};

template <bool CutsLog, bool Compacts>
struct engine_host : plain_log_host<> {
    auto make_machine() {
        return checkpoints::adapter<engine<CutsLog, Compacts>>({files, switches});
    }
    auto make_store() { return basic_file_snapshots<testing::sim_files>("snap", files.files()); }
    engine_policies make_policies() {
        engine_policies rules;
        rules.corruption.on = repairs;
        rules.retention.count = retained;
        rules.trigger = {&is_due, &snapshot_bytes};
        return rules;
    }

    testing::sim_disk files{1};
    engine_switches switches;
    bool repairs = false, is_due = false;
    u64 snapshot_bytes = 0;
    u32 retained = 2;
};

struct text_command : asked<proposal> {
    explicit text_command(std::string given) : text(std::move(given)) { command = as_bytes(text); }
    std::string text;
};

// Concatenates the commands that a watch receives, and marks each gap with '~'.
struct text_watch : detail::listener {
    explicit text_watch(bool takes_batches) {
        what = kind::listen;
        accepts_batches = takes_batches;
        finish = [](operation&, error, byte_span) noexcept {};
        on_entry = [](listener& self, const entry_view& entry, byte_span reply, bool,
                      index_t) noexcept {
            if (entry.kind == entry_kind::command)
                static_cast<text_watch&>(self).text += as_text(reply);
        };
        on_skipped = [](listener& self, index_t, index_t, bool) noexcept {
            static_cast<text_watch&>(self).text += '~';
        };
    }
    std::string text;
};

// The requests and the watches outlive the nodes.
struct requests {
    std::deque<text_command> commands;
    std::deque<asked<operation>> reads;
    std::deque<text_watch> watches;
};

template <bool CutsLog = false, bool Compacts = false>
struct engines : requests, basic_cluster<engine_host<CutsLog, Compacts>> {
    explicit engines(u64 count, bool repairs = false)
        : basic_cluster<engine_host<CutsLog, Compacts>>(count) {
        for (u64 id = 1; id <= count; ++id) {
            this->at(id).repairs = repairs;
            this->at(id).options.snapshot_free_min = 0;
            this->at(id).options.digest_interval = milliseconds(count == 1 ? 0 : 20);
        }
        this->checks_order = !CutsLog;
        this->start_all();
        first = this->elect();
    }
    engine_switches& switches(u64 id) { return this->at(id).switches; }
    void fail_commits(u64 id, error why) {
        switches(id).on_commit = [why] { return why; };
    }
    std::string contents(u64 id) { return this->node(id).machine().machine().contents(); }

    text_command& propose(std::string text, duration limit = minutes(10)) {
        text_command& made = commands.emplace_back(std::move(text));
        made.deadline = this->now + limit;
        this->node(this->leader()).propose(made);
        return made;
    }
    error write(std::string text) { return outcome_of(propose(std::move(text))); }
    asked<operation>& read(u64 id, duration limit = minutes(10)) {
        reads.emplace_back().deadline = this->now + limit;
        this->node(id).read_stale(reads.back());
        return reads.back();
    }
    error outcome_of(const auto& request) {
        REQUIRE(this->run_until([&] { return request.done(); }));
        return request.how;
    }
    text_watch& watch(u64 id, bool takes_batches) {
        this->node(id).inbox().submit(watches.emplace_back(takes_batches));
        return watches.back();
    }
    bool reaches(u64 id, health wanted) {
        return this->run_until([&] { return this->status(id).health == wanted; });
    }
    bool comes_to_hold(u64 id, std::string_view text) {
        return this->run_until([&] { return this->status(id).ready() && contents(id) == text; });
    }
    error stop_cause(u64 id) {
        REQUIRE(this->run_until([&] { return this->at(id).heard.was_stopped; }));
        return this->at(id).heard.stop_cause;
    }

    u64 first = 0;  // The first leader.
};

TEST_CASE("a postponed commit is hidden and retried, and its commands are applied once") {
    for (const error shortage : {disk_full, no_descriptor}) {
        engines one(1);
        one.fail_commits(1, shortage);
        const text_command &patient = one.propose("a"), &late = one.propose("b", seconds(1));
        REQUIRE(one.reaches(1, health::no_space));
        const asked<operation>& read = one.read(1);
        const error rejected = one.write("c");
        CHECK(rejected.code == errc::busy);
        CHECK(to_string(rejected).find("state machine lacks") != std::string::npos);
        CHECK(one.outcome_of(one.read(1, seconds(1))).code == errc::timed_out);
        CHECK(one.outcome_of(late).code == errc::outcome_unknown);
        CHECK(to_string(late.how).find("Free some. The node then resumes") != std::string::npos);
        CHECK_FALSE(patient.done());
        CHECK_FALSE(read.done());

        one.fail_commits(1, {});
        CHECK_FALSE(one.outcome_of(patient));
        CHECK(patient.reply == "a");
        CHECK_FALSE(one.outcome_of(read));
        CHECK_FALSE(one.write("d"));
        CHECK(one.contents(1) == "abd");
        CHECK(one.switches(1).applies == 3);
        CHECK(late.ends == 1);
    }
}

TEST_CASE("commits that are postponed at random lose and repeat nothing, also for watches") {
    engines three(3);
    prng random(1);
    u64 postponed = 0;
    const u64 behind = three.follower(), other = 6 - three.first - behind;
    std::size_t full_at = 100;
    SUBCASE("at the end of a batch") {}
    SUBCASE("also within a batch") { full_at = 2; }
    for (const u64 id : {behind, other}) {
        three.switches(id).full_at = full_at;
        three.switches(id).on_commit = [&] {
            return random.below(8) == 0 && ++postponed != 0 ? disk_full : error{};
        };
    }
    const text_watch &single = three.watch(behind, false), &batched = three.watch(other, true);
    std::string expected;
    for (int round = 0; round < 25; ++round) {
        for (u64 left = 1 + random.below(4); left > 0; --left) {
            expected += three.propose(std::string(1, char('a' + random.below(26)))).text;
            three.run(milliseconds(static_cast<i64>(random.below(16))));
        }
        REQUIRE_FALSE(three.outcome_of(three.commands.back()));
    }
    for (const u64 id : {behind, other}) {
        CHECK(three.comes_to_hold(id, expected));
        CHECK(three.switches(id).applies == expected.size());
        CHECK(three.status(id).divergences == 0);
    }
    CHECK(three.run_until([&] { return single.text.ends_with(expected); }));
    CHECK(three.run_until([&] { return batched.text.ends_with(expected); }));
    CHECK(postponed > 10);
    CHECK((three.switches(other).largest_transaction > 2) == (full_at > 2));
}

TEST_CASE("a lasting lack of space removes the older snapshots that link the state's files") {
    engines one(1);
    error shortage = disk_full;
    int remaining = 2;
    SUBCASE("space") { remaining = 1; }
    SUBCASE("descriptors") { shortage = no_descriptor; }
    SUBCASE("unlimited retention") {
        one.at(1).retained = ~u32{0};
        one.crash(1);
        one.start_all();
        one.elect();
    }
    const auto snapshots = [&] {
        return std::ranges::count_if(one.at(1).files.paths(), [](const std::string& path) {
            return path.starts_with("snap/snap-") && path.ends_with("manifest.snap");
        });
    };
    REQUIRE_FALSE(one.write("a"));
    one.at(1).is_due = true;
    REQUIRE_FALSE(one.write("b"));
    REQUIRE(one.run_until([&] { return snapshots() == 1; }));
    one.switches(1).storage = shortage;
    one.propose("c");
    one.run(seconds(4));
    CHECK(snapshots() == 2);
    one.run(seconds(12));
    CHECK(snapshots() == remaining);
}

TEST_CASE("a watch that is added during a postponed commit begins after that batch") {
    engines one(1);
    one.fail_commits(1, disk_full);
    const text_command& command = one.propose("a");
    REQUIRE(one.reaches(1, health::no_space));
    const text_watch& watch = one.watch(1, false);
    one.run(seconds(1));
    CHECK(watch.text.empty());
    one.fail_commits(1, {});
    REQUIRE_FALSE(one.outcome_of(command));
    CHECK(watch.text == "~");
    REQUIRE_FALSE(one.write("b"));
    CHECK(watch.text == "~b");
}

TEST_CASE("closing the node or another error ends the retries of a commit") {
    engines one(1);
    one.fail_commits(1, disk_full);
    const text_command& command = one.propose("a");
    REQUIRE(one.reaches(1, health::no_space));
    errc expected = errc::no_space;
    SUBCASE("close") { one.node(1).close(one.now + seconds(5)); }
    SUBCASE("I/O error") { one.fail_commits(1, {expected = errc::io, EIO, "engine"}); }
    CHECK(one.stop_cause(1).code == expected);
    CHECK(command.how.code == errc::outcome_unknown);
}

TEST_CASE("a node releases its reserve for a flush, and rejects commands until it fits again") {
    engines one(1);
    testing::sim_disk& disk = one.at(1).files;
    one.switches(1).unflushed = 100'000;
    REQUIRE_FALSE(one.write("a"));
    CHECK(disk.content("db.reserve").size() >= 100'000);
    SUBCASE("the disk fills") {
        disk.set_capacity(disk.used_bytes() + 50'000);
        one.switches(1).unflushed = 400'000;
    }
    SUBCASE("the engine reports a shortage") { one.switches(1).storage = disk_full; }
    REQUIRE_FALSE(one.write("b"));
    CHECK_FALSE(disk.exists("db.reserve"));
    CHECK(one.switches(1).flush_requests == 1);
    one.switches(1).unflushed = 0;
    one.run(seconds(2));
    CHECK(one.write("c").code == errc::busy);
    CHECK_FALSE(one.outcome_of(one.read(1)));

    disk.set_capacity(u64{1} << 30);
    one.switches(1).storage = {};
    REQUIRE(one.run_until([&] { return disk.content("db.reserve").size() >= 100'000; }));
    CHECK_FALSE(one.write("d"));
    one.node(1).close(one.now + seconds(5));
    CHECK_FALSE(one.stop_cause(1));
    CHECK_FALSE(disk.exists("db.reserve"));
}

TEST_CASE("an engine that is low on space gets only deletes, and its snapshot is renewed") {
    engines<false, true> three(3);
    const auto snapshots = [&](u64 id) {
        std::vector<std::string> paths = three.at(id).files.paths();
        std::erase_if(paths, [](const std::string& path) {
            return !path.starts_with("snap/snap-") || !path.ends_with("manifest.snap");
        });
        return paths;
    };
    for (const u64 id : {1U, 2U, 3U}) {
        three.at(id).files.set_capacity(100 << 20);
        three.switches(id).unflushed = 1 << 20;
        three.switches(id).compaction.bytes_needed = 100 << 20;
    }
    REQUIRE_FALSE(three.write("a"));
    for (const u64 id : {1U, 2U, 3U}) REQUIRE(three.reaches(id, health::no_space));
    CHECK(three.write("b").code == errc::busy);
    CHECK_FALSE(three.write("-"));
    three.run(seconds(20));

    for (const u64 id : {1U, 2U, 3U}) {
        CHECK(three.contents(id) == "a-");
        CHECK(three.at(id).files.exists("db.reserve"));
        CHECK(three.switches(id).compaction_requests != 0);
        const std::vector<std::string> before = snapshots(id);
        const u64 saved = three.status(id).snapshots_saved;
        three.switches(id).compaction = {.completed = 1};
        three.run(seconds(3));
        CHECK(three.status(id).snapshots_saved == saved + 1);
        REQUIRE(snapshots(id).size() == 1);
        CHECK(snapshots(id) != before);
    }
    three.elect();
    CHECK_FALSE(three.write("c"));
}

TEST_CASE("an engine that is low on space compacts again only after its old snapshot is gone") {
    engines<false, true> three(3);
    const u64 behind = three.follower();
    three.crash(behind);
    auto& leader = three.at(three.first);
    leader.files.set_capacity(100 << 20);
    leader.switches.unflushed = 1 << 20;
    leader.switches.compaction.bytes_needed = 100 << 20;
    REQUIRE_FALSE(three.write("a"));
    REQUIRE(three.reaches(three.first, health::no_space));
    three.save(three.first);
    three.run(seconds(2));

    work_gate* slow = &leader.work;
    bool hangs = false;
    SUBCASE("the renewal is slow") { slow->closed = true; }
    SUBCASE("the renewal hangs") { slow->closed = hangs = true; }
    SUBCASE("an earlier save is slow") {
        slow->closed = leader.is_due = true;
        REQUIRE_FALSE(three.write("-"));
    }
    SUBCASE("a follower is receiving the old snapshot") {
        REQUIRE(three.start(behind));
        slow = &three.at(behind).work;
        slow->closed = true;
        three.run(seconds(1));
    }
    ++leader.switches.compaction.completed;
    three.run(seconds(1));
    leader.switches.compaction_requests = 0;
    three.run(seconds(10));
    CHECK(leader.switches.compaction_requests == 0);
    if (hangs) three.run(seconds(45));
    if (!hangs) slow->open();
    CHECK(three.run_until([&] { return leader.switches.compaction_requests != 0; }));
    CHECK(three.status(three.first).snapshots_kept == 1);
}

TEST_CASE("a leader with full followers accepts deletes, and all commands once their disks grow") {
    engines<false, true> three(3);
    const std::array<u64, 2> followers{three.follower(), 6 - three.first - three.follower()};
    for (const u64 id : followers) {
        three.at(id).files.set_capacity(100 << 20);
        three.switches(id).unflushed = 1 << 20;
        three.switches(id).compaction.bytes_needed = 100 << 20;
    }
    REQUIRE_FALSE(three.write("a"));
    for (const u64 id : followers) REQUIRE(three.reaches(id, health::no_space));
    three.run(seconds(1));
    const std::string advice = to_string(three.write("b"));
    CHECK_MESSAGE(advice.find("Delete data from the state, or enlarge the disks of the members "
                              "that report no_space") != std::string::npos,
                  advice);
    CHECK_FALSE(three.write("-"));

    for (const u64 id : followers) three.at(id).files.set_capacity(400 << 20);
    three.run(seconds(20));
    CHECK_FALSE(three.write("c"));
    for (const u64 id : followers) CHECK(three.comes_to_hold(id, "a-c"));
}

TEST_CASE("a low follower stores few entries until it has compacted its deleted keys") {
    engines<false, true> three(3);
    const u64 low = three.follower();
    detail::compaction_status& compaction = three.switches(low).compaction;
    three.at(low).files.set_capacity(30 << 20);
    three.switches(low).unflushed = 1 << 20;
    compaction.bytes_needed = 30 << 20;
    SUBCASE("with deleted keys") { compaction.will_free_space = true; }
    SUBCASE("without deleted keys") {}
    REQUIRE_FALSE(three.write("a"));
    REQUIRE(three.reaches(low, health::no_space));

    for (int count = 0; count < 40; ++count) {
        REQUIRE_FALSE(three.write(std::string(100'000, 'b')));
        three.run(milliseconds(50));
    }
    const std::size_t all = three.contents(three.first).size();
    if (compaction.will_free_space) CHECK(three.contents(low).size() < all * 2 / 3);
    if (!compaction.will_free_space) CHECK(three.contents(low).size() == all);

    compaction.will_free_space = false;
    CHECK(three.run_until([&] { return three.contents(low).size() == all; }));
    CHECK(three.status(low).snapshots_installed == 0);
}

TEST_CASE("a node resumes with a smaller reserve if the peak of a burst never fits") {
    engines one(1);
    testing::sim_disk& disk = one.at(1).files;
    disk.set_capacity(disk.used_bytes() + 400'000);
    one.switches(1).unflushed = 400'000;
    REQUIRE_FALSE(one.write("a"));
    REQUIRE(one.write("b").code == errc::busy);
    one.switches(1).unflushed = 1000;
    one.run(seconds(40));
    CHECK_FALSE(one.write("c"));
    CHECK(disk.content("db.reserve").size() > 200'000);
}

TEST_CASE("a leader whose engine finds corruption is unhealthy, and is repaired only by policy") {
    for (const bool repairs : {false, true}) {
        engines three(3, repairs);
        REQUIRE_FALSE(three.write("a"));
        three.switches(three.first).storage = bad_block;
        three.read(three.first);
        REQUIRE(three.reaches(three.first, health::corrupt_state));
        CHECK_FALSE(three.status(three.first).ready());
        REQUIRE(
            three.run_until([&] { return three.leader() != 0 && three.leader() != three.first; }));
        REQUIRE_FALSE(three.write("b"));
        three.run(seconds(3));
        CHECK(three.contents(three.first) == "ab");
        CHECK(three.status(three.first).snapshots_installed == u64{repairs});
        CHECK(three.status(three.first).ready() == repairs);
        CHECK(three.at(three.first).heard.damaged == 1);
    }
}

TEST_CASE("a member whose commit finds corruption hides that batch and fetches the state") {
    for (const bool leads : {false, true}) {
        engines three(3, true);
        const u64 victim = leads ? three.first : three.follower();
        three.fail_commits(victim, bad_block);
        CHECK(three.write("a").code == (leads ? errc::outcome_unknown : errc::ok));
        REQUIRE(three.run_until([&] { return three.at(victim).heard.damaged != 0; }));
        CHECK(three.outcome_of(three.read(victim)));
        REQUIRE(three.run_until([&] { return three.status(victim).snapshots_installed == 1; }));
        three.elect();
        REQUIRE_FALSE(three.write("b"));
        CHECK(three.comes_to_hold(victim, "ab"));
    }
}

TEST_CASE("a node stops if its engine has failed and cannot be repaired") {
    SUBCASE("the policy refuses") {
        engines three(3);
        three.fail_commits(three.first, bad_block);
        three.propose("a");
        CHECK(three.stop_cause(three.first).code == errc::corrupt);
    }
    SUBCASE("there is no other voter") {
        engines one(1, true);
        one.fail_commits(1, bad_block);
        one.propose("a");
        CHECK(one.stop_cause(1).code == errc::corrupt);
    }
    SUBCASE("background work has met an I/O error") {
        engines one(1, true);
        one.switches(1).storage = {errc::io, EIO, "engine"};
        one.read(1);
        CHECK(one.stop_cause(1).code == errc::io);
    }
}

TEST_CASE("a node starts only on a state whose stored schema it reads, or that has none") {
    engines one(1);
    REQUIRE_FALSE(one.write("a"));
    one.switches(1).schema = 7;
    const error why = one.start(1).why();
    CHECK(why.code == errc::incompatible);
    CHECK(to_string(why).find("schema 7") != std::string::npos);
    for (const std::optional<u32> schema : {std::optional<u32>(0), std::optional<u32>()}) {
        one.switches(1).schema = schema;
        CHECK(one.start(1));
    }
}

TEST_CASE("the trigger requests a flush, and an idle node compacts its log after that flush") {
    engines<true> one(1);
    for (int count = 0; count < 30; ++count) REQUIRE_FALSE(one.write("a"));
    const u64 before = one.switches(1).flush_requests;
    for (int mark = 0; mark < 2; ++mark) {
        one.at(1).is_due = true;
        REQUIRE_FALSE(one.write("a"));
    }
    one.run(seconds(1));
    CHECK(one.switches(1).flush_requests == before + 2);
    CHECK(one.status(1).first == index_t{1});
    one.switches(1).flushed = {one.status(1).applied, one.status(1).term};
    CHECK(one.run_until([&] { return one.status(1).first > index_t{15}; }));
}

TEST_CASE("an empty durable state is rebuilt from the whole log if its snapshot is corrupt") {
    engines one(1);
    REQUIRE_FALSE(one.write("abc"));
    const std::string table = "db/tables/" + one.at(1).files.files().list("db/tables")->back();
    one.save(1);
    one.crash(1);
    REQUIRE(one.at(1).files.flip_bits(table, 1));
    testing::sim_files files = one.at(1).files.files();
    REQUIRE(snapshot_disk::remove_tree(files, "db"));
    REQUIRE(one.start(1));
    CHECK(one.comes_to_hold(1, "abc"));
}

TEST_CASE("a manifest is reported as too large for a message until command_bytes_max is raised") {
    engines three(3);
    const auto restart_with = [&](u64 id, u32 command_bytes) {
        three.at(id).options.message_bytes_max = 4096;
        three.at(id).options.command_bytes_max = command_bytes;
        three.at(id).options.snapshot_chunk_bytes = 4096;
        three.at(id).heard.last_failed = {};
        const error why = three.start(id).why();
        REQUIRE_MESSAGE(!why, to_string(why));
    };
    three.crash(3);
    for (const u64 id : {1U, 2U}) restart_with(id, 4096);
    const u64 leader = three.elect();
    const std::string tables_written(120, 'a');
    for (const char letter : tables_written) REQUIRE_FALSE(three.write({letter}));
    for (const u64 id : {1U, 2U}) three.save(id);
    REQUIRE(three.run_until([&] { return three.status(leader).first.value > 100; }));
    restart_with(3, 4096);
    const error& reported = three.at(leader).heard.last_failed.why;
    REQUIRE(three.run_until([&] { return reported.code == errc::too_large; }));
    CHECK(to_string(reported).find("Raise command_bytes_max to at least") != std::string::npos);

    const auto manifest_bytes = static_cast<u32>(reported.detail);
    for (const u64 id : {1U, 2U, 3U}) restart_with(id, manifest_bytes);
    CHECK(three.comes_to_hold(3, tables_written));
    for (const u64 id : {1U, 2U}) CHECK_FALSE(three.at(id).heard.last_failed.why);
}

TEST_CASE("the trigger's snapshot size leaves out the files that a save links") {
    engines one(1);
    REQUIRE_FALSE(one.write(std::string(100'000, 'a')));
    one.save(1);
    for (const bool restarts : {false, true}) {
        REQUIRE_FALSE(one.write(std::string(100'000, 'b')));
        one.save(1);
        if (restarts) REQUIRE(one.start(1));
        one.elect();
        REQUIRE_FALSE(one.write("c"));
        CHECK(one.at(1).snapshot_bytes > 0);
        CHECK(one.at(1).snapshot_bytes < 1000);
    }
}

}  // namespace storage_hooks_tests
