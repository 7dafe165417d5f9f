// A key-value service with default options, and its remote clients. remote_client.py starts them,
// and each runs until the end of its standard input.
//
//   remote_service plain|once DIRECTORY ID LISTEN PEER...
//       Runs a member. After each election that it wins, it executes a command locally.
//   remote_service probe ADDRESSES
//       Executes one command at a time.
//   remote_service load ADDRESSES IN_FLIGHT
//       Sends the same keys and values as wan/write_load.cpp, and reports in the same way.
//   remote_service burst|stall|mixed|wait|wake ADDRESSES COUNT
//       Runs one client of remote_budget.py, and prints one line.
//
// Members and probes print the time of each successful reply. For each line of input, a member
// prints its term and its last index.

#include <poll.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdio>
#include <deque>
#include <iostream>
#include <random>

#include <raftkit/exactly_once.hpp>
#include <raftkit/open.hpp>
#include <raftkit/remote/client.hpp>
#include <raftkit/remote/commands.hpp>
#include <raftkit/snapshot/capture/map_image.hpp>
#include <raftkit/typed_commands.hpp>
#include <raftkit/watch.hpp>

#include "measure.hpp"

using namespace raftkit;

namespace {

constexpr duration call_timeout = seconds(30);

struct set_value {
    std::string key, value;
};
struct compute {
    using reply = std::string;
    i64 nanoseconds;
    u64 bytes;
};
struct await_key {
    using reply = bool;
    std::string key;
    std::string_view wait_key() const { return key; }
};
struct values_api {
    static constexpr std::string_view service_name = "values";
    using command_set = typed::commands<typed::id<1, set_value>>;
    using query_set = remote::queries<typed::id<1, compute>, typed::id<2, await_key>>;
};
struct unknown_command {};
struct newer_api : values_api {
    using command_set = typed::commands<typed::id<1, set_value>, typed::id<2, unknown_command>>;
};

// The values are in the same container as kvd's.
struct value_map {
    using command_set = values_api::command_set;
    persistent_map values{0};

    struct restore_writer {
        persistent_map* into;
        map_stream_reader reader{0};
        result<void> write(const chunk& next) {
            if (const error why = reader.feed(next.bytes.bytes()).why()) return why;
            return next.end ? reader.finish() : result<void>{};
        }
        void commit() noexcept { into->swap(reader.map()); }
    };

    void apply(const set_value& request) {
        values.insert(request.key, as_bytes(request.value));
        remote::signal_key(request.key);
    }
    static std::string answer(const compute& query) {
        for (const i64 end = bench::now_ns() + query.nanoseconds; bench::now_ns() < end;) continue;
        return std::string(query.bytes, 'x');
    }
    std::optional<bool> answer(const await_key& query) const {
        return values.find(query.key) ? std::optional(true) : std::nullopt;
    }
    result<persistent_map_image> capture() { return values.capture(); }
    result<restore_writer> restore(const snapshot_meta&) { return restore_writer{&values}; }
};

template <class Machine>
void run_member(int argc, char** argv) {
    open_options options;
    options.data_in(argv[2]).self(std::stoull(argv[3]));
    for (int i = 5; i < argc; ++i) options.member(static_cast<u64>(i - 4), argv[i]);
    auto node = open<Machine>(options).value();
    const auto server = remote::serve_commands<values_api>(node, argv[4]).value();
    const auto leadership = node.on_leadership([&](watch::leadership now) {
        if (!now.gained) return;
        node.execute(set_value{}, call_timeout, [](result<void> done) {
            if (done) std::cout << bench::now_ns() << std::endl;
        });
    });
    while (std::getchar() != EOF) {
        const node_status now = node.status();
        std::cout << "status " + std::to_string(now.term.value) + ' ' +
                         std::to_string(now.last.value) + '\n'
                  << std::flush;
    }
}

// Counts the results of pipelined calls.
struct completions {
    auto callback() {
        ++pending;
        return [this](const auto& done) {
            successes += bool(done);
            last_at = bench::now_ns();
            --pending;
        };
    }
    void wait() const {
        while (pending != 0) poll(nullptr, 0, 1);
    }
    std::atomic<i64> pending{0}, successes{0}, last_at{0};
};

// Returns the median times from a write to its reply and to the reply of a query that waits for it.
std::string measure_wakes(const remote::client<newer_api>& client, int count) {
    std::array<std::vector<i64>, 2> times;
    for (int i = 0; i < 2 * count; ++i) {
        const std::string key = "awaited " + std::to_string(bench::now_ns());
        const bool waits = i % 2 == 1;
        completions write, query;
        if (waits) client.execute(await_key{key}, call_timeout, query.callback());
        (void)client.execute(compute{}, call_timeout).value();
        const i64 start = bench::now_ns();
        client.execute(set_value{key, "v"}, call_timeout, write.callback());
        write.wait();
        query.wait();
        times[waits].push_back((waits ? query : write).last_at - start);
    }
    std::string text;
    for (std::vector<i64>& each : times) {
        std::ranges::sort(each);
        text += std::to_string(each[each.size() / 2]) + ' ';
    }
    return text;
}

[[noreturn]] void run_budget_client(const std::string& mode, const char* addresses, int count) {
    completions calls;
    std::deque<remote::client<newer_api>> clients;
    for (int i = 0; i < (mode == "stall" ? count : 1); ++i) {
        clients.push_back(remote::connect<newer_api>(addresses).value());
        clients.back().execute(set_value{}, call_timeout).value();
    }
    const auto& client = clients.front();
    for (int i = 0; i < count; ++i) {
        if (mode == "burst") client.execute(compute{500'000, 0}, minutes(10), calls.callback());
        if (mode == "wait")
            client.execute(await_key{"absent " + std::to_string(i)}, minutes(10), calls.callback());
        if (mode == "mixed" && i % 10 == 0)
            client.execute(unknown_command{}, call_timeout, calls.callback());
        if (mode == "mixed" && i % 10 != 0)
            client.execute(set_value{}, call_timeout, calls.callback());
    }
    for (const auto& each : clients) {
        for (int i = 0; mode == "stall" && i < 32; ++i)
            each.execute(compute{0, 1U << 20}, minutes(10),
                         [](const auto&) { poll(nullptr, 0, -1); });
    }
    mode == "wait" ? void(client.execute(compute{}, call_timeout).value()) : calls.wait();
    std::cout << (mode == "wake" ? measure_wakes(client, count)
                                 : std::to_string(calls.successes + calls.pending))
              << std::endl;
    while (std::getchar() != EOF) continue;
    std::_Exit(0);  // A stalled client's thread never ends.
}

void run_probe(const std::string& addresses) {
    auto client = remote::connect<values_api>(addresses).value();
    for (pollfd input{0, POLLIN, 0}; poll(&input, 1, 0) != 1;) {
        if (client.execute(set_value{}, call_timeout)) std::cout << bench::now_ns() << std::endl;
    }
}

class pipelined_load {
public:
    explicit pipelined_load(const std::string& addresses)
        : client_(remote::connect<values_api>(addresses).value()) {}

    void run(int in_flight) {
        // The pipeline starts in a callback, so only the client's thread uses `request_`.
        client_.execute(set_value{}, call_timeout, [this, in_flight](result<void>) {
            for (int i = 0; i < in_flight; ++i) send();
        });
        for (i64 start = bench::now_ns(); std::getchar() != EOF; start = bench::now_ns()) {
            std::cout << "{\"seconds\":" << static_cast<double>(bench::now_ns() - start) / 1e9
                      << ",\"successes\":" << successes_.exchange(0)
                      << ",\"errors\":" << errors_.exchange(0) << '}' << std::endl;
        }
    }

private:
    void send() {
        request_.key = std::to_string(1'000'000'000'000'000 + random_() % 10'000);
        client_.execute(request_, call_timeout, [this](result<void> done) {
            ++(done ? successes_ : errors_);
            if (done) send();
        });
    }

    set_value request_{"", std::string(100, 'v')};
    std::mt19937_64 random_;
    std::atomic<u64> successes_{0}, errors_{0};
    remote::client<values_api> client_;
};

}  // namespace

int main(int argc, char** argv) {
    const std::string mode = argc > 2 ? argv[1] : "";
    if (mode == "plain" && argc > 5) {
        run_member<value_map>(argc, argv);
    } else if (mode == "once" && argc > 5) {
        run_member<exactly_once<value_map>>(argc, argv);
    } else if (mode == "probe") {
        run_probe(argv[2]);
    } else if (mode == "load" && argc > 3) {
        pipelined_load(argv[2]).run(std::stoi(argv[3]));
    } else if (argc == 4) {
        run_budget_client(mode, argv[2], std::stoi(argv[3]));
    } else {
        std::cerr << "remote_service: run bench/remote_client.py, which starts this program\n";
        return 2;
    }
}
