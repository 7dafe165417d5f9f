#pragma once
// The sending side of InstallSnapshot (Raft §7). The sender runs at most one transfer per peer. It
// offers the newest stored snapshot if the log continues from it. Otherwise it waits for a new
// snapshot, which all waiting peers share.
//
//   ship() -> waiting --------> queued ------> opening ------> shipping --------> ending
//             for a snapshot    for a slot     the reader      offers, chunks     last job step
//
// The receiver drives a transfer by requesting the chunks that it lacks, so the sender keeps no
// record of what it has sent. The offer is repeated until a chunk request answers it. After that it
// is repeated slowly, so that a follower that restarts in mid-transfer can resume. A transfer ends
// on an error, when its lease expires, or through cancel() once the core has seen the peer's
// response. The lease (pins.hpp) protects the snapshot from removal while the peer makes progress.
//
// A follower also serves chunks, to peers whose offer named it as a holder of the snapshot. Such a
// transfer sends no offers, and its outcome is not reported.
//
// Invariants:
// - A transfer holds a lease exactly while it is opening or shipping.
// - A transfer exists until the last step of its job has run, even if the term or the role changes.
//
// The sender follows the calling convention in actions.hpp.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/actions.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/snapshot/offer.hpp>
#include <raftkit/snapshot/options.hpp>
#include <raftkit/snapshot/pins.hpp>
#include <raftkit/snapshot/read_through.hpp>
#include <raftkit/snapshot/send_quota.hpp>
#include <raftkit/snapshot/transfer_chunks.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// The blocking work of one transfer. The first step opens the snapshot, which keeps the store from
/// deleting its data. Each later step reads one chunk. A cancelled job runs one more step to close
/// the reader.
template <class Store>
class send_job : public work_job {
public:
    send_job(Store& store, completion_port to) noexcept
        : work_job(&run_job_step<send_job>, to, bulk_use::send), store_(&store) {}

    snapshot_id id;         ///< The snapshot to open. Set before the first step.
    transfer_chunk wanted;  ///< The chunk to read. Set before each later step.
    u64 digests = 0;        ///< If not 0, the step reads this many chunk digests instead of data.
    buffer read;            ///< The result of a read step. Empty if the step failed.
    std::string file;       ///< The corrupt file, if the store can name it.
    bool opened() const noexcept { return opened_; }

    /// Runs on the work executor.
    void step() noexcept {
        RAFTKIT_ASSERT(!done);
        if (!cancelled()) status = !reader_ ? open() : digests != 0 ? read_digests() : read_chunk();
        if (!cancelled() && !status) return;
        if constexpr (locating_store<Store>) {
            if (status.code == errc::corrupt) file = store_->file_of(id, wanted.section);
        }
        reader_.reset();
        done = true;
    }

private:
    error open() noexcept {
        result<typename Store::reader> made = store_->open(id);
        if (!made) return made.why();
        reader_.emplace(std::move(*made));
        opened_ = true;
        return {};
    }
    // Missing digests are not an error. The peer gets an empty reply and then fetches every chunk.
    error read_digests() noexcept {
        read.reset();
        if constexpr (digesting_reader<typename Store::reader>) {
            std::vector<digest128> found(static_cast<std::size_t>(digests));
            const u64 first = wanted.offset / reader_->manifest().chunk_bytes;
            if (!reader_->digests(wanted.section, first, found)) return {};
            buffer made = buffer::allocate(static_cast<u32>(digests * 16));
            if (!made.valid()) return {};
            for (std::size_t each = 0; each < found.size(); ++each)
                store_digest(made.data() + each * 16, found[each]);
            read = std::move(made);
        }
        return {};
    }
    error read_chunk() noexcept {
        result<buffer> piece = read_whole(*reader_, wanted.section, wanted.offset, wanted.bytes);
        if (!piece) return piece.why();
        read = std::move(*piece);
        return {};
    }

    Store* store_;
    detail::lean_optional<typename Store::reader> reader_;
    bool opened_ = false;
};

/// Sends stored snapshots to peers. Only the event loop may call it.
template <class Store>
class sender {
public:
    /// `store` and `pins` must outlive the sender. `offer_interval` is the initial interval between
    /// repeated offers.
    sender(Store& store, snapshot_pins& pins, const snapshot_options& options, u64 incarnation,
           duration offer_interval, completion_port to)
        : store_(&store),
          pins_(&pins),
          options_(options),
          incarnation_(incarnation),
          offer_interval_(offer_interval),
          port_(to) {}
    sender(sender&&) = delete;

    void reconfigure(const snapshot_options& options) noexcept { options_ = options; }
    /// Makes transfers also wait for a slot of `quota`, which must outlive the sender.
    void share_quota(hosting::send_quota& quota) noexcept { quota_ = &quota; }

    /// Starts a transfer, unless a suitable one is already running. Returns false if no stored
    /// snapshot is new enough. The caller must then save one and call resume_transfers().
    [[nodiscard]] bool ship(const ship_snapshot& shipment, term_t term, const kept_snapshots& kept,
                            instant now, snapshot_actions& out) {
        if (transfer* running = find(shipment.to)) {
            const bool chosen = running->phase != phase_t::waiting;
            const bool fits = !chosen || running->id().at.index >= shipment.at_least;
            running->at_least = std::max(running->at_least, shipment.at_least);
            if (running->term == term && fits) return true;
            end(*running, out);
        }
        transfer& added = add(shipment.to, term);
        added.at_least = shipment.at_least;
        const bool stored = queue_newest(added, kept);
        start_queued(now, out);
        return stored;
    }

    /// Continues the transfers that waited for a save. A transfer fails if there is still no
    /// snapshot that is new enough for its peer.
    void resume_transfers(const kept_snapshots& kept, instant now, snapshot_actions& out) {
        for (auto& each : transfers_) {
            if (each->phase == phase_t::waiting && !queue_newest(*each, kept))
                fail(*each, errc::no_snapshot, out);
        }
        erase_ended();
        start_queued(now, out);
    }

    /// Handles a chunk request on the leader. The core must already have validated the request.
    void handle_request(node_id from, const snapshot_want& request, const kept_snapshots& kept,
                        instant now, snapshot_actions& out) {
        transfer* one = find(from);
        if (one != nullptr && one->term == request.term && one->id() != request.id)
            one = switch_snapshot(*one, request.id, kept, now, out);
        const bool serves = one != nullptr && (one->holds_lease() || one->started_by_peer);
        if (!serves || one->id() != request.id || one->term != request.term) {
            // An immediate rejection saves the peer from waiting for its timeout.
            const snapshot_piece rejection{request.term,   request.id, request.section,
                                           request.offset, {},         errc::not_found,
                                           request.digests};
            out.bulk.push_back({{from, incarnation_, rejection}, {}});
            return;
        }
        const std::optional<pending_read> wanted = validate(*one, request);
        if (!wanted) return;
        if (one->phase != phase_t::shipping) {
            // The snapshot is not open yet. If the peer's request started the transfer, queue the
            // read. If ship() started it, ignore the request, because the first chunks will follow
            // the offer anyway.
            if (one->started_by_peer) queue_read(*one, *wanted);
            return;
        }
        pins_->progressed(from, now);
        one->offer_gap = offer_interval_ * offer_intervals_max;  // The offer has been answered.
        if (!one->as_follower) one->offer_at = now + one->offer_gap;
        queue_read(*one, *wanted);
        start_reads(out);
    }

    /// Handles a chunk request on a node that is not the leader.
    void handle_request_as_follower(node_id from, const snapshot_want& request,
                                    const kept_snapshots& kept, instant now,
                                    snapshot_actions& out) {
        transfer* one = find(from);
        if (one != nullptr && (one->term != request.term || one->id() != request.id)) {
            cancel(from, out);
            one = nullptr;
        }
        const kept_snapshots::entry* held = kept.find(request.id);
        // The leader's offer may name a witness as a source of chunks, although a witness stores
        // only the snapshot's metadata.
        const bool has_data =
            held != nullptr && !held->leaving && !detail::keeps_metadata_only(*store_);
        if (one == nullptr && has_data) {
            add_for_request(from, request.term, held->manifest).as_follower = true;
            start_queued(now, out);
        }
        handle_request(from, request, kept, now, out);
    }

    /// Records that `from` is still installing, and has completed `steps` install steps. The lease
    /// that protects the snapshot from removal is renewed only if `steps` has changed, so that a
    /// hung peer cannot keep the snapshot forever.
    void note_installing(node_id from, u32 steps, instant now) noexcept {
        transfer* one = find(from);
        if (one == nullptr) return;
        if (one->steps && *one->steps != steps) pins_->progressed(from, now);
        one->steps = steps;
    }
    /// Passes a transfer's slot of the host's quota to another group, if the peer is installing but
    /// has completed no step since its last response. The peer's own quota still limits its
    /// installs.
    void release_quota_if_stalled(node_id peer, u32 steps) noexcept {
        transfer* one = find(peer);
        if (one != nullptr && one->holds_lease() && one->steps == steps) one->quota_slot.release();
    }
    /// Repeats the offer soon after `peer` has answered `busy`, in a hosted group. The
    /// peer's free install slot and this host's send slot are both unused until the next offer.
    void note_busy(node_id peer, instant now) noexcept {
        transfer* one = find(peer);
        if (one != nullptr && quota_ != nullptr && one->offer_at != never)
            one->offer_at = earliest(one->offer_at, now + offer_interval_);
    }
    /// Lets the running transfers continue without their slots of the host's quota.
    void release_quota() noexcept {
        for (auto& each : transfers_) {
            if (each->holds_lease()) each->quota_slot.release();
        }
    }
    /// Records that `peer` has installed `id`. Later offers of `id` name the peer as a holder, from
    /// which other followers may fetch chunks.
    void note_installed(node_id peer, snapshot_id id) { holders_.insert_or_assign(peer, id); }

    /// Ends the transfer to a peer without reporting it to the core.
    void cancel(node_id to, snapshot_actions& out) {
        if (transfer* one = find(to)) end(*one, out);
        erase_ended();
    }
    /// Ends all transfers, and forgets which peers have installed which snapshots.
    void cancel_all(snapshot_actions& out) {
        for (auto& each : transfers_) {
            if (each->live()) end(*each, out);
        }
        erase_ended();
        holders_.clear();
    }

    /// Handles a connection to `peer` that was established or lost.
    void peer_changed(node_id peer, bool reachable, instant now, snapshot_actions& out) {
        transfer* one = find(peer);
        if (one == nullptr || one->reachable == reachable) return;
        one->reachable = reachable;
        if (reachable && one->phase == phase_t::shipping && !one->as_follower) {
            // Messages in flight were lost, and the peer may have restarted. It answers the new
            // offer by requesting the chunks that it lacks.
            one->reads.clear();
            one->offer_gap = offer_interval_;
            send_offer(*one, 0, now, out);
        }
        start_queued(now, out);
    }

    bool owns(const operation* job) const noexcept {
        return detail::some_of(transfers_, [&](const auto& each) { return &each->job == job; });
    }
    /// Continues a transfer after a step of its job. Requires owns(job).
    void stepped(const operation* job, instant now, snapshot_actions& out) {
        const auto at =
            detail::first_where(transfers_, [&](const auto& each) { return &each->job == job; });
        RAFTKIT_ASSERT(at != transfers_.end());
        transfer& one = **at;
        one.job.running = false;
        if (one.job.bytes != 0) --reads_running_;
        one.job.bytes = 0;
        switch (one.phase) {
            case phase_t::opening:
                one.job.status ? fail_unreadable(one, out) : start_shipping(one, now, out);
                break;
            case phase_t::shipping: send_chunk(one, out); break;
            case phase_t::ending:
                if (!one.job.done) run_job(one, out);
                break;
            case phase_t::waiting:
            case phase_t::queued:
                RAFTKIT_ASSERT(false && "a transfer without a reader has no job");
                break;
        }
        erase_ended();
        start_queued(now, out);
        start_reads(out);
    }

    /// Fails the transfers whose peers have made no progress within the lease time, and repeats the
    /// offers that are due.
    void advance(instant now, snapshot_actions& out) {
        pins_->lapse(now, [&](node_id to, snapshot_id) {
            if (transfer* one = find(to)) fail(*one, errc::timed_out, out);
        });
        erase_ended();
        for (auto& each : transfers_) {
            if (each->phase == phase_t::shipping && each->offer_at <= now)
                send_offer(*each, 0, now, out);
        }
        start_queued(now, out);
        start_reads(out);
    }
    instant deadline() const noexcept {
        instant first = pins_->deadline();
        for (const auto& each : transfers_) first = earliest(first, each->offer_at);
        return first;
    }

    /// The size of the sections before `section` in the snapshot that is being sent to `peer`.
    u64 bytes_before(node_id peer, u32 section) noexcept {
        const transfer* one = find(peer);
        return one != nullptr ? one->chunks.bytes_before(section) : 0;
    }
    bool idle() const noexcept { return transfers_.empty(); }
    /// Whether any transfer is waiting for a snapshot to be saved, or for other transfers to finish
    /// (`snapshot_sends_max`). Such a transfer has no lease yet, so no lease protects the log
    /// entries that its peer will need.
    bool has_waiting_transfer() const noexcept {
        return detail::some_of(
            transfers_, [](const auto& each) { return each->live() && !each->holds_lease(); });
    }
    /// The number of transfers that count against `snapshot_sends_max`. Transfers to unreachable
    /// peers do not count, so that they cannot block the others.
    u32 sending() const noexcept {
        u32 count = 0;
        for (const auto& each : transfers_) count += each->holds_lease() && each->reachable ? 1 : 0;
        return count;
    }
    /// Calls `visit(node_id, const snapshot_meta&)` for each transfer that has a snapshot, but is
    /// queued because `snapshot_sends_max` transfers are running or the host's quota is used up.
    template <class Visit>
    void each_queued(Visit visit) const {
        for (const auto& each : transfers_) {
            if (each->phase == phase_t::queued) visit(each->to, each->manifest.meta);
        }
    }

private:
    enum class phase_t : u8 { waiting, queued, opening, shipping, ending };
    struct pending_read {
        transfer_chunk place;
        // If not 0, the number of chunk digests to read instead of the chunk's data.
        u64 digests = 0;
        friend bool operator==(const pending_read&, const pending_read&) noexcept = default;
    };
    struct transfer {
        transfer(Store& store, completion_port port) noexcept : job(store, port) {}

        void queue(const snapshot_manifest& stored) {
            phase = phase_t::queued;
            manifest = stored;
            // The `installing` flag describes an install on this node, so it is not sent. The
            // receiver sets the flag on its own copy.
            manifest.meta.installing = false;
            chunks = transfer_chunks(manifest.sections, manifest.chunk_bytes);
        }
        snapshot_id id() const noexcept { return manifest.meta.id; }
        bool live() const noexcept { return phase != phase_t::ending; }
        bool holds_lease() const noexcept {
            return phase == phase_t::opening || phase == phase_t::shipping;
        }

        node_id to;
        term_t term;
        index_t at_least;  // The lowest snapshot index from which the log continues.
        phase_t phase = phase_t::waiting;
        snapshot_manifest manifest;
        transfer_chunks chunks;
        buffer meta_bytes, manifest_bytes;        // The encoded body of the offer.
        detail::lean_vector<pending_read> reads;  // In order of arrival.
        bool reachable = true;
        // True if a chunk request, and not ship(), started the transfer. The sender then sends no
        // chunks unrequested.
        bool started_by_peer = false;
        bool as_follower = false;  // Another node is the leader and sends the offers.
        // The number of completed install steps that the peer last reported.
        std::optional<u32> steps;
        instant offer_at = never;
        duration offer_gap;
        hosting::send_quota::claim quota_slot;
        send_job<Store> job;
    };
    // Bounds the queued reads of one transfer. It equals the largest valid
    // `snapshot_window_chunks`.
    static constexpr std::size_t pending_reads_max = 64;
    // The longest gap between two offers, as a multiple of `offer_interval_`.
    static constexpr i64 offer_intervals_max = 10;

    // ---- Starting a transfer ----

    transfer* find(node_id to) noexcept {
        for (auto& each : transfers_) {
            if (each->to == to && each->live()) return each.get();
        }
        return nullptr;
    }

    transfer& add(node_id to, term_t term) {
        transfers_.push_back(detail::make_owned<transfer>(*store_, port_));
        transfer& added = *transfers_.back();
        added.to = to;
        added.term = term;
        return added;
    }

    transfer& add_for_request(node_id to, term_t term, const snapshot_manifest& stored) {
        transfer& added = add(to, term);
        added.started_by_peer = true;
        added.queue(stored);
        return added;
    }

    // Queues the newest stored snapshot for the transfer. Returns false if there is none, or if the
    // log does not continue from it.
    static bool queue_newest(transfer& one, const kept_snapshots& kept) {
        const kept_snapshots::entry* newest = kept.newest();
        if (newest == nullptr || newest->manifest.meta.id.at.index < one.at_least) return false;
        one.queue(newest->manifest);
        return true;
    }

    // Replaces `one` with a transfer of `id`, which the peer has partly fetched after an earlier
    // offer. Returns null if that snapshot has been removed or the log no longer continues from it.
    transfer* switch_snapshot(transfer& one, snapshot_id id, const kept_snapshots& kept,
                              instant now, snapshot_actions& out) {
        const kept_snapshots::entry* wanted = kept.find(id);
        if (wanted == nullptr || wanted->leaving || id.at.index < one.at_least) return nullptr;
        transfer& added = add_for_request(one.to, one.term, wanted->manifest);
        added.at_least = one.at_least;
        added.reachable = one.reachable;
        end(one, out);
        erase_ended();
        start_queued(now, out);
        return &added;
    }

    void start_queued(instant now, snapshot_actions& out) {
        for (auto& each : transfers_) {
            if (each->phase != phase_t::queued || sending() >= options_.snapshot_sends_max)
                continue;
            // A peer that requests chunks is already installing, and its own quota limits that.
            const bool limited = quota_ != nullptr && !each->started_by_peer;
            if (limited && !each->quota_slot.acquire(*quota_, each->to, port_)) continue;
            each->phase = phase_t::opening;
            each->job.id = each->id();
            pins_->lease(each->to, each->id(), now);
            run_job(*each, out);
        }
    }

    // Called once the snapshot is open. Sends the first offer, and queues the initial chunks, which
    // are sent without waiting for a request.
    [[gnu::cold]] void start_shipping(transfer& one, instant now, snapshot_actions& out) {
        one.phase = phase_t::shipping;
        if (one.as_follower) return;
        std::vector<node_id> others;
        for (const auto& [peer, id] : holders_) {
            if (id == one.id() && peer != one.to) others.push_back(peer);
        }
        std::vector<std::byte> bytes;
        encode(one.manifest.meta, bytes);
        one.meta_bytes = buffer::copy_of(bytes);
        bytes.clear();
        encode_offer(one.manifest, others, bytes);
        one.manifest_bytes = buffer::copy_of(bytes);
        if (!one.meta_bytes.valid() || !one.manifest_bytes.valid())
            return fail(one, errc::no_space, out);

        one.offer_gap = offer_interval_;
        const u64 allowed = one.started_by_peer ? 0 : options_.snapshot_initial_credit;
        const u64 credit = std::min(allowed, one.chunks.count());
        send_offer(one, static_cast<u32>(credit), now, out);
        for (u64 number = 0; number < credit; ++number) queue_read(one, {one.chunks.at(number)});
    }

    void send_offer(transfer& one, u32 credit, instant now, snapshot_actions& out) {
        outgoing_offer made{{}, one.meta_bytes.share(), one.manifest_bytes.share()};
        const bytes_view meta = bytes_view::of(made.meta), manifest = bytes_view::of(made.manifest);
        made.mail = {one.to, incarnation_,
                     snapshot_offer{one.term, one.id(), meta, manifest, {}, credit}};
        out.offers.push_back(std::move(made));
        one.offer_at = now + one.offer_gap;
        one.offer_gap = std::min(one.offer_gap * 2, offer_interval_ * offer_intervals_max);
    }

    // ---- Reading and sending chunks ----

    // Returns nothing if the request does not match the chunks of the snapshot.
    static std::optional<pending_read> validate(const transfer& one,
                                                const snapshot_want& request) noexcept {
        const std::optional<transfer_chunk> place =
            one.chunks.find(request.section, request.offset);
        if (!place) return std::nullopt;
        if (!request.digests) {
            if (request.bytes != place->bytes) return std::nullopt;
            return pending_read{*place, 0};
        }
        const u64 chunk_bytes = one.chunks.chunk_bytes();
        const u64 chunks = request.bytes / chunk_bytes;
        const u64 left = one.chunks.count_in(request.section) - request.offset / chunk_bytes;
        if (chunks == 0 || chunks > digests_at_once || chunks > left) return std::nullopt;
        return pending_read{*place, chunks};
    }

    static void queue_read(transfer& one, pending_read read) {
        if (one.reads.size() >= pending_reads_max || detail::is_among(read, one.reads)) return;
        one.reads.push_back(read);
    }

    // Starts reads round-robin: one per transfer, and at most `snapshot_disk_depth` in total.
    void start_reads(snapshot_actions& out) {
        for (std::size_t tried = 0;
             tried < transfers_.size() && reads_running_ < options_.snapshot_disk_depth; ++tried) {
            if (next_to_read_ >= transfers_.size()) next_to_read_ = 0;
            transfer& one = *transfers_[next_to_read_++];
            if (one.phase != phase_t::shipping || one.job.running || one.reads.empty() ||
                !one.reachable)
                continue;
            one.job.wanted = one.reads.front().place;
            one.job.digests = one.reads.front().digests;
            one.reads.erase(one.reads.begin());
            one.job.bytes = one.job.digests != 0 ? one.job.digests * 16 : one.job.wanted.bytes;
            ++reads_running_;
            run_job(one, out);
        }
    }

    static void run_job(transfer& one, snapshot_actions& out) {
        RAFTKIT_ASSERT(!one.job.running);
        one.job.running = true;
        out.add(order::run_job{&one.job});
    }

    void send_chunk(transfer& one, snapshot_actions& out) {
        const transfer_chunk& place = one.job.wanted;
        const errc status = one.job.status.code;
        outgoing_bulk made{{}, std::move(one.job.read)};
        made.mail = {one.to, incarnation_,
                     snapshot_piece{one.term, one.id(), place.section, place.offset,
                                    bytes_view::of(made.keep), status, one.job.digests != 0}};
        out.bulk.push_back(std::move(made));
        if (status != errc::ok) fail_unreadable(one, out);
    }

    // ---- Ending a transfer ----

    // A corrupt snapshot is quarantined, so that the next transfer uses a different one.
    void fail_unreadable(transfer& one, snapshot_actions& out) {
        const error why = one.job.status;
        if (detail::is_corrupt(why))
            out.add(order::quarantine_snapshot{one.id(), damage_in(one.id(), why, one.job.file)});
        fail(one, why.code, out);
    }

    void fail(transfer& one, errc why, snapshot_actions& out) {
        if (!one.as_follower) out.add(order::report_ship_ended{one.to, one.id(), why});
        end(one, out);
    }

    // Ends a transfer. From now on find() ignores it, and it exists only until the last step of its
    // job has run.
    void end(transfer& one, snapshot_actions& out) {
        if (one.holds_lease()) pins_->released(one.to);
        one.quota_slot.release();
        one.phase = phase_t::ending;
        one.reads.clear();
        one.offer_at = never;
        one.job.cancel();
        if (one.job.running) out.add(order::expedite_job{&one.job});
        if (!one.job.running && one.job.opened() && !one.job.done) run_job(one, out);
    }

    void erase_ended() {
        transfers_.erase_if([](const auto& each) { return !each->live() && !each->job.running; });
    }

    Store* store_;
    snapshot_pins* pins_;
    snapshot_options options_;
    u64 incarnation_;
    duration offer_interval_;
    completion_port port_;
    hosting::send_quota* quota_ = nullptr;
    detail::lean_vector<detail::owned<transfer>> transfers_;
    flat_map<node_id, snapshot_id> holders_;  // The last snapshot that each peer installed.
    std::size_t next_to_read_ = 0;            // An index into transfers_.
    u32 reads_running_ = 0;
};

RAFTKIT_NAMESPACE_END
