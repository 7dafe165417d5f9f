#pragma once
// An install's work at the follower, one command a step: look whether the snapshot is stored here
// already, create the staging writer, look at what an earlier one left, copy what other snapshots
// hold, write the pieces that came, publish. A cancelled job has one step left, in which its writer
// dies: if its store can, what was staged waits for the next offer of the same snapshot.

#include <atomic>
#include <optional>
#include <utility>

#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/base/detail/lean_optional.hpp>
#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/concepts/snapshot_store.hpp>
#include <raftkit/snapshot/jobs/chunk_reuse.hpp>
#include <raftkit/snapshot/jobs/work_job.hpp>
#include <raftkit/snapshot/transfer_chunks.hpp>

RAFTKIT_NAMESPACE_BEGIN

// decode_manifest has checked the manifest in itself; here it meets its offer and our bounds.
inline error check_offer(const snapshot_meta& offered, const snapshot_manifest& manifest,
                         u32 piece_bytes_max) noexcept {
    const snapshot_meta& meta = manifest.meta;
    if (meta.id != offered.id || meta.digest != offered.digest || meta.bytes != offered.bytes ||
        meta.members != offered.members) {
        return {errc::corrupt, 0, detail::snapshot_errors.offer_differs};
    }
    if (manifest.sections.empty())
        return {errc::corrupt, 0, detail::snapshot_errors.offer_no_sections};
    if (manifest.chunk_bytes > piece_bytes_max) {
        return {errc::too_large, 0, detail::snapshot_errors.offer_chunks_too_large,
                manifest.chunk_bytes};
    }
    return {};
}

template <class Store>
class receive_job : public work_job {
public:
    enum class command_t : u8 { probe, create, recheck, reuse, write, publish };

    receive_job(Store& store, snapshot_manifest manifest, completion_port to)
        : work_job(&run_job_step<receive_job>, to, bulk_use::receive),
          manifest_(std::move(manifest)),
          store_(&store) {}

    command_t command = command_t::create;
    detail::lean_vector<chunk> batch;  // for `write`; emptied by it
    bool wants_leftover = false;       // for `create`
    bool stored = false;               // after `probe`: the store opens it,
    bool differs = false;              // but it is not what was offered under that id
    // After `create`, `recheck` and `publish`: bytes that the writer read; 0: it needs no more.
    u64 rechecked = 0;
    chunk_reuse<Store> reusing;  // begun before `reuse`, which is repeated until it ended
    u64 copied = 0;              // after `reuse`
    std::optional<snapshot_manifest> published;  // after `publish`, which is repeated until then
    std::atomic<bool> forget{false};             // with cancel(): nothing of it is worth keeping
    bool holds_writer() const noexcept { return began_ && !done; }
    // Requires: it does not run.
    bool holds(const transfer_chunk& one) const noexcept {
        if constexpr (knowing_writer<typename Store::writer>) {
            return writer_ && writer_->holds(one.section, one.offset, one.bytes);
        }
        return false;
    }

    void step() noexcept {
        RAFTKIT_ASSERT(!done);
        if (!cancelled()) status = obey();
        if (!cancelled() && !status && !published) return;
        reusing.close(*store_);
        if constexpr (resumable) {
            const bool keep = !status && !published && !forget.load(std::memory_order_relaxed);
            if (writer_ && keep) (void)writer_->suspend();
        }
        writer_.reset();
        batch.clear();
        done = true;
    }

private:
    static constexpr bool resumable = resumable_writer<typename Store::writer>;

    error obey() noexcept {
        switch (command) {
            case command_t::probe: {
                result<typename Store::reader> opened = store_->open(manifest_.meta.id);
                stored = bool(opened);
                // A witness has what it wants of a state, and no digest.
                differs = stored && !detail::keeps_metadata_only(*store_) &&
                          opened->manifest().meta.digest != manifest_.meta.digest;
                // Any other error may leave the stored copy intact, so it must not be quarantined.
                const error why = opened.why();
                return detail::is_corrupt(why) || why.code == errc::not_found ? error{} : why;
            }
            case command_t::create: {
                if (wants_leftover) reusing.take_leftover(*store_, manifest_);
                result<typename Store::writer> made = store_->create(manifest_);
                if (!made) return made.why();
                writer_.emplace(std::move(*made));
                began_ = true;
                return recheck();
            }
            case command_t::recheck: return recheck();
            case command_t::reuse: return reuse();
            case command_t::write: return write();
            case command_t::publish: return publish();
        }
        return {};
    }
    error recheck() noexcept {
        if constexpr (rechecking_writer<typename Store::writer>) {
            result<u64> looked = writer_->recheck();
            if (!looked) return looked.why();
            rechecked = *looked;
        }
        return {};
    }
    error reuse() noexcept {
        result<u64> moved = reusing.step(*store_, *writer_, manifest_);
        if (!moved) return moved.why();
        copied = *moved;
        return {};
    }
    // After the first gap of a copy nearly all of a snapshot came out of order.
    error publish() noexcept {
        reusing.close(*store_);
        if (const error why = recheck(); why || rechecked != 0) return why;
        result<snapshot_manifest> made = writer_->publish();
        if (!made) return made.why();
        published = std::move(*made);
        return {};
    }
    // What the store refuses is not sent again piece by piece: its writer is spent.
    error write() noexcept {
        error why;
        reusing.close(*store_);
        for (const chunk& each : batch) {
            if (cancelled()) break;
            result<void> written = writer_->write(each);
            why = written.why();
            if (why) break;
        }
        batch.clear();
        return why;
    }

    snapshot_manifest manifest_;
    Store* store_;
    detail::lean_optional<typename Store::writer> writer_;
    bool began_ = false;
};

RAFTKIT_NAMESPACE_END
