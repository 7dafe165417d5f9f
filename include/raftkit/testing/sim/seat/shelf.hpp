#pragma once
// Bodies of testing/sim/seat.hpp: what a node has stored when a run is over. Its snapshots are
// opened as another process would: each is restored to its end and has to be the state that
// everybody had there, whether anybody ever needed it or not; and there are no more of them than
// retention keeps, and one that is on its way out. Its log has no file that it could do without.
// Included by it.

#include <set>

#include <raftkit/testing/sim/seat.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

namespace detail {
template <class Store>
error restore_stored(Store& store, const snapshot_manifest& of, switched_machine& into) {
    auto reader = store.open(of.meta.id);
    if (!reader) return reader.why();
    auto writer = into.restore(of.meta);
    if (!writer) return writer.why();
    for (read_place at; !at.ended;) {
        const result<chunk> next = next_chunk(*reader, at, of.chunk_bytes);
        if (!next) return next.why();
        if (const result<void> put = writer->write(*next); !put) return put.why();
    }
    writer->commit();
    return {};
}
}  // namespace detail

// After an open: of what was there more than it would keep goes with the next save. One is on its
// way out, and each of the others may hold one that is sent to it.
inline void sim_seat::look_around() {
    const u64 others = in_->plan.voters + in_->plan.spares - 1;
    const u64 found = in_->check.of(id_).snapshots.size();
    snapshots_max_ = std::max<u64>(plan_.numbers.retained, found) + others + 1;
    const std::string why = disturbed_ || damaged_ ? std::string() : leftovers();
    if (!why.empty()) in_->fail(id_, "I-12 " + why);
}

// Of snapshots that were never finished, or are gone: an open gives them up, but for one that may
// be gone on with. Later there may be what somebody still reads.
inline std::string sim_seat::leftovers() const {
    std::set<std::string> staged;
    for (const std::string& path : disk_.paths()) {
        if (path.starts_with("snap/trash-")) return "has not removed " + path;
        if (path.starts_with("snap/staging-")) staged.insert(path.substr(0, path.rfind('/')));
    }
    return staged.size() > 1 ? "has not removed " + *staged.begin() : std::string();
}

// Damage may have left anything there.
inline void sim_seat::check_shelf() {
    if (!up() || damaged_ || rotted_ != 0) return;
    const index_t first = node_->status().first;
    kill(death::process, for_good);
    if (const std::string why = log_surplus(first); !why.empty())
        return in_->fail(id_, "I-12 " + why);
    raftkit::chained store(basic_file_snapshots<sim_files>("snap", disk_.files()));
    const result<store_report> found = store.recover({});
    const auto listing = store.list();
    if (!found || !listing || found->quarantined != 0)
        return in_->fail(id_, "I-6 its stored snapshots cannot be listed or are corrupt");
    // Whoever began with more than it would keep now lets them go with the next save.
    if (witness_->published && listing->size() > std::size_t{plan_.numbers.retained} + 1)
        return in_->fail(id_, "I-12 exceeds its retention limit with " +
                                  std::to_string(listing->size()) + " snapshots");
    for (const snapshot_manifest& each : *listing) {
        switched_machine machine({{}, in_->plan.image_weight, {}}, {}, true, false);
        if (const error why = detail::restore_stored(store, each, machine))
            return in_->fail(id_,
                             std::string("I-6 a listed snapshot cannot be restored: ") + why.where);
        in_->check.stored(id_, each.meta.id.at, machine->state().at.index,
                          register_hash::checksum_of(machine->state()));
    }
}

// At rest: segments whose entries are all compacted have become spares, but for those from the
// record of where the log begins on: votes alone may fill the next one. And there are no more
// spares than are wanted. What a crash has kept from becoming one does so with the next compaction.
inline std::string sim_seat::log_surplus(index_t first) const {
    std::size_t segments = 0;
    for (const std::string& path : disk_.paths()) {
        if (path.find("/wal-") == std::string::npos || ++segments == 1) continue;
        const std::vector<std::byte> bytes = disk_.content(path);
        const auto header = wal_disk::load_segment_header(
            byte_span(bytes).first(std::min<u64>(bytes.size(), wal_disk::segment_header_bytes)));
        if (header && header->is_placeholder()) continue;
        if (!witness_->compacted || !header || header->last.index >= first) continue;
        const bool begins_later = header->base.index.next() < first;  // the record is not before it
        if (begins_later) return "keeps log segments before " + path + " that it does not need";
    }
    const std::size_t more = spares_too_many();
    return more == 0 ? "" : "keeps " + std::to_string(more) + " spare files too many";
}

inline std::size_t sim_seat::spares_too_many() const {
    std::size_t count = 0;
    for (const std::string& path : disk_.paths()) count += path.find("/spare-") != path.npos;
    return count - std::min<std::size_t>(count, wal_options().spare_segments + 1);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
