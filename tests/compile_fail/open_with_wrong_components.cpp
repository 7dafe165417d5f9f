// expect: raftkit: with() accepts only one Storage and one SnapshotStore
// expect: raftkit: with() accepts either one Transport or one TLS setup
// expect: raftkit: with() accepts only one preset
// expect: raftkit: all groups of a host share one Storage and one transport
// expect: raftkit: host_options::with() accepts only a TLS setup, a byte_stream::adapter()
#include <raftkit/node/hosting/options.hpp>
#include <raftkit/node/open_options.hpp>
#include <raftkit/snapshot/store/none.hpp>

using namespace raftkit;

struct encryption {
    using stream_type = void;
};
struct network {
    void send(const envelope&) noexcept;
};

#ifdef FIXED
auto chosen = open_options().with(no_snapshots(), network(), default_policies());
#else
auto two_stores = open_options().with(no_snapshots(), no_snapshots());
auto two_networks = open_options().with(network(), encryption());
auto two_presets = open_options().with(default_policies(), manual_policies());
auto for_group = group_options(1).with(encryption());
auto for_host = host_options().with(no_snapshots());
#endif
