#pragma once
// A checkpoint at an exact log position that does not stop writes. rocksdb::Checkpoint cannot give
// both, because it includes whatever has been flushed by the time it lists the files.
//
// The apply thread seals the memtable at the position. Once that memtable has been flushed, and
// until the next one is, the live files hold exactly the wanted state. The work thread normally
// links them in that interval. If it is late, the apply thread does so before it fills the next
// memtable or closes the database.

#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <rocksdb/metadata.h>

#include <filesystem>
#include <limits>
#include <mutex>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/adapters/detail/rocksdb_verifier.hpp>
#include <raftkit/io/detail/copy_file.hpp>
#include <raftkit/io/detail/file_error.hpp>
#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline error rocksdb_file_error(std::error_code code, const std::string& path) {
    return code ? path_error(rocksdb_errors.file, code.value(), path) : error{};
}

/// Collects the files of one checkpoint in a staging directory. Thread-safe.
class rocksdb_checkpoint {
public:
    /// Requires: nothing was written since `source.start_flush()`, and `source` stays open until
    /// collect() has returned or this object is destroyed.
    rocksdb_checkpoint(rocksdb_database& source, std::string staging)
        : source_(&source),
          staging_(std::move(staging)),
          position_(source.position()),
          sequence_(source.engine().GetLatestSequenceNumber()) {}
    ~rocksdb_checkpoint() {
        // Listing the directory would need a descriptor, whose lack may have failed the checkpoint.
        std::error_code ignored;  // The next start removes what is left.
        for (const std::string& path : staged_) std::filesystem::remove(path, ignored);
        std::filesystem::remove(staging_, ignored);
    }

    /// Waits for the flush and fills the staging directory. Later calls do nothing.
    void collect() {
        const std::lock_guard lock(mutex_);
        if (source_ == nullptr) return;
        failure_ = source_->wait_for_flush(position_.index);
        if (!failure_) failure_ = source_->error_of(source_->engine().DisableFileDeletions());
        if (!failure_) {
            const error staged = stage_live_files();
            const error enabled = source_->error_of(enable_deletions(source_->engine()));
            failure_ = staged ? staged : enabled;
        }
        source_ = nullptr;
    }

    /// Replaces the empty `directory` with the checkpoint.
    result<void> move_to(const std::string& directory) {
        collect();
        if (failure_) return failure_;
        return posix_files().rename(staging_, directory);
    }

private:
    // Older versions of RocksDB would by default also cancel their own DisableFileDeletions(),
    // which protects the files of a failed write to the MANIFEST.
    static rocksdb_status enable_deletions(auto& engine) {
        if constexpr (requires { engine.EnableFileDeletions(false); }) {
            return engine.EnableFileDeletions(false);
        } else {
            return engine.EnableFileDeletions();
        }
    }

    error stage_live_files() {
        rocksdb::LiveFilesStorageInfoOptions options;
        options.wal_size_for_flush = std::numeric_limits<u64>::max();  // Never flush.
        std::vector<rocksdb::LiveFileStorageInfo> live;
        const auto listed = source_->engine().GetLiveFilesStorageInfo(options, &live);
        if (const error why = source_->error_of(listed)) return why;
        if (const error why = check_no_later_flush()) return why;
        if (const error why = posix_files().make_directory(staging_).why()) return why;
        for (const rocksdb::LiveFileStorageInfo& file : live) {
            if (file.file_type == rocksdb::kWalFile) continue;
            if (const error why = stage(file)) return why;
        }
        return {};
    }

    // A memory limit, such as a WriteBufferManager, can flush a memtable that is not full. Both
    // checks are needed: reads see a new file slightly later than the list of files does, and a
    // compaction can reset the file's sequence numbers.
    error check_no_later_flush() const {
        std::vector<rocksdb::LiveFileMetaData> tables;
        source_->engine().GetLiveFilesMetaData(&tables);
        const result<log_id> flushed = source_->flushed_position();
        if (!flushed) return flushed.why();
        bool is_exact = *flushed == position_;
        for (const auto& table : tables) is_exact = is_exact && table.largest_seqno <= sequence_;
        if (is_exact) return {};
        return about({errc::busy, 0, rocksdb_errors.early_flush}, source_->directory());
    }

    error stage(const rocksdb::LiveFileStorageInfo& file) {
        const std::string from = file.directory + '/' + file.relative_filename;
        const std::string& to = staged_.emplace_back(staging_ + '/' + file.relative_filename);
        if (!file.replacement_contents.empty()) {
            rocksdb::Env* const env = source_->engine().GetEnv();
            return source_->error_of(
                rocksdb::WriteStringToFile(env, file.replacement_contents, to));
        }
        if (file.file_type == rocksdb::kTableFile || file.file_type == rocksdb::kBlobFile) {
            std::error_code code;
            std::filesystem::create_hard_link(from, to, code);
            if (!code) return {};
        }
        posix_files files;
        const error copied = copy_file_contents(
            files, from, to,
            {.bytes_max = file.trim_to_size ? file.size : ~u64{0}, .syncs = false});
        if (copied || file.file_type != rocksdb::kDescriptorFile) return copied;
        // RocksDB never reads its MANIFEST again, so only this check can report it as corrupt.
        const rocksdb_status checked = verify_manifest(*source_->engine().GetEnv(), to);
        return source_->error_of(checked.IsCorruption()
                                     ? rocksdb_status::Corruption("invalid MANIFEST", from)
                                     : checked);
    }

    std::mutex mutex_;
    rocksdb_database* source_;  // Null after collect().
    std::string staging_;
    std::vector<std::string> staged_;  // The paths of the files that may exist in `staging_`.
    log_id position_;
    rocksdb::SequenceNumber sequence_;
    error failure_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
