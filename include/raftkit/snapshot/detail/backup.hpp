#pragma once
// Reads a backup, which is the directory of one snapshot, without locking or changing anything.
//
//   directory ─▶ stored bytes ─▶ Store::decode_backup() ─▶ joined with its bases, if it is a delta

#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/concepts/detail/snapshot_hooks.hpp>
#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/snapshot/delta.hpp>
#include <raftkit/snapshot/detail/chain_reader.hpp>
#include <raftkit/snapshot/store/frames.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Opens the snapshot in `directory` together with the snapshots that it builds on, which must be
/// in the same parent directory. `open(path)` returns a result with the reader of one snapshot.
template <class Open, class Reader = need::unwrap_t<std::invoke_result_t<Open, const std::string&>>>
result<chain_reader<Reader>> open_chain(const std::string& directory, Open open) {
    result<Reader> newest = open(directory);
    if (!newest) return newest.why();
    std::vector<Reader> newest_first, links;
    newest_first.push_back(std::move(*newest));
    while (is_delta(newest_first.back().manifest())) {
        const snapshot_manifest& delta = newest_first.back().manifest();
        const std::string name =
            std::string(snapshot_disk::published_prefix) + snapshot_disk::name_of(delta.made_from);
        result<Reader> base = open(directory + "/../" + name);
        if (!base && base.why().code != errc::not_found) return base.why();
        if (!base || base->manifest().meta.id != delta.made_from ||
            !older(delta.made_from, delta.meta.id))
            return about({errc::not_found, 0, snapshot_errors.base_missing}, name);
        newest_first.push_back(std::move(*base));
    }
    for (; !newest_first.empty(); newest_first.pop_back())
        links.push_back(std::move(newest_first.back()));
    return chain_reader<Reader>(std::move(links));
}

/// The argument of node::bootstrap_if_new() that implements `begin_with`.
template <class Reader>
struct backup_source {
    template <class Store>
    auto open_backup_for(Store& store) const {
        was_opened = true;
        return detail::open_chain(directory, [&](const std::string& path) {
            return detail::decode_backup(store, open_stored(path), path);
        });
    }

    std::string directory;
    result<Reader> (*open_stored)(const std::string& directory);
    mutable bool was_opened = false;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
