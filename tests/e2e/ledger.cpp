// The service that the fault model is tested with: a list of rows and a map of values, in memory or
// in RocksDB, on a node or in each group of a host. ledger.py runs it, and every argument has the
// form NAME=VALUE. ledger_client.cpp has the clients.
//
//   ledger mode=serve id= directory= peers= listen= status= state=memory|rocksdb groups=
//          snapshot_entries= segment_bytes= memtable_bytes= [join=CLUSTER] [repair=yes]
//          [backup=DIRECTORY] [components=custom] [objects=files] [page_bytes=] [action=WORD,...]
//       Runs a member. If `groups` is 0, it is a single node that serve() starts, and `action` may
//       name a subcommand. See obey() for its standard input.
//       With `components`, see run_custom_node().
//
// In both programs, tls=DIRECTORY enables TLS with the files that examples/tls_directory.hpp
// expects.

#include <fcntl.h>
#include <malloc.h>
#include <rocksdb/table.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <map>
#include <sstream>
#include <thread>
#include <variant>

#include <raftkit/adapters/grpc_network.hpp>
#include <raftkit/adapters/rocksdb.hpp>
#include <raftkit/adapters/tls_serve.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/groups_custom.hpp>
#include <raftkit/node/recover_components.hpp>
#include <raftkit/open_custom.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/remote/serve.hpp>
#include <raftkit/remote/server/flag_values.hpp>
#include <raftkit/remote/status.hpp>
#include <raftkit/replica_set.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/storage/byte_log.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed/cow.hpp>

#include "../support/directory_objects.hpp"
#include "../support/sqlite_log.hpp"
#include "../support/sqlite_objects.hpp"
#include "ledger.hpp"

using namespace raftkit;
using namespace ledger_programs;

namespace {

std::atomic<bool> apply_is_blocked{false};

// ---- the service ----

u64 checked_id(const row& stored) { return stored.text == text_of(stored.id) ? stored.id : 0; }

row row_of(const append& request, const command& entry) {
    row added = request.added;
    if (request.lifetime_s != 0) added.expires = entry.now + seconds(request.lifetime_s);
    return added;
}
// The delay lets one timer delete several rows.
instant deletion_time(const row& oldest) {
    return oldest.expires == never ? never : oldest.expires + milliseconds(500);
}

struct memory_ledger {
    using command_set = api::command_set;
    struct state {
        std::vector<u64> expired;
        std::vector<row> rows;
        typed::cow_map<u64, std::string> values;
    };
    state now;

    u64 apply(const append& request, const command& entry) {
        apply_is_blocked.wait(true);
        now.rows.push_back(row_of(request, entry));
        return answer(length{});
    }
    static bool frees_space(const erase_oldest&) noexcept { return true; }
    u64 apply(const erase_oldest&) {
        now.expired.push_back(checked_id(now.rows.at(0)));
        now.rows.erase(now.rows.begin());
        return now.expired.size();
    }
    void apply(const put_value& request) {
        now.values.insert_or_assign(request.key, request.value);
    }
    static bool frees_space(const erase_values&) noexcept { return true; }
    void apply(const erase_values& request) {
        for (u64 key = request.first; key < request.end; ++key) now.values.erase(key);
    }
    instant next_due() const { return now.rows.empty() ? never : deletion_time(now.rows.front()); }
    void on_due(const command& entry) {
        auto oldest = now.rows.begin();
        for (; oldest != now.rows.end() && oldest->expires <= entry.now; ++oldest)
            now.expired.push_back(checked_id(*oldest));
        now.rows.erase(now.rows.begin(), oldest);
    }
    u64 answer(const length&) const { return now.expired.size() + now.rows.size(); }
    page answer(const read_page& query) const {
        page found{number("id"), now.expired.size(), {}};
        const u64 end = std::min(answer(length{}), query.from + page::rows_max);
        for (u64 at = query.from; at < end; ++at) {
            found.ids.push_back(at < found.expired ? now.expired[at]
                                                   : checked_id(now.rows[at - found.expired]));
        }
        return found;
    }
    page answer(const find_values& query) const {
        page found{number("id"), 0, {}};
        for (u64 key = query.first; key < query.end; ++key) {
            if (now.values.contains(key) && now.values.at(key) == value_of(key))
                found.ids.push_back(key);
        }
        return found;
    }
    state snapshot() const { return now; }
    void restore(state&& saved) { now = std::move(saved); }
};

struct rocksdb_logic {
    using command_set = api::command_set;

    static u64 count_expired(const rocks::transaction& db) {
        return db.get<u64>("expired").value_or(0);
    }
    static std::optional<row> oldest_row(const rocks::transaction& db) {
        return db.get<row>(rocks::key("row/", count_expired(db)));
    }
    static u64 expire(rocks::transaction& db, const row& oldest) {
        const u64 position = count_expired(db);
        db.put(rocks::key("row/", position), row{checked_id(oldest), {}, {}});
        db.put("expired", position + 1);
        return position + 1;
    }
    static u64 apply(rocks::transaction& db, const append& request, const command& entry) {
        apply_is_blocked.wait(true);
        const u64 position = answer(db, length{});
        const row added = row_of(request, entry);
        db.put(rocks::key("row/", position), added);
        db.put("length", position + 1);
        if (deletion_time(added) < next_due(db)) db.put("due", deletion_time(added));
        return position + 1;
    }
    static bool frees_space(const erase_oldest&) noexcept { return true; }
    static u64 apply(rocks::transaction& db, const erase_oldest&) {
        return expire(db, oldest_row(db).value());
    }
    static void apply(rocks::transaction& db, const put_value& request) {
        db.put(rocks::key("value/", request.key), request.value);
    }
    static bool frees_space(const erase_values&) noexcept { return true; }
    static void apply(rocks::transaction& db, const erase_values& request) {
        for (u64 key = request.first; key < request.end; ++key) db.erase(rocks::key("value/", key));
    }
    static instant next_due(const rocks::transaction& db) {
        return db.get<instant>("due").value_or(never);
    }
    static void on_due(rocks::transaction& db, const command& entry) {
        std::optional<row> oldest = oldest_row(db);
        for (; oldest && oldest->expires <= entry.now; oldest = oldest_row(db)) expire(db, *oldest);
        db.put("due", oldest ? deletion_time(*oldest) : never);
    }
    static u64 answer(const rocks::transaction& db, const length&) {
        return db.get<u64>("length").value_or(0);
    }
    static page answer(const rocks::transaction& db, const read_page& query) {
        page found{number("id"), count_expired(db), {}};
        for (const auto& each :
             db.scan<row>("row/", page::rows_max, rocks::key("row/", query.from))) {
            const bool has_expired = query.from + found.ids.size() < found.expired;
            found.ids.push_back(has_expired ? each.value.id : checked_id(each.value));
        }
        return found;
    }
    static page answer(const rocks::transaction& db, const find_values& query) {
        page found{number("id"), 0, {}};
        for (u64 key = query.first; key < query.end; ++key) {
            if (db.get(rocks::key("value/", key)) == value_of(key)) found.ids.push_back(key);
        }
        return found;
    }
};
using rocksdb_ledger = rocks::state_machine<rocksdb_logic>;

// ---- a member ----

// The next two policies are the defaults if `snapshot_entries` is 0. Otherwise a member saves a
// snapshot after that many entries, and keeps no entry that the snapshot covers.
struct ledger_trigger {
    trigger::entries entries;
    trigger::standard standard{};

    trigger_verdict due(const growth& since, instant now) noexcept {
        return entries.count != 0 ? entries.due(since, now) : standard.due(since, now);
    }
    instant wake_at(const growth& since) const noexcept {
        return entries.count != 0 ? never : standard.wake_at(since);
    }
};
struct ledger_compaction {
    bool is_standard = number("snapshot_entries") == 0;

    index_t keep_from(const log_shape& log) const noexcept {
        return is_standard ? compaction::standard{}.keep_from(log)
                           : compaction::to_snapshot{}.keep_from(log);
    }
};

u64 snapshot_free_min() { return 4 * number("segment_bytes"); }

// Creates the state machine, and opens it as a group of a host.
template <class Ledger>
struct opener {
    using service = exactly_once<Ledger>;

    static std::string state_directory(u64 group) {
        return arguments.at("directory") + "/state-" + std::to_string(group);
    }
    static result<Ledger> open_state(u64 group) {
        if constexpr (std::is_same_v<Ledger, memory_ledger>) {
            return Ledger{};
        } else {
            rocksdb::Options tuning;
            tuning.write_buffer_size = number("memtable_bytes");
            tuning.compression = rocksdb::kNoCompression;
            tuning.max_file_opening_threads = 1;
            // The soak test reaches these limits while it warms up.
            tuning.max_manifest_file_size = 32 << 10;
            tuning.max_log_file_size = 64 << 10;
            tuning.keep_log_file_num = 2;
            rocksdb::BlockBasedTableOptions tables;
            tables.block_cache = rocksdb::NewLRUCache(256 << 10);
            tuning.table_factory.reset(rocksdb::NewBlockBasedTableFactory(tables));
            return Ledger::open(state_directory(group), tuning);
        }
    }

    result<replicated<service>> operator()(group_host& host, const group_options& options) const {
        result<Ledger> state = open_state(options.id);
        if (!state) return state.why();
        const auto open_with = [&](auto... more) {
            return host.open<service>(options.with(ledger_trigger{{number("snapshot_entries")}},
                                                   ledger_compaction{}, more...),
                                      service(std::move(*state)));
        };
        return arguments.contains("repair") ? open_with(corruption::repair{}) : open_with();
    }
    void discard(u64 group) const { std::filesystem::remove_all(state_directory(group)); }
};

// Injects the faults that arise inside an application, and confirms each line with "ok".
// "measure heap" returns free memory to the system, and prints the number of allocated bytes before
// that word. "stop" returns, so that the member shuts down cleanly.
void obey() {
    std::vector<int> hoard;
    for (std::string line; std::getline(std::cin, line); std::cout << "ok" << std::endl) {
        if (line == "stop") return;
        if (line == "block apply" || line == "unblock apply") {
            apply_is_blocked = line == "block apply";
            apply_is_blocked.notify_all();
        } else if (line == "measure heap") {
            malloc_trim(0);
            const auto heap = mallinfo2();
            std::cout << heap.uordblks + heap.hblkhd << ' ';
        } else if (line == "take descriptors") {
            for (int fd = 0; (fd = fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)) >= 0;)
                hoard.push_back(fd);
        } else {
            RAFTKIT_ASSERT(line == "release descriptors");
            for (const int fd : std::exchange(hoard, {})) close(fd);
        }
    }
    std::_Exit(0);  // The test is gone, and may have left a fault that would block a shutdown.
}

void configure(host_options& options, wal_options& log) {
    options.self(number("id")).data_in(arguments.at("directory"));
    std::istringstream peers(arguments.at("peers"));
    for (std::string address; std::getline(peers, address, ',');)
        options.addresses.emplace_back(node_id{options.addresses.size() + 1}, address);
    log.segment_bytes = number("segment_bytes");
    options.storage = &log;
    options.node.snapshot_free_min = snapshot_free_min();
}

remote::command_options command_port() {
    return {.listen = arguments.at("listen"), .tls = certificates().remote};
}

void serve_operators(auto& host) {
    const auto status = or_exit(remote::serve_status(host, arguments.at("status")));
    const auto admin = or_exit(remote::serve_admin(host));
    std::cout << "serving" << std::endl;
    obey();
}

// Returns the command line of serve(). The sizes are those of configure().
std::vector<std::string> flags_of_node() {
    std::vector<std::string> words = split("ledger," + arguments["action"]);
    std::string members;
    u64 id = 0;
    for (const std::string& address : split(arguments.at("peers")))
        members += "," + std::to_string(++id) + "=" + address;
    words.insert(words.end(), {"--cluster=" + members.substr(1), "--log=problems",
                               "--snapshot-free-min=" + std::to_string(snapshot_free_min())});
    for (const auto& [name, flag] :
         std::map<std::string, std::string>{{"id", "id"},
                                            {"directory", "data"},
                                            {"listen", "client"},
                                            {"status", "status"},
                                            {"backup", "begin-with"},
                                            {"segment_bytes", "segment-bytes"},
                                            {"snapshot_entries", "trigger-entries"},
                                            {"tls", "tls"}}) {
        if (arguments.contains(name)) words.push_back("--" + flag + "=" + arguments.at(name));
    }
    if (arguments.contains("join"))
        words.push_back("--join=" + remote::identity_text(number("join")));
    return words;
}

ledger_trigger node_trigger;  // A flag that the application adds sets it.

// Exits with the status of serve().
template <class Ledger>
[[noreturn]] void serve_node(auto components) {
    using service = exactly_once<Ledger>;
    serve_options<service> options;
#ifdef EXAMPLES_TLS
    options.tls = tls::for_serve;
#endif
    options.flags = {
        {"trigger-entries", "N", "the count of trigger::entries", [](const std::string& text) {
             return server_main::take_number(text, 0, server_main::no_limit,
                                             node_trigger.entries.count);
         }}};
    options.machine = [](const open_options& /*node*/) { return opener<Ledger>::open_state(1); };
    options.started = [](replicated<service>& /*node*/) {
        std::cout << "serving" << std::endl;
        std::thread([] {
            obey();
            kill(getpid(), SIGTERM);
        }).detach();
    };
    std::vector<std::string> words = flags_of_node();
    std::vector<char*> pointers(words.size());
    std::ranges::transform(words, pointers.begin(), [](std::string& each) { return each.data(); });
    const int status =
        serve<service, api>(static_cast<int>(words.size()), pointers.data(), options, components);
    (void)std::fflush(stdout);
    std::_Exit(status);  // obey() may still wait for input.
}

template <class Ledger>
void run_node() {
    const auto policies = [](auto... more) {
        return [more...](const open_options& /*node*/) {
            return std::tuple(node_trigger, ledger_compaction{}, more...);
        };
    };
    if (arguments.contains("repair")) serve_node<Ledger>(policies(corruption::repair{}));
    serve_node<Ledger>(policies());
}

// The object client that the arguments select. A type for each would compile the node twice.
struct chosen_objects {
    static result<chosen_objects> open(const std::string& directory) {
        const auto wrap = [](auto opened) -> result<chosen_objects> {
            if (!opened) return opened.why();
            return chosen_objects{std::move(*opened)};
        };
        return arguments.contains("objects") && arguments.at("objects") == "files"
                   ? wrap(testing_support::directory_objects::open(directory))
                   : wrap(testing_support::sqlite_objects::open(directory));
    }
    result<void> put(const std::string& name, byte_span bytes) {
        return std::visit([&](auto& each) { return each.put(name, bytes); }, client);
    }
    result<u64> get(const std::string& name, u64 offset, mutable_byte_span into) {
        return std::visit([&](auto& each) { return each.get(name, offset, into); }, client);
    }
    result<std::vector<std::string>> list(const std::string& prefix, const std::string& after) {
        return std::visit([&](auto& each) { return each.list(prefix, after); }, client);
    }
    result<void> erase(const std::string& name) {
        return std::visit([&](auto& each) { return each.erase(name); }, client);
    }
    result<u64> free_bytes() {
        return std::visit([](auto& each) { return each.free_bytes(); }, client);
    }

    std::variant<testing_support::sqlite_objects, testing_support::directory_objects> client;
};

// Runs a node with its state in memory, its log in SQLite, its snapshots in objects, and gRPC
// between the members. It always has corruption::repair, because each set of policies compiles a
// whole node.
void run_custom_node() {
    grpc_network::options channels{grpc::InsecureChannelCredentials()};
    channels.arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // Ignores $http_proxy.
    grpc_network::service raft(channels);
    grpc::ServerBuilder builder;
    grpc_network::listener port(builder, grpc::InsecureServerCredentials());
    const auto server = builder.RegisterService(&raft).BuildAndStart();
    RAFTKIT_ASSERT(server != nullptr);
    or_exit(port.start(split(arguments.at("peers")).at(number("id") - 1)));

    using testing_support::sqlite_log;
    if (arguments.contains("page_bytes"))
        testing_support::sqlite_database::page_bytes = number("page_bytes");
    const auto combine = [&](sqlite_log log, chosen_objects objects) {
        return std::tuple(byte_log::threaded(std::move(log)), object_snapshots(std::move(objects)),
                          raft.network(), node_trigger, ledger_compaction{}, corruption::repair{});
    };
    using components = std::invoke_result_t<decltype(combine), sqlite_log, chosen_objects>;
    serve_node<memory_ledger>([&](const open_options& node) -> result<components> {
        result<sqlite_log> log = sqlite_log::open(node.directory);
        if (!log) return log.why();
        result<chosen_objects> objects = chosen_objects::open(node.directory);
        if (!objects) return objects.why();
        return combine(std::move(*log), std::move(*objects));
    });
}

template <class Ledger>
void run_host() {
    wal_options log;
    host_options options;
    configure(options, log);
    options.spread_leaders = false;  // Only a fault or the test moves leadership.
    hosting::replica_set<exactly_once<Ledger>, opener<Ledger>> replicas;
    or_exit(arguments.contains("tls") ? replicas.start(certificates().secure(options))
                                      : replicas.start(options));
    if (!arguments.contains("join") && replicas.host().groups().empty()) {
        for (u64 group = 1; group <= number("groups"); ++group) {
            group_options founded(group);
            if (arguments.contains("backup")) {
                founded.members({1}).begin_with =
                    arguments.at("backup") + '/' + std::to_string(group);
            } else {
                founded.members({1, 2, 3});
            }
            or_exit(replicas.open(founded));
        }
    }
    replicas.serve_with(or_exit(remote::command_server<api>::start(command_port())));
    serve_operators(replicas.host());
}

template <class Ledger>
void run_member() {
    number("groups") == 0 ? run_node<Ledger>() : run_host<Ledger>();
}

}  // namespace

int main(int argc, char** argv) {
    read_arguments(argc, argv);
    if (arguments.contains("components"))
        run_custom_node();
    else
        arguments.at("state") == "memory" ? run_member<memory_ledger>()
                                          : run_member<rocksdb_ledger>();
}
