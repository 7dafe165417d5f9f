#pragma once
// SnapshotStore: blocking; called in open() and on the work executor (docs/reference/concepts.md
// has every member); cancelled between two calls, never inside one. What is not published leaves
// nothing visible. What else conform/snapshot_store.hpp (in testing) tries:
//
// - publish() returns when the snapshot is durable: the log behind it is given up next. A power cut
//   leaves a snapshot whole, with the manifest that was told, or not at all.
// - settle() and remove() return when they are durable, too. A power cut in them leaves every
//   snapshot whole; the one that is removed may be gone.
// - Several writers may be open at once: a save goes on beside an install.
// - Without sections in its manifest a writer takes sections and chunks in order; with them, pieces
//   in any order, cut anywhere, repeated, and what differs from a digest is `corrupt`.
// - The first error of a writer is its end. publish() succeeds once, and never on a writer that was
//   moved from. An id is stored once; an open reader outlives removal.

#include <concepts>
#include <string>
#include <vector>

#include <raftkit/concepts/needs.hpp>
#include <raftkit/port/apply.hpp>
#include <raftkit/port/damage.hpp>
#include <raftkit/port/manifest.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct store_report {
    u32 published = 0, resumable = 0, removed = 0, quarantined = 0;
    std::vector<damage> found;
};

namespace need {

template <class W>
concept writer_section = requires(W& w, const section_meta& s) {
    { w.begin_section(s) } -> gives<void>;
};
template <class W>
concept writer_chunk = requires(W& w, const chunk& c) {
    { w.write(c) } -> gives<void>;
};
template <class W>
concept writer_publishes = requires(W& w) {  // durable and listed, or an error
    { w.publish() } -> gives<snapshot_manifest>;
};
template <class R>
concept reader_manifest = requires(const R& r) {
    { r.manifest() } noexcept -> std::same_as<const snapshot_manifest&>;
};
template <class R>
concept reader_chunk = requires(R& r, u32 section, u64 offset, u32 bytes_max) {
    { r.read(section, offset, bytes_max) } -> gives<chunk>;
};
template <class S>
concept store_recover = requires(S& s, const identity& who) {  // once, first: lock, probe, clean
    { s.recover(who) } -> gives<store_report>;
};
template <class S>
concept store_create = requires(S& s, const snapshot_manifest& m) {
    typename S::writer;
    { s.create(m) } -> gives<typename S::writer>;
};
template <class S>
concept store_opens = requires(S& s, snapshot_id id) {
    typename S::reader;
    { s.open(id) } -> gives<typename S::reader>;
};
template <class S>
concept store_lists = requires(S& s) {  // newest first
    { s.list() } -> gives<std::vector<snapshot_manifest>>;
};
template <class S>
concept store_removes =
    requires(S& s, snapshot_id id) {  // unlisted now, reclaimed when the last reader closes
        { s.remove(id) } -> gives<void>;
    };
template <class S>
concept store_settles =
    requires(S& s, snapshot_id id) {  // the install is finished: drop `installing`
        { s.settle(id) } -> gives<void>;
    };

}  // namespace need

template <class W>
concept snapshot_writer = std::movable<W> && need::writer_section<W> && need::writer_chunk<W> &&
                          need::writer_publishes<W>;
template <class R>
concept snapshot_reader =
    std::movable<R> && need::reader_manifest<R> && need::reader_chunk<R>;  // a pin
template <class S>
concept snapshot_store = need::store_recover<S> && need::store_create<S> && need::store_opens<S> &&
                         need::store_lists<S> && need::store_removes<S> && need::store_settles<S> &&
                         snapshot_writer<typename S::writer> && snapshot_reader<typename S::reader>;

// A store that keeps nothing says so: its node has no snapshot_now, and no code for snapshots.
template <class S>
concept keeping_store = snapshot_store<S> && !requires { requires S::keeps_none; };
// Tells that it published, and has nothing of it: for tests (snapshot/store/discard.hpp).
template <class S>
concept discarding_store = snapshot_store<S> && requires { requires S::discards; };

// Keeps of a snapshot where it stands, and nothing of the state (snapshot/store/metadata.hpp).
template <class S>
concept metadata_store = snapshot_store<S> && requires { requires S::keeps_metadata_only; };

// Refinements: detected, never required.
template <class S>
concept quarantining_store = requires(S& s, snapshot_id id) {
    { s.quarantine(id) } -> need::gives<void>;
};
template <class S>
concept measured_store = requires(S& s) {
    { s.free_bytes() } -> need::gives<u64>;
};
// What a snapshot takes where it is stored, its checksums included; told for metrics.
template <class S>
concept sized_store = requires(const S& s, const snapshot_manifest& stored) {
    { s.stored_bytes(stored) } noexcept -> std::same_as<u64>;
};
template <class S>
concept locating_store = requires(S& s, snapshot_id id, u32 section) {  // for people who look at it
    { s.file_of(id, section) } -> std::same_as<std::string>;
};
// A save may give it the delta of an incremental_machine (snapshot_manifest::made_from). What it
// lists and opens is whole all the same.
template <class S>
concept chaining_store = snapshot_store<S> && requires { requires S::keeps_deltas; };
/// A chaining_store that can merge a chain of deltas into one full snapshot.
template <class S>
concept merging_store =
    chaining_store<S> && requires { typename S::merge::template image<typename S::reader>; };
// Memory remembers what a disk may have lost: who wants to know asks the disk.
template <class R>
concept doubting_reader = snapshot_reader<R> && requires(R& r) {
    { r.read_from_disk() } noexcept -> need::gives<void>;
};
// What an install need not fetch because a snapshot here has it (snapshot/copy_plan.hpp): a reader
// tells the digests of whole chunks without reading them, a writer what it was given.
template <class R>
concept digesting_reader =
    snapshot_reader<R> && requires(R& r, u32 section, u64 first, std::span<digest128> into) {
        { r.digests(section, first, into) } -> need::gives<void>;
    };
template <class W>
concept knowing_writer =
    snapshot_writer<W> && requires(const W& w, u32 section, u64 offset, u64 bytes) {
        { w.holds(section, offset, bytes) } noexcept -> std::same_as<bool>;
    };
template <class S>
concept reusing_store =
    snapshot_store<S> && digesting_reader<typename S::reader> && knowing_writer<typename S::writer>;
// What an install of another snapshot has staged, as a source for `wanted`; `not_found`: nothing
// that could help. Its reader fails for a chunk that never came, and its end gives it up.
namespace need {
template <class S>
concept store_leftover = requires(S& s, const snapshot_manifest& wanted) {
    { s.leftover(wanted) } -> gives<typename S::reader>;
};
template <class S>
concept leftover_store = reusing_store<S> && store_leftover<S>;
}  // namespace need
// What came out of order is read back before publish(), which checks the digests, and a little at a
// time, as every job's step is bounded: recheck() is called until it says 0.
template <class W>
concept rechecking_writer = snapshot_writer<W> && requires(W& w) {
    { w.recheck() } -> need::gives<u64>;  // bytes that this call looked at; 0: nothing is left
};
// An install that ends early leaves what it wrote to a later writer of the same snapshot, also of a
// later process. That one is called recheck() before the first piece, too: for what is found.
template <class W>
concept resumable_writer = knowing_writer<W> && rechecking_writer<W> && requires(W& w) {
    { w.suspend() } -> need::gives<void>;  // ends it; an error: nothing is left to go on from
};
// Gives back what was written to it, before it is published: for stores around it, whose bytes are
// others (snapshot/store/coded.hpp).
template <class W>
concept rereading_writer =
    snapshot_writer<W> && requires(W& w, u32 section, u64 offset, mutable_byte_span into) {
        { w.read_back(section, offset, into) } -> need::gives<void>;
    };
// A store has no clock: it is told when nobody went on with what an install left in it.
template <class S>
concept forgetting_store = requires(S& s) {
    { s.forget_staged() } -> need::gives<void>;
};
// For the same reason before it publishes it is told what the manifest says of the save's time.
template <class W>
concept timed_writer = requires(W& w, duration time) {
    { w.took(time) } noexcept -> need::gives_nothing;
};

RAFTKIT_NAMESPACE_END
