#pragma once
// A custom Storage that keeps the log in a database, with one transaction per batch. It commits
// inside persist(), which is the simplest approach but blocks the node while the disk syncs.

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include <raftkit/concepts/storage.hpp>
#include <raftkit/io/clock.hpp>

#include "database.hpp"

namespace custom {

class ledger {
public:
    explicit ledger(database& db) : db_(&db) {}

    raftkit::result<raftkit::identity> stored_identity() const {
        if (db_->head.owner.self) return db_->head.owner;
        return raftkit::error{raftkit::errc::not_found, 0, "ledger: the database is new"};
    }
    raftkit::result<raftkit::recovered_log> open(const raftkit::identity& who,
                                                 raftkit::completion_port port) {
        if (!stored_identity()) {
            database::transaction first{db_->head};
            first.head.owner = who;
            // The incarnation is a random id for this database. It lets peers detect that a node
            // has lost its data and has started again with a new database.
            if (who.incarnation == 0)
                first.head.owner.incarnation = (raftkit::os_random() | 1) << 16;
            if (const raftkit::error why = db_->commit(std::move(first))) return why;
        }
        const raftkit::identity& owner = db_->head.owner;
        if (owner.self != who.self || owner.group != who.group || owner.cluster != who.cluster)
            return raftkit::error{raftkit::errc::foreign, 0,
                                  "ledger: the database belongs to another node, group or cluster"};
        port_ = port;
        return recover();
    }
    raftkit::persisted persist(const raftkit::persist_batch& batch) noexcept {
        database::transaction change{db_->head};
        if (batch.hard != nullptr) change.head.hard = *batch.hard;
        if (batch.fence != nullptr) change.head.fence = *batch.fence;
        if (batch.peers != nullptr) change.head.peers = *batch.peers;
        if (batch.reset != nullptr) {
            change.head.base = *batch.reset;
            change.keep_end = 0;
        }
        for (const raftkit::run_view& entries : batch.append) {
            change.keep_end = std::min(change.keep_end, entries.first.value);
            for (auto each = entries.begin(); each != entries.end(); ++each) {
                const std::byte* at = each.record();
                change.added[(*each).at.index.value].assign(
                    at, at + raftkit::run_view::record_stride(at));
            }
        }
        commit(std::move(change));
        if (!persisted_.status) persisted_.upto = batch.id;
        return persisted_;
    }
    void load(raftkit::load_request request) noexcept {
        raftkit::loaded answer{request.id, {}, {}};
        answer.status = read_entries(request, answer.entries);
        port_.post(std::move(answer));
    }
    void compact(const raftkit::log_base& upto) noexcept {
        if (upto.at.index <= db_->head.base.at.index) return;
        database::transaction change{db_->head, upto.at.index.value + 1};
        change.head.base = upto;
        commit(std::move(change));
        port_.post(persisted_);  // reports the log's new size, or the failure, to the node
    }
    void close() noexcept {}

private:
    // Nothing is written after a failure, because that could leave a gap in the log.
    void commit(database::transaction change) {
        if (!persisted_.status) persisted_.status = db_->commit(std::move(change));
        persisted_.log_bytes = db_->bytes;
    }
    raftkit::result<raftkit::recovered_log> recover() {
        const database::header& head = db_->head;
        raftkit::recovered_log found;
        found.self = head.owner;
        found.hard = head.hard;
        if (head.fence.at_damage) found.fence = head.fence;
        found.peers = head.peers;
        found.base = head.base;
        found.last = head.base.at;
        while (const database::record* next = db_->read(found.last.index.value + 1)) {
            const raftkit::entry_view entry = raftkit::view_record(next->data());
            if (found.term_runs.empty() || entry.at.term != found.last.term)
                found.term_runs.push_back(entry.at);
            found.last = entry.at;
            if (entry.kind != raftkit::entry_kind::membership) continue;
            auto members = raftkit::decode_configuration(entry.body);
            if (!members) return members.why();
            members->index = entry.at.index;
            found.members.push_back(std::move(*members));
        }
        return found;
    }
    // Loads consecutive entries of a single term, starting at `request.first`. If that does not
    // cover the requested range, the node requests the remaining entries later.
    raftkit::error read_entries(const raftkit::load_request& request,
                                std::vector<raftkit::run>& into) {
        if (request.first <= db_->head.base.at.index)
            return {raftkit::errc::compacted, 0, "ledger: below the base", request.first.value};
        raftkit::run_view entries{nullptr, 0, 0, request.first, {}, 0};
        std::vector<std::byte> bytes;
        for (; entries.end_index() <= request.last; ++entries.count) {
            const database::record* next = db_->read(entries.end_index().value);
            if (next == nullptr) break;
            const raftkit::term_t term = raftkit::view_record(next->data()).at.term;
            if (!entries.empty() &&
                (term != entries.term || bytes.size() + next->size() > request.bytes_max))
                break;
            entries.term = term;
            bytes.insert(bytes.end(), next->begin(), next->end());
        }
        if (entries.empty())
            return {raftkit::errc::not_found, 0, "ledger: above the last entry",
                    request.first.value};
        entries.bytes = static_cast<raftkit::u32>(bytes.size());
        entries.owner = raftkit::allocate_block(entries.bytes);
        if (entries.owner == nullptr) return {raftkit::errc::busy, 0, "ledger: out of memory"};
        std::memcpy(entries.owner->bytes(), bytes.data(), bytes.size());
        into.emplace_back(entries, raftkit::run::adopt_t{});
        return {};
    }

    database* db_;
    raftkit::completion_port port_;
    raftkit::persisted persisted_;
};
static_assert(raftkit::storage<ledger> && raftkit::need::storage_stored_identity<ledger>);

}  // namespace custom
