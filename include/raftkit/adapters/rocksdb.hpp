#pragma once
// A typed state machine that keeps its state in RocksDB 7.8 or later. The application writes
// `apply` against a transaction, and the adapter provides recovery, snapshots, and the storage for
// timers and exactly_once. Link with -lrocksdb, and see docs/guides/rocksdb.md.

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <raftkit/adapters/detail/rocksdb_store.hpp>
#include <raftkit/adapters/rocksdb_transaction.hpp>
#include <raftkit/checkpoints.hpp>
#include <raftkit/timers.hpp>
#include <raftkit/typed_commands.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

template <class Logic, class... Arguments>
concept applies_to_rocksdb =
    requires(const Logic& logic, rocks::transaction& data, const Arguments&... arguments) {
        logic.apply(data, arguments...);
    };
// A misdeclared function also counts, so that it causes a compiler error and is not ignored.
template <class Logic>
concept has_rocksdb_timers =
    requires { &Logic::on_due; } || requires(Logic& logic, rocks::transaction& data,
                                             const command& entry) { logic.on_due(data, entry); };

template <class Logic>
concept digests_rows = requires { requires Logic::keeps_digest; };

// A separate base class, so that no other `Logic` has its own function named digest() hidden.
template <class Logic>
struct with_row_digest : Logic {
    explicit with_row_digest(Logic&& logic) : Logic(std::move(logic)) {}
    u64 digest() const noexcept { return digested_store->digest(); }
    const rocksdb_store* digested_store = nullptr;
};
template <class Logic>
using rocksdb_logic = std::conditional_t<digests_rows<Logic>, with_row_digest<Logic>, Logic>;

}  // namespace detail

namespace rocks {

/// Runs the commands of `Logic` on a RocksDB database.
///
/// `Logic` has a `command_set`, and for each command a static or const function
/// `apply(transaction&, const Command&)`, which may take the log entry as a third argument. For
/// timers, it adds `next_due(const transaction&)` and `on_due(transaction&, const command&)`. Its
/// other declarations, such as `serializer`, `commands` and `schema`, have their usual meaning.
/// With `static constexpr bool keeps_digest = true`, the adapter supplies digest().
template <class Logic>
class state_machine : public raftkit::detail::rocksdb_logic<Logic> {
    using store = raftkit::detail::rocksdb_store;

public:
    /// RocksDB can pause writes while it compacts, which on the event loop could cause an election.
    static constexpr bool applies_off_loop = true;

    /// Opens the state in `directory`, which is created with its parents if it is missing.
    ///
    /// Any thread may call it. Fails with `busy` if the directory is in use, `invalid_option` if an
    /// option is unsafe for a replica, `foreign` if the database was not written by this adapter,
    /// and `io`, `no_space`, `corrupt` or `incompatible` if RocksDB cannot open it.
    static result<state_machine> open(const std::string& directory,
                                      const rocksdb::Options& options = {}, Logic logic = {}) {
        result<std::unique_ptr<store>> opened =
            store::open(directory, options, raftkit::detail::digests_rows<Logic>,
                        raftkit::detail::schema_written_by<Logic>);
        if (!opened) return opened.why();
        return state_machine(std::move(logic), std::move(*opened));
    }

    /// Returns the result of `run(const transaction&)`, or the error if one of its reads failed.
    /// Call it inside a read or a watch of the node.
    template <class Query>
    auto query(Query&& run) const {
        return store_->query(std::forward<Query>(run));
    }

    /// Returns a property of the database, such as "rocksdb.stats", or nothing if it is unknown.
    /// Call it inside a read or a watch of the node.
    std::optional<std::string> property(std::string_view name) const {
        std::string value;
        if (store_->failure() || !store_->database().engine().GetProperty(name, &value)) return {};
        return value;
    }

    /// Makes the state durable, or returns RocksDB's error. Call it after restore_to(), whose
    /// result no log protects. Do not call it while a node runs the state machine.
    result<void> flush() const {
        return store_->failure() ? store_->failure() : store_->database().flush();
    }

    // The node calls the remaining functions, on its apply thread.

    template <class Command>
        requires raftkit::detail::applies_to_rocksdb<Logic, Command, command>
    auto apply(const Command& request, const command& entry) {
        return as_logic().apply(writable(), request, entry);
    }
    template <class Command>
        requires raftkit::detail::lists_command<Logic, Command>
    auto apply(const Command& request) {
        static_assert(raftkit::detail::applies_to_rocksdb<Logic, Command>,
                      "raftkit: each command needs a static or const `apply(rocks::transaction&, "
                      "const Command&)`; see docs/guides/rocksdb.md");
        return as_logic().apply(writable(), request);
    }
    void on_due(const command& entry)
        requires raftkit::detail::has_rocksdb_timers<Logic>
    {
        as_logic().on_due(writable(), entry);
    }
    instant next_due() const
        requires raftkit::detail::has_rocksdb_timers<Logic>
    {
        if (!due_) due_ = as_logic().next_due(std::as_const(store_->transaction()));
        // A passed deadline causes a clock entry, whose commit reports the failure.
        return store_->failure() ? instant{} : *due_;
    }

    result<void> commit_batch(const transactional::batch& batch) { return store_->commit(batch); }
    bool is_transaction_full() const noexcept { return store_->is_transaction_full(); }
    result<void> retry_commit() { return store_->retry_commit(); }
    result<void> load_records(transactional::record_sink& records) const {
        return store_->load_records(records);
    }
    log_id durable_index() const noexcept { return store_->flushed_position(); }
    std::optional<u32> stored_schema() const { return store_->database().schema(); }
    result<void> check_storage() { return store_->check_storage(); }
    u64 unflushed_bytes() const { return store_->database().unflushed_bytes(); }
    void request_flush() { store_->request_flush(); }
    auto poll_compaction(raftkit::detail::compaction_mode mode) {
        return store_->poll_compaction(mode);
    }
    void close_storage() { store_->close(); }

    const std::string& state_directory() const noexcept { return store_->database().directory(); }
    static bool is_immutable(std::string_view name) noexcept {
        return name.ends_with(".sst") || name.ends_with(".blob");
    }
    raftkit::detail::rocksdb_verifier file_verifier() const { return store_->verifier(); }
    result<store::checkpoint_job> begin_checkpoint() { return store_->begin_checkpoint(); }
    result<void> adopt(checkpoints::incoming& snapshot) {
        due_.reset();
        return store_->adopt(snapshot);
    }

private:
    state_machine(Logic logic, std::unique_ptr<store> opened)
        : raftkit::detail::rocksdb_logic<Logic>(std::move(logic)), store_(std::move(opened)) {
        if constexpr (raftkit::detail::digests_rows<Logic>) this->digested_store = store_.get();
    }

    // `Logic` is const, because a change to it would be neither stored nor part of a snapshot.
    const Logic& as_logic() const noexcept { return *this; }
    rocks::transaction& writable() noexcept {
        due_.reset();
        return store_->transaction();
    }

    std::unique_ptr<store> store_;
    mutable std::optional<instant> due_;  // Caches next_due() until the state changes.
};

}  // namespace rocks

RAFTKIT_NAMESPACE_END
