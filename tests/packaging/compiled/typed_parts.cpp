// A node with components that precompiled mode does not provide, including a store of delta
// snapshots. Unless the macro FIXED is defined, the build must fail with one message that says what
// this translation unit needs. With FIXED, the node writes delta snapshots and restarts from them.
#include <cstdlib>
#include <iostream>

#include <raftkit/raftkit.hpp>
#include <raftkit/snapshot/capture/persistent_map.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>
#include <raftkit/transport/inproc.hpp>

#ifdef FIXED
#include <raftkit/node/typed.hpp>
#endif

using namespace raftkit;

struct map_machine {
    persistent_map map{5};

    void apply(const command& entry, reply_sink&) { map.insert(as_text(entry.body), entry.body); }
    result<persistent_map_image> capture() const { return map.capture(); }
    result<persistent_map_image> capture_delta(const persistent_map_image& since) const {
        return map.capture_delta(since);
    }
    result<persistent_map_restore> restore(const snapshot_meta&) {
        return persistent_map_restore(map);
    }
};
using chained_files = chained<file_snapshots>;
using chain_node = node<wal, inproc_posting_transport, map_machine, chained_files, manual_policies>;

template <class Request>
struct polled_request : Request {
    polled_request() : Request(&polled_request::end) {}
    static void end(operation& self, error why, byte_span) noexcept {
        static_cast<polled_request&>(self).succeeded = !why;
    }
    bool succeeded = false;
};

// Starts a node in `directory`, adds `more` keys with a snapshot after each, and prints the counts.
void live(const std::string& directory, int more) {
    node_options options;
    options.who.self = {1};
    options.bootstrap.emplace().members = {{.id = {1}, .address = ""}};
    options.snapshot_fallback = false;  // otherwise the second snapshot is also a full one
    options.snapshot_free_min = 0;
    inproc_hub hub;
    chain_node here(options, wal({.directory = directory, .segment_bytes = 1u << 18}),
                    inproc_posting_transport(hub), map_machine(),
                    chained_files(file_snapshots(directory + "/snap")));
    drive::manual drive(here);
    if (!drive.open()) std::abort();
    const instant late = monotonic_now() + seconds(60);
    const auto until = [&](auto done) {
        for (; !done(); sleep_until(monotonic_now() + milliseconds(1))) {
            if (monotonic_now() > late) std::abort();
            (void)drive.poll(monotonic_now());
        }
    };
    until([&] { return here.status().serving_reads; });
    for (int k = 0; k < more; ++k) {
        // The first key is large, so that a delta is worthwhile.
        const std::string key(k == 0 ? 10'000U : static_cast<unsigned>(k), 'k');
        polled_request<operation> write;
        here.propose(as_bytes(key), write);
        until([&] { return write.succeeded; });
        polled_request<snapshot_ticket> save;
        save.trailing = 0;  // force the next start to restore from the chain
        here.snapshot_now(save);
        until([&] { return save.succeeded; });
    }
    polled_request<opened_snapshot<chained_files>> newest;
    if (more > 0) {
        here.snapshot_now(newest);
        until([&] { return newest.succeeded; });
        std::cout << deltas_in(newest.reader->manifest()).deltas << " deltas, ";
        newest.reader.reset();
    }
    std::cout << here.machine().map.size() << " keys\n";
    here.close(monotonic_now());
    until([&] { return here.closed(); });
}

int main(int, char** arguments) {
    live(arguments[1], 3);
    live(arguments[1], 0);
}
