#pragma once
// An open RocksDB database without a write-ahead log. Everything is in the default column family,
// whose memtables hold whole write batches and become durable in order. A crash therefore leaves
// the state as it was after some batch, together with that batch's log position.
//
//   'd' key   the application's data
//   'h'       the optional digest (see rocksdb_digest.hpp)
//   'p'       the log position: u64 index, u64 term (little-endian)
//   'j', 'r'  the replicated clock and the deduplication table (see rocksdb_records.hpp)

#include <rocksdb/comparator.h>
#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/errors/adapters.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Returns the name of an option that would break replication or checkpoints, or null.
inline const char* unsupported_rocksdb_option(const rocksdb::Options& options) {
    if (options.comparator != rocksdb::BytewiseComparator()) return "comparator";
    // These three delete data at a different time on each replica.
    if (options.compaction_filter != nullptr) return "compaction_filter";
    if (options.compaction_filter_factory) return "compaction_filter_factory";
    if (options.compaction_style == rocksdb::kCompactionStyleFIFO) return "compaction_style";
    // Adopting a snapshot replaces one directory.
    if (!options.db_paths.empty()) return "db_paths";
    if (!options.cf_paths.empty()) return "cf_paths";
    if (!options.wal_dir.empty()) return "wal_dir";
    // These two hide the loss of flushed data.
    if (!options.paranoid_checks) return "paranoid_checks";
    if (options.best_efforts_recovery) return "best_efforts_recovery";
    // A checkpoint must control which memtables are flushed.
    if (options.allow_2pc) return "allow_2pc";
    if (options.experimental_mempurge_threshold > 0) return "experimental_mempurge_threshold";
    return nullptr;
}

// Older versions of RocksDB return a raw pointer, and newer ones a std::unique_ptr.
template <class Database>
auto open_rocksdb(const rocksdb::Options& options, const std::string& directory,
                  std::unique_ptr<Database>& opened) {
    if constexpr (requires { Database::Open(options, directory, &opened); }) {
        return Database::Open(options, directory, &opened);
    } else {
        Database* raw = nullptr;
        auto status = Database::Open(options, directory, &raw);
        opened.reset(raw);
        return status;
    }
}

/// Owns one database. The const functions are thread-safe.
class rocksdb_database {
public:
    static constexpr char data_prefix = 'd';

    explicit rocksdb_database(std::string directory) : directory_(std::move(directory)) {}

    error open(rocksdb::Options options) {
        options.avoid_flush_during_shutdown = true;
        // With two memtables, sealing one for a checkpoint during a flush would stop all writes.
        options.max_write_buffer_number = std::max(options.max_write_buffer_number, 3);
        // Every checkpoint copies the MANIFEST.
        options.max_manifest_file_size = std::min<u64>(options.max_manifest_file_size, 16 << 20);
        // Batches are sorted, so each insertion should start its search at the previous one.
        auto& hints = options.memtable_insert_with_hint_prefix_extractor;
        if (!hints) hints.reset(rocksdb::NewFixedPrefixTransform(1));
        if (const error why = error_of(open_rocksdb(options, directory_, db_))) return why;
        memtable_bytes_ = db_->GetOptions().write_buffer_size;

        const result<log_id> stored = flushed_position();
        if (!stored) return stored.why();
        position_ = *stored;
        if (position_.index) return {};
        const std::unique_ptr<rocksdb::Iterator> keys(db_->NewIterator(scan_options()));
        keys->SeekToFirst();
        return keys->Valid() ? foreign() : error_of(keys->status());
    }
    /// Discards the writes that have not been flushed.
    void close() noexcept { db_.reset(); }
    bool is_open() const noexcept { return db_ != nullptr; }

    /// Writes `batch` and the position `at` atomically, to memory only.
    error write(rocksdb::WriteBatch& batch, log_id at) {
        std::array<std::byte, position_bytes> encoded{};
        store_le(encoded.data(), at.index.value);
        store_le(encoded.data() + sizeof(u64), at.term.value);
        if (const error why = error_of(batch.Put(position_key, as_text(encoded)))) return why;
        rocksdb::WriteOptions options;
        options.disableWAL = true;
        if (const error why = error_of(db_->Write(options, &batch))) return why;
        position_ = at;
        return {};
    }

    /// Starts a new memtable, and lets RocksDB flush the older ones in the background.
    error start_flush() const { return flush_memtables(false); }
    /// Makes all writes durable.
    error flush() const { return flush_memtables(true); }
    /// Returns false if the next write cannot make RocksDB start a new memtable for lack of space.
    bool is_memtable_nearly_full() const {
        return property(rocksdb::DB::Properties::kCurSizeActiveMemTable) > memtable_bytes_ / 4 * 3;
    }
    /// Returns the error that has stopped RocksDB's background work, if any. Only a waiting flush
    /// reports that error, so one is started after each new failure.
    error background_error() {
        const u64 failures = property(rocksdb::DB::Properties::kBackgroundErrors);
        if (failures == recovered_failures_) return {};
        if (const error why = flush()) return why;
        recovered_failures_ = failures;
        return {};
    }

    /// Returns the position of the last write. Only the writing thread may call it.
    log_id position() const noexcept { return position_; }
    /// Returns the position that would survive a power failure.
    result<log_id> flushed_position() const {
        rocksdb::ReadOptions options;
        options.read_tier = rocksdb::kPersistedTier;  // Without a WAL, this skips the memtables.
        std::string value;
        const auto status = db_->Get(options, position_key, &value);
        if (status.IsNotFound()) return log_id{};
        if (!status.ok()) return error_of(status);
        if (value.size() != position_bytes) return foreign();
        const std::byte* const bytes = as_bytes(value).data();
        return log_id{{load_le<u64>(bytes)}, {load_le<u64>(bytes + sizeof(u64))}};
    }

    /// Returns the options of an iterator that sees all keys even if there is a prefix extractor.
    static rocksdb::ReadOptions scan_options() {
        rocksdb::ReadOptions options;
        options.total_order_seek = true;
        return options;
    }
    /// Converts the status of a RocksDB call.
    error error_of(const auto& status) const {
        if (status.ok()) return {};
        const bool is_rejected = status.IsInvalidArgument() || status.IsNotSupported();
        const errc code = status.IsNoSpace()      ? errc::no_space
                          : status.IsCorruption() ? errc::corrupt
                          : is_rejected           ? errc::incompatible
                                                  : errc::io;
        const std::string subject = directory_ + ": " + status.ToString();
        return about({code, 0, rocksdb_errors.failed}, subject.substr(0, subject_bytes_max));
    }
    /// Returns the error for contents that the adapter cannot have written.
    error foreign() const { return about({errc::foreign, 0, rocksdb_errors.foreign}, directory_); }

    rocksdb::DB& engine() const noexcept { return *db_; }
    const std::string& directory() const noexcept { return directory_; }

private:
    static constexpr std::string_view position_key = "p";
    static constexpr std::size_t position_bytes = 2 * sizeof(u64);

    error flush_memtables(bool wait) const {
        rocksdb::FlushOptions options;
        options.wait = wait;
        options.allow_write_stall = true;  // Otherwise the call itself may wait for a compaction.
        return error_of(db_->Flush(options));
    }
    u64 property(const std::string& name) const {
        u64 value = 0;
        return db_->GetIntProperty(name, &value) ? value : 0;
    }

    std::string directory_;
    std::unique_ptr<rocksdb::DB> db_;
    log_id position_;
    u64 memtable_bytes_ = 0, recovered_failures_ = 0;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
