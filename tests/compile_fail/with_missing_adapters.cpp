// expect: a store of bytes is not a Storage; wrap it in byte_log::threaded<Store> or
// expect: an object client is not a SnapshotStore; wrap it in object_snapshots<Client>
// expect: a network is not a Transport; wrap it in byte_stream::adapter(network)
// expect: a codec is not a SnapshotStore; wrap a store and the codec in coded<Store, Codec>
// expect: a cipher is not a SnapshotStore; use coded<Store, codec::sealed<Cipher>>
// expect: a node takes its components and policies by value; pass the object instead of a pointer
#include <raftkit/node/open_options.hpp>
#include <raftkit/snapshot/store/object.hpp>
#include <raftkit/storage/byte_log.hpp>
#include <raftkit/testing/sim/bucket.hpp>

using namespace raftkit;

struct rows {
    result<std::string> get(u64);
    result<void> commit(const byte_log::transaction&);
};
struct my_codec {
    result<u32> encode(const chunk_place&, byte_span, mutable_byte_span) noexcept;
};
struct my_cipher {
    bool seal(u64, byte_span, byte_span, mutable_byte_span) noexcept;
};
struct my_network {
    void dial(const std::string&);
};
extern testing::sim_objects client;

#ifdef FIXED
auto chosen = open_options().with(byte_log::threaded(rows()), object_snapshots(client));
#else
auto a = open_options().with(rows());
auto b = open_options().with(client);
auto c = open_options().with(my_codec());
auto d = open_options().with(my_cipher());
auto e = open_options().with(std::make_unique<byte_log::adapter<rows>>(rows()));
auto f = open_options().with(my_network());
#endif
