#pragma once
// The receiving side of InstallSnapshot (Raft §7). The receiver evaluates offers, fetches the
// chunks that it lacks, and publishes the verified snapshot in the store. The core then decides
// whether the snapshot is still needed, and the node restores the state machine from it.
// install_rules.hpp describes the phases of an install. The public functions below are in the order
// in which an install calls them.
//
// Each chunk that has been requested but is not yet in the store occupies a slot. After a lost
// message, a reconnect or a change of leader, only the chunks in slots are requested again. After a
// restart or a timeout, a resumable_writer reports which chunks are staged, which means written to
// the store but not yet published. Only the other chunks are requested.
//
// Invariants:
// - At most window_limit() slots exist, and every chunk below `next_chunk_` without a slot is in
//   the store. Memory use is therefore independent of the size that a manifest claims.
// - A chunk is accepted only if it has a slot and its position and length match the manifest.
// - The store flags a received snapshot as `installing` until the durable log reaches its index,
//   because a crash before that leaves a log that ends before the snapshot.
//
// The receiver follows the calling convention in actions.hpp.

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/detail/few.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/base/detail/owned.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/actions.hpp>
#include <raftkit/snapshot/bounds.hpp>
#include <raftkit/snapshot/copy_plan.hpp>
#include <raftkit/snapshot/detail/chunk_window.hpp>
#include <raftkit/snapshot/install_rules.hpp>
#include <raftkit/snapshot/jobs/receive_job.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/offer.hpp>
#include <raftkit/snapshot/options.hpp>
#include <raftkit/snapshot/pins.hpp>
#include <raftkit/snapshot/transfer_chunks.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// A receiver's chunk counters, summed over all installs.
struct receive_counts {
    u64 pieces = 0, dropped = 0, asked_again = 0, bytes = 0;
    /// Chunks that were not fetched, because an interrupted install or a local snapshot had them.
    u64 reused = 0;
};

/// Receives one snapshot at a time into the store. Only the event loop may call it.
template <class Store>
class receiver {
public:
    /// `retry_after` is the minimum timeout of a chunk request. Offers whose chunks are larger than
    /// `chunk_bytes_max` are rejected.
    receiver(Store& store, detail::install& install, snapshot_pins& pins,
             const snapshot_options& options, u64 incarnation, duration retry_after,
             u32 chunk_bytes_max, completion_port to)
        : store_(&store),
          install_(&install),
          pins_(&pins),
          options_(options),
          incarnation_(incarnation),
          retry_after_(retry_after),
          chunk_bytes_max_(chunk_bytes_max),
          port_(to) {}
    receiver(receiver&&) = delete;
    ~receiver() { leave_window(); }

    /// Sets a check that rejects offers which the state machine could not restore.
    void set_readable_check(detail::readable_check check) noexcept { check_readable_ = check; }
    /// Makes the receivers of one thread use a common window for each leader, as they share a link.
    void share_windows(std::map<node_id, detail::chunk_window>& all) noexcept { windows_ = &all; }
    void reconfigure(const snapshot_options& options) noexcept { options_ = options; }
    /// Starts the expiry timer for any partial snapshot that an install left in the store before
    /// this process started.
    void assume_staged_data(instant now) noexcept {
        progress_at_ = now;
        has_staged_data_ = true;
    }
    /// Tells the receiver that the disk is full, so that any partial snapshot of an interrupted
    /// install is deleted as soon as possible. That data would only speed up a later install,
    /// whereas the log and new snapshots need the space.
    void space_ran_out() noexcept { space_ran_out_ = has_staged_data_; }

    /// Handles an offer that the core has accepted. If the offer starts an install, the phase
    /// becomes `asking`, and the caller must call start_transfer() or reject_offer() in the same
    /// event-loop iteration.
    [[gnu::cold]] void handle_offer(const accept_snapshot& offered, index_t commit,
                                    const kept_snapshots& kept, instant now,
                                    snapshot_actions& out) {
        const auto answer = [&](install_status status, error why = {}) {
            out.add(order::report_accept_failed{offered.meta.id, status, why});
        };
        const install_decision rule = decide_install(
            {stage(), id(), term_}, {offered.meta.id, offered.term, offered.leader_first}, commit);
        switch (rule.verdict) {
            case install_verdict::already_have: return answer(install_status::already_have);
            case install_verdict::stale: return answer(install_status::stale);
            case install_verdict::busy: return answer(install_status::busy);
            case install_verdict::finish:
                // The next chunk request switches the leader back to the running transfer.
                answer(install_status::installing);
                return restart_requests(now, out);
            case install_verdict::resume:
                // The answer renews the leader's lease on the snapshot, which would otherwise
                // expire. The receiver might send no chunk request for a long time, while it
                // verifies the data of an interrupted install or the throttle delays its writes.
                answer(install_status::installing);
                if (leader_ == offered.from && term_ == offered.term) return;
                leader_ = offered.from;
                term_ = offered.term;
                return restart_requests(now, out);
            case install_verdict::replace:
                if (job_) job_->forget = !uses_leftovers();
                end_install(false, out);
                break;
            case install_verdict::start: break;
        }
        // A stored copy whose removal has been ordered could vanish during the restore.
        if (const auto* stored = kept.find(offered.meta.id); stored != nullptr && stored->leaving)
            return answer(install_status::busy);
        result<offered_snapshot> decoded = decode_offer(offered.manifest.bytes());
        if (detail::fault_of(decoded.why()) == detail::fault_class::newer_format)
            return answer(install_status::restore_failed, decoded.why());
        if (!decoded || check_offer(offered.meta, decoded->manifest, chunk_bytes_max_))
            return answer(install_status::corrupt);
        if (const error why = check_readable_ ? check_readable_(decoded->manifest) : error{})
            return answer(install_status::restore_failed, why);
        begin_install(offered, std::move(*decoded), kept);
    }

    /// Ends an install in phase `asking` and tells the leader that this node is busy.
    void reject_offer(snapshot_actions& out) {
        RAFTKIT_ASSERT(phase() == phase_t::asking);
        out.add(order::report_accept_failed{id(), install_status::busy});
        install_->enter(phase_t::none);
        manifest_ = {};
    }

    /// Starts the transfer for an install in phase `asking`. Once the snapshot is in the store, the
    /// phase becomes `deciding`, and the caller must call core_decided().
    void start_transfer(instant now, snapshot_actions& out) {
        if (phase() != phase_t::asking) return;
        job_ = detail::make_owned<job_t>(*store_, manifest_, port_);
        progress_at_ = now;
        if (!already_listed_) return create_writer(now, out);
        install_->enter(phase_t::probing);
        run_job(command_t::probe, out);
    }

    /// Handles a chunk, or the leader's reply to a request for chunk digests. The core must already
    /// have validated the message.
    void handle_chunk(node_id from, const snapshot_piece& got, instant now, snapshot_actions& out) {
        const auto drop = [&] { ++counts_.dropped; };
        const bool may_be_early = phase() <= phase_t::asking || got.id != id();
        if (may_be_early && early_chunks_.size() < options_.snapshot_initial_credit)
            return buffer_early_chunk(from, got);
        if (got.digests) return handle_digests(from, got, now, out);
        if (!install_->transferring() || got.id != id()) return drop();
        if (got.status != errc::ok && from != leader_) return drop_holder(from, now, out);
        // The leader cannot read the chunk. It will offer this or another snapshot again.
        if (got.status != errc::ok) return fail(status_for(got.status), out);
        const std::optional<transfer_chunk> place = chunks_.find(got.section, got.offset);
        if (!place || got.bytes.size != place->bytes) return drop();
        ++window_->arrivals;
        const auto at = detail::first_where(
            slots_, [&](const slot& each) { return each.place.number == place->number; });
        if (at == slots_.end() || at->state != slot::requested) {
            // A duplicate suggests that the request was repeated too early.
            base_timeout_ = std::min(base_timeout_ * 2, timeout_max());
            return drop();
        }
        if (from != leader_ && from != at->source) return drop();

        chunk made{place->section, place->offset, got.bytes.keep(), false, false};
        if (!made.bytes.valid()) return drop();
        made.end_of_section =
            place->offset + place->bytes == manifest_.sections[place->section].bytes;
        made.end = place->number + 1 == chunks_.count();
        at->state = slot::buffered;
        if (!at->repeated && !may_come_unrequested(place->number))
            window_->measure(now - at->requested_at, delivered_since(*at));
        if (!at->repeated) {
            const duration waited = now - std::max(at->requested_at, progress_at_);
            base_timeout_ = std::max(retry_after_, waited * 2);
        }
        timeout_ = base_timeout_;
        buffered_.push_back(std::move(made));
        progress_at_ = now;
        ++counts_.pieces;
        counts_.bytes += place->bytes;
        write_buffered(out);
    }

    bool owns(const operation* job) const noexcept {
        if (job_ && job_.get() == job) return true;
        return detail::some_of(cancelled_jobs_,
                               [&](const auto& each) { return each.get() == job; });
    }
    /// Continues the install after a step of its job. Requires owns(job).
    void stepped(const operation* job, instant now, snapshot_actions& out) {
        if (!job_ || job_.get() != job) return cancelled_job_stepped(job, out);
        job_->running = false;
        job_->bytes = 0;
        if (!job_->status) return run_next_step(now, out);
        if (detail::is_corrupt(job_->status)) failed_verification_ = id();
        fail(status_for(job_->status.code), out, job_->status);
    }

    /// Handles the core's decision about an install in phase `deciding`. `needed` says whether the
    /// core still needs the snapshot. Returns true if the caller must now restore the state
    /// machine, and then call restore_ended().
    bool core_decided(bool needed, snapshot_actions& out) {
        RAFTKIT_ASSERT(phase() == phase_t::deciding);
        if (needed) {
            install_->enter(phase_t::restoring);
        } else {
            flagged_installing_.push_back(
                id());  // The snapshot is kept like one of this node's own.
            end_install(false, out);
        }
        return needed;
    }

    /// Reports that the restore writer has received the whole snapshot, or has failed with
    /// `status`. `file` is the corrupt file, if the store can name it.
    void restore_ended(error status, snapshot_actions& out, std::string file = {}) {
        if (!install_->restoring()) return;
        if (!status) return install_->enter(phase_t::filled);
        if (detail::is_corrupt(status))
            out.add(order::quarantine_snapshot{id(), damage_in(id(), status, std::move(file))});
        fail(install_status::restore_failed, out, status);
    }

    /// Reports that the restore writer's commit() has replaced the state.
    void committed(snapshot_id restored) noexcept {
        RAFTKIT_ASSERT(phase() == phase_t::filled && restored == id());
        install_->enter(phase_t::committed);
    }

    /// Tells the receiver that the log is durable up to `stable`. An install that has replaced the
    /// state completes once `stable` reaches its snapshot's index. Every received snapshot at or
    /// below `stable` loses its `installing` flag.
    void log_reached(index_t stable, snapshot_actions& out) {
        if (phase() == phase_t::committed && stable >= id().at.index) {
            flagged_installing_.push_back(id());
            end_install(true, out);
        }
        const std::size_t settled = flagged_installing_.erase_if([&](snapshot_id each) {
            if (stable < each.at.index) return false;
            out.add(order::settle_snapshot{each});
            return true;
        });
        // Retention must also run for a snapshot that was stored but never restored.
        if (settled != 0) out.next.retention = true;
    }

    /// Cancels the install of the snapshot `gone`. The install must not have replaced the state
    /// yet.
    ///
    /// If the snapshot is already published, it is kept when its index is at or below `commit`.
    /// Otherwise it is removed, because once its `installing` flag was cleared, a snapshot beyond
    /// the end of the log would suggest that the log had been truncated. If the node is `closing`,
    /// such a snapshot stays with its flag instead, and the next start finishes the install as
    /// after a crash.
    ///
    /// Returns true if the restore had begun, in which case the caller must cancel the restore job.
    bool cancel(snapshot_id gone, index_t commit, snapshot_actions& out, bool closing = false) {
        const bool published = install_->stored();
        // During the transfer, the core may know the install by the id of a different offer.
        if (!install_->runs() || (published && gone != id())) return false;
        RAFTKIT_ASSERT(phase() != phase_t::committed);
        const bool restore_begun = phase() >= phase_t::restoring;
        if (published && gone.at.index <= commit) {
            flagged_installing_.push_back(gone);
        } else if (published && !closing) {
            out.add(order::remove_snapshot{gone});
        }
        // A snapshot at or below the commit index will not be offered again, so its partial data is
        // deleted.
        if (job_ && id().at.index <= commit) job_->forget = true;
        end_install(false, out);
        return restore_begun;
    }

    /// Handles a connection to `peer` that was established or lost.
    void peer_changed(node_id peer, bool reachable, instant now, snapshot_actions& out) {
        detail::drop_few(connected_, [peer](node_id each) { return each == peer; });
        if (reachable) connected_.push_back(peer);
        if (!install_->transferring()) return;
        if (!reachable) return drop_holder(peer, now, out);
        if (peer == leader_) repeat_requests(now, out);
    }

    /// Repeats overdue chunk requests, aborts a stalled install, and deletes the partial snapshot
    /// of an interrupted install once it has expired.
    void advance(instant now, snapshot_actions& out) {
        // Drop the chunks that arrived ahead of an offer, unless an offer is being decided.
        if (phase() != phase_t::asking) {
            counts_.dropped += early_chunks_.size();
            early_chunks_.clear();
        }
        if (staged_data_expires_at() <= now) {
            has_staged_data_ = space_ran_out_ = false;
            out.add(order::forget_staged{});
        }
        if (!install_->transferring()) return;
        if (progress_at_ + options_.snapshot_lease <= now) {
            if (!job_->running) {
                return fail(install_status::cancelled, out,
                            {errc::timed_out, 0, detail::snapshot_errors.leader_silent});
            }
            progress_at_ = now;  // The local disk or throttle caused the stall, not the leader.
        }
        drop_late_holders(now, out);
        if (retry_at() > now) return;
        repeat_requests(now, out);
        timeout_ = std::min(timeout_ * 2, timeout_max());
    }
    instant deadline() const noexcept {
        if (!install_->transferring()) return staged_data_expires_at();
        return earliest(progress_at_ + options_.snapshot_lease,
                        earliest(retry_at(), holder_late_at()));
    }

    detail::install_phase phase() const noexcept { return install_->phase(); }
    snapshot_id id() const noexcept { return manifest_.meta.id; }
    const snapshot_meta& offered() const noexcept { return manifest_.meta; }
    /// In phase `deciding`, the manifest of the snapshot that this install has published. Null if
    /// the store already had the snapshot.
    const snapshot_manifest* published() const noexcept {
        return newly_published_ ? &manifest_ : nullptr;
    }
    /// The leader that offered the most recent install.
    node_id leader() const noexcept { return leader_; }
    /// The number of bytes that the most recent install has in the store.
    u64 bytes_stored() const noexcept { return bytes_stored_; }
    const receive_counts& counts() const noexcept { return counts_; }
    /// The number of chunks that are requested or buffered.
    std::size_t outstanding() const noexcept { return slots_.size(); }
    bool idle() const noexcept { return !install_->runs() && cancelled_jobs_.empty() && !job_; }

private:
    using phase_t = detail::install_phase;
    using job_t = receive_job<Store>;
    using command_t = typename job_t::command_t;

    struct slot {
        transfer_chunk place;
        node_id source;
        instant requested_at;
        enum state_t : u8 { requested, buffered, writing } state = requested;
        // True if the chunk was requested more than once. The reply is then not used to measure
        // latency, because it may answer any of the requests.
        bool repeated = false;
        u64 arrivals_before = 0;  // The value of `window_->arrivals` at `requested_at`.
        u64 pieces_before = 0;    // The value of `counts_.pieces` at `requested_at`.
    };
    // The first chunks follow their offer immediately. They often arrive in the same event-loop
    // iteration, before the core has passed the offer to the receiver.
    struct early_chunk {
        node_id from;
        snapshot_piece got;
        buffer keep;  // Owns the bytes of `got`.
    };
    // The position in `plan_` while local data is being copied.
    struct copy_progress {
        u32 section = 0;
        u64 chunk = 0;    // The first chunk of the section that has not been examined.
        u64 digests = 0;  // The number of digests in the outstanding request, or 0.
        // The number of times that the outstanding digest request has been sent.
        u32 attempts = 0;
        instant requested_at{};
    };
    static constexpr u32 digest_attempts_max = 4;

    // ---- Starting an install ----

    install_stage stage() const noexcept {
        if (!install_->runs()) return install_stage::none;
        return install_->stored() ? install_stage::restoring : install_stage::fetching;
    }
    bool uses_leftovers() const noexcept {
        return detail::store_capabilities_of(*store_).reuses_leftovers && options_.snapshot_reuse;
    }

    [[gnu::cold]] void begin_install(const accept_snapshot& effect, offered_snapshot offered,
                                     const kept_snapshots& kept) {
        leader_ = effect.from;
        term_ = effect.term;
        credit_ = effect.credit;
        manifest_ = std::move(offered.manifest);
        manifest_.meta.origin = snapshot_origin::installed;
        manifest_.meta.installing = true;
        already_listed_ = kept.find(id()) != nullptr;
        holders_.clear();
        plan_.clear();
        if (id() != failed_verification_) {
            holders_ = std::move(offered.holders);
            // A request to a disconnected peer would be lost, which would cost a timeout.
            detail::drop_few(holders_,
                             [this](node_id each) { return !detail::is_among(each, connected_); });
            if (options_.snapshot_reuse && detail::store_capabilities_of(*store_).reuses_chunks)
                plan_ = plan_copies(manifest_, kept);
        }
        install_->enter(phase_t::asking);
    }

    [[gnu::cold]] void create_writer(instant now, snapshot_actions& out) {
        install_->enter(phase_t::creating);
        has_staged_data_ = space_ran_out_ = false;
        chunks_ = transfer_chunks(manifest_.sections, manifest_.chunk_bytes);
        next_chunk_ = chunks_stored_ = bytes_stored_ = 0;
        timeout_ = base_timeout_ = retry_after_;
        RAFTKIT_ASSERT(window_ == &own_window_);
        own_window_ = detail::chunk_window(manifest_.chunk_bytes);
        if (windows_ != nullptr) window_ = &(*windows_)[leader_];
        if (window_->transfers == 0) *window_ = own_window_;
        ++window_->transfers;
        if (chunks_.count() <= credit_) plan_.clear();  // Every chunk is already in flight.
        // The leader sends the first chunks without a request. They get slots too, so that they are
        // requested if they are lost.
        while (next_chunk_ < std::min(chunks_.count(), credit_) && window_has_space())
            slots_.push_back({chunks_.at(next_chunk_++), leader_, now});
        job_->wants_leftover =
            uses_leftovers() && id() != failed_verification_ && chunks_.count() > credit_;
        const snapshot_id left = std::exchange(leftover_, {});
        const bool expects_leftover = job_->wants_leftover && left.at.index && left != id();
        if (plan_.empty() && !expects_leftover) fill_window(now, out);
        // This install may copy chunks that a cancelled job wrote, but those are available only
        // after that job's last step. In that case, cancelled_job_stepped() creates the writer
        // later.
        if (!expects_leftover || cancelled_jobs_.empty()) run_job(command_t::create, out);
        const detail::lean_vector<early_chunk> early = std::exchange(early_chunks_, {});
        for (const early_chunk& each : early) handle_chunk(each.from, each.got, now, out);
    }

    void buffer_early_chunk(node_id from, const snapshot_piece& got) {
        buffer keep = got.bytes.size <= chunk_bytes_max_ ? got.bytes.keep() : buffer{};
        if (got.status != errc::ok || !keep.valid()) return void(++counts_.dropped);
        early_chunks_.push_back({from, got, std::move(keep)});
        early_chunks_.back().got.bytes = bytes_view::of(early_chunks_.back().keep);
    }

    // ---- The job ----

    void run_job(command_t command, snapshot_actions& out) {
        RAFTKIT_ASSERT(!job_->running);
        job_->command = command;
        job_->running = true;
        out.add(order::run_job{job_.get()});
    }

    // Starts the job's next step after a successful one. The next step first waits until the
    // bandwidth throttle admits `job_->bytes`.
    void run_next_step(instant now, snapshot_actions& out) {
        progress_at_ = now;
        switch (phase()) {
            case phase_t::probing: {
                if (job_->differs) return fail(install_status::corrupt, out);
                if (job_->stored) return finish_transfer(false);
                const error why{errc::corrupt, 0, detail::snapshot_errors.listed_cannot_open};
                out.add(order::quarantine_snapshot{id(), damage_in(id(), why, {})});
                return create_writer(now, out);
            }
            case phase_t::creating:
                if (const snapshot_manifest* left = job_->reusing.leftover())
                    detail::plan_leftover(plan_, manifest_, *left);
                if (job_->rechecked == 0) return copy_local_data(now, out);
                job_->bytes = job_->rechecked;
                return run_job(command_t::recheck, out);
            case phase_t::comparing:
                if (job_->reusing.ended()) return copy_local_data(now, out);
                job_->bytes = job_->copied;
                return run_job(command_t::reuse, out);
            case phase_t::fetching:
                release_slots([](const slot& each) { return each.state == slot::writing; });
                return fetch_or_publish(now, out);
            case phase_t::publishing:
                if (!job_->published) {
                    job_->bytes = job_->rechecked;
                    return run_job(command_t::publish, out);
                }
                manifest_ = *job_->published;
                return finish_transfer(true);
            default: RAFTKIT_ASSERT(false && "no job runs in this phase");
        }
    }

    [[gnu::cold]] void cancelled_job_stepped(const operation* job, snapshot_actions& out) {
        const auto at = detail::first_where(cancelled_jobs_,
                                            [&](const auto& each) { return each.get() == job; });
        RAFTKIT_ASSERT(at != cancelled_jobs_.end());
        job_t& gone = **at;
        gone.bytes = 0;
        gone.running = !gone.done;
        if (!gone.done) return out.add(order::run_job{&gone});
        // If the job published its snapshot despite the cancellation, remove the snapshot, because
        // no install would ever clear its `installing` flag.
        if (gone.published) out.add(order::remove_snapshot{gone.published->meta.id});
        cancelled_jobs_.erase(at);
        if (cancelled_jobs_.empty() && phase() == phase_t::creating && !job_->running)
            run_job(command_t::create, out);
    }

    // ---- Copying local data, section by section, before any chunk is fetched ----

    void copy_local_data(instant now, snapshot_actions& out) {
        if (phase() != phase_t::comparing) install_->enter(phase_t::comparing);
        for (; copying_.section < plan_.size(); ++copying_.section, copying_.chunk = 0) {
            const section_plan& from = plan_[copying_.section];
            const u64 chunks = chunks_.count_in(copying_.section);
            if (from.way == copy_way::fetch || copying_.chunk == chunks) continue;
            if (from.way == copy_way::compare) return request_digests(now, out);
            job_->reusing.begin({from.base, from.section, copying_.section, 0, chunks, {}});
            copying_.chunk = chunks;
            return run_job(command_t::reuse, out);
        }
        plan_.clear();
        start_fetching(now, out);
    }

    // Requests the next chunk digests of the current section. Only the leader is asked, because the
    // digests decide which chunks are copied locally and never fetched.
    void request_digests(instant now, snapshot_actions& out) {
        const u64 left = chunks_.count_in(copying_.section) - copying_.chunk;
        const u64 chunk_bytes = manifest_.chunk_bytes;
        copying_.digests = std::min({left, digests_at_once, chunk_bytes / 16});
        if (copying_.digests == 0 || ++copying_.attempts > digest_attempts_max)
            return skip_comparisons(now, out);
        copying_.requested_at = now;
        const u64 offset = copying_.chunk * chunk_bytes, bytes = copying_.digests * chunk_bytes;
        const snapshot_want request{term_, id(), copying_.section, offset, bytes, true};
        out.bulk.push_back({{leader_, incarnation_, request}, {}});
    }

    void handle_digests(node_id from, const snapshot_piece& got, instant now,
                        snapshot_actions& out) {
        const bool expected = phase() == phase_t::comparing && copying_.digests != 0 &&
                              from == leader_ && got.id == id() &&
                              got.section == copying_.section &&
                              got.offset == copying_.chunk * manifest_.chunk_bytes;
        if (!expected) return void(++counts_.dropped);
        progress_at_ = now;
        if (got.status != errc::ok || got.bytes.size != copying_.digests * 16)
            return skip_comparisons(now, out);
        std::vector<digest128> digests(static_cast<std::size_t>(copying_.digests));
        for (std::size_t each = 0; each < digests.size(); ++each)
            digests[each] = load_digest(got.bytes.data + each * 16);
        const section_plan& base = plan_[copying_.section];
        const u64 first = copying_.chunk;
        copying_.chunk += std::exchange(copying_.digests, 0);
        copying_.attempts = 0;
        job_->reusing.begin({base.base, base.section, copying_.section, first, copying_.chunk,
                             std::move(digests), base.left_section});
        run_job(command_t::reuse, out);
    }

    // Called when the leader provides no chunk digests, for example because its store or software
    // version lacks them. The sections that were to be compared are fetched instead.
    void skip_comparisons(instant now, snapshot_actions& out) {
        for (section_plan& each : plan_) {
            if (each.way == copy_way::compare) each.way = copy_way::fetch;
        }
        copying_.digests = copying_.attempts = 0;
        copy_local_data(now, out);
    }

    // ---- Fetching ----

    // Enters the phase `fetching`. Requested chunks that the writer already has stop being
    // outstanding, and are dropped if they still arrive.
    void start_fetching(instant now, snapshot_actions& out) {
        install_->enter(phase_t::fetching);
        counts_.reused += release_slots([this](const slot& each) {
            return each.state == slot::requested && job_->holds(each.place);
        });
        fetch_or_publish(now, out);
    }

    // Counts the chunks whose slots satisfy `is_stored` as stored, and frees those slots. Returns
    // the number of freed slots.
    template <class IsStored>
    u64 release_slots(IsStored is_stored) {
        const u64 released = slots_.erase_if([&](const slot& each) {
            if (!is_stored(each)) return false;
            bytes_stored_ += each.place.bytes;
            return true;
        });
        chunks_stored_ += released;
        return released;
    }

    void fetch_or_publish(instant now, snapshot_actions& out) {
        fill_window(now, out);
        if (chunks_stored_ != chunks_.count()) return write_buffered(out);
        install_->enter(phase_t::publishing);
        run_job(command_t::publish, out);
    }

    bool window_adapts() const noexcept { return options_.snapshot_window_chunks == 0; }
    u32 window_limit() const noexcept {
        return window_adapts() ? own_window_.limit() : options_.snapshot_window_chunks;
    }
    bool window_has_space() const noexcept {
        if (slots_.size() >= window_limit()) return false;
        if (!window_adapts() || may_come_unrequested(next_chunk_)) return true;
        // The adaptive size describes the link, so chunks that wait for the disk do not count.
        u32 requested = 0;
        for (const slot& each : slots_) requested += each.state == slot::requested ? 1 : 0;
        return requested < window_->share();
    }
    // Returns the chunks that have arrived since the request of `one`, which has just arrived. An
    // idle transfer counts as if it had used its share, or else it would shrink the common window.
    u64 delivered_since(const slot& one) const noexcept {
        const u64 own = counts_.pieces + 1 - one.pieces_before;
        return std::max(window_->arrivals - one.arrivals_before, own * window_->transfers);
    }
    // The first chunks may be in flight even if `credit_` is 0, because the core clears the credit
    // of an offer that it has delayed. They need slots at once, and their latency means nothing.
    bool may_come_unrequested(u64 number) const noexcept {
        return number < std::max<u64>(credit_, options_.snapshot_initial_credit);
    }

    void fill_window(instant now, snapshot_actions& out) {
        while (next_chunk_ < chunks_.count() && window_has_space()) {
            const transfer_chunk one = chunks_.at(next_chunk_++);
            if (phase() == phase_t::fetching && job_->holds(one)) {
                ++chunks_stored_;
                bytes_stored_ += one.bytes;
                ++counts_.reused;
                continue;
            }
            slots_.push_back({one, leader_, now});
            request_chunk(slots_.back(), now, out);
        }
    }

    void request_chunk(slot& one, instant now, snapshot_actions& out) {
        const transfer_chunk& place = one.place;
        one.requested_at = now;
        one.arrivals_before = window_->arrivals;
        one.pieces_before = counts_.pieces;
        one.source = holders_.empty() ? leader_ : holders_[place.number % holders_.size()];
        const snapshot_want request{term_, id(), place.section, place.offset, place.bytes};
        out.bulk.push_back({{one.source, incarnation_, request}, {}});
    }

    void write_buffered(snapshot_actions& out) {
        if (phase() != phase_t::fetching || job_->running || buffered_.empty()) return;
        job_->batch.swap(buffered_);
        for (slot& each : slots_) {
            if (each.state == slot::buffered) each.state = slot::writing;
        }
        for (const chunk& each : job_->batch) job_->bytes += each.bytes.size();
        run_job(command_t::write, out);
    }

    // ---- Retransmission ----

    duration timeout_max() const noexcept { return options_.snapshot_lease / 8; }

    // Requests are repeated only when no chunk at all has arrived for `timeout_`, because on a slow
    // link a duplicate chunk delays all the others.
    instant retry_at() const noexcept {
        instant first = copying_.digests != 0 ? copying_.requested_at : never;
        for (const slot& each : slots_) {
            if (each.state == slot::requested) first = earliest(first, each.requested_at);
        }
        return first == never ? never : std::max(first, progress_at_) + timeout_;
    }

    // Sends all outstanding requests again. For the rest of the install, chunks are requested only
    // from the leader, and not from other peers that have the snapshot.
    void repeat_requests(instant now, snapshot_actions& out) {
        holders_.clear();
        for (slot& each : slots_) {
            if (each.state != slot::requested) continue;
            ++counts_.asked_again;
            each.repeated = true;
            request_chunk(each, now, out);
        }
        if (copying_.digests != 0) request_digests(now, out);
    }

    // Repeats the outstanding requests after the leader has started a new transfer, which has no
    // record of them.
    void restart_requests(instant now, snapshot_actions& out) {
        timeout_ = retry_after_;
        if (install_->transferring()) repeat_requests(now, out);
    }

    // Stops fetching from the peer `gone`, which is disconnected, is slow or lacks the snapshot.
    // Its unanswered requests are sent to the other peers that have the snapshot, or to the leader.
    void drop_holder(node_id gone, instant now, snapshot_actions& out) {
        if (gone == leader_) return;
        detail::drop_few(holders_, [gone](node_id each) { return each == gone; });
        for (slot& each : slots_) {
            if (each.state != slot::requested || each.source != gone) continue;
            each.repeated = true;
            request_chunk(each, now, out);
        }
    }

    // Returns the time at which the peer that was asked for this chunk counts as slow. Returns
    // `never` if the chunk has arrived or was requested from the leader.
    instant late_at(const slot& one) const noexcept {
        const bool from_holder = one.state == slot::requested && one.source != leader_;
        return from_holder ? one.requested_at + retry_after_ : never;
    }
    instant holder_late_at() const noexcept {
        instant first = never;
        for (const slot& each : slots_) first = earliest(first, late_at(each));
        return first;
    }
    void drop_late_holders(instant now, snapshot_actions& out) {
        const auto is_late = [&](const slot& each) { return late_at(each) <= now; };
        while (holder_late_at() <= now)
            drop_holder(detail::first_where(slots_, is_late)->source, now, out);
    }

    // ---- Ending a transfer or an install ----

    // Gives this transfer's share of the common window to the others.
    void leave_window() noexcept {
        if (window_ != &own_window_) --std::exchange(window_, &own_window_)->transfers;
    }

    [[gnu::cold]] void finish_transfer(bool published) {
        install_->enter(phase_t::deciding);
        leave_window();
        slots_.clear();
        buffered_.clear();
        job_.reset();  // This cannot block: the job's last step closed its writer and reader.
        pins_->opened(id());
        newly_published_ = published;
    }

    static install_status status_for(errc why) noexcept {
        return why == errc::corrupt ? install_status::corrupt : install_status::cancelled;
    }

    void fail(install_status status, snapshot_actions& out, error why = {}) {
        out.add(order::report_accept_failed{id(), status, why});
        end_install(false, out);
    }

    void end_install(bool installed, snapshot_actions& out) {
        if (install_->stored()) pins_->closed(id());
        if (job_) {
            job_->cancel();
            if (detail::store_capabilities_of(*store_).forgets_staged)
                has_staged_data_ |= phase() >= phase_t::creating;
            if (phase() >= phase_t::creating && !job_->forget) leftover_ = id();
            if (job_->running) {
                out.add(order::expedite_job{job_.get()});
            } else if (job_->holds_writer()) {
                run_job(command_t::write, out);  // A cancelled job only closes its writer.
            }
            if (job_->running) cancelled_jobs_.push_back(std::move(job_));
            job_.reset();
        }
        slots_.clear();
        buffered_.clear();
        leave_window();
        copying_ = {};
        manifest_ = {};
        install_->enter(phase_t::none);
        out.next.install_ended = true;
        out.next.installed |= installed;
    }

    // Returns the time at which the partial snapshot of an interrupted install is deleted. That
    // data takes up space, and the leader becomes ever less likely to offer the same snapshot
    // again. The data does not expire while a cancelled job still has a writer open, because that
    // writer's data would survive the deletion.
    instant staged_data_expires_at() const noexcept {
        if (!has_staged_data_ || install_->runs() || !cancelled_jobs_.empty()) return never;
        if (space_ran_out_) return progress_at_;
        const duration ttl = options_.snapshot_staging_ttl;
        return ttl.ns > 0 ? progress_at_ + ttl : never;
    }

    Store* store_;
    detail::install* install_;
    snapshot_pins* pins_;
    snapshot_options options_;
    u64 incarnation_;
    duration retry_after_;
    u32 chunk_bytes_max_;
    detail::readable_check check_readable_ = nullptr;
    completion_port port_;

    // The offer.
    node_id leader_;
    term_t term_;
    snapshot_manifest manifest_;
    bool already_listed_ = false;   // The store lists a snapshot with the offered id.
    u64 credit_ = 0;                // The number of chunks that the leader sends unrequested.
    std::vector<node_id> holders_;  // Other peers that have the snapshot and have not failed.

    // The transfer.
    detail::owned<job_t> job_;
    detail::lean_vector<section_plan> plan_;
    copy_progress copying_;
    transfer_chunks chunks_;
    detail::chunk_window own_window_;
    detail::chunk_window* window_ = &own_window_;
    std::map<node_id, detail::chunk_window>* windows_ = nullptr;
    detail::lean_vector<slot> slots_;
    detail::lean_vector<chunk> buffered_;  // Received, but not yet passed to the job.
    u64 next_chunk_ = 0;                   // The first chunk that has never had a slot.
    u64 chunks_stored_ = 0, bytes_stored_ = 0;
    bool newly_published_ = false;
    instant progress_at_{};  // When a chunk last arrived or a job step last completed.
    duration timeout_;       // The current request timeout, which each retry doubles.
    duration base_timeout_;  // The value to which an arriving chunk resets `timeout_`.

    // State that outlives an install.
    std::vector<node_id> connected_;
    detail::lean_vector<early_chunk> early_chunks_;
    // The last snapshot that failed verification. A retry fetches all of its chunks from the
    // leader.
    snapshot_id failed_verification_;
    // The snapshot that an unfinished install of this process left partly written in the store.
    snapshot_id leftover_;
    bool has_staged_data_ = false;
    bool space_ran_out_ = false;
    detail::lean_vector<detail::owned<job_t>> cancelled_jobs_;  // Waiting for their last step.
    // Received snapshots that the store still flags as `installing`.
    detail::lean_vector<snapshot_id> flagged_installing_;
    receive_counts counts_;
};

RAFTKIT_NAMESPACE_END
