// The service that the fault model is tested with: a list of rows in memory or in RocksDB, on a
// node or in each group of a host. ledger.py runs it, and every argument has the form NAME=VALUE.
//
//   ledger mode=serve id= directory= peers= listen= status= state=memory|rocksdb groups=
//          snapshot_entries= [join=CLUSTER] [repair=yes]
//       Runs a member, which is a single node if `groups` is 0. See obey() for its standard input.
//   ledger mode=load servers= groups= first= padding=
//       Appends rows and reads the length until its standard input ends, and prints every call.
//   ledger mode=list servers= group=
//       Prints a line for each page of rows: the member that answered, and the ids of the rows.

#include <fcntl.h>
#include <poll.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <iostream>
#include <map>
#include <sstream>

#include <raftkit/adapters/rocksdb.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/remote/status.hpp>
#include <raftkit/replica_set.hpp>

using namespace raftkit;

namespace {

std::map<std::string, std::string> arguments;
std::atomic<bool> apply_is_blocked{false};

u64 number(const std::string& name) { return std::stoull(arguments.at(name)); }

// ---- the service ----

struct row {
    u64 id;
    std::string text;
};
struct append {
    using reply = u64;  // The new length.
    row added;
    std::string padding;  // Takes space only in the log.
};
struct length {
    using reply = u64;
};
struct page {
    static constexpr u64 rows_max = 2000;
    u64 member;
    std::vector<u64> ids;  // A row whose text is wrong has the id 0.
};
struct read_page {
    using reply = page;
    u64 from;
};
struct ledger_api {
    static constexpr std::string_view service_name = "ledger";
    using command_set = typed::commands<typed::id<1, append>>;
    using query_set = remote::queries<typed::id<1, length>, typed::id<2, read_page>>;
};

// The text starts with a marker, by which a test finds the row in a file.
std::string text_of(u64 id) {
    return "<row " + std::to_string(id) + '>' + std::string(600, static_cast<char>('a' + id % 26));
}
u64 checked_id(const row& stored) { return stored.text == text_of(stored.id) ? stored.id : 0; }

struct memory_ledger {
    using command_set = ledger_api::command_set;
    std::vector<row> rows;

    u64 apply(const append& request) {
        apply_is_blocked.wait(true);
        rows.push_back(request.added);
        return rows.size();
    }
    u64 answer(const length&) const { return rows.size(); }
    page answer(const read_page& query) const {
        page found{number("id"), {}};
        for (u64 at = query.from; at < rows.size() && found.ids.size() < page::rows_max; ++at)
            found.ids.push_back(checked_id(rows[at]));
        return found;
    }
    std::vector<row> snapshot() const { return rows; }
    void restore(std::vector<row>&& saved) { rows = std::move(saved); }
};

struct rocksdb_logic {
    using command_set = ledger_api::command_set;

    static u64 apply(rocks::transaction& db, const append& request) {
        apply_is_blocked.wait(true);
        const u64 position = answer(db, length{});
        db.put(rocks::key("row/", position), request.added);
        db.put("length", position + 1);
        return position + 1;
    }
    static u64 answer(const rocks::transaction& db, const length&) {
        return db.get<u64>("length").value_or(0);
    }
    static page answer(const rocks::transaction& db, const read_page& query) {
        page found{number("id"), {}};
        for (const auto& each :
             db.scan<row>("row/", page::rows_max, rocks::key("row/", query.from)))
            found.ids.push_back(checked_id(each.value));
        return found;
    }
};
using rocksdb_ledger = rocks::state_machine<rocksdb_logic>;

// ---- a member ----

// Creates the state machine and chooses the policies, for a node or for a group of a host.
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
            tuning.write_buffer_size = 64 << 10;  // Every fault then meets flushes and compactions.
            tuning.compression = rocksdb::kNoCompression;
            tuning.max_file_opening_threads = 1;
            return Ledger::open(state_directory(group), tuning);
        }
    }
    static result<replicated<service>> open_replica(u64 group, auto options, auto open_with) {
        result<Ledger> state = open_state(group);
        if (!state) return state.why();
        const trigger::entries trigger{number("snapshot_entries")};
        service machine(std::move(*state));
        if (arguments.contains("repair")) {
            return open_with(options.with(trigger, compaction::to_snapshot{}, corruption::repair{}),
                             std::move(machine));
        }
        return open_with(options.with(trigger, compaction::to_snapshot{}), std::move(machine));
    }

    result<replicated<service>> operator()(group_host& host, const group_options& options) const {
        return open_replica(options.id, options, [&](auto chosen, service machine) {
            return host.open<service>(std::move(chosen), std::move(machine));
        });
    }
    void discard(u64 group) const { std::filesystem::remove_all(state_directory(group)); }
};

// Injects the faults that arise inside an application, and confirms each line with "ok".
void obey() {
    std::vector<int> hoard;
    for (std::string line; std::getline(std::cin, line); std::cout << "ok" << std::endl) {
        if (line == "block apply" || line == "unblock apply") {
            apply_is_blocked = line == "block apply";
            apply_is_blocked.notify_all();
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

template <class Value>
Value or_exit(result<Value> outcome) {
    if (!outcome) {
        std::cerr << "ledger: " << to_string(outcome.why()) << '\n';
        std::_Exit(1);
    }
    if constexpr (!std::is_void_v<Value>) return std::move(*outcome);
}

// Sets the options that a node and a host have in common. The sizes are small, so that a few
// hundred commands fill segments, snapshots and disks.
void configure(auto& options, wal_options& log) {
    options.self(number("id")).data_in(arguments.at("directory"));
    std::istringstream peers(arguments.at("peers"));
    for (std::string address; std::getline(peers, address, ',');)
        options.addresses.emplace_back(node_id{options.addresses.size() + 1}, address);
    log.segment_bytes = 64 << 10;
    options.storage = &log;
    options.node.snapshot_free_min = 256 << 10;
}

void serve_operators(auto& node_or_host) {
    const auto status = or_exit(remote::serve_status(node_or_host, arguments.at("status")));
    const auto admin = or_exit(remote::serve_admin(node_or_host));
    std::cout << "serving" << std::endl;
    obey();
}

template <class Ledger>
void run_node() {
    using service = exactly_once<Ledger>;
    wal_options log;
    open_options options;
    configure(options, log);
    if (arguments.contains("join")) options.node.who.cluster = number("join");
    auto node = or_exit(opener<Ledger>::open_replica(1, options, [](auto chosen, service machine) {
        return raftkit::open<service>(std::move(chosen), std::move(machine));
    }));
    const auto commands = or_exit(remote::serve_commands<ledger_api>(node, arguments.at("listen")));
    serve_operators(node);
}

template <class Ledger>
void run_host() {
    wal_options log;
    host_options options;
    configure(options, log);
    options.spread_leaders = false;  // Only a fault or the test moves leadership.
    hosting::replica_set<exactly_once<Ledger>, opener<Ledger>> replicas;
    or_exit(replicas.start(options));
    if (!arguments.contains("join") && replicas.host().groups().empty()) {
        for (u64 group = 1; group <= number("groups"); ++group)
            or_exit(replicas.open(group_options(group).members({1, 2, 3})));
    }
    replicas.serve_with(
        or_exit(remote::command_server<ledger_api>::start({.listen = arguments.at("listen")})));
    serve_operators(replicas.host());
}

template <class Ledger>
void run_member() {
    number("groups") == 0 ? run_node<Ledger>() : run_host<Ledger>();
}

// ---- the clients ----

using ledger_client = remote::client<ledger_api>;

void print_line(const std::string& line) {
    std::puts(line.c_str());
    std::fflush(stdout);
}

// Prints "ID append|length GROUP" before a call, and "ID OUTCOME REPLY_OR_ERROR" after it.
void record_call(ledger_client& client, u64 group, u64 id, const char* name, const auto& request,
                 std::atomic<int>& in_flight) {
    ++in_flight;
    print_line(std::to_string(id) + ' ' + name + ' ' + std::to_string(group));
    client.group(group).execute(request, minutes(5), [id, &in_flight](result<u64> reply) {
        if (reply) {
            print_line(std::to_string(id) + " done " + std::to_string(*reply));
        } else {
            const bool not_done = outcome_of(reply.why().code) == outcome::not_done;
            print_line(std::to_string(id) + (not_done ? " not_done " : " unknown ") +
                       to_string(reply.why()));
        }
        --in_flight;
    });
}

void run_load() {
    struct calls_in_flight {
        std::atomic<int> commands{0}, queries{0};
    };
    std::deque<calls_in_flight> groups(std::max<u64>(number("groups"), 1));
    ledger_client client = or_exit(remote::connect<ledger_api>(arguments.at("servers")));
    const std::string padding(number("padding"), '.');
    u64 id = number("first"), round = 0;
    for (pollfd input{STDIN_FILENO, POLLIN, 0}; poll(&input, 1, 40) != 1; ++round) {
        for (u64 group = 1; group <= groups.size(); ++group) {
            calls_in_flight& calls = groups[group - 1];
            if (calls.commands < 8) {
                const append request{{++id, text_of(id)}, padding};
                record_call(client, group, id, "append", request, calls.commands);
            }
            if (calls.queries == 0 && round % 4 == 0)
                record_call(client, group, ++id, "length", length{}, calls.queries);
        }
    }
    for (const calls_in_flight& calls : groups) {
        while (calls.commands + calls.queries != 0) sleep_until(monotonic_now() + milliseconds(5));
    }
}

void run_list() {
    ledger_client client = or_exit(remote::connect<ledger_api>(arguments.at("servers")));
    for (u64 from = 0;; from += page::rows_max) {
        const page found =
            or_exit(client.group(number("group")).execute(read_page{from}, minutes(2)));
        std::cout << found.member;
        for (const u64 id : found.ids) std::cout << ' ' << id;
        std::cout << '\n';
        if (found.ids.size() < page::rows_max) return;
    }
}

}  // namespace

int main(int argc, char** argv) {
    for (const std::string& word : std::vector<std::string>(argv + 1, argv + argc))
        arguments[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
    const std::string mode = arguments.at("mode");
    if (mode == "load") run_load();
    if (mode == "list") run_list();
    if (mode == "serve")
        arguments.at("state") == "memory" ? run_member<memory_ledger>()
                                          : run_member<rocksdb_ledger>();
}
