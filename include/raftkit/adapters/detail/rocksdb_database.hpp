#pragma once
// An open RocksDB database without a write-ahead log. Everything is in the default column family,
// whose memtables hold whole write batches and become durable in order. A crash therefore leaves
// the state as it was after some batch, together with that batch's log position.
//
//   'd' key   the application's data
//   'h'       the optional digest (see rocksdb_digest.hpp)
//   'p'       the log position: u64 index, u64 term (little-endian)
//   's'       u32 schema, u64 index. It is valid only if the index is that of the position, because
//             version 0.4 does not update it.
//   'j', 'r'  the replicated clock and the deduplication table (see rocksdb_records.hpp)

#include <rocksdb/comparator.h>
#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/adapters/detail/rocksdb_observers.hpp>
#include <raftkit/base/bytes.hpp>
#include <raftkit/base/detail/errors/adapters.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/files.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline constexpr int rocksdb_version = ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR;
// RocksDB's threads and clock are static objects. Creating them before the application's static
// objects keeps them alive for the last snapshot of a node with a static handle.
#if defined(__ELF__)
// This is Env::Default(). The reference is weak, so including the adapter needs no library.
[[gnu::weak]] rocksdb::Env* default_rocksdb_env() __asm__("_ZN7rocksdb3Env7DefaultEv");
inline const rocksdb::Env* const rocksdb_statics =
    &default_rocksdb_env != nullptr ? default_rocksdb_env() : nullptr;
#else
inline const rocksdb::Env* const rocksdb_statics = rocksdb::Env::Default();
#endif

/// Converts the status of a RocksDB call on the file or directory `path`.
inline error rocksdb_error(const rocksdb_status& status, const std::string& path) {
    if (status.ok()) return {};
    const int os = errno_of_rocksdb(status);
    const bool is_rejected = os == 0 && (status.IsInvalidArgument() || status.IsNotSupported());
    const errc code = os == ENOSPC || os == EDQUOT        ? errc::no_space
                      : is_unknown_rocksdb_format(status) ? errc::incompatible
                      : status.IsCorruption()             ? errc::corrupt
                      : is_rejected                       ? errc::incompatible
                                                          : errc::io;
    std::string subject = path + ": " + status.ToString();
    // The message adds the text of `os`.
    if (os != 0 && subject.ends_with(std::strerror(os))) subject.resize(subject.rfind(':'));
    return about({code, os, rocksdb_errors.failed}, subject.substr(0, subject_bytes_max));
}

/// Repeats `attempt` while it fails with a shortage, for a call whose failure would stop the node.
/// The limit bounds the delay of a shutdown, and of the groups that share the apply thread.
error retry_during_shortage(const auto& attempt) {
    error why = attempt();
    for (int retries = 0; retries < 300 && is_shortage_errno(why.os); ++retries) {
        sleep_until(monotonic_now() + milliseconds(100));
        why = attempt();
    }
    return why;
}

/// Returns null if the database uses another table format.
inline const rocksdb::BlockBasedTableOptions* block_table_options(const rocksdb::Options& options) {
    return options.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
}

/// Returns the options with which a snapshot is opened before it becomes the database.
inline rocksdb::Options options_for_snapshot(rocksdb::Options options) {
    options.create_if_missing = false;
    options.disable_auto_compactions = true;
    options.max_open_files = 20;  // The current database is still open. This is RocksDB's minimum.
    return options;
}

/// Returns the name of an option that would break replication or checkpoints, or null.
template <class Options>
const char* unsupported_rocksdb_option(const Options& options) {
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
    // The adapter writes no write-ahead log, and its checkpoints contain none.
    if (rocksdb_version >= 901 && options.recycle_log_file_num != 0) return "recycle_log_file_num";
    if constexpr (requires { options.track_and_verify_wals; }) {
        if (options.track_and_verify_wals) return "track_and_verify_wals";
    }
    // A hash needs a prefix of every key, and the adapter's own keys can have a single byte.
    if (options.prefix_extractor && !options.prefix_extractor->InDomain("p")) {
        const auto* const format = block_table_options(options);
        if (format != nullptr && format->index_type == rocksdb::BlockBasedTableOptions::kHashSearch)
            return "index_type";
        if (std::string_view(options.memtable_factory->Name()).starts_with("Hash"))
            return "memtable_factory";
    }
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
        // On a full disk, a partial preallocation would take the space that opening needs.
        options.manifest_preallocation_size = 0;
        // Batches are sorted, so each insertion should start its search at the previous one.
        auto& hints = options.memtable_insert_with_hint_prefix_extractor;
        if (!hints) hints.reset(rocksdb::NewFixedPrefixTransform(1));
        // The listener needs a single flush thread. Setting that disables `max_background_jobs`.
        if (options.max_background_flushes == -1 && options.max_background_compactions == -1)
            options.max_background_compactions = std::max(options.max_background_jobs - 1, 1);
        options.max_background_flushes = 1;
        options.listeners.push_back(listener_ = std::make_shared<rocksdb_shortage_listener>());
        if (rocksdb_version < 802 && !options.info_log && options.db_log_dir.empty()) {
            options.info_log = std::make_shared<rocksdb_log_file>(directory_ + "/LOG", options);
        }
        is_corrupt_ = false;
        if (const error why = error_of(open_rocksdb(options, directory_, db_))) return why;
        [[maybe_unused]] static const int once = std::atexit([] { is_exiting_ = true; });
        memtable_bytes_ = db_->GetOptions().write_buffer_size;
        compaction_bytes_max_ = db_->GetOptions().max_compaction_bytes;

        const result<log_id> stored = flushed_position();
        if (!stored) return stored.why();
        position_ = *stored;
        if (position_.index) return read_schema();
        const std::unique_ptr<rocksdb::Iterator> keys(db_->NewIterator(scan_options()));
        keys->SeekToFirst();
        return keys->Valid() ? foreign() : error_of(keys->status());
    }
    /// Discards the writes that have not been flushed.
    void close() noexcept {
        // The first open() creates a static timer, without which no database can be closed.
        if (is_exiting_ && db_) {
            (void)db_->PauseBackgroundWork();
            auto* const kept = new abandoned{db_.release()};
            kept->older = newest_abandoned_.exchange(kept);
        }
        db_.reset();
    }
    bool is_open() const noexcept { return db_ != nullptr; }

    /// Adds the position `at` and the `schema` of the state to `batch`.
    error seal(rocksdb::WriteBatch& batch, log_id at, u32 schema) const {
        std::array<std::byte, position_bytes> encoded{};
        store_le(encoded.data(), at.index.value);
        store_le(encoded.data() + sizeof(u64), at.term.value);
        if (const error why = error_of(batch.Put(position_key, as_text(encoded)))) return why;
        store_le(encoded.data(), schema);
        store_le(encoded.data() + sizeof(u32), at.index.value);
        return error_of(batch.Put(schema_key, as_text(encoded).substr(0, schema_bytes)));
    }
    /// Writes a batch that was sealed at `at` atomically, to memory only.
    error write(rocksdb::WriteBatch& batch, log_id at) {
        rocksdb::WriteOptions options;
        options.disableWAL = true;
        if (const error why = error_of(db_->Write(options, &batch))) {
            listener_->is_stopped = true;
            return why;
        }
        position_ = at;
        return {};
    }

    /// Starts a new memtable, and lets RocksDB flush the older ones in the background.
    error start_flush() const { return flush_memtables(false); }
    /// Makes all writes durable. Only the writing thread may call it.
    error flush() const {
        // Once RocksDB 7.8 has been resumed, its Flush() no longer waits.
        const error why = flush_memtables(true);
        return why ? why : wait_for_flush(position_.index);
    }
    /// Returns false if the next write cannot make RocksDB start a new memtable for lack of space.
    bool is_memtable_nearly_full() const {
        return property(rocksdb::DB::Properties::kCurSizeActiveMemTable) > memtable_bytes_ / 4 * 3;
    }
    u64 unflushed_bytes() const { return property(rocksdb::DB::Properties::kCurSizeAllMemTables); }

    /// Waits until a flush that has been started has reached the index `upto`.
    error wait_for_flush(index_t upto) const {
        for (;; sleep_until(monotonic_now() + milliseconds(1))) {
            const result<log_id> flushed = flushed_position();
            if (!flushed || flushed->index >= upto) return flushed.why();
            if (const error why = resume()) return why;
        }
    }
    /// Flushes a stopped database and lets it continue, or returns the error that prevents that.
    error resume() const {
        if (!listener_->is_stopped) return {};
        // A failed flush is reported before the database has stopped.
        while (property(rocksdb::DB::Properties::kNumRunningFlushes) != 0)
            sleep_until(monotonic_now() + milliseconds(1));
        if (listener_->is_resuming.exchange(true)) return {};
        const auto status =
            listener_->is_stopped.exchange(false) ? db_->Resume() : rocksdb_status();
        if (!status.ok()) listener_->is_stopped = true;
        listener_->is_resuming = false;
        return status.IsBusy() ? error{} : error_of(status);  // RocksDB is recovering by itself.
    }
    /// Returns the most that one compaction writes. A failed one may have exceeded RocksDB's limit.
    u64 compaction_bytes() const {
        const u64 all = property(rocksdb::DB::Properties::kLiveSstFilesSize) + unflushed_bytes();
        return std::min(all, std::max<u64>(compaction_bytes_max_, listener_->compaction_bytes));
    }
    u64 compactions() const noexcept { return listener_->compactions; }
    bool is_compacting() const {
        return property(rocksdb::DB::Properties::kNumRunningCompactions) != 0;
    }
    /// Returns the first corruption that any call has found since open().
    error corruption() const {
        if (!is_corrupt_) return {};
        const std::lock_guard lock(mutex_);
        return rocksdb_error(corruption_, directory_);
    }
    /// Returns the path of an empty file that reminds the next process of corruption().
    std::string corruption_marker() const { return directory_ + "/SUSPECT"; }
    /// Returns the schema that the database had when it was opened, if one was stored.
    std::optional<u32> schema() const noexcept { return schema_; }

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
    error error_of(const rocksdb_status& status) const {
        if (status.IsCorruption() && !is_unknown_rocksdb_format(status)) {
            const std::lock_guard lock(mutex_);
            if (!is_corrupt_.exchange(true)) {
                corruption_ = status;
                (void)posix_files().open(corruption_marker(), {.write = true, .create = true});
            }
        }
        return rocksdb_error(status, directory_);
    }
    /// Converts the status of a read, for which an unreadable sector counts as corruption.
    error read_error_of(const rocksdb_status& status) const {
        const bool is_unreadable = !status.ok() && errno_of_rocksdb(status) == EIO;
        return error_of(is_unreadable ? rocksdb_status::Corruption(status.ToString()) : status);
    }
    /// Returns the error for contents that the adapter cannot have written.
    error foreign() const { return about({errc::foreign, 0, rocksdb_errors.foreign}, directory_); }

    rocksdb::DB& engine() const noexcept { return *db_; }
    const std::string& directory() const noexcept { return directory_; }

private:
    static constexpr std::string_view position_key = "p", schema_key = "s";
    static constexpr std::size_t position_bytes = 2 * sizeof(u64), schema_bytes = 12;

    error read_schema() {
        std::string value;
        const auto status = db_->Get(rocksdb::ReadOptions(), schema_key, &value);
        byte_reader stored(as_bytes(value));
        schema_ = stored.take_u32();
        if (stored.take_u64() != position_.index.value) schema_.reset();
        return status.IsNotFound() ? error{} : error_of(status);
    }
    error flush_memtables(bool wait) const {
        if (const error why = resume()) return why;
        rocksdb::FlushOptions options;
        options.wait = wait;
        options.allow_write_stall = true;  // Otherwise the call itself may wait for a compaction.
        return error_of(db_->Flush(options));
    }
    u64 property(const std::string& name) const {
        u64 value = 0;
        return db_->GetIntProperty(name, &value) ? value : 0;
    }

    // The list keeps leak checkers from reporting the databases that stay open during exit().
    struct abandoned {
        rocksdb::DB* engine;
        const abandoned* older = nullptr;
    };
    static inline std::atomic<const abandoned*> newest_abandoned_{nullptr};
    static inline std::atomic<bool> is_exiting_{false};

    std::string directory_;
    std::unique_ptr<rocksdb::DB> db_;
    log_id position_;
    std::shared_ptr<rocksdb_shortage_listener> listener_;
    std::optional<u32> schema_;
    u64 memtable_bytes_ = 0, compaction_bytes_max_ = 0;
    mutable std::atomic<bool> is_corrupt_{false};
    mutable std::mutex mutex_;  // Protects `corruption_`.
    mutable rocksdb_status corruption_;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
