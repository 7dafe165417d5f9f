// A member of a cluster that stores incompressible values in RocksDB, for rocksdb_full_disks.py. It
// replies with one line to each request on its standard input.
//
//   rocksdb_shelf node|host DIRECTORY ID ADDRESS ADDRESS ADDRESS [DIRECTORY_BYTES_MAX]

#include <cstring>
#include <iostream>
#include <optional>
#include <sstream>
#include <vector>

#include <raftkit/adapters/rocksdb.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/groups.hpp>
#include <raftkit/open.hpp>
#include <raftkit/remote/admin.hpp>

using namespace raftkit;

namespace {

constexpr duration timeout = seconds(2);

std::string value_of(u64 key) {
    prng random(key);
    std::string text(50'000, '\0');
    for (std::size_t at = 0; at < text.size(); at += sizeof(u64)) {
        const u64 word = random.next();
        std::memcpy(&text[at], &word, sizeof word);
    }
    return text;
}

struct put {
    u64 key;
    std::string value;
};
// It is admitted like a delete, and stands for a command that was in flight when space ran low.
struct put_late {
    put late;
};
// The next three commands delete the keys below `end`.
struct erase {
    u64 end;
};
struct erase_unmarked {
    u64 end;
};
struct erase_by_timer {
    u64 end;
};

struct shelf {
    using transaction = rocks::transaction;
    using command_set =
        typed::commands<typed::id<1, put>, typed::id<2, erase>, typed::id<3, erase_unmarked>,
                        typed::id<4, erase_by_timer>, typed::id<5, put_late>>;
    static bool frees_space(const put_late&) noexcept { return true; }
    static bool frees_space(const erase&) noexcept { return true; }
    static bool frees_space(const erase_by_timer&) noexcept { return true; }

    static void apply(transaction& db, const put& request) {
        db.put(rocks::key("k", request.key), request.value);
    }
    static void apply(transaction& db, const put_late& request) { apply(db, request.late); }
    static void apply(transaction& db, const erase& request) {
        for (u64 key = 0; key < request.end; ++key) db.erase(rocks::key("k", key));
    }
    static void apply(transaction& db, const erase_unmarked& request) {
        apply(db, erase{request.end});
    }
    static void apply(transaction& db, const erase_by_timer& request) {
        db.put("timer", request.end);
    }
    static instant next_due(const transaction& db) { return db.get("timer") ? instant{} : never; }
    static void on_due(transaction& db, const command&) {
        apply(db, erase{db.get<u64>("timer").value_or(0)});
        db.erase("timer");
    }

    // Returns the keys below `end` that have their correct values.
    static std::string list(const transaction& db, u64 end) {
        std::string keys;
        for (u64 key = 0; key < end; ++key) {
            const auto value = db.get(rocks::key("k", key));
            if (value) keys += (*value == value_of(key) ? std::to_string(key) : "wrong") + ' ';
        }
        return keys;
    }
};
using stored_shelf = rocks::state_machine<shelf>;

result<std::string> serve(replicated<stored_shelf>& node, const std::string& verb, u64 number) {
    const auto execute = [&](const auto& request) -> result<std::string> {
        if (const error why = node.execute(request, timeout).why()) return why;
        return std::string();
    };
    if (verb == "put") return execute(put{number, value_of(number)});
    if (verb == "put_late") return execute(put_late{{number, value_of(number)}});
    if (verb == "erase") return execute(erase{number});
    if (verb == "erase_unmarked") return execute(erase_unmarked{number});
    if (verb == "erase_by_timer") return execute(erase_by_timer{number});
    if (verb == "is_full")
        return std::to_string(int{node.status().health == node_health::state::no_space});
    if (verb == "installs") return std::to_string(node.status().snapshots_installed);
    // Without a thread, compactions wait as they would on a busy host. An install adds one again.
    if (verb == "compaction_threads") {
        rocksdb::Env::Default()->SetBackgroundThreads(static_cast<int>(number));
        return std::to_string(rocksdb::Env::Default()->GetThreadPoolQueueLen());
    }
    if (verb == "snapshot") {
        if (const error why = node.snapshot(timeout).why()) return why;
        return std::string();
    }
    RAFTKIT_ASSERT(verb == "list");
    const auto list = [number](const stored_shelf& state) {
        return state.query([&](const auto& db) { return shelf::list(db, number); }).value();
    };
    return node.read(list, timeout);
}

void serve_input(replicated<stored_shelf>& node, auto& administered) {
    const auto admin = remote::serve_admin(administered).value();
    std::cout << "ok" << std::endl;
    for (std::string line; std::getline(std::cin, line);) {
        std::string verb;
        u64 number = 0;
        std::istringstream(line) >> verb >> number;
        const result<std::string> reply = serve(node, verb, number);
        const error why = reply.why();
        const bool is_full = why.code == errc::busy && why.detail == u64(errc::no_space);
        const errc code = is_full ? errc::no_space : why.code;
        std::cout << name_of(code) << ' ' << (why ? to_string(why) : *reply) << std::endl;
    }
}

}  // namespace

int main(int argc, char** argv) {
    const std::vector<std::string> words(argv, argv + argc);
    const std::string& directory = words[2];
    const u64 self = std::stoull(words[3]);
    const u64 limit = words.size() > 7 ? std::stoull(words[7]) : 0;
    wal_options log;
    log.segment_bytes = 1 << 20;
    rocksdb::Options tuning;
    tuning.write_buffer_size = 2 << 20;
    stored_shelf state = stored_shelf::open(directory + "/state", tuning).value();

    if (words[1] == "node") {
        open_options options = open_options().data_in(directory).self(self);
        for (u64 id = 1; id <= 3; ++id) options.member(id, words[3 + id]);
        options.storage = &log;
        options.directory_bytes_max = limit;
        auto node = open<stored_shelf>(options, std::move(state)).value();
        serve_input(node, node);
    } else {
        host_options options = host_options().data_in(directory).self(self);
        for (u64 id = 1; id <= 3; ++id) options.peer(id, words[3 + id]);
        options.storage = &log;
        options.directory_bytes_max = limit;
        group_host host = open_host(options).value();
        auto node =
            host.open<stored_shelf>(group_options(7).members({1, 2, 3}), std::move(state)).value();
        serve_input(node, host);
    }
}
