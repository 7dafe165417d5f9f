#include <raftkit/adapters/rocksdb.hpp>

#include <doctest/doctest.h>
#include <rocksdb/file_system.h>
#include <rocksdb/memtablerep.h>
#include <rocksdb/statistics.h>
#include <sys/resource.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <thread>
#include <variant>

#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/log_feed.hpp>
#include <raftkit/testing/conform/state_machine.hpp>
#include <raftkit/testing/simulation.hpp>

#include "queue/job_queue.hpp"
#include "support/waiting.hpp"

using namespace raftkit;

namespace {

namespace fs = std::filesystem;
using enum detail::compaction_mode;
using rows = std::map<std::string, std::string>;

struct append_text {
    std::string key, text;
};
struct notebook {
    using command_set = typed::commands<typed::id<1, append_text>>;
    static constexpr bool cuts_log_at_durable_index = true;

    static u64 apply(rocks::transaction& db, const append_text& request) {
        const std::string value = db.get(request.key).value_or("") + request.text;
        db.put(request.key, value);
        return value.size();
    }
};
using stored_notebook = rocks::state_machine<notebook>;
static_assert(!std::is_copy_constructible_v<rocks::transaction>);

rows rows_of(const auto& state) {
    rows all;
    const auto scan = [&](const rocks::transaction& db) {
        for (const auto& row : db.scan("", 100'000)) all[row.key] = row.value;
    };
    REQUIRE(state.query(scan));
    return all;
}
std::string rows_as_text(const auto& state) {
    std::string text;
    for (const auto& [key, value] : rows_of(state)) text += key + '=' + value + ';';
    return text;
}
log_id position(u64 index) { return {index_t{index}, term_t{1}}; }
result<void> write(stored_notebook& state, u64 index, const append_text& request) {
    state.apply(request);
    transactional::batch batch(position(index));
    batch.add("last", request.key);
    return state.commit_batch(batch);
}

// A checkpoint that `receiver` can adopt. Requires: `source` is at position(1).
struct received_snapshot {
    received_snapshot(stored_notebook& source, const stored_notebook& receiver)
        : work({}, receiver.state_directory()) {
        REQUIRE(work.create());
        REQUIRE(source.begin_checkpoint().value().write(work.path()));
    }

    detail::work_directory<posix_files> work;
    snapshot_meta meta = [] {
        snapshot_meta first;
        first.id.at = position(1);
        return first;
    }();
    checkpoints::incoming incoming{work, meta};
};

struct disk {
    disk() {
        REQUIRE(::mkdtemp(root.data()) != nullptr);
        options.avoid_flush_during_shutdown = true;  // Closing then loses what a crash would lose.
        options.compression = rocksdb::kNoCompression;
        options.max_file_opening_threads = 1;
    }
    ~disk() { fs::remove_all(root); }

    stored_notebook open(const std::string& name = "state") const {
        return stored_notebook::open(root + '/' + name, options).value();
    }
    result<void> save(auto& job, const std::string& name) const {
        fs::create_directories(root + '/' + name + "/db");
        return job.write(root + '/' + name + "/db");
    }

    std::string root = fs::temp_directory_path() / "raftkit-rocksdb-XXXXXX";
    rocksdb::Options options;
};

struct notebook_places : disk {
    static raftkit::u32 index_bits() { return 64; }
    using machine = typed::adapter<stored_notebook>;

    machine fresh() { return machine(open(std::to_string(++opened))); }
    static std::vector<std::byte> command(u64 n) {
        const std::string bytes =
            typed::encode<stored_notebook>(append_text{std::to_string(n % 7), std::to_string(n)});
        return {as_bytes(bytes).begin(), as_bytes(bytes).end()};
    }
    static u64 fingerprint(const machine& state) {
        return std::hash<std::string>()(rows_as_text(state.machine()));
    }
    static void a_second_passes() {}
    void crash(machine& state) const {
        const fs::path directory = state.machine().state_directory();
        std::destroy_at(&state);
        std::construct_at(&state, open(directory.parent_path().filename()));
    }
    void reopen(machine& state) const {
        REQUIRE(state.machine().flush());
        crash(state);
    }

    int opened = 0;
};

// A file system that fails to create table files while `failure` is an errno.
struct failing_tables : rocksdb::FileSystemWrapper {
    failing_tables() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
    const char* Name() const override { return "failing_tables"; }
    rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                      std::unique_ptr<rocksdb::FSWritableFile>* file,
                                      rocksdb::IODebugContext* context) override {
        if (path.find(full_directory.load()) != std::string::npos && failing_creations-- > 0)
            return rocksdb::IOStatus::NoSpace(path);
        const int number = failure;
        if (number == 0 || !(fails_all_files || path.ends_with(".sst")) || spared-- > 0)
            return target()->NewWritableFile(path, options, file, context);
        return number == ENOSPC ? rocksdb::IOStatus::NoSpace(path)
                                : rocksdb::IOStatus::IOError(path, std::strerror(number));
    }
    rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                          const rocksdb::FileOptions& options,
                                          std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                          rocksdb::IODebugContext* context) override {
        if (path.ends_with(".blob") && failing_blob_reads-- > 0)
            return rocksdb::IOStatus::IOError(path, std::strerror(EMFILE));
        auto status = target()->NewRandomAccessFile(path, options, file, context);
        if (status.ok() && has_bad_sectors) *file = std::make_unique<bad_sector>(std::move(*file));
        return status;
    }
    struct bad_sector : rocksdb::FSRandomAccessFileOwnerWrapper {
        using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;
        rocksdb::IOStatus Read(u64 offset, std::size_t size, const rocksdb::IOOptions& options,
                               rocksdb::Slice* bytes, char* scratch,
                               rocksdb::IODebugContext* context) const override {
            if (offset != 0) return target()->Read(offset, size, options, bytes, scratch, context);
            return rocksdb::IOStatus::IOError("While pread offset 0", std::strerror(EIO));
        }
    };
    std::atomic<int> failure{0}, spared{0}, failing_blob_reads{0}, failing_creations{0};
    std::atomic<const char*> full_directory{""};  // Where `failing_creations` applies.
    std::atomic<bool> fails_all_files{false}, has_bad_sectors{false};
};
struct failing_disk : disk {
    failing_disk() { options.env = env.get(); }
    std::shared_ptr<failing_tables> files = std::make_shared<failing_tables>();
    std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
};

template <u32 Schema>
struct versioned_notebook : notebook {
    static constexpr u32 schema = Schema;
    static bool reads(u32) noexcept { return true; }
};

}  // namespace

TEST_CASE("a state machine on RocksDB passes the conformance suite") {
    notebook_places places;
    conform::check_state_machine(places, [](const std::string& name, bool ok, const char* why) {
        CHECK_MESSAGE(ok, name << ": " << std::string(why));
    });
}

TEST_CASE_FIXTURE(disk, "the job queue survives a simulation that loses its unflushed writes") {
    using stored_queue = rocks::state_machine<jobs::job_queue>;
    using service = exactly_once<stored_queue>;
    namespace use = testing::use;

    u64 takes = 0;
    const auto workload = [&](prng& random) -> std::variant<jobs::push, jobs::take, jobs::finish> {
        if (random.below(8) == 0) return jobs::push{std::to_string(random.below(1000))};
        if (random.below(2) == 0) return jobs::finish{random.below(takes + 1)};
        ++takes;
        return jobs::take{std::chrono::milliseconds(random.between(1, 2000))};
    };
    const auto directory_of = [&](node_id id) { return root + '/' + std::to_string(id.value); };
    const auto open_state = use::machine([&](testing::simulated_host host) {
        return service(stored_queue::open(directory_of(host.id()), options).value());
    });
    const auto wipe = use::wipe([&](node_id id) { fs::remove_all(directory_of(id)); });
    const auto view = use::view([](const stored_queue& state) { return rows_as_text(state); });
    testing::simulation_options brief;
    brief.faults = 3;
    CHECK(bool(testing::simulation<service>(1, workload, open_state, wipe, view, brief)));
}

TEST_CASE_FIXTURE(disk, "a large batch is written in bounded parts, each with its own position") {
    using stored_queue = rocks::state_machine<jobs::job_queue>;
    using service = exactly_once<stored_queue>;
    constexpr u64 count = 200, job_bytes = 1000;
    options.write_buffer_size = 64 << 10;
    options.statistics = rocksdb::CreateDBStatistics();
    const auto open_queue = [&] { return stored_queue::open(root + "/queue", options).value(); };
    const auto length_of = [](const stored_queue& queue) {
        return queue.query(&jobs::job_queue::load).value().tail;
    };

    block_pool pool;
    run_builder builder(pool);
    const std::string push = typed::encode<stored_queue>(jobs::push{std::string(job_bytes, 'x')});
    run_view batch = builder.append(position(1), entry_kind::command, as_bytes(push), 0);
    while (batch.count < count) {
        const run_view next =
            builder.append(position(++batch.count), entry_kind::command, as_bytes(push), 0);
        REQUIRE(next.owner == batch.owner);
        batch.bytes += next.bytes;
    }
    {
        service state(open_queue());
        reply_sink replies;
        REQUIRE_FALSE(log_feed<service>().apply(state, batch, replies));
        CHECK(length_of(state.machine()) == count);
        rocksdb::HistogramData writes;
        options.statistics->histogramData(rocksdb::BYTES_PER_WRITE, &writes);
        REQUIRE(static_cast<u64>(writes.max) < options.write_buffer_size / 4 + 2 * job_bytes);
        CHECK(writes.count < count / 5);
        REQUIRE(testing_support::eventually([&] { return bool(state.durable_index().index); }));
    }
    // RocksDB has flushed a part of the batch, and the rest is lost as in a crash.
    const stored_queue restarted = open_queue();
    CHECK(restarted.durable_index().index.value < count);
    CHECK(restarted.durable_index() == position(length_of(restarted)));
}

TEST_CASE("keys sort in the order of their numbers") {
    CHECK(rocks::key("a", 255u) < rocks::key("a", 256u));
    CHECK(rocks::key("a", -2, 9) < rocks::key("a", -1, 0));
    CHECK(rocks::key("a", -1) < rocks::key("a", 0));
    CHECK(rocks::key("a", u64{258}) == std::string("a\0\0\0\0\0\0\1\2", 9));
}

TEST_CASE_FIXTURE(disk, "a transaction behaves like a map, wherever its batches end") {
    const auto store = detail::rocksdb_store::open(root, options).value();
    rocks::transaction& db = store->transaction();
    rows model;
    prng random(1);
    const auto any_key = [&] {
        std::string key(random.below(4), ' ');
        for (char& byte : key) byte = "\0p\x7f\xff"[random.below(4)];
        return key;
    };
    for (u64 step = 1; step <= 5000; ++step) {
        const std::string key = any_key(), from = any_key();
        const u64 action = random.below(20), limit = random.below(6);
        if (action < 8) {
            db.put(key, model[key] = from);
        } else if (action < 12) {
            db.erase(key);
            model.erase(key);
        } else if (action < 15) {
            REQUIRE(db.get(key).value_or("none") == (model.contains(key) ? model[key] : "none"));
        } else if (action < 19) {
            std::vector<rows::value_type> expected, found;
            for (const auto& row : model) {
                if (row.first.starts_with(key) && row.first >= from && expected.size() < limit)
                    expected.push_back(row);
            }
            for (const auto& row : db.scan(key, limit, from))
                found.emplace_back(row.key, row.value);
            REQUIRE(found == expected);
            expected.clear();
            found.clear();
            for (auto row = model.rbegin(); row != model.rend() && expected.size() < limit; ++row) {
                if (row->first.starts_with(key) && (from.empty() || row->first < from))
                    expected.push_back(*row);
            }
            for (const auto& row : db.scan_reverse(key, limit, from))
                found.emplace_back(row.key, row.value);
            REQUIRE(found == expected);
        } else {
            transactional::batch batch(position(step));
            batch.add(key, "a record is not a row");
            REQUIRE_FALSE(store->commit(batch));
            if (step % 64 == 0) REQUIRE_FALSE(store->database().flush());
        }
    }
}

TEST_CASE_FIXTURE(disk, "records keep their latest values across full journals and restarts") {
    options.avoid_flush_during_shutdown = false;
    rows model;
    prng random(1);
    for (u64 index = 0; index < 4 * detail::rocksdb_records::journal_entries_max;) {
        stored_notebook state = open();
        transactional::record_sink stored;
        REQUIRE(state.load_records(stored));
        rows loaded;
        for (const auto [key, value] : stored) REQUIRE(loaded.emplace(key, value).second);
        REQUIRE(loaded == model);
        do {
            transactional::batch batch(position(++index));
            const std::string key = std::to_string(random.below(500));
            if (random.below(3) == 0) {
                model.erase(key);
                batch.add(key, "");
            } else {
                batch.add(key, model[key] = std::to_string(index));
            }
            REQUIRE(state.commit_batch(batch));
        } while (index % 700 != 0);
    }
}

TEST_CASE_FIXTURE(disk, "the data, the position and the records persist together") {
    SUBCASE("after a crash") {}
    SUBCASE("after a shutdown") { options.avoid_flush_during_shutdown = false; }
    {
        stored_notebook state = open();
        REQUIRE(write(state, 1, {"1", "flushed"}));
        REQUIRE(state.flush());
        REQUIRE(write(state, 2, {"2", "in memory"}));
        CHECK(state.durable_index() == position(1));
        state.apply(append_text{"3", "never committed"});
    }
    const u64 kept = options.avoid_flush_during_shutdown ? 1 : 2;
    const stored_notebook state = open();
    CHECK(state.durable_index() == position(kept));
    CHECK(rows_of(state).size() == kept);
    transactional::record_sink records;
    REQUIRE(state.load_records(records));
    REQUIRE((records.begin() != records.end()));
    CHECK((*records.begin()).value == std::to_string(kept));
}

TEST_CASE_FIXTURE(disk, "a checkpoint has the state at its start, despite later flushes") {
    options.write_buffer_size = 256 << 10;
    options.enable_blob_files = true;
    std::optional state(open());
    REQUIRE(write(*state, 1, {"early", "x"}));
    auto job = state->begin_checkpoint().value();
    const auto fill_memtables = [&] {
        for (u64 index = 2; index < 200; ++index)
            REQUIRE(write(*state, index, {std::to_string(index), std::string(10'000, 'y')}));
    };
    SUBCASE("written concurrently") {
        const std::jthread worker([&] { CHECK(save(job, "copy")); });
        fill_memtables();
    }
    SUBCASE("written late") {
        fill_memtables();
        CHECK(state->durable_index().index > index_t{1});
        REQUIRE(save(job, "copy"));
    }
    SUBCASE("written after the database was closed") {
        state.reset();
        REQUIRE(save(job, "copy"));
    }
    const stored_notebook copy = open("copy");
    CHECK(copy.durable_index() == position(1));
    CHECK(rows_of(copy) == rows{{"early", "x"}});
}

TEST_CASE_FIXTURE(disk, "a checkpoint fails if a memory limit has flushed later writes") {
    options.db_write_buffer_size = 1 << 20;
    stored_notebook state = open();
    auto job = state.begin_checkpoint().value();
    for (u64 index = 1; index < 8; ++index)
        REQUIRE(write(state, index, {std::to_string(index), std::string(500'000, 'y')}));
    REQUIRE(testing_support::eventually([&] { return bool(state.durable_index().index); }));
    const error why = save(job, "copy").why();
    CHECK(why.code == errc::busy);
    CHECK(to_string(why).find("Retry the snapshot") != std::string::npos);
    auto retried = state.begin_checkpoint().value();
    REQUIRE(save(retried, "retried"));
    CHECK(open("retried").durable_index() == position(7));
}

TEST_CASE_FIXTURE(disk, "a failed flush fails the checkpoint and the next commit") {
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "x"}));
    fs::rename(state.state_directory(), root + "/elsewhere");
    auto job = state.begin_checkpoint().value();
    CHECK(save(job, "copy").why().code == errc::io);
    const error why = write(state, 2, {"b", "x"}).why();
    CHECK(to_string(why).find(state.state_directory()) != std::string::npos);
    CHECK(state.durable_index() == log_id{});
    CHECK_FALSE(state.flush());
    CHECK_FALSE(state.query([](const rocks::transaction&) {}));
}

TEST_CASE_FIXTURE(disk, "a corrupt block is an error, and not a missing key") {
    options.avoid_flush_during_shutdown = false;
    std::optional state(open());
    REQUIRE(write(*state, 1, {"a", std::string(10'000, 'x')}));
    state.reset();
    for (const auto& file : fs::directory_iterator(root + "/state/db"))
        if (file.path().extension() == ".sst") std::fstream(file.path()).seekp(100).put('y');
    state = open();
    CHECK(state->check_storage());
    CHECK(state->query([](auto& db) { return db.get("a"); }).why().code == errc::corrupt);
    CHECK(state->check_storage().why().code == errc::corrupt);
    CHECK(state->query([](auto& db) { return db.scan("", 1); }).why().code == errc::corrupt);
    CHECK(state->commit_batch(transactional::batch(position(2))));
    CHECK(write(*state, 3, {"a", "x"}).why().code == errc::corrupt);
    state.reset();
    CHECK(open().durable_index() == position(2));
}

TEST_CASE_FIXTURE(disk, "open() finds corruption that a query has found before, or that 0.4 left") {
    std::optional state(open());
    REQUIRE(write(*state, 1, {"a", std::string(10'000, 'x')}));
    REQUIRE(state->flush());
    const auto overwrite = [&](char byte) {
        for (const auto& file : fs::directory_iterator(root + "/state/db")) {
            if (file.path().extension() == ".sst" && file.file_size() > 10'000)
                std::fstream(file.path()).seekp(100).put(byte);
        }
    };
    SUBCASE("a query") {
        overwrite('y');
        REQUIRE_FALSE(state->query([](auto& db) { return db.get("a"); }));
        state.reset();
    }
    SUBCASE("a database without a schema") {
        state.reset();
        overwrite('y');
        std::unique_ptr<rocksdb::DB> raw;
        REQUIRE(detail::open_rocksdb(options, root + "/state/db", raw).ok());
        REQUIRE(raw->Delete({}, "s").ok());
        REQUIRE(raw->Flush({}).ok());
    }
    state = open();
    CHECK(state->check_storage().why().code == errc::corrupt);
    CHECK(detail::is_corrupt_state_file(state->begin_checkpoint().why()));
    state.reset();
    overwrite('x');
    CHECK(open().check_storage());
    CHECK_FALSE(fs::exists(root + "/state/db/SUSPECT"));
}

TEST_CASE_FIXTURE(failing_disk, "a command waits for a descriptor, but a query fails") {
    options.enable_blob_files = true;
    options.min_blob_size = 100;
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", std::string(100, 'x')}));
    REQUIRE(state.flush());
    files->failing_blob_reads = 3;
    CHECK(state.query([](auto& db) { return db.get("a"); }).why().os == EMFILE);
    CHECK(write(state, 2, {"a", "y"}));
    CHECK(files->failing_blob_reads < 0);
    CHECK(rows_of(state) == rows{{"a", std::string(100, 'x') + 'y'}});
}

TEST_CASE_FIXTURE(failing_disk, "an adoption waits for a shortage that begins after its check") {
    stored_notebook source = open("source"), state = open();
    REQUIRE(write(source, 1, {"a", "1"}));
    received_snapshot snapshot(source, state);
    SUBCASE("before the old database is closed") { files->full_directory = "/new/"; }
    SUBCASE("after that") { files->full_directory = "/state/db/"; }
    files->failing_creations = 3;
    CHECK(state.adopt(snapshot.incoming));
    CHECK(files->failing_creations < 0);
    CHECK(rows_of(state) == rows{{"a", "1"}});
}

TEST_CASE_FIXTURE(disk, "the verifier finds a flipped bit in a table file or a blob file") {
    options.enable_blob_files = true;
    options.min_blob_size = 100;
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"table", std::string(99, 'x')}));
    REQUIRE(write(state, 2, {"blob", std::string(100'000, 'x')}));
    REQUIRE(state.flush());
    const auto verify = state.file_verifier();
    int checked = 0;
    for (const auto& file : fs::directory_iterator(state.state_directory())) {
        REQUIRE(verify(file.path()));
        if (!stored_notebook::is_immutable(file.path().native())) continue;
        const auto size = static_cast<std::streamoff>(file.file_size());
        // In a blob file, these are in the header, a record's header, its data and the footer.
        const bool is_blob = file.path().extension() == ".blob";
        for (const std::streamoff at :
             std::vector<std::streamoff>{1, 31, is_blob ? size / 2 : 100, size - 2}) {
            const auto flip = [&] {
                std::fstream bytes(file.path());
                const int byte = bytes.seekg(at).get();
                bytes.seekp(at).put(static_cast<char>(byte ^ 1));
            };
            flip();
            CHECK_MESSAGE(verify(file.path()).why().code == errc::corrupt, file.path() << at);
            flip();
        }
        fs::resize_file(file.path(), file.file_size() - 32);
        CHECK(verify(file.path()).why().code == errc::corrupt);
        ++checked;
    }
    CHECK(checked == 2);
}

TEST_CASE_FIXTURE(disk, "a flipped bit in the MANIFEST fails the checkpoint, and is reported") {
    stored_notebook state = open();
    // Each flush stores its first key in the MANIFEST, which therefore has several blocks.
    for (u64 index = 1; index <= 3; ++index) {
        REQUIRE(write(state, index, {std::string(20'000, char('a' + index)), "x"}));
        REQUIRE(state.flush());
    }
    auto intact = state.begin_checkpoint().value();
    REQUIRE(save(intact, "intact"));
    fs::path manifest;
    for (const auto& file : fs::directory_iterator(state.state_directory())) {
        if (file.path().filename().native().starts_with("MANIFEST-")) manifest = file.path();
    }
    REQUIRE(fs::file_size(manifest) > 40'000);
    const auto verify = state.file_verifier();
    CHECK(verify(manifest));
    const auto flip = [&](std::streamoff at) {
        std::fstream bytes(manifest);
        const int byte = bytes.seekg(at).get();
        bytes.seekp(at).put(static_cast<char>(byte ^ 0x40));
    };
    for (std::streamoff offset = 0; offset < 40; ++offset) {
        for (const std::streamoff at : {offset, offset + 32'768}) {
            flip(at);
            CHECK_MESSAGE(verify(manifest).why().code == errc::corrupt, at);
            flip(at);
        }
    }
    flip(32'768 + 5);  // The size of a record.
    auto job = state.begin_checkpoint().value();
    CHECK(save(job, "corrupt").why().code == errc::corrupt);
    CHECK(state.check_storage().why().code == errc::corrupt);
}

TEST_CASE_FIXTURE(failing_disk, "a shortage is found before a snapshot is adopted") {
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "1"}));
    auto job = state.begin_checkpoint().value();
    REQUIRE(save(job, "copy"));
    files->fails_all_files = true;
    for (const int number : {ENOSPC, EMFILE, 0}) {
        files->failure = number;
        CHECK(state.file_verifier().check_directory(root + "/copy/db").why().os == number);
    }
    CHECK(rows_of(open("copy")) == rows{{"a", "1"}});
}

TEST_CASE_FIXTURE(disk, "a database with plain tables opens and can be saved") {
    rocksdb::PlainTableOptions format;
    format.hash_table_ratio = 0;
    options.table_factory.reset(rocksdb::NewPlainTableFactory(format));
    options.allow_mmap_reads = true;
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "1"}));
    auto job = state.begin_checkpoint().value();
    REQUIRE(save(job, "copy"));
    for (const auto& file : fs::directory_iterator(root + "/copy/db"))
        CHECK(state.file_verifier()(file.path()));
    CHECK(rows_of(open("copy")) == rows{{"a", "1"}});
}

TEST_CASE_FIXTURE(failing_disk,
                  "a commit is retried after a shortage, but not after an I/O error") {
    SUBCASE("space") { files->failure = ENOSPC; }
    SUBCASE("descriptors") { files->failure = EMFILE; }
    SUBCASE("I/O") { files->failure = EIO; }
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "1"}));
    state.request_flush();
    REQUIRE(testing_support::eventually([&] { return !state.check_storage(); }));
    CHECK(rows_of(state) == rows{{"a", "1"}});
    CHECK(write(state, 2, {"a", "2"}).why().os == files->failure);
    CHECK(state.retry_commit().why().os == files->failure);
    if (files->failure.exchange(0) == EIO) {
        CHECK_FALSE(state.retry_commit());
        return;
    }
    CHECK(state.retry_commit());
    CHECK(state.check_storage());
    CHECK(state.durable_index() == position(1));
    CHECK(rows_of(state) == rows{{"a", "12"}});
    CHECK(state.flush());
    CHECK(state.durable_index() == position(2));
}

TEST_CASE_FIXTURE(failing_disk,
                  "a compaction that does not fit asks for its space, but does not stop writes") {
    options.level0_file_num_compaction_trigger = 2;
    options.max_compaction_bytes = 1000;
    stored_notebook state = open();
    files->failure = ENOSPC;
    for (const u64 index : {1U, 2U}) {
        REQUIRE(write(state, index, {"a", std::string(10'000, 'x')}));
        if (index == 1) REQUIRE_FALSE(state.flush());  // RocksDB 7.8 acts differently afterwards.
        files->spared = 1;
        REQUIRE(state.flush());
    }
    const auto needed = [&] { return state.poll_compaction(automatic).bytes_needed; };
    REQUIRE(testing_support::eventually([&] { return needed() > 20'000; }));
    CHECK(state.check_storage());  // Deletes are the way out, so the node must still admit them.
    CHECK(write(state, 3, {"b", "x"}));  // A stopped database could lose a scheduled flush.
    files->failure = 0;
    CHECK(testing_support::eventually([&] { return needed() == 1000; }));
}

// Blocks each compaction at its start until release() is called.
struct held_compactions : rocksdb::EventListener {
    void OnCompactionBegin(rocksdb::DB* db, const rocksdb::CompactionJobInfo&) override {
        engine = db;
        is_held.wait(true);
    }
    void release() {
        is_held = false;
        is_held.notify_all();
    }
    std::atomic<rocksdb::DB*> engine{nullptr};
    std::atomic<bool> is_held{true};
};

TEST_CASE_FIXTURE(disk, "a requested compaction starts only after RocksDB's own is reported") {
    const auto listener = std::make_shared<held_compactions>();
    options.listeners.push_back(listener);
    options.level0_file_num_compaction_trigger = 2;
    stored_notebook state = open();
    for (const u64 index : {1U, 2U}) {
        REQUIRE(write(state, index, {"a", "x"}));
        REQUIRE(state.flush());
    }
    REQUIRE(testing_support::eventually([&] { return listener->engine != nullptr; }));
    const bool has_started = state.poll_compaction(reclaim).is_running;
    listener->release();
    CHECK_FALSE(has_started);
    REQUIRE(testing_support::eventually([&] {
        u64 running = 0;
        return listener->engine.load()->GetIntProperty("rocksdb.num-running-compactions",
                                                       &running) &&
               running == 0;
    }));
    REQUIRE(write(state, 3, {"a", "x"}));
    CHECK_FALSE(state.poll_compaction(reclaim).is_running);
    CHECK(
        testing_support::eventually([&] { return state.poll_compaction(reclaim).completed > 1; }));
}

TEST_CASE_FIXTURE(disk, "RocksDB's own compactions stay paused during a requested one") {
    const auto listener = std::make_shared<held_compactions>();
    options.listeners.push_back(listener);
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "x"}));
    REQUIRE(testing_support::eventually([&] { return state.poll_compaction(reclaim).is_running; }));
    REQUIRE(testing_support::eventually([&] { return listener->engine != nullptr; }));
    const auto is_paused = [&] {
        return listener->engine.load()->GetOptions().disable_auto_compactions;
    };
    const bool stays_paused = state.poll_compaction(automatic).is_running && is_paused();
    listener->release();
    CHECK(stays_paused);
    REQUIRE(
        testing_support::eventually([&] { return !state.poll_compaction(automatic).is_running; }));
    CHECK_FALSE(is_paused());
}

TEST_CASE_FIXTURE(disk, "a database that is low on space compacts its overwritten data once") {
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", std::string(100'000, 'x')}));
    REQUIRE(state.flush());
    REQUIRE(write(state, 2, {"a", "y"}));
    CHECK_FALSE(state.poll_compaction(automatic).is_running);
    CHECK(state.poll_compaction(automatic).bytes_needed > 200'000);
    REQUIRE(
        testing_support::eventually([&] { return state.poll_compaction(reclaim).completed != 0; }));
    CHECK(state.poll_compaction(reclaim).bytes_needed < 110'000);
    CHECK(rows_of(state) == rows{{"a", std::string(100'000, 'x') + 'y'}});
}

TEST_CASE_FIXTURE(disk, "a compaction is expected to free space after a delete or a restart") {
    auto state = raftkit::detail::rocksdb_store::open(root + "/state", options).value();
    state->transaction().put("a", "x");
    REQUIRE(!state->commit(transactional::batch(position(1))));
    CHECK_FALSE(state->poll_compaction(paused).will_free_space);
    SUBCASE("a delete") {
        state->transaction().erase("a");
        REQUIRE(!state->commit(transactional::batch(position(2))));
    }
    SUBCASE("a restart") {
        REQUIRE(!state->database().flush());
        state.reset();
        state = raftkit::detail::rocksdb_store::open(root + "/state", options).value();
    }
    CHECK(state->poll_compaction(paused).will_free_space);
    REQUIRE(testing_support::eventually(
        [&] { return !state->poll_compaction(reclaim).will_free_space; }));

    state->transaction().put("b", "x");
    REQUIRE(!state->commit(transactional::batch(position(3))));
    CHECK_FALSE(state->poll_compaction(paused).will_free_space);
}

TEST_CASE_FIXTURE(disk, "RocksDB starts no compaction while the node has paused them") {
    options.level0_file_num_compaction_trigger = 2;
    stored_notebook state = open();
    state.poll_compaction(paused);
    SUBCASE("in the same database") {}
    SUBCASE("in a database that it adopts") {
        stored_notebook source = open("source");
        REQUIRE(write(source, 1, {"a", "1"}));
        received_snapshot snapshot(source, state);
        REQUIRE(state.adopt(snapshot.incoming));
    }
    for (u64 index = 2; index <= 20; ++index) {
        REQUIRE(write(state, index, {"a", "x"}));
        REQUIRE(state.flush());
    }
    CHECK(state.poll_compaction(paused).completed == 0);
    CHECK(testing_support::eventually(
        [&] { return state.poll_compaction(automatic).completed != 0; }));
}

TEST_CASE_FIXTURE(disk, "the first poll can resume the compactions of an adopted database") {
    options.level0_file_num_compaction_trigger = 2;
    stored_notebook source = open("source"), state = open();
    REQUIRE(write(source, 1, {"a", "1"}));
    state.poll_compaction(paused);
    received_snapshot snapshot(source, state);
    REQUIRE(state.adopt(snapshot.incoming));
    REQUIRE(write(state, 2, {"a", "x"}));
    REQUIRE(state.flush());
    CHECK(testing_support::eventually(
        [&] { return state.poll_compaction(automatic).completed != 0; }));
}

TEST_CASE_FIXTURE(disk, "a table that this RocksDB cannot read is not corrupt") {
    const auto verify = open("reader").file_verifier();
    bool raises_version = false;
    SUBCASE("a later version of the format") { raises_version = true; }
    SUBCASE("another kind of table") {
        rocksdb::PlainTableOptions format;
        format.hash_table_ratio = 0;
        options.table_factory.reset(rocksdb::NewPlainTableFactory(format));
    }
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "1"}));
    auto job = state.begin_checkpoint().value();
    REQUIRE(save(job, "copy"));
    fs::path table;
    for (const auto& file : fs::directory_iterator(root + "/copy/db")) {
        if (file.path().extension() == ".sst") table = file.path();
    }
    // The version precedes the magic number, which has 8 bytes.
    const auto version = static_cast<char>(std::fstream(table).seekg(-12, std::ios::end).get());
    if (raises_version) std::fstream(table).seekp(-12, std::ios::end).put(99);
    const error why = verify(table).why();
    CHECK_MESSAGE(why.code == errc::incompatible, to_string(why));
    CHECK(verify.check_directory(root + "/copy/db").why().code == errc::incompatible);
    CHECK_FALSE(fs::exists(root + "/copy/db/SUSPECT"));
    CHECK(to_string(why).find("this build of RocksDB can't read the files") != std::string::npos);
    if (!raises_version) return;
    std::fstream(table).seekp(-12, std::ios::end).put(version);
    CHECK(verify(table));
    CHECK(verify.check_directory(root + "/copy/db"));
}

TEST_CASE_FIXTURE(disk, "checking a snapshot opens only a few of its tables") {
    options.disable_auto_compactions = true;
    stored_notebook state = open();
    for (u64 index = 1; index <= 100; ++index) {
        REQUIRE(write(state, index, {std::to_string(index), "x"}));
        REQUIRE(state.flush());
    }
    auto job = state.begin_checkpoint().value();
    REQUIRE(save(job, "copy"));
    rlimit usual{};
    REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
    const rlimit few{170, usual.rlim_max};  // The database holds 100 of these descriptors.
    ::setrlimit(RLIMIT_NOFILE, &few);
    const result<void> opens = state.file_verifier().check_directory(root + "/copy/db");
    ::setrlimit(RLIMIT_NOFILE, &usual);
    CHECK(opens);
}

TEST_CASE_FIXTURE(failing_disk, "a compaction that cannot read a table reports corruption") {
    options.level0_file_num_compaction_trigger = 2;
    files->has_bad_sectors = true;
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", std::string(1'000'000, 'x')}));
    REQUIRE(state.flush());
    files->has_bad_sectors = false;
    REQUIRE(state.commit_batch(transactional::batch(position(2))));
    state.request_flush();
    REQUIRE(testing_support::eventually([&] { return !state.check_storage(); }));
    CHECK(state.check_storage().why().code == errc::corrupt);
}

TEST_CASE_FIXTURE(disk, "a failed write to RocksDB's own log does not abort the process") {
    stored_notebook state = open();
    rlimit usual{};
    REQUIRE(::getrlimit(RLIMIT_FSIZE, &usual) == 0);
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    const rlimit none{0, usual.rlim_max};
    ::setrlimit(RLIMIT_FSIZE, &none);
    bool is_flushed = true;
    for (int count = 0; count < 2000; ++count) is_flushed &= bool(state.flush());
    ::setrlimit(RLIMIT_FSIZE, &usual);
    (void)std::signal(SIGXFSZ, handler);
    CHECK(is_flushed);
}

TEST_CASE_FIXTURE(disk, "a checkpoint reports why it could not copy the whole MANIFEST") {
    stored_notebook state = open();
    REQUIRE(write(state, 1, {std::string(40'000, 'k'), "x"}));
    auto job = state.begin_checkpoint().value();
    REQUIRE(state.flush());
    rlimit usual{};
    REQUIRE(::getrlimit(RLIMIT_FSIZE, &usual) == 0);
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    const rlimit small{20'000, usual.rlim_max};
    ::setrlimit(RLIMIT_FSIZE, &small);
    const error why = save(job, "partial").why();
    ::setrlimit(RLIMIT_FSIZE, &usual);
    (void)std::signal(SIGXFSZ, handler);
    CHECK(why.os == EFBIG);
    CHECK(state.check_storage());
}

TEST_CASE_FIXTURE(disk, "a checkpoint that is dropped without a free descriptor leaves no links") {
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "x"}));
    REQUIRE(state.flush());
    std::optional job(state.begin_checkpoint().value());
    REQUIRE_FALSE(job->write(root + "/missing/db"));
    rlimit usual{};
    REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
    const rlimit none{0, usual.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &none);
    job.reset();
    ::setrlimit(RLIMIT_NOFILE, &usual);
    for (const fs::directory_entry& each : fs::recursive_directory_iterator(root))
        CHECK((each.path().extension() != ".sst" || each.hard_link_count() == 1));
}

TEST_CASE_FIXTURE(disk, "the stored schema is that of the last batch, unless 0.4 has written it") {
    const auto commit_with_schema_3 = [&](u64 index) {
        auto state = rocks::state_machine<versioned_notebook<3>>::open(root + "/state").value();
        REQUIRE(state.commit_batch(transactional::batch(position(index))));
    };
    CHECK_FALSE(open().stored_schema());
    commit_with_schema_3(1);
    CHECK(open().stored_schema() == 3U);
    {
        const auto store = detail::rocksdb_store::open(root + "/state", {}).value();
        std::string later_position(16, '\0');
        later_position[0] = 2;
        REQUIRE(store->database().engine().Put({}, "p", later_position).ok());
    }
    CHECK_FALSE(open().stored_schema());
    commit_with_schema_3(3);
    CHECK(open().stored_schema() == 3U);
}

TEST_CASE_FIXTURE(disk, "an option that cannot work is rejected by name") {
    const auto rejects = [&](const char* name) {
        const error why = stored_notebook::open(root, options).why();
        return why.code == errc::invalid_option && to_string(why).find(name) != std::string::npos;
    };
    options.prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(5));
    SUBCASE("a hash index") {
        rocksdb::BlockBasedTableOptions tables;
        tables.index_type = rocksdb::BlockBasedTableOptions::kHashSearch;
        options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
        CHECK(rejects("index_type"));
        options.prefix_extractor.reset(rocksdb::NewCappedPrefixTransform(5));
        stored_notebook state = open();
        REQUIRE(write(state, 1, {"a", "x"}));
        CHECK(state.flush());
    }
    SUBCASE("a hash memtable") {
        options.memtable_factory.reset(rocksdb::NewHashSkipListRepFactory());
        CHECK(rejects("memtable_factory"));
    }
    SUBCASE("recycled logs") {
        options.recycle_log_file_num = 2;
        if (!rejects("recycle_log_file_num")) {
            stored_notebook state = open();
            CHECK(write(state, 1, {"a", "x"}));
        }
    }
#if ROCKSDB_MAJOR >= 10
    SUBCASE("verified logs") {
        options.track_and_verify_wals = true;
        CHECK(rejects("track_and_verify_wals"));
    }
#endif
}

TEST_CASE_FIXTURE(disk, "a value of another type is an error") {
    stored_notebook state = open();
    REQUIRE(write(state, 1, {"a", "text"}));
    const auto read_number = [](const rocks::transaction& db) { return db.get<u64>("a"); };
    CHECK(state.query(read_number).why().code == errc::incompatible);
}

TEST_CASE_FIXTURE(disk, "the properties of the database can be read") {
    CHECK(open().property("rocksdb.background-errors") == "0");
    CHECK_FALSE(open().property("unknown"));
}

TEST_CASE_FIXTURE(disk, "open rejects a directory in use, a foreign database and unsafe options") {
    auto store = detail::rocksdb_store::open(root, {}).value();
    CHECK(stored_notebook::open(root).why().code == errc::busy);
    REQUIRE(store->database().engine().Put({}, "written without the adapter", "").ok());
    store.reset();
    const error foreign = stored_notebook::open(root).why();
    CHECK(foreign.code == errc::foreign);
    CHECK(to_string(foreign).find("Give the state machine a new directory") != std::string::npos);
    stored_notebook imported = open("new");
    REQUIRE(write(imported, 1, {"written without the adapter", "x"}));
    CHECK(rows_of(imported) == rows{{"written without the adapter", "x"}});
    options.compaction_style = rocksdb::kCompactionStyleFIFO;
    const error why = stored_notebook::open(root, options).why();
    CHECK(to_string(why).find("compaction_style") != std::string::npos);
}

TEST_CASE("the digest of a RocksDB state depends only on its rows") {
    using store = raftkit::detail::rocksdb_store;
    const disk place;
    prng random(1);
    std::map<rows, u64> digests;
    std::map<u64, rows> contents;
    // Each life ends with a flush or a crash, and some keep no digest, like version 0.4.
    for (int life = 0; life < 12; ++life) {
        const bool keeps_digest = life % 3 != 1;
        const auto state = store::open(place.root + "/state", place.options, keeps_digest).value();
        for (int batch = 0; batch < 40; ++batch) {
            for (u64 left = random.below(4); left > 0; --left) {
                const std::string key(random.below(3), 'a'), value(random.below(2), 'a');
                random.below(3) == 0 ? state->transaction().erase(key)
                                     : state->transaction().put(key, value);
            }
            const u64 next = state->database().position().index.value + 1;
            REQUIRE(!state->commit(transactional::batch(position(next))));
            if (!keeps_digest) continue;
            rows now;
            for (const auto& row : state->transaction().scan("", 10)) now[row.key] = row.value;
            REQUIRE(digests.emplace(now, state->digest()).first->second == state->digest());
            REQUIRE((contents.emplace(state->digest(), now).first->second == now));
        }
        if (life % 4 != 3) REQUIRE(!state->database().flush());
    }
    CHECK(digests.size() == 27);
}

TEST_CASE("a query that throws after a failed read leaves the database usable") {
    const disk place;
    stored_notebook state = place.open();
    REQUIRE(write(state, 1, {"key", "not a number"}));
    const auto read = [](const rocks::transaction& db) { return db.get<u64>("key").value(); };
    CHECK_THROWS((void)state.query(read));
    CHECK(write(state, 2, {"key", "more"}));
}

TEST_CASE("the files of RocksDB's info log stay within max_log_file_size") {
    disk place;
    place.options.max_log_file_size = 16 << 10;
    place.options.keep_log_file_num = 2;
    {
        stored_notebook state = place.open();
        for (u64 index = 1; index <= 30; ++index) {
            REQUIRE(write(state, index, {"key", "text"}));
            REQUIRE(state.flush());
        }
    }
    int files = 0;
    for (const auto& file : fs::directory_iterator(place.root + "/state/db")) {
        if (!file.path().filename().string().starts_with("LOG")) continue;
        ++files;
        CHECK(file.file_size() < 48 << 10);  // RocksDB's own logger repeats a header in each file.
    }
    CHECK(files == 2);
}

TEST_CASE("the adapter's info log resumes after it could not create its file") {
    const disk place;
    detail::rocksdb_log_file log(place.root + "/later/LOG", place.options);
    rocksdb::Warn(&log, "lost");
    fs::create_directory(place.root + "/later");
    rocksdb::Warn(&log, "written");
    CHECK(fs::file_size(place.root + "/later/LOG") > 0);
}
