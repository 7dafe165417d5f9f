// A key-value service with default options, and its remote clients. remote_client.py starts them,
// and each runs until the end of its standard input.
//
//   remote_service plain|once DIRECTORY ID LISTEN PEER...
//       Runs a member. After each election that it wins, it executes a command locally.
//   remote_service probe ADDRESSES
//       Executes one command at a time.
//   remote_service load ADDRESSES IN_FLIGHT
//       Sends the same keys and values as wan/write_load.cpp, and reports in the same way.
//
// Members and probes print the time of each successful reply.

#include <poll.h>

#include <atomic>
#include <cstdio>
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
struct values_api {
    static constexpr std::string_view service_name = "values";
    using command_set = typed::commands<typed::id<1, set_value>>;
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

    void apply(const set_value& request) { values.insert(request.key, as_bytes(request.value)); }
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
    while (std::getchar() != EOF) continue;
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
    } else {
        std::cerr << "remote_service: run bench/remote_client.py, which starts this program\n";
        return 2;
    }
}
