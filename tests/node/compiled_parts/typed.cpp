// Uses a log with a non-default runner and a transport with a custom sink, next to the precompiled
// components. This translation unit therefore includes the definitions too.

#include "uses.hpp"

#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/tcp_transport.hpp>

#include <raftkit/storage/wal/impl/wal.hpp>
#include <raftkit/transport/impl/tcp_transport.hpp>

using namespace raftkit;

bool uses_typed_wal(const std::string& directory) {
    wal_options options;
    options.directory = directory + "/typed-wal";
    basic_wal<posix_files, thread_runner> log(options);
    mailbox box;
    identity who;
    who.cluster = 7;
    who.self = node_id{1};
    if (!log.open(who, completion_port{&box})) return false;
    log.close();
    return bool(wal(options, posix_files{}, adaptive_runner{}).stored_identity());
}

bool drains_tcp_transport() {
    struct {
        void operator()(const envelope&) noexcept {}
        void operator()(const bulk_envelope&) noexcept {}
        void operator()(peer_state) noexcept {}
    } sink;
    tcp_transport peers{tcp_options{}};
    peers.drain(sink);
    return peers.counters().frames_received == 0;
}
