#pragma once
// Encodes records as entries of the inner storage, and keeps their bytes until they are durable.
// The ticket of a batch is the sequence number of its last record.

#include <raftkit/storage/shared/detail/contents.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

class record_writer {
public:
    record_writer() noexcept = default;
    record_writer(record_writer&&) = delete;
    ~record_writer() {
        if (block_ != nullptr) release_block(block_);
    }

    // Limits the size of every batch that has more than one record.
    void limit_batch_bytes(u64 bytes) noexcept { batch_bytes_max_ = bytes; }

    // Queues `record` with the sequence number `sequence`. If `runs` is not empty, it provides the
    // body. Ensures: `record.body` points to the queued copy. Returns false when out of memory.
    bool add(u64 sequence, group_record& record, std::span<const run_view> runs = {}) noexcept {
        const u64 head_bytes = header_bytes + record.state.size();
        u64 payload = head_bytes + record.body.size();
        for (const run_view& each : runs) payload += each.bytes;
        RAFTKIT_ASSERT(payload <= record_payload_max);
        const u32 bytes = record_bytes(static_cast<u32>(payload));
        if ((block_ == nullptr || block_->capacity - used_ < bytes) && !start_block(bytes))
            return false;

        std::byte* const start = block_->bytes() + used_;
        byte_writer out({start + record_header_bytes, payload});
        encode_head(record, out);
        out.put_bytes(record.body);
        for (const run_view& each : runs) out.put_bytes(each.span());
        record.body = out.written().subspan(head_bytes);
        seal_record(start, {{sequence}, inner_term}, static_cast<u8>(entry_kind::command), 0,
                    static_cast<u32>(payload));

        const run_view view{block_, used_, bytes, {sequence}, inner_term, 1};
        if (queued_bytes_ != 0 && runs_.back().continues(view) &&
            runs_.back().view().bytes + bytes <= batch_bytes_max_) {
            runs_.back().extend(view);
        } else {
            runs_.push_back(run(view));
        }
        used_ += bytes;
        queued_bytes_ += bytes;
        pending_bytes_ += bytes;
        return true;
    }

    u64 queued_bytes() const noexcept { return queued_bytes_; }
    // Returns the size of the records that are not durable yet, including the queued ones.
    u64 pending_bytes() const noexcept { return pending_bytes_; }
    // Returns the oldest queued records as a batch, which is valid until the next call. Requires:
    // at least one record is queued.
    persist_batch take_batch() {
        views_.clear();
        for (u64 bytes = 0; taken_ != runs_.end(); ++taken_) {
            const run_view next = runs_[taken_].view();
            bytes += next.bytes;
            if (!views_.empty() && bytes > batch_bytes_max_) break;
            views_.push_back(next);
            queued_bytes_ -= next.bytes;
        }
        persist_batch batch;
        batch.id = {views_.back().last().value};
        batch.hard = &hard_;
        batch.append = views_;
        return batch;
    }
    // Releases the memory of the records up to the sequence number `durable`.
    void release_through(u64 durable) noexcept {
        while (runs_.first() != taken_ && runs_.front().view().last().value <= durable) {
            pending_bytes_ -= runs_.front().view().bytes;
            runs_.pop_front();
        }
    }

private:
    bool start_block(u32 bytes) noexcept {
        block* const fresh = pool_.acquire(bytes);
        if (fresh == nullptr) return false;
        if (block_ != nullptr) release_block(block_);
        block_ = fresh;
        used_ = 0;
        return true;
    }

    block_pool pool_{16};
    block* block_ = nullptr;
    u32 used_ = 0;
    ring<run> runs_;  // The records that are not durable yet.
    u64 taken_ = 0;   // The position in `runs_` of the first run that is in no batch yet.
    u64 queued_bytes_ = 0, pending_bytes_ = 0;
    u64 batch_bytes_max_ = ~u64{0};
    std::vector<run_view> views_;
    hard_state hard_{inner_term, {}, {}};
};

// The data that the engine, the read sweep and reclaim have in common.
struct log_state {
    explicit log_state(const hosting::shared_log_options& chosen) noexcept
        : options(chosen), contents(chosen.read_bytes) {}

    u64 last() const noexcept { return contents.extents.last(); }

    // Queues `record` for the next commit, and applies it. `group` is null for an echo. An error
    // fails the log.
    void write(group_record record, group_state* group, std::span<const run_view> runs = {}) {
        if (failure) return;
        ++counters.records;
        failure = writer.add(last() + 1, record, runs)
                      ? contents.apply(record, group)
                      : error{errc::busy, 0, detail::shared_log_errors.out_of_memory};
    }

    hosting::shared_log_options options;
    log_contents contents;
    record_writer writer;
    hosting::shared_log_counters counters;
    u64 durable = 0;  // The sequence number of the newest durable record.
    error failure;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
