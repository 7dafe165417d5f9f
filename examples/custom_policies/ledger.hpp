#pragma once
// A Storage that implements the concept itself, with the functions of storage/byte_rows.hpp. Start
// from it if byte_store.hpp is not enough, for example to keep the header in typed columns. It
// commits inside persist(), which is simple but blocks the node while the disk syncs.

#include <raftkit/concepts/storage.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/storage/byte_rows.hpp>

#include "database.hpp"

namespace custom {

class ledger {
public:
    static constexpr bool stores_incarnation = true;

    explicit ledger(database& db) : db_(&db) {}

    raftkit::result<raftkit::identity> stored_identity() const {
        if (db_->head.owner.self) return db_->head.owner;
        return raftkit::error{raftkit::errc::not_found, 0, "ledger: the database is new"};
    }
    raftkit::result<raftkit::recovered_log> open(const raftkit::identity& who,
                                                 raftkit::completion_port port) {
        if (!stored_identity()) {
            raftkit::byte_log::header first;
            first.owner = who;
            // The incarnation is a random id for this database. It lets peers detect that a node
            // has lost its data and has started again with a new database.
            if (who.incarnation == 0) first.owner.incarnation = (raftkit::os_random() | 1) << 16;
            if (const raftkit::error why = db_->commit(first, {})) return why;
        }
        const raftkit::identity& owner = db_->head.owner;
        if (owner.self != who.self || owner.group != who.group || owner.cluster != who.cluster)
            return raftkit::error{raftkit::errc::foreign, 0,
                                  "ledger: the database belongs to another node, group or cluster"};
        port_ = port;
        return raftkit::byte_log::recover(db_->head, *db_);
    }
    raftkit::persisted persist(const raftkit::persist_batch& batch) noexcept {
        raftkit::byte_log::header head = db_->head;
        commit(head, raftkit::byte_log::apply_batch(head, batch));
        if (!persisted_.status) persisted_.upto = batch.id;
        return persisted_;
    }
    void load(raftkit::load_request request) noexcept {
        port_.post(raftkit::byte_log::load(db_->head, *db_, request));
    }
    void compact(const raftkit::log_base& upto) noexcept {
        if (persisted_.status) return;
        raftkit::byte_log::header head = db_->head;
        commit(head, raftkit::byte_log::apply_compaction(head, upto));
        port_.post(persisted_);  // reports the log's new size, or the failure, to the node
    }
    void close() noexcept {}

private:
    // Nothing is written after a failure, because that could leave a gap in the log.
    void commit(const raftkit::byte_log::header& head,
                const raftkit::byte_log::transaction& change) {
        if (!persisted_.status) persisted_.status = db_->commit(head, change);
        persisted_.log_bytes = db_->bytes;
    }

    database* db_;
    raftkit::completion_port port_;
    raftkit::persisted persisted_;
};
static_assert(raftkit::storage<ledger> && raftkit::need::storage_stored_identity<ledger>);

}  // namespace custom
