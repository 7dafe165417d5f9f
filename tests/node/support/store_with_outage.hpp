#pragma once
// A snapshot store that can be told to reject saves. Like a bucket, it cannot measure its space.

#include <raftkit/snapshot/store/memory.hpp>

namespace node_tests {

struct store_with_outage {
    using writer = raftkit::memory_snapshots::writer;
    using reader = raftkit::memory_snapshots::reader;

    raftkit::result<writer> create(const raftkit::snapshot_manifest& asked) {
        if (*outage != raftkit::errc::ok) return raftkit::error{*outage};
        return inner.create(asked);
    }
    auto recover(const raftkit::identity& who) { return inner.recover(who); }
    auto open(raftkit::snapshot_id id) { return inner.open(id); }
    auto list() { return inner.list(); }
    auto remove(raftkit::snapshot_id id) { return inner.remove(id); }
    auto settle(raftkit::snapshot_id id) { return inner.settle(id); }

    raftkit::memory_snapshots inner;
    const raftkit::errc* outage;
};

/// Replaces the store of `Host`, which must keep its snapshots in `shelf`.
template <class Host>
struct host_with_outage : Host {
    store_with_outage make_store() const { return {this->shelf, &outage}; }
    raftkit::errc outage = raftkit::errc::ok;
};

}  // namespace node_tests
