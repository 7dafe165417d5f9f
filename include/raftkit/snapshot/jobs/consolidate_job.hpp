#pragma once
// Makes one whole snapshot of a chain that is long enough, out of what is stored: the machine need
// not hold an old state for as long as all of it takes to write. It is a save whose image comes
// from the store, of the same position, and it takes the chain's place (store/chained.hpp).
//
//   store.open(chain) -> merged image -> save_job -> publish: the new one is listed, the chain goes

#include <raftkit/snapshot/delta.hpp>
#include <raftkit/snapshot/detail/chain_image.hpp>
#include <raftkit/snapshot/jobs/save_job.hpp>

RAFTKIT_NAMESPACE_BEGIN

template <class Store>
using consolidate_job = save_job<chain_image<Store>, Store>;

// What a store is asked for, so that it takes the place of `chain`. It is newer by its nonce alone.
inline snapshot_manifest in_place_of(const snapshot_manifest& chain) {
    snapshot_manifest made;
    made.meta.id = {chain.meta.id.at, chain.meta.id.nonce + (u64{1} << 32)};
    made.meta.members = chain.meta.members;
    made.chunk_bytes = chain.chunk_bytes;
    made.created_at_unix_ms = chain.created_at_unix_ms;
    made.schema = chain.schema;
    made.took = chain.took;
    made.made_from = chain.meta.id;
    return made;
}

RAFTKIT_NAMESPACE_END
