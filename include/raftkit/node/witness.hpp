#pragma once
// A witness: a voter that stores the log and its vote, and no state. Two members with the state and
// a witness survive the loss of any one of the three, like three members, at the disk of two.
//
//   auto third = raftkit::open<witness_machine>(options);
//   using of_parts = node<wal, tcp_transport, witness_machine, metadata_snapshots<file_snapshots>>;
//
// To the others it is a voter like them; nothing is set there. It serves no read, takes no proposal
// (`not_leader`, with the leader if that is another one) and sends no snapshot. Its log is cut like
// anybody's, behind snapshots that are a manifest each, so what it takes of the disk does not grow
// with the state. A start finds its log behind such a snapshot, and nothing to restore.
//
// When a leader is lost, the witness may be the only one left with the last entries. Then it wins
// the election, gives them to the others, and hands over as soon as a majority has them. What its
// log has given up it can't give: a survivor that lacks more than that waits until the lost member
// is back. So let a witness keep more log behind its snapshots (`compaction::trailing`) than a
// member misses in a restart, and have one witness among three members, not two.

#include <raftkit/concepts/state_machine.hpp>
#include <raftkit/snapshot/store/metadata.hpp>

RAFTKIT_NAMESPACE_BEGIN

class witness_machine {
public:
    static constexpr bool keeps_no_state = true;

    struct image {
        result<image_step> next(std::span<std::byte>) noexcept { return image_step{0, true, true}; }
    };
    struct restore_writer {
        result<void> write(const chunk&) noexcept { return {}; }
        void commit() noexcept {}
    };

    void apply(command_range, reply_sink&) noexcept {}
    result<image> capture() const noexcept { return image{}; }
    result<restore_writer> restore(const snapshot_meta&) noexcept { return restore_writer{}; }
};

static_assert(batch_machine<witness_machine> && stateless_machine<witness_machine>);

RAFTKIT_NAMESPACE_END
