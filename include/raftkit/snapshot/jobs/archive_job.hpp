#pragma once
// An archive's work, one bounded command a step, on the work executor: look where it ends, take
// entries, publish them as a piece, copy a snapshot of the node, make one piece of many. After an
// error nothing of what was begun is there.

#include <optional>
#include <utility>
#include <vector>

#include <raftkit/snapshot/archive_merge.hpp>
#include <raftkit/snapshot/copy.hpp>
#include <raftkit/snapshot/jobs/archive_work.hpp>

RAFTKIT_NAMESPACE_BEGIN

// `Into`: the archive's store. `From`: the node's own.
template <class Into, class From>
class archive_job : public detail::archive_work {
public:
    archive_job(Into& into, From& from, completion_port to) noexcept
        : detail::archive_work(&run_job_step<archive_job>, to, bulk_use::save),
          into_(&into),
          from_(&from),
          writer_(into) {}

    void step() noexcept {
        bytes = 0;
        done = true;
        status = cancelled() ? error{errc::cancelled, 0, "archive_job"} : obey();
        if (status) {
            merges_ &= command != command_t::merge || status.code != errc::corrupt;
            entries.clear();
            writer_.drop();
            copy_.reset();
            merge_.reset();
        }
        crowded = merges_ && (merge_ || !to_merge(logs_, piece_bytes_max).empty());
        has_open_writer = copy_ || merge_ || !writer_.empty();
    }
    void refuse(error why) noexcept {
        bytes = 0;
        status = why;
        entries.clear();
    }

private:
    static constexpr u32 chunks_a_step = 4;
    struct copying {
        typename From::reader from;
        typename Into::writer into;
        read_place at{};
    };

    error obey() noexcept {
        switch (command) {
            case command_t::open: return open();
            case command_t::append: return append();
            case command_t::seal: {
                const result<archived_log> piece = writer_.seal();
                if (!piece) return piece.why();
                reached = piece->last.index;
                logs_.push_back(*piece);
                return {};
            }
            case command_t::copy: return copy();
            case command_t::merge: return merge();
        }
        return {};
    }
    error open() noexcept {
        if (!recovered_) {
            if (const auto ready = into_->recover(who); !ready) return ready.why();
            recovered_ = true;
            writer_.written_by(who);
        }
        const result<std::vector<snapshot_manifest>> listing = into_->list();
        if (!listing) return listing.why();
        archive_contents all = contents_of(*listing);
        covered_ = take_covered(all.logs);
        reached = state_at = {};
        bytes_after_state = 0;
        if (!all.states.empty()) state_at = all.states.front().id.at.index;
        for (const archived_log& each : all.logs) {
            if (each.directory() != who.incarnation >> 16) {
                return {errc::foreign, 0, detail::snapshot_errors.archive_foreign,
                        each.id.at.index.value};
            }
            reached = std::max(reached, each.last.index);
            if (each.last.index > state_at) bytes_after_state += each.bytes;
        }
        gap = !plan_restore(all, reached);
        logs_ = std::move(all.logs);
        return {};
    }
    error append() noexcept {
        if (std::exchange(anew, false)) writer_.drop();
        for (const run& each : entries) {
            if (const result<void> taken = writer_.append(each.view()); !taken) return taken.why();
            bytes += each.view().bytes;
        }
        entries.clear();
        piece_bytes = writer_.bytes();
        return {};
    }
    error copy() noexcept {
        if (!copy_ || copy_->from.manifest().meta.id != state) {
            copy_.reset();
            result<typename From::reader> opened = from_->open(state);
            if (!opened) return opened.why();
            result<typename Into::writer> made = into_->create(to_import(opened->manifest()));
            if (!made) return made.why();
            copy_.emplace(copying{std::move(*opened), std::move(*made)});
        }
        const snapshot_manifest& whole = copy_->from.manifest();
        for (u32 count = 0; count < chunks_a_step && !copy_->at.ended; ++count) {
            const result<chunk> read = next_chunk(copy_->from, copy_->at, whole.chunk_bytes);
            if (!read) return read.why();
            if (const result<void> put = copy_->into.write(*read); !put) return put.why();
            bytes += read->bytes.size();
        }
        done = copy_->at.ended;
        if (!done) return {};
        const error why = copy_->into.publish().why();
        copy_.reset();
        return why;
    }

    error merge() noexcept {
        for (u32 count = 0; count < chunks_a_step && !merge_ && !covered_.empty(); ++count) {
            const error why = into_->remove(covered_.back()).why();
            if (why && why.code != errc::not_found) return why;
            covered_.pop_back();
        }
        if (!covered_.empty() && !merge_) return {};
        if (!merge_) merge_.emplace(*into_, who, to_merge(logs_, piece_bytes_max));
        const result<u64> moved = merge_->step();
        if (!moved) return moved.why();
        bytes = *moved;
        if (!merge_->made()) return {};
        const auto is_older = [](const archived_log& a, const archived_log& b) {
            return older(a.id, b.id);
        };
        const archived_log& made = *merge_->made();
        logs_.insert(std::upper_bound(logs_.begin(), logs_.end(), made, is_older), made);
        covered_ = take_covered(logs_);
        merge_.reset();
        return {};
    }

    Into* into_;
    From* from_;
    archive_writer<Into> writer_;
    std::optional<copying> copy_;
    std::optional<archive_merge<Into>> merge_;
    std::vector<archived_log> logs_;    // what there is, each entry once
    std::vector<snapshot_id> covered_;  // what there is besides, and goes
    bool recovered_ = false, merges_ = true;
};

RAFTKIT_NAMESPACE_END
