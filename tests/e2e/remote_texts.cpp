// A service that appends to texts, and a load of remote clients, for remote_client.py. Both run
// until the end of their standard input.
//
//   remote_texts plain|once DIRECTORY ID LISTEN ADVERTISE PEER...
//       Runs a member. For each line of input, it prints the term in which it leads, or 0.
//   remote_texts load SEED ADDRESSES
//       Prints a history in the format of judge.cpp.

#include <poll.h>

#include <array>
#include <atomic>
#include <cstdio>
#include <iostream>
#include <map>
#include <thread>

#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/typed_commands.hpp>

using namespace raftkit;

namespace {

// The replies are those of APPEND and GET in the checker's model.
struct append_text {
    using reply = std::string;
    u64 key;
    std::string text;
};
struct get_text {
    using reply = std::string;
    u64 key;
};
struct texts_api {
    static constexpr std::string_view service_name = "texts";
    using command_set = typed::commands<typed::id<1, append_text>>;
    using query_set = remote::queries<typed::id<1, get_text>>;
};

struct texts {
    using command_set = texts_api::command_set;
    std::map<u64, std::string> values;

    std::string apply(const append_text& request) {
        return ':' + std::to_string(values[request.key].append(request.text).size());
    }
    std::string answer(const get_text& query) const {
        return values.contains(query.key) ? '$' + values.at(query.key) : "_";
    }
    std::map<u64, std::string> snapshot() const { return values; }
    void restore(std::map<u64, std::string>&& saved) { values.swap(saved); }
};

template <class Machine>
void run_member(int argc, char** argv) {
    wal_options log;
    log.segment_bytes = 1 << 20;
    open_options options;
    options.data_in(argv[2]).self(std::stoull(argv[3]));
    for (int i = 6; i < argc; ++i) options.member(static_cast<u64>(i - 5), argv[i]);
    options.storage = &log;
    auto node = open<Machine>(options).value();
    const auto server =
        remote::serve_commands<texts_api>(node, {.listen = argv[4], .advertise = argv[5]}).value();
    for (std::string line; std::getline(std::cin, line);) {
        const node_status now = node.status();
        std::cout << (now.leader.value == std::stoull(argv[3]) ? now.term.value : 0) << std::endl;
    }
}

// Pipelines calls, and prints the start and the outcome of each one.
class recording_client {
public:
    recording_client(u64 id, const std::string& addresses)
        : id_(id), client_(remote::connect<texts_api>(addresses).value()) {}

    void append(u64 key, duration timeout) {
        const std::string text = 'c' + std::to_string(id_) + 'n' + std::to_string(calls_) + '.';
        call(append_text{key, text}, "APPEND", ",\"" + text + '"', timeout);
    }
    void get(u64 key, duration timeout) { call(get_text{key}, "GET", "", timeout); }
    int in_flight() const { return in_flight_; }
    void drain() const {
        while (in_flight_ != 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }

private:
    void call(const auto& request, const std::string& verb, const std::string& rest,
              duration timeout) {
        ++in_flight_;
        print(calls_, "\"timeout\":" + std::to_string(timeout.ns) + ",\"call\":[\"" + verb +
                          "\",\"" + std::to_string(request.key) + '"' + rest + ']');
        client_.execute(request, timeout, [this, number = calls_++](result<std::string> reply) {
            print(number, reply ? "\"got\":\"" + *reply + '"' : describe(reply.error()));
            --in_flight_;
        });
    }
    static std::string describe(const error& why) {
        std::string text = to_string(why);
        std::erase_if(text, [](char each) { return each == '"' || each == '\\' || each < ' '; });
        const bool not_done = outcome_of(why.code) == outcome::not_done;
        return (not_done ? "\"not_done\":\"" : "\"unknown\":\"") + text + '"';
    }
    void print(u64 number, const std::string& fields) const {
        const std::string line = "{\"t\":" + std::to_string(monotonic_now().ns) +
                                 ",\"c\":" + std::to_string(id_) +
                                 ",\"n\":" + std::to_string(number) + ',' + fields + '}';
        std::puts(line.c_str());
        std::fflush(stdout);
    }

    u64 id_, calls_ = 0;
    std::atomic<int> in_flight_{0};
    remote::client<texts_api> client_;
};

void run_load(u64 seed, const std::string& addresses) {
    constexpr duration long_timeout = seconds(120);
    // The checker may have to try every order of one key's commands.
    constexpr u64 calls_per_key = 5;
    // The last client only reads and never times out, so it stays at a deposed leader.
    std::array<recording_client, 3> clients{{{0, addresses}, {1, addresses}, {2, addresses}}};
    prng random(seed);
    u64 calls = 2 * calls_per_key;  // Queries also read the two previous keys.
    for (pollfd input{0, POLLIN, 0}; poll(&input, 1, 5) != 1;) {
        for (recording_client& each : clients) {
            if (each.in_flight() >= 6) continue;
            // A short timeout can expire at any stage of a call.
            const duration short_timeout = microseconds(i64{100} << random.between(0, 10));
            const bool only_reads = &each == &clients.back();
            const duration timeout =
                !only_reads && random.between(0, 3) == 0 ? short_timeout : long_timeout;
            if (only_reads || random.between(0, 3) == 0) {
                each.get(calls++ / calls_per_key - random.between(0, 2), timeout);
            } else {
                each.append(calls++ / calls_per_key, timeout);
            }
        }
    }
    for (const recording_client& each : clients) each.drain();
    // The final values reveal commands that were lost, repeated, or executed after a rejection.
    for (u64 key = 0; key <= calls / calls_per_key; ++key) clients[0].get(key, long_timeout);
    clients[0].drain();
}

}  // namespace

int main(int argc, char** argv) {
    const std::string mode = argv[1];
    if (mode == "plain") run_member<texts>(argc, argv);
    if (mode == "once") run_member<exactly_once<texts>>(argc, argv);
    if (mode == "load") run_load(std::stoull(argv[2]), argv[3]);
}
