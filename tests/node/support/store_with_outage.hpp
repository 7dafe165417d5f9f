#pragma once
// Snapshot stores that can be told to reject saves.

#include <raftkit/snapshot/store/memory.hpp>

namespace node_tests {

/// Like a bucket, this store cannot measure its space.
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

/// This store measures its free space, which differs from that of the log's disk.
struct store_on_own_disk : store_with_outage {
    raftkit::result<raftkit::u64> free_bytes() const { return raftkit::u64{3} << 30; }
};

/// Replaces the store of `Host`, which must keep its snapshots in `shelf`.
template <class Host, class Store = store_with_outage>
struct host_with_outage : Host {
    Store make_store() const { return Store{store_with_outage{this->shelf, &outage}}; }
    raftkit::errc outage = raftkit::errc::ok;
};

}  // namespace node_tests
