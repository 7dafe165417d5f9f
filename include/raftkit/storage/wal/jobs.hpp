#pragma once
// What waits for the log: batches, compactions and loads in their order, copied out of their
// lenders' arguments into lists that are used again and again. The raft context fills one list
// while the runner's context works on the other; they are swapped under a lock.

#include <vector>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/configuration.hpp>
#include <raftkit/storage/wal/frame.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace wal_disk {

// Appends the record of a base or a reset; how long it is.
inline u32 add_base_record(std::vector<std::byte>& into, const log_base& base, local_record kind) {
    const std::size_t at = into.size();
    into.resize(at + record_header_bytes);
    encode(base.members, into);
    const u32 payload = static_cast<u32>(into.size() - at) - record_header_bytes;
    into.resize(at + record_bytes(payload));
    seal_record(into.data() + at, base.at, static_cast<u8>(kind), 0, payload);
    return record_bytes(payload);
}

enum class job_kind : u8 { batch, peers, compact, load };

struct job {
    job_kind kind = job_kind::batch;
    ticket id;
    bool has_hard = false, has_fence = false, resets = false;
    hard_state hard;
    fence_mark fence;
    log_id base;                          // of a reset or a compaction
    u32 record_at = 0, record_bytes = 0;  // the base's record, in job_list::encoded
    u32 fence_at = 0;                     // the fence's
    u32 runs_at = 0, runs = 0;            // in job_list::runs
    u32 peers_at = 0;                     // in job_list::peers
    u64 incarnation = 0;                  // with them; 0: as it was
    u32 shedding = 0;                     // of a compaction: how often that was asked for before it
    load_request load;
};

struct job_list {
    std::vector<job> jobs;
    std::vector<run_view> runs;
    std::vector<std::byte> encoded;
    detail::lean_vector<peer_book> peers;
    u32 batches = 0;      // of log records, among the jobs
    u64 entry_bytes = 0;  // of all runs

    void clear() noexcept {
        batches = 0;
        entry_bytes = 0;
        jobs.clear();
        runs.clear();
        encoded.clear();
        peers.clear();
    }
    void reserve() {
        jobs.reserve(256);
        runs.reserve(1024);
        encoded.reserve(1024);
    }

    // Beyond `batches_max` that wait, a batch becomes a part of the last one: nobody gains from the
    // order of two that wait for the same sync.
    void add(const persist_batch& batch, u32 batches_max) {
        if (batches >= batches_max && merge(batch)) return;
        job made;
        made.id = batch.id;
        if (batch.peers == nullptr) ++batches;
        if (batch.peers != nullptr) {
            RAFTKIT_ASSERT(batch.hard == nullptr && batch.fence == nullptr &&
                           batch.reset == nullptr);
            RAFTKIT_ASSERT(batch.append.empty());
            made.kind = job_kind::peers;
            made.peers_at = static_cast<u32>(peers.size());
            made.incarnation = batch.incarnation;
            peers.push_back(*batch.peers);
        }
        made.has_hard = batch.hard != nullptr;
        if (made.has_hard) made.hard = *batch.hard;
        made.has_fence = batch.fence != nullptr;
        if (made.has_fence) add_fence(made, *batch.fence);
        if (batch.reset != nullptr) {
            made.resets = true;
            add_base(made, *batch.reset, local_record::reset);
        }
        made.runs_at = static_cast<u32>(runs.size());
        add_runs(batch);
        made.runs = static_cast<u32>(runs.size()) - made.runs_at;
        jobs.push_back(made);
    }
    void add_compaction(const log_base& upto, u32 shedding = 0) {
        job made;
        made.shedding = shedding;
        made.kind = job_kind::compact;
        add_base(made, upto, local_record::base);
        jobs.push_back(made);
    }
    void add(const load_request& asked) {
        job made;
        made.kind = job_kind::load;
        made.load = asked;
        jobs.push_back(made);
    }

    /// Moves the loads from position `from` on to `taken`, if no earlier job replaces their first
    /// entry. `intact_upto` is the last entry that is not replaced, and is updated.
    void take_loads(std::size_t from, index_t& intact_upto, auto& taken) {
        std::size_t kept = from;
        for (const job& each : std::span(jobs).subspan(from)) {
            if (each.resets) intact_upto = {};
            if (each.runs != 0)
                intact_upto = std::min(intact_upto, runs[each.runs_at].first.previous());
            if (each.kind == job_kind::load && each.load.first <= intact_upto) {
                taken.push_back(each.load);
                taken.back().last = std::min(each.load.last, intact_upto);
            } else {
                jobs[kept++] = each;
            }
        }
        jobs.resize(kept);
    }

    byte_span record_of(const job& of) const noexcept {
        return byte_span(encoded).subspan(of.record_at, of.record_bytes);
    }
    byte_span fence_of(const job& of) const noexcept {
        return byte_span(encoded).subspan(of.fence_at, record_bytes_of_fence);
    }
    std::span<const run_view> runs_of(const job& of) const noexcept {
        return std::span(runs).subspan(of.runs_at, of.runs);
    }

private:
    static constexpr u32 record_bytes_of_fence = record_bytes(fence_payload_bytes);
    // A batch is atomic, and its frame is better one of a usual size.
    static constexpr u64 merged_bytes_max = 256u << 10;

    // Only what goes on where the last batch ended: no reset, no fence, nothing superseded.
    bool merge(const persist_batch& batch) {
        if (jobs.empty() || batch.peers != nullptr || batch.fence != nullptr ||
            batch.reset != nullptr) {
            return false;
        }
        job& last = jobs.back();
        if (last.kind != job_kind::batch || last.has_fence || last.resets) return false;
        u64 bytes = 0;
        index_t end;
        for (const run_view& each : runs_of(last)) {
            bytes += each.bytes;
            end = each.last();
        }
        for (const run_view& each : batch.append) {
            if (each.empty()) continue;
            if (end && each.first != end.next()) return false;
            bytes += each.bytes;
            end = each.last();
        }
        if (bytes > merged_bytes_max) return false;
        last.id = batch.id;
        if (batch.hard != nullptr) {
            last.has_hard = true;
            last.hard = *batch.hard;
        }
        add_runs(batch);
        last.runs = static_cast<u32>(runs.size()) - last.runs_at;
        return true;
    }
    void add_runs(const persist_batch& batch) {
        for (const run_view& each : batch.append) {
            if (each.empty()) continue;
            runs.push_back(each);
            entry_bytes += each.bytes;
        }
    }
    void add_fence(job& made, const fence_mark& fence) {
        made.fence = fence;
        made.fence_at = static_cast<u32>(encoded.size());
        encoded.resize(encoded.size() + record_bytes_of_fence);
        store_fence_record(encoded.data() + made.fence_at, fence);
    }
    void add_base(job& made, const log_base& base, local_record kind) {
        made.base = base.at;
        made.record_at = static_cast<u32>(encoded.size());
        made.record_bytes = add_base_record(encoded, base, kind);
    }
};

}  // namespace wal_disk

RAFTKIT_NAMESPACE_END
