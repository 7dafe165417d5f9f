// The examples in comments and READMEs, each where the names are known that it takes for granted.
// check.py puts them into <example/...>, and sees to it that none is left out.

#include <cstdio>
#include <iostream>
#include <string>

#include <raftkit/open.hpp>
#include <raftkit/policy/codec/sealed.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/policy/observe/lent.hpp>
#include <raftkit/policy/observe/log_lines.hpp>
#include <raftkit/policy/observe/prometheus.hpp>
#include <raftkit/policy/observe/trace.hpp>
#include <raftkit/policy/snapshot_quota.hpp>
#include <raftkit/policy/thread_executor.hpp>
#include <raftkit/policy/trigger/log.hpp>
#include <raftkit/raftkit.hpp>
#include <raftkit/snapshot/capture/copy.hpp>
#include <raftkit/snapshot/capture/fork.hpp>
#include <raftkit/snapshot/store/discard.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/snapshot/store/throttled.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/testing/conform/codec.hpp>
#include <raftkit/testing/conform/executor.hpp>
#include <raftkit/testing/conform/policies.hpp>
#include <raftkit/testing/sim/cluster.hpp>
#include <raftkit/testing/trace/witness.hpp>
#include <raftkit/transport/tcp_transport.hpp>
#include <support/paper_cipher.hpp>

using namespace raftkit;
using raftkit::conform::codec_promise;

struct kv_machine {
    using Bytes = std::string;
    Bytes state_;
    void apply(const command&, reply_sink&);
#include <example/include/raftkit/snapshot/capture/copy.hpp>
};
static_assert(state_machine<kv_machine>);

#include <example/README.md>

void referenced() {
#include <example/include/raftkit/snapshot/store/README.md>
}

#include <example/include/raftkit/policy/README.md>

namespace simple_machines {
using Copy = std::string;
#include <example/include/raftkit/node/simple_machine.hpp>
static_assert(simple_machine<words>);
}  // namespace simple_machines
using simple_machines::words;

void errors(const result<replicated<words>>& node) {
#include <example/include/raftkit/base/error_text.hpp>
}

void lends(const open_options& options, std::string text) {
#include <example/include/raftkit/policy/observe/lent.hpp>
}

void opens() {
#include <example/include/raftkit/node/open_options.hpp>
}

void overrides() {
#include <example/include/raftkit/policy/with.hpp>
}

void writes_lines() {
#include <example/include/raftkit/policy/observe/log_lines.hpp>
}

void traces() {
#include <example/include/raftkit/policy/observe/trace.hpp>
}

struct observed : default_policies {
    prometheus observer{};
};
void counts(node<wal, tcp_transport, kv_machine, file_snapshots, observed>& node) {
#include <example/include/raftkit/policy/observe/prometheus.hpp>
}

struct forking {
    std::string state_;
    static bool write_all(const std::string& state, child_input& to) {
        return to.write(as_bytes(state));
    }
#include <example/include/raftkit/snapshot/capture/fork.hpp>
};

#include <example/include/raftkit/snapshot/store/discard.hpp>

void throttles() {
#include <example/include/raftkit/snapshot/store/throttled.hpp>
}

constexpr auto report = [](const char*, bool, const char*) {};

void conforms_codec() {
    using my_codec = codec::zero_runs;
    using my_cipher = paper_cipher;
#include <example/include/raftkit/testing/conform/codec.hpp>
}

void conforms_executor() {
    using executor = thread_executor;
#include <example/include/raftkit/testing/conform/executor.hpp>
}

void conforms_trigger() {
    using my_trigger = trigger::entries;
#include <example/include/raftkit/testing/conform/policies.hpp>
}

void traces_a_run(testing::trace_writer& writer, u64 seed) {
    using namespace testing;
#include <example/include/raftkit/testing/trace/witness.hpp>
}
