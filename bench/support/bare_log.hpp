#pragma once
// Runs the write-ahead log on the calling thread, without a node. The baseline for comparison,
// `raw_file`, is a plain file with one pwritev and one fdatasync per group of records.

#include <fcntl.h>
#include <sys/uio.h>

#include <raftkit/node/typed.hpp>
#include <raftkit/storage/wal/wal.hpp>

#include "quiet.hpp"

namespace bench {

inline constexpr raftkit::u32 record_payload_bytes = 128;
inline constexpr raftkit::u32 entry_bytes = raftkit::record_bytes(record_payload_bytes);

inline raftkit::wal_options inline_sync_options(const std::string& directory,
                                                raftkit::u64 segment_bytes) {
    raftkit::wal_options options;
    options.directory = directory;
    options.segment_bytes = segment_bytes;
    options.sync_inline_max = raftkit::seconds(10);  // always sync on the calling thread
    return options;
}

/// Generates groups of valid records with consecutive indexes.
class batch_generator {
public:
    batch_generator(raftkit::u32 count, raftkit::index_t after)
        : count_(count), block_(pool_.acquire(raftkit::block_bytes)), last_(after) {}
    batch_generator(const batch_generator&) = delete;
    ~batch_generator() { raftkit::release_block(block_); }
    raftkit::run_view next() {
        raftkit::run_view run;
        run.owner = block_;
        run.bytes = count_ * entry_bytes;
        run.first = last_.next();
        run.term = {1};
        run.count = count_;
        for (raftkit::u32 k = 0; k < count_; ++k) {
            last_ = last_.next();
            std::byte* record = block_->bytes() + k * entry_bytes;
            raftkit::store_le(record + raftkit::record_header_bytes, last_.value);
            raftkit::seal_record(record, {last_, {1}}, 0, 0, record_payload_bytes);
        }
        return run;
    }
    raftkit::index_t last() const { return last_; }

private:
    raftkit::block_pool pool_;
    raftkit::u32 count_;
    raftkit::block* block_;
    raftkit::index_t last_;
};

class log_on_disk {
public:
    explicit log_on_disk(const raftkit::wal_options& options)
        : directory_{options.directory, options.spare_segments}, log_(options) {
        base_.members.members.resize(1);
        base_.members.members[0].id = {1};
    }
    ~log_on_disk() { log_.close(); }
    bool open() {
        const auto found = log_.open({1, 1, {1}, 0}, {&mailbox_});
        return bool(found) && !found->found;
    }
    /// Waits until the log has preallocated its spare segment files, as a long-running log would
    /// have.
    void wait_for_spare_segments() const { wait_until_quiet({directory_}, 15); }
    bool append(const raftkit::run_view& entries) {
        raftkit::persist_batch batch;
        batch.id = {++last_batch_id_};
        batch.append = {&entries, 1};
        (void)log_.persist(batch);
        const raftkit::persisted done = log_.flush();
        return !done.status && done.upto == batch.id;
    }
    void compact(raftkit::index_t upto) {
        base_.at = {upto, {1}};
        log_.compact(base_);
    }
    /// Persists a first vote, so that the log has a term.
    void persist_first_vote() {
        const raftkit::hard_state hard{{1}, {1}, {}};
        raftkit::persist_batch batch;
        batch.id = {++last_batch_id_};
        batch.hard = &hard;
        (void)log_.persist(batch);
        (void)log_.flush();
    }

private:
    log_directory directory_;
    raftkit::mailbox mailbox_;
    raftkit::wal log_;
    raftkit::log_base base_;
    raftkit::u64 last_batch_id_ = 0;
};

class raw_file {
public:
    raw_file(const std::string& path, raftkit::u64 zeros) : bytes_(zeros) {
        fd_ = ::open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
        const std::vector<char> chunk(1u << 20);
        for (raftkit::u64 at = 0; at < zeros; at += chunk.size())
            ok_ = ok_ && ::pwrite(fd_, chunk.data(), chunk.size(), static_cast<off_t>(at)) > 0;
        ok_ = ok_ && ::fsync(fd_) == 0;
    }
    raw_file(const raw_file&) = delete;
    ~raw_file() { ::close(fd_); }
    bool append(const raftkit::run_view& entries) {
        const raftkit::u64 padded_bytes =
            raftkit::round_up(raftkit::u64{64} + entries.bytes, sector_bytes);
        if (bytes_ != 0 && offset_ + padded_bytes > bytes_) offset_ = 0;
        iovec buffers[3] = {{header_, 64},
                            {const_cast<std::byte*>(entries.data()), entries.bytes},
                            {padding_, padded_bytes - 64 - entries.bytes}};
        ok_ = ok_ &&
              ::pwritev(fd_, buffers, 3, static_cast<off_t>(offset_)) ==
                  static_cast<ssize_t>(padded_bytes) &&
              ::fdatasync(fd_) == 0;
        offset_ += padded_bytes;
        return ok_;
    }

private:
    static constexpr raftkit::u32 sector_bytes = 512;
    raftkit::u64 bytes_, offset_ = 0;
    int fd_ = -1;
    bool ok_ = true;
    char header_[64]{}, padding_[sector_bytes]{};
};

}  // namespace bench
