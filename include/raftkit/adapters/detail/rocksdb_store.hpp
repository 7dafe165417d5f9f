#pragma once
// The part of rocks::state_machine that does not depend on the application: it commits batches,
// starts checkpoints and adopts snapshots. It owns this directory:
//
//   lock       excludes other processes, also while the database is being replaced
//   db/        the database
//   db.owner   the cluster that the database belongs to (see node/detail/startup/state_owner.hpp)
//   db.reserve free space for one flush (see node/detail/apply/storage_keeper.hpp)
//   db.start   free space for opening the database on a full disk
//   db.work/   the snapshots that the node is saving or restoring (see checkpoints.hpp)
//   staging/   the checkpoints that the node has not taken over yet

#include <algorithm>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>
#include <vector>

#include <raftkit/adapters/detail/rocksdb_checkpoint.hpp>
#include <raftkit/adapters/detail/rocksdb_compactor.hpp>
#include <raftkit/adapters/detail/rocksdb_database.hpp>
#include <raftkit/adapters/detail/rocksdb_digest.hpp>
#include <raftkit/adapters/detail/rocksdb_records.hpp>
#include <raftkit/adapters/detail/rocksdb_verifier.hpp>
#include <raftkit/adapters/rocksdb_transaction.hpp>
#include <raftkit/base/detail/fault_class.hpp>
#include <raftkit/checkpoints.hpp>
#include <raftkit/io/files.hpp>
#include <raftkit/node/detail/machines/storage_hooks.hpp>
#include <raftkit/port/transactional.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// Use it only on the apply thread. After a failed commit or adoption, every operation fails,
/// until retry_commit() ends a shortage or adopt() replaces a corrupt database.
class rocksdb_store {
public:
    struct checkpoint_job {
        result<void> write(const std::string& directory) { return files->move_to(directory); }
        std::shared_ptr<rocksdb_checkpoint> files;
    };

    static result<std::unique_ptr<rocksdb_store>> open(const std::string& directory,
                                                       const rocksdb::Options& options,
                                                       bool keeps_digest = false, u32 schema = 0) {
        if (const char* const name = unsupported_rocksdb_option(options))
            return about({errc::invalid_option, 0, rocksdb_errors.option}, name);
        std::error_code code;
        const std::filesystem::path root = std::filesystem::absolute(directory, code);
        if (code) return rocksdb_file_error(code, directory);
        std::unique_ptr<rocksdb_store> store(new rocksdb_store(root, options));
        store->schema_ = schema;
        if (keeps_digest) store->digest_.emplace(store->database_);
        if (const error why = store->prepare_directory(root)) return why;
        if (const error why = store->open_database()) return why;
        if (const error why = store->verify_suspect_files()) return why;
        return store;
    }
    ~rocksdb_store() { close(); }
    void close() {
        collect_checkpoint();
        compactor_.reset();
        // The flush only shortens the next start, which replays the log otherwise.
        if (database_.is_open() && !options_.avoid_flush_during_shutdown) (void)database_.flush();
        database_.close();
        lock_ = {};
        transaction_.failure_ = {errc::stopped};
    }

    rocks::transaction& transaction() noexcept { return transaction_; }
    error failure() const noexcept { return transaction_.failure_; }
    const rocksdb_database& database() const noexcept { return database_; }
    u64 digest() const noexcept { return digest_ ? digest_->value() : 0; }
    /// A commit copies the writes twice, into a WriteBatch and into the memtable.
    bool is_transaction_full() const noexcept {
        return transaction_.written_bytes_ > options_.write_buffer_size / 4;
    }

    error commit(const transactional::batch& batch) {
        rocksdb::WriteBatch writes;
        for (const auto& [name, value] : transaction_.take_writes()) {
            const auto& key = transaction_.stored_key(name);
            transaction_.succeeded(value ? writes.Put(key, *value) : writes.Delete(key));
            if (!value && compactor_) compactor_->on_delete(batch.at().index);
            if (digest_ && !failure()) transaction_.failure_ = digest_->update(key, value);
        }
        if (digest_ && !failure()) transaction_.failure_ = digest_->store(writes, batch.at().index);
        if (!failure()) transaction_.failure_ = records_.write(batch, writes);
        if (!failure()) transaction_.failure_ = database_.seal(writes, batch.at(), schema_);
        if (!checkpoint_.expired() && database_.is_memtable_nearly_full()) collect_checkpoint();
        if (failure()) return failure();
        transaction_.failure_ = database_.write(writes, batch.at());
        if (!failure()) return {};
        unwritten_.emplace(std::move(writes), batch.at());
        return failure();
    }
    error retry_commit() {
        if (!unwritten_) return final_failure();
        transaction_.failure_ = database_.resume();
        if (!failure())
            transaction_.failure_ = database_.write(unwritten_->first, unwritten_->second);
        if (!failure()) unwritten_.reset();
        return failure();
    }

    /// Reports corruption and failures of background work, and recovers from a shortage.
    error check_storage() {
        if (failure()) return unwritten_ ? failure() : final_failure();
        if (const error why = database_.corruption()) return why;
        return database_.resume();
    }
    compaction_status poll_compaction(compaction_mode mode) {
        if (failure()) return {};
        // This is read first, so that the count below includes a compaction that has ended.
        bool is_running = compactor_->is_running();
        if (!options_.disable_auto_compactions)
            compactor_->pause_others(mode != compaction_mode::automatic || is_running);
        const bool must_wait = compactor_->take_recent_compaction();
        const bool is_due = mode != compaction_mode::automatic && compactor_->is_due(free_bytes());
        if (mode == compaction_mode::reclaim && !must_wait && is_due &&
            rocksdb_compactor::take_turn()) {
            request_flush();
            compactor_->start(free_bytes());
            is_running = true;
        }
        return {database_.compaction_bytes(), database_.compactions(), is_running,
                (is_running || is_due) && compactor_->has_deletes()};
    }
    /// check_storage() reports a failure.
    void request_flush() {
        collect_checkpoint();
        if (!failure()) (void)database_.start_flush();
    }
    rocksdb_verifier verifier() const { return {options_}; }

    error load_records(transactional::record_sink& records) const {
        return failure() ? failure() : records_.load(records);
    }

    /// If the position cannot be read, returns the previous one, which is also durable.
    log_id flushed_position() {
        if (!failure()) flushed_ = database_.flushed_position().value_or(flushed_);
        return flushed_;
    }

    /// Requires: the transaction is empty. A failure affects only this query.
    template <class Query, class Value = std::invoke_result_t<Query, const rocks::transaction&>>
    result<Value> query(Query&& run) {
        if (failure()) return failure();
        struct query_end {
            ~query_end() {
                failure = {};
                is_query = false;
            }
            error& failure;
            bool& is_query;
        } const also_after_an_exception{transaction_.failure_, transaction_.is_query_};
        transaction_.is_query_ = true;
        if constexpr (std::is_void_v<Value>) {
            run(std::as_const(transaction_));
            return failure();
        } else {
            Value value = run(std::as_const(transaction_));
            if (failure()) return failure();
            return value;
        }
    }

    result<checkpoint_job> begin_checkpoint() {
        if (failure()) return failure();
        // The node would not verify a file whose checksum an earlier snapshot has.
        if (!corrupt_file_.empty())
            return about({errc::corrupt, 0, checkpoint_errors.file_corrupt}, corrupt_file_);
        collect_checkpoint();
        if (const error why = database_.start_flush()) return why;
        reserve_for_start(8U << 20);
        // A job can outlive this object, so a counter would not give unique names.
        checkpoint_job job{std::make_shared<rocksdb_checkpoint>(
            database_, staging_ / std::to_string(os_random()))};
        checkpoint_ = job.files;
        return job;
    }

    error adopt(checkpoints::incoming& snapshot) {
        if (failure() && failure().code != errc::corrupt) return failure();
        transaction_.take_writes();
        unwritten_.reset();
        corrupt_file_.clear();
        transaction_.failure_ = replace_database(snapshot);
        return failure();
    }

private:
    rocksdb_store(const std::filesystem::path& root, rocksdb::Options options)
        : options_(std::move(options)), staging_(root / "staging"), database_(root / "db") {
        options_.create_if_missing = true;
        options_.error_if_exists = false;
    }

    // A read that has failed for lack of a descriptor has given its caller a wrong result, so the
    // node must not wait for that shortage to end.
    error final_failure() const noexcept {
        error why = failure();
        why.os = 0;
        return why;
    }

    // Creates `path` and its missing parents durably.
    static error create_directories(const std::filesystem::path& path) {
        posix_files disk;
        std::filesystem::path reached;
        for (const std::filesystem::path& name : path) {
            reached /= name;
            if (std::error_code ignored; std::filesystem::exists(reached, ignored)) continue;
            if (const error why = disk.make_directory(reached).why()) return why;
            if (const error why = disk.sync_directory(reached.parent_path()).why()) return why;
        }
        return {};
    }

    error prepare_directory(const std::filesystem::path& root) {
        if (const error why = create_directories(database_.directory())) return why;
        result<posix_file> locked = posix_files().lock(root / "lock");
        if (!locked) return locked.why();
        lock_ = std::move(*locked);
        std::error_code code;
        // After a crash on a full disk, opening the database needs the reserved space.
        std::filesystem::remove(root / "db.reserve", code);
        std::filesystem::remove(root / "db.start", code);
        std::filesystem::remove_all(staging_, code);
        return code ? rocksdb_file_error(code, staging_) : create_directories(staging_);
    }

    u64 free_bytes() const { return posix_files().free_bytes(database_.directory()).value_or(0U); }

    // Grows db.start as far as `kept_free` bytes remain. db.reserve does not suffice for a start,
    // because the node releases it for a flush, and another file may then take that space.
    void reserve_for_start(u64 kept_free) const {
        posix_files disk;
        auto file = disk.open(database_.directory() + ".start", {.write = true, .create = true});
        if (!file) return;
        const u64 spare = std::max(free_bytes(), kept_free) - kept_free;
        (void)disk.allocate_blocks(*file,
                                   std::min<u64>(2U << 20, disk.size(*file).value_or(0U) + spare));
    }

    error open_database(bool pauses_compactions = false) {
        database_.close();  // An earlier attempt may have failed after it had opened the database.
        rocksdb::Options options = options_;
        options.disable_auto_compactions |= pauses_compactions;
        if (const error why = database_.open(std::move(options))) return why;
        reserve_for_start(64U << 10);
        compactor_.emplace(database_, pauses_compactions);
        flushed_ = database_.position();
        if (const error why = digest_ ? digest_->open() : error{}) return why;
        return records_.open();
    }

    // Reads all tables and blobs if an earlier process has found corruption, or if the database has
    // no schema. Version 0.4 has then written it, and gave its files checksums without a check.
    error verify_suspect_files() {
        const bool is_from_0_4 = database_.position().index && !database_.schema();
        if (!is_from_0_4 && !posix_files().status_of(database_.corruption_marker())) return {};
        std::vector<std::string> names;
        u64 manifest_bytes = 0;
        const auto listed = database_.engine().GetLiveFiles(names, &manifest_bytes, false);
        if (const error why = database_.error_of(listed)) return why;
        for (const std::string& name : names) {
            const std::string path = database_.directory() + name;
            if (!name.ends_with(".sst") && !name.ends_with(".blob")) continue;
            const error why = verifier()(path).why();
            if (is_shortage(why)) return why;
            if (!has_bad_bytes(why)) continue;  // Intact, or compacted away.
            corrupt_file_ = path;
            (void)database_.error_of(rocksdb_status::Corruption("invalid checksum", path));
            return {};
        }
        if (!database_.corruption()) (void)posix_files().remove(database_.corruption_marker());
        return {};
    }

    // Makes the pending checkpoint independent of the database.
    void collect_checkpoint() {
        if (const auto pending = std::exchange(checkpoint_, {}).lock()) pending->collect();
    }

    error replace_database(checkpoints::incoming& snapshot) {
        // Opening a database takes some space. The node reserves it again after the restore.
        (void)posix_files().remove(database_.directory() + ".reserve");
        if (const error why = retry_during_shortage([&] { return store_position(snapshot); }))
            return why;
        collect_checkpoint();
        // If space is low, a compaction of the new database would not fit beside the old one.
        const bool was_paused = compactor_ && compactor_->pauses_others();
        compactor_.reset();
        database_.close();
        if (const error why = snapshot.move_into_place().why()) return why;
        return retry_during_shortage([&] { return open_database(was_paused); });
    }

    // A backup gets a new position in the cluster that restores it. Opening the snapshot also
    // proves that this version of RocksDB can read it, before the old state is given up.
    error store_position(const checkpoints::incoming& snapshot) const {
        rocksdb_database incoming(snapshot.directory());
        if (const error why = incoming.open(options_for_snapshot(options_))) return why;
        if (incoming.position() == snapshot.position()) return {};
        rocksdb::WriteBatch empty;
        const u32 schema = snapshot.meta().schema.value_or(schema_);
        if (const error why = incoming.seal(empty, snapshot.position(), schema)) return why;
        if (const error why = incoming.write(empty, snapshot.position())) return why;
        return incoming.flush();
    }

    posix_file lock_;
    rocksdb::Options options_;
    std::filesystem::path staging_;
    rocksdb_database database_;
    rocks::transaction transaction_{database_};
    rocksdb_records records_{database_};
    std::optional<rocksdb_digest> digest_;
    std::optional<rocksdb_compactor> compactor_;
    std::weak_ptr<rocksdb_checkpoint> checkpoint_;
    std::optional<std::pair<rocksdb::WriteBatch, log_id>> unwritten_;  // Of a failed commit.
    std::string corrupt_file_;  // The result of verify_suspect_files().
    log_id flushed_;
    u32 schema_ = 0;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
