// Measures a state machine on RocksDB against bare RocksDB and a plain TCP copy. Each round builds
// a new state. Compression and compaction are off, so that the set of files is reproducible.
//
//   rocksdb_state --mb 500 --commands 200000 --rounds 3 --directory .
//
// `--mb 0` skips the snapshots, and `--commands 0` skips the throughput.

#include <rocksdb/utilities/checkpoint.h>

#include <latch>
#include <thread>

#include <raftkit/adapters/rocksdb.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>

#include "support/bulk_probe.hpp"
#include "support/process_counters.hpp"

using namespace raftkit;
using bench::better;
using bench::now_ns;

namespace {

constexpr duration timeout = seconds(600);
constexpr u64 in_flight = 256, sessions = 10'000, rows_per_mb = 250;

struct put {
    u64 key;
    std::string value = std::string(128, 'v');
};
struct add_megabyte {
    u64 number;
};

std::string scattered_key(u64 number) { return rocks::key("k", number * 0x9e37'79b9'7f4a'7c15); }
void generate_megabyte(u64 number, const auto& store) {
    prng random(number);
    std::vector<u64> value(1'000'000 / rows_per_mb / sizeof(u64));
    for (u64 row = 0; row < rows_per_mb; ++row) {
        for (u64& word : value) word = random.next();
        store(rocks::key("bulk", number, row), as_text(std::as_bytes(std::span(value))));
    }
}

struct table {
    using command_set = typed::commands<typed::id<1, put>, typed::id<2, add_megabyte>>;
    static void apply(rocks::transaction& db, const put& request) {
        db.put(scattered_key(request.key), request.value);
    }
    static void apply(rocks::transaction& db, const add_megabyte& request) {
        generate_megabyte(request.number, [&](const auto& key, auto value) { db.put(key, value); });
    }
};
using stored_table = rocks::state_machine<table>;

rocksdb::Options tuning() {
    rocksdb::Options options;
    options.create_if_missing = options.disable_auto_compactions = true;
    options.compression = rocksdb::kNoCompression;
    return options;
}

// RocksDB with its own write-ahead log.
class bare_database {
public:
    explicit bare_database(const std::string& directory) {
#if ROCKSDB_MAJOR >= 10
        require(rocksdb::DB::Open(tuning(), directory, &db_));
#else
        rocksdb::DB* opened = nullptr;
        require(rocksdb::DB::Open(tuning(), directory, &opened));
        db_.reset(opened);
#endif
    }
    ~bare_database() { require(db_->Flush({})); }

    void write(u64 first, u64 count) {
        rocksdb::WriteBatch batch;
        for (put row{first}; row.key < first + count; ++row.key)
            require(batch.Put('d' + scattered_key(row.key), row.value));
        sync(batch);
    }
    void grow(u64 megabytes) {
        for (u64 number = 0; number < megabytes; ++number) {
            rocksdb::WriteBatch batch;
            generate_megabyte(
                number, [&](const auto& key, auto value) { require(batch.Put('d' + key, value)); });
            sync(batch);
        }
    }
    void checkpoint(const std::string& directory) {
        rocksdb::Checkpoint* created = nullptr;
        require(rocksdb::Checkpoint::Create(db_.get(), &created));
        require(std::unique_ptr<rocksdb::Checkpoint>(created)->CreateCheckpoint(directory));
    }

private:
    static void require(const rocksdb::Status& status) {
        if (!status.ok()) bench::bulk::demand(false, status.ToString().c_str());
    }
    void sync(rocksdb::WriteBatch& batch) {
        rocksdb::WriteOptions options;
        options.sync = true;
        require(db_->Write(options, &batch));
    }
    std::unique_ptr<rocksdb::DB> db_;
};

open_options options_of(const std::string& directory, u64 id) {
    const tcp_socket unused = listen_tcp(*parse_address("127.0.0.1:0")).value();
    open_options options;
    options.self(id).member(id, text_of(*local_address(unused)));
    options.data_in(directory).log = false;
    return options;
}
stored_table state_of(const open_options& options) {
    return stored_table::open(options.directory + "/state", tuning()).value();
}
// The log keeps nothing that a snapshot covers, so a lagging member needs the snapshot.
replicated<stored_table> start(open_options options) {
    options.node.snapshot_fallback = false;
    const auto policies = options.with(trigger::manual{}, compaction::to_snapshot{});
    return open<stored_table>(policies, state_of(options)).value();
}

double ms_of(const auto& work) {
    const i64 began = now_ns();
    work();
    return static_cast<double>(now_ns() - began) / 1e6;
}
// Returns the largest result of `sample`, which another thread calls repeatedly during `work`.
double peak_during(const auto& work, const auto& sample) {
    double peak = 0;
    std::atomic<bool> done{false};
    std::thread sampler([&] {
        for (u64 count = 0; count == 0 || !done; ++count) peak = std::max(peak, sample(count));
    });
    work();
    done = true;
    sampler.join();
    return peak;
}
void wait_until(const auto& condition) {
    const instant deadline = monotonic_now() + timeout;
    for (; !condition(); usleep(1000)) bench::bulk::demand(monotonic_now() < deadline, "timed out");
}

std::vector<bench::figure> figures;
// Adds one round to a figure.
void add(const bench::figure& round) {
    for (bench::figure& known : figures) {
        if (known.name != round.name || known.metric != round.metric) continue;
        known.measured.rounds.push_back(round.measured.rounds[0]);
        for (const double value : round.baseline.rounds) known.baseline.rounds.push_back(value);
        return;
    }
    figures.push_back(round);
}

class snapshot_round {
public:
    snapshot_round(const std::string& parent, u64 megabytes)
        : scratch_(parent), megabytes_(megabytes), leader_(start(first_)) {}

    void run() {
        grow(megabytes_);
        restart();
        first_snapshot();
        install();
        incremental_install();
        elections();
        stalls();
    }

private:
    void report(const char* metric, double value, bench::series baseline = {},
                std::optional<double> target = {}, better direction = better::lower) const {
        add({std::to_string(megabytes_) + " MB",
             metric,
             direction,
             {"raftkit", {value}},
             std::move(baseline),
             target});
    }
    void grow(u64 megabytes) {
        while (megabytes-- > 0) leader_->execute(add_megabyte{grown_++}, timeout).value();
    }
    void snapshot() { saved_ = leader_->snapshot(timeout).value().at.index; }
    double longest_write_during(const auto& work) {
        return peak_during(work, [&](u64 key) {
            return ms_of([&] { leader_->execute(put{key}, timeout).value(); });
        });
    }
    double sum_over_tables(const auto& measure) const {
        double sum = 0;
        for (const auto& file : std::filesystem::directory_iterator(database_))
            if (file.path().extension() == ".sst") sum += measure(file);
        return sum;
    }
    double table_mb() const {
        return sum_over_tables([](auto& file) { return double(file.file_size()) / 1e6; });
    }
    static double evict(const std::filesystem::path& path) {
        bench::bulk::forget_pages(posix_files().open(path, {}).value().fd());
        return 0;
    }
    void evict_tables() const { sum_over_tables(evict); }
    void await_install() {
        wait_until([&] { return member_->status().applied >= saved_; });
        wait_until([&] { return member_->status().snapshots_installed == 1; });
    }

    void restart() {
        leader_.reset();
        leader_ = start(first_);
        leader_->read([](const stored_table&) {}, timeout).value();
    }
    void first_snapshot() {
        const double idle = bench::heap_mb();
        const auto heap = [](u64) { return usleep(5000), bench::heap_mb(); };
        report("heap MB for a full snapshot", peak_during([&] { snapshot(); }, heap) - idle);

        leader_.reset();
        std::optional<bare_database> bare;
        const double bare_ms = ms_of([&] { bare.emplace(database_); });
        const double bare_heap = bench::heap_mb();
        bare.reset();
        report("restart ms beyond RocksDB's", ms_of([&] { restart(); }) - bare_ms);
        report("heap MB beyond RocksDB's", bench::heap_mb() - bare_heap);
    }

    void install() {
        second_.join(leader_->status().cluster, second_.addresses[0].second);
        member_ = start(second_);
        double copy_s = 0, install_s = 0;
        evict_tables();
        longest_write_during([&] {
            copy_s = sum_over_tables([&](auto& file) {
                const std::string to = scratch_.path() / file.path().filename();
                return double(file.file_size()) / 1e6 / bench::bulk::ship(file.path(), to, false);
            });
        });
        // The copies stay cached until here, as installed files do.
        sum_over_tables(
            [&](auto& file) { return evict(scratch_.path() / file.path().filename()); });
        evict_tables();
        const double size = table_mb(), written = bench::io_counter("write_bytes");
        longest_write_during([&] {
            install_s = 1e-3 * ms_of([&] {
                            leader_->add_learner(node_id{2}, second_.listen, timeout).value();
                            await_install();
                        });
        });
        report("install MB/s", size / install_s, {"TCP copy", {size / copy_s}}, 0.8,
               better::higher);
        report("MB written by an install", (bench::io_counter("write_bytes") - written) / 1e6,
               {"state", {size}});
    }

    void incremental_install() {
        member_.reset();
        const double shared = table_mb();
        restart();  // The leader may still be keeping its log for the previous transfer.
        grow((megabytes_ + 18) / 19);
        double moved = 0;
        wait_until([&] {  // The log prepares its next segment in the background.
            usleep(300'000);
            const double earlier = std::exchange(moved, bench::bytes_moved_outside("rocksdb:"));
            return moved - earlier < 100'000;
        });
        snapshot();
        report("MB of I/O for a snapshot", (bench::bytes_moved_outside("rocksdb:") - moved) / 1e6,
               {"new files", {table_mb() - shared}}, 2.2);
        member_ = start(second_);
        await_install();
        report("% sent if 5% is missing", bench::tcp_bytes_received() / 1e4 / table_mb(), {}, 7);
    }

    void elections() {
        leader_->promote_learner(node_id{2}, timeout).value();
        grow(unflushed_mb_);
        const term_t before = leader_->status().term;
        longest_write_during([&] {
            snapshot();
            (void)member_->snapshot(timeout).value();
        });
        report("elections", double(leader_->status().term.value - before.value), {}, 0);
        leader_->remove_member(node_id{2}, timeout).value();
        member_.reset();
    }

    void stalls() {
        std::array<double, 3> longest{};
        for (double& stall : longest) {
            grow(unflushed_mb_);
            stall = longest_write_during([&] { snapshot(); });
        }
        leader_.reset();
        bare_database bare(database_);
        for (const double stall : longest) {
            bare.grow(unflushed_mb_);
            const double bare_stall =
                peak_during([&] { bare.checkpoint(scratch_.path() + "/checkpoint"); },
                            [&](u64 key) { return ms_of([&] { bare.write(key, 1); }); });
            report("longest write ms", stall, {"RocksDB", {bare_stall}}, 1.5);
            scratch_.clear("/checkpoint");
        }
    }

    bench::scratch scratch_;
    u64 megabytes_, unflushed_mb_ = std::min<u64>(megabytes_, 32), grown_ = 0;
    open_options first_ = options_of(scratch_.path() + "/1", 1);
    open_options second_ = options_of(scratch_.path() + "/2", 2);
    std::string database_ = first_.directory + "/state/db";
    std::optional<replicated<stored_table>> leader_, member_;
    index_t saved_;
};

// Keeps 256 commands in flight. With exactly_once, they rotate through 10,000 sessions.
template <class Machine>
class pipeline {
public:
    explicit pipeline(const open_options& options)
        : node_(open<Machine>(options, Machine(state_of(options))).value()) {}

    double run_ms(u64 commands) {
        node_.execute(put{0}, timeout).value();
        if constexpr (has_sessions) {
            wait_until([&] { return node_.status().keyed; });
            until_ = node_.latest_until();
        }
        return ms_of([&] {
            for (u64 client = 0; client < in_flight; ++client) send(commands);
            stopped_.wait();
        });
    }

private:
    static constexpr bool has_sessions = !std::is_same_v<Machine, stored_table>;

    void send(u64 commands) {
        const u64 key = sent_++;
        if (key >= commands) return stopped_.count_down();
        const auto next = [this, commands](result<void> reply) {
            reply.value();
            send(commands);
        };
        if constexpr (has_sessions) {
            const std::string session = scattered_key(key % sessions);
            const u64 number = key / sessions + 1;
            node_.execute_once({session, number, number, until_}, put{key}, timeout, next);
        } else {
            node_.execute(put{key}, timeout, next);
        }
    }

    std::atomic<u64> sent_{0};
    std::latch stopped_{in_flight};
    instant until_;
    replicated<Machine> node_;
};

void throughput_round(const std::string& parent, u64 commands) {
    const bench::scratch scratch(parent);
    std::optional<bare_database> bare(scratch.path() + "/bare");
    const double bare_ms = ms_of([&] {
        for (u64 first = 0; first < commands; first += in_flight) bare->write(first, in_flight);
    });
    bare.reset();
    const auto measure = [&]<class Machine>(std::type_identity<Machine>, const std::string& name,
                                            double target) {
        const open_options options = options_of(scratch.path() + '/' + name, 1);
        const double ms = pipeline<Machine>(options).run_ms(commands);
        add({name,
             "commands/s",
             better::higher,
             {"raftkit", {double(commands) * 1e3 / ms}},
             {"RocksDB", {double(commands) * 1e3 / bare_ms}},
             target});
    };
    measure(std::type_identity<stored_table>(), "plain", 0.8);
    measure(std::type_identity<exactly_once<stored_table>>(), "exactly_once", 0.6);
}

}  // namespace

int main(int argc, char** argv) {
    bench::arguments given(argc, argv);
    const auto megabytes = static_cast<u64>(given.number("--mb", 500));
    const auto commands = static_cast<u64>(given.number("--commands", 200'000));
    const auto rounds = static_cast<unsigned>(given.number("--rounds", 3));
    const std::string directory = given.text("--directory", ".");
    if (!given.all_known() || !bench::within("--rounds", {rounds}, 1, 1000)) return 2;
    bench::print_machine();
    for (unsigned round = 0; round < rounds; ++round) {
        if (megabytes > 0) snapshot_round(directory, megabytes).run();
        if (commands > 0) throughput_round(directory, commands);
    }
    for (const bench::figure& figure : figures) {
        std::printf("%s, %s: %.1f\n", figure.name.c_str(), figure.metric.c_str(),
                    bench::middle_of(figure.measured.rounds));
        bench::print_and_record(figure);
    }
}
